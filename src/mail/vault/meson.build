sources += files(
  'purge.c',
  'recall.c',
  'restore.c',
  'vault.c',
)

unit_tests += {
  'mailbox_vault': files('vault_test.c'),
  'vault_purge': files('purge_test.c'),
  'vault_restore': files('restore_test.c'),
}
