sources += files(
  'addresses.c',
  'connections.c',
  'dead_letters.c',
  'dispatch.c',
  'domains.c',
  'health.c',
  'mailboxes.c',
  'maintenance.c',
  'queues.c',
  'quotas.c',
  'regex_mapping.c',
  'repositories.c',
  'rule_lists.c',
  'tasks.c',
  'user_settings.c',
  'users.c',
  'v1.c',
  'values.c',
  'vault.c',
)

fuzz_targets += {
  'james_values': files('values_fuzz.c'),
}
