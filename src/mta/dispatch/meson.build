sources += files(
  'dsn.c',
  'outbound.c',
  'probe.c',
  'results.c',
  'send_rules.c',
)

unit_tests += {
  'home_away': files('home_away_test.c'),
}
