sources += files(
  'smtp_answers.c',
  'smtp_auth.c',
  'smtp_content.c',
  'smtp_data.c',
  'smtp_framer.c',
  'smtp_gateway.c',
  'smtp_mail.c',
  'smtp_mail_log.c',
  'smtp_offers.c',
  'smtp_rules.c',
  'smtp_session.c',
  'smtp_settings.c',
  'smtp_trace.c',
  'smtp_verb.c',
)

unit_tests += {
  'smtp': files('smtp_test.c'),
  'smtp_gateway': files('smtp_gateway_test.c'),
}

fuzz_targets += {
  'smtp': files('smtp_fuzz.c'),
  'smtp_gateway': files('smtp_gateway_fuzz.c'),
}
fuzz_targets += {'smtp_session': files('session_fuzz.c')}
