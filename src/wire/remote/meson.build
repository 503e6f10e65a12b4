sources += files('login.c', 'parse.c', 'remote.c')
unit_tests += {
  'remote_login': files('login_test.c'),
  'remote_parse': files('parse_test.c'),
}
fuzz_targets += {'remote_parse': files('parse_fuzz.c')}
