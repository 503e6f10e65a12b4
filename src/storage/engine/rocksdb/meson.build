sources += files(
  'rocksdb.c',
  'rocksdb_changes.c',
  'rocksdb_compact.c',
  'rocksdb_files.c',
  'rocksdb_outcome.c',
  'rocksdb_read_errors.c',
  'rocksdb_rows.c',
  'rocksdb_settings.c',
  'rocksdb_wal.c',
  'wal_scan.c',
)

unit_tests += {
  'engine_wal_scan': files('wal_scan_test.c'),
  'engine_rocksdb': files('rocksdb_test.c'),
}
concurrent_tests += ['engine_rocksdb']

fuzz_targets += {
  'wal_scan': files('wal_scan_fuzz.c'),
}
