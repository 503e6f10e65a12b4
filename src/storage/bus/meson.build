sources += files(
  'bus.c',
  'notification_format.c',
  'local.c',
  'outbox.c',
)

unit_tests += {
  'bus': files('bus_test.c'),
  'bus_outbox': files('outbox_test.c'),
}
concurrent_tests += ['bus']

fuzz_targets += {
  'hint': files('hint_fuzz.c'),
}
