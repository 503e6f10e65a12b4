sources += files(
  'advice.c',
  'app_settings.c',
  'config.c',
  'config_file.c',
  'content.c',
  'data_directory.c',
  'event_bus.c',
  'listeners.c',
  'neighbours.c',
  'notify.c',
  'privileges.c',
  'reference.c',
  'search_index.c',
  'server.c',
  'storage.c',
  'storage_cassandra.c',
  'storage_health.c',
  'storage_monitor.c',
  'storage_work.c',
)

unit_tests += {
  'app': files('app_test.c'),
}
