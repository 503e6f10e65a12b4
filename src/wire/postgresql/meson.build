sources += files(
  'hosts.c',
  'link.c',
)

unit_tests += {
  'postgresql_hosts': files('hosts_test.c'),
}

fuzz_targets += {
  'postgresql_hosts': files('hosts_fuzz.c'),
}
