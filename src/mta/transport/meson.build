sources += files(
  'hosts.c',
  'job.c',
  'names.c',
  'peer.c',
  'policy.c',
  'pool.c',
  'relay_login.c',
  'routes.c',
  'routes_file.c',
  'settings.c',
  'sts.c',
  'sts_fetch.c',
  'sts_parse.c',
  'sts_store.c',
  'transaction.c',
  'transport.c',
)
unit_tests += {
  'tls_policy': files('policy_test.c'),
  'transport': files('transport_test.c'),
}
fuzz_targets += {'transport': files('transport_fuzz.c')}
engine_tests += {'transport_driver': files('driver_test.c')}
