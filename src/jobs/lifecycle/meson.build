sources += files(
  'domain.c',
  'erase.c',
  'former_rights.c',
  'lifecycle.c',
  'procedures.c',
  'queued.c',
  'referrers.c',
  'removed.c',
  'replace.c',
  'tenant.c',
  'ways.c',
  'ways_in.c',
  'ways_out.c',
)

unit_tests += {
  'lifecycle_domain': files('domain_test.c'),
  'lifecycle_queued': files('queued_test.c'),
  'lifecycle_tenant': files('tenant_test.c'),
}
