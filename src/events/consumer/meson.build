sources += files(
  'calendar.c',
  'cursor.c',
  'left_out.c',
  'letters.c',
  'quota_warning.c',
  'runner.c',
  'turn.c',
  'usage.c',
  'webhook.c',
  'webhook_body.c',
  'webhook_calendar.c',
  'webhook_notices.c',
  'webhook_settings.c',
)

unit_tests += {
  'consumer': files('consumer_test.c'),
  'consumer_left_out': files('left_out_test.c'),
  'consumer_usage': files('usage_test.c'),
  'webhook': files('webhook_test.c'),
}
concurrent_tests += ['consumer', 'consumer_left_out']

fuzz_targets += {
  'calendar': files('calendar_fuzz.c'),
  'webhooks': files('webhook_fuzz.c'),
}
