sources += files(
  'purge.c',
  'recall.c',
  'vault.c',
)

unit_tests += {
  'mailbox_vault': files('vault_test.c'),
  'vault_purge': files('purge_test.c'),
}
