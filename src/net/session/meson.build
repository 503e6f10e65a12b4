sources += files(
  'framer_guard.c',
  'lane.c',
  'line_framer.c',
  'proxy.c',
  'registry.c',
  'session.c',
  'session_reactor.c',
  'session_settings.c',
  'spool.c',
  'watch.c',
)

unit_tests += {
  'lane': files('lane_test.c'),
  'session': files('session_test.c'),
}
concurrent_tests += ['session']
