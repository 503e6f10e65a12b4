sources += files(
  'grants.c',
  'heal.c',
  'log_share.c',
  'places.c',
  'solve.c',
  'solve_dates.c',
  'solve_mailbox.c',
  'solve_once.c',
  'solve_places.c',
  'solve_vault.c',
  'summaries.c',
)

unit_tests += {
  'mailbox_solve': files('solve_test.c'),
}
