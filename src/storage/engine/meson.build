sources += files(
  'buckets.c',
  'engine.c',
  'failure.c',
  'level.c',
  'rocksdb.c',
  'rocksdb_changes.c',
  'rocksdb_compact.c',
  'rocksdb_files.c',
  'rocksdb_outcome.c',
  'rocksdb_read_errors.c',
  'rocksdb_rows.c',
  'rocksdb_settings.c',
  'rocksdb_wal.c',
  'rows.c',
  'checksum.c',
  'site_orders.c',
  'sites.c',
  'stored_key.c',
  'unsent.c',
  'wal_scan.c',
)

unit_tests += {
  'engine_buckets': files('buckets_test.c'),
  'engine_failure': files('failure_test.c'),
  'engine_rocksdb': files('rocksdb_test.c'),
  'engine_checksum': files('checksum_test.c'),
  'engine_wal_scan': files('wal_scan_test.c'),
}
concurrent_tests += ['engine_rocksdb']

fuzz_targets += {
  'wal_scan': files('wal_scan_fuzz.c'),
}
