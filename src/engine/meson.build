sources += files(
  'engine.c',
  'failure.c',
  'fault.c',
  'level.c',
  'memory.c',
  'model.c',
  'model_paxos.c',
  'model_replica.c',
  'rocksdb.c',
  'rocksdb_compact.c',
  'rocksdb_files.c',
  'rocksdb_outcome.c',
  'rocksdb_rows.c',
  'rocksdb_settings.c',
  'rocksdb_wal.c',
  'seal.c',
  'stored_key.c',
  'wal_scan.c',
)

fuzz_targets += {
  'wal_scan': files('wal_scan_fuzz.c'),
}

# For tests.
rocksdb_scratch = [files('rocksdb_scratch.c'), scratch]

unit_tests += {
  'engine_failure': files('failure_test.c'),
  'engine_fault': files('fault_test.c', 'contract.c'),
  'engine_memory': files('memory_test.c', 'contract.c'),
  'engine_model': files('model_test.c', 'contract.c'),
  'engine_seal': files('seal_test.c'),
  'engine_rocksdb': files('rocksdb_test.c', 'contract.c'),
  'engine_wal_scan': [files('wal_scan_test.c'), scratch],
}
concurrent_tests += ['engine_memory', 'engine_model', 'engine_rocksdb']
