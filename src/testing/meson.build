testing_sources += files(
  'blob_contract.c',
  'bus_contract.c',
  'bus_fault.c',
  'cql_fake_server.c',
  'engine_contract.c',
  'engine_fault.c',
  'engine_memory.c',
  'engine_model.c',
  'engine_model_paxos.c',
  'engine_model_replica.c',
  'index_contract.c',
  'mail_world.c',
  'maintenance.c',
  'resolver_memory.c',
  'rocksdb_scratch.c',
  'scratch.c',
  'session_world.c',
  'two_sites.c',
)

unit_tests += {
  'engine_fault': files('engine_fault_test.c'),
  'engine_memory': files('engine_memory_test.c'),
  'engine_model': files('engine_model_test.c'),
}
concurrent_tests += ['engine_memory', 'engine_model']
