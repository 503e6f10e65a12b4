sources += files(
  'cursor.c',
  'left_out.c',
  'letters.c',
  'runner.c',
  'turn.c',
  'usage.c',
  'webhook.c',
  'webhook_body.c',
  'webhook_settings.c',
)

unit_tests += {
  'consumer': files('consumer_test.c'),
  'consumer_left_out': files('left_out_test.c'),
  'webhook': files('webhook_test.c'),
}
concurrent_tests += ['consumer', 'consumer_left_out']

fuzz_targets += {
  'webhooks': files('webhook_fuzz.c'),
}
