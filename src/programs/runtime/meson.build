sources += files(
  'all_settings.c',
  'app_settings.c',
  'content.c',
  'content_keys.c',
  'data_directory.c',
  'discovery.c',
  'event_bus.c',
  'feature_gate.c',
  'listeners.c',
  'logins.c',
  'memory_plan.c',
  'privileges.c',
  'recovery_steps.c',
  'search_index.c',
  'start_step.c',
  'storage.c',
  'storage_cassandra.c',
  'storage_monitor.c',
  'storage_postgresql.c',
  'store_check.c',
)

unit_tests += {
  'app': files('app_test.c'),
  'memory_plan': files('memory_plan_test.c'),
  'security_facts': files('security_facts_test.c'),
}
