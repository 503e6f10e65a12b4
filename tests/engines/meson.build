# What the tests in this folder run against real nodes.
test_programs += executable(
  'cql_client',
  'cql_client.c',
  include_directories: includes,
  link_with: holdfast,
  dependencies: dependencies,
)
test_programs += executable(
  'cassandra_contract',
  'cassandra_contract.c',
  include_directories: includes,
  link_with: [testing, holdfast],
  dependencies: dependencies + [cmocka],
)
test_programs += executable(
  'many_deletes',
  'many_deletes.c',
  include_directories: includes,
  link_with: [testing, holdfast],
  dependencies: dependencies + [cmocka],
)
test_programs += executable(
  'postgresql_contract',
  'postgresql_contract.c',
  include_directories: includes,
  link_with: [testing, holdfast],
  dependencies: dependencies + [cmocka],
)
test_programs += executable(
  'bus_node',
  'bus_node.c',
  include_directories: includes,
  link_with: holdfast,
  dependencies: dependencies,
)
