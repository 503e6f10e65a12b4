sources += files(
  'dsn.c',
  'outbound.c',
  'probe.c',
  'refused_forward.c',
  'results.c',
  'send_rules.c',
)

unit_tests += {
  'deferred': files('deferred_test.c'),
  'home_away': files('home_away_test.c'),
}
