sources += files(
  'cassandra.c',
  'cassandra_absences.c',
  'cassandra_auth.c',
  'cassandra_cas.c',
  'cassandra_health.c',
  'cassandra_outcome.c',
  'cassandra_read.c',
  'cassandra_repairs.c',
  'cassandra_schema.c',
  'cassandra_settings.c',
  'cassandra_statements.c',
)

unit_tests += {
  'engine_cassandra_absences': files('cassandra_absences_test.c'),
  'engine_cassandra_auth': files('cassandra_auth_test.c'),
  'engine_cassandra_outcome': files('cassandra_outcome_test.c'),
  'engine_cassandra_repairs': files('cassandra_repairs_test.c'),
}

fuzz_targets += {
  'cassandra_absences': files('cassandra_absences_fuzz.c'),
  'cassandra_repairs': files('cassandra_repairs_fuzz.c'),
}
