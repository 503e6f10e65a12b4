sources += files(
  'child.c',
  'context.c',
  'process.c',
  'record.c',
  'reply.c',
  'resolver.c',
  'system.c',
)
fuzz_targets += {'dns_record': files('record_fuzz.c'), 'dns_reply': files('reply_fuzz.c')}
engine_tests += {'dns_driver': files('driver_test.c')}
