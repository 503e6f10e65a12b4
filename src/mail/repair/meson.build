sources += files(
  'accept_loss.c',
  'grants.c',
  'read_repair.c',
  'log_share.c',
  'restore_locations.c',
  'rebuild.c',
  'repair.c',
  'repair_dates.c',
  'repair_mailbox.c',
  'repair_idempotency.c',
  'repair_locations.c',
  'repair_vault.c',
  'summaries.c',
)

unit_tests += {
  'accept_loss': files('accept_loss_test.c'),
  'mailbox_repair': files('repair_test.c'),
}
