sources += files(
  'agreement.c',
  'all_settings.c',
  'app_settings.c',
  'content.c',
  'data_directory.c',
  'discovery.c',
  'event_bus.c',
  'feature_gate.c',
  'ldap_watch.c',
  'listeners.c',
  'logins.c',
  'maildrop_worker.c',
  'memory_plan.c',
  'neighbours.c',
  'privileges.c',
  'search_index.c',
  'storage.c',
  'storage_cassandra.c',
  'storage_monitor.c',
  'storage_postgresql.c',
  'store_check.c',
)

unit_tests += {
  'agreement': files('agreement_test.c'),
  'app': files('app_test.c'),
  'memory_plan': files('memory_plan_test.c'),
}
