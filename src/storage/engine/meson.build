sources += files(
  'buckets.c',
  'engine.c',
  'failure.c',
  'level.c',
  'row_cipher.c',
  'rows.c',
  'scans.c',
  'checksum.c',
  'site_orders.c',
  'sites.c',
  'stored_key.c',
  'unsent.c',
)

unit_tests += {
  'engine_buckets': files('buckets_test.c'),
  'engine_failure': files('failure_test.c'),
  'engine_checksum': files('checksum_test.c'),
  'row_cipher': files('row_cipher_test.c'),
  'engine_rows': files('rows_test.c'),
}
