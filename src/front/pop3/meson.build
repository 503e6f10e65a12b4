sources += files(
  'pop3_auth.c',
  'pop3_framer.c',
  'pop3_maildrop.c',
  'pop3_retrieve.c',
  'pop3_session.c',
  'pop3_settings.c',
  'pop3_stuffing.c',
)

unit_tests += {
  'pop3': files('pop3_test.c'),
}

fuzz_targets += {
  'pop3': files('pop3_fuzz.c'),
}
fuzz_targets += {'pop3_session': files('session_fuzz.c')}
