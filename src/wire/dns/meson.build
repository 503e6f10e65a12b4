sources += files('context.c', 'record.c', 'resolver.c', 'system.c')
fuzz_targets += {'dns_record': files('record_fuzz.c')}
engine_tests += {'dns_driver': files('driver_test.c')}
