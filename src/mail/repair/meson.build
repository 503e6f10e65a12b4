sources += files(
  'accept_loss.c',
  'grants.c',
  'heal.c',
  'log_share.c',
  'places.c',
  'rebuild.c',
  'solve.c',
  'solve_dates.c',
  'solve_mailbox.c',
  'solve_once.c',
  'solve_places.c',
  'solve_vault.c',
  'summaries.c',
)

unit_tests += {
  'accept_loss': files('accept_loss_test.c'),
  'mailbox_solve': files('solve_test.c'),
}
