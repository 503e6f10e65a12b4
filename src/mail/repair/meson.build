sources += files(
  'grants.c',
  'heal.c',
  'in_use.c',
  'log_share.c',
  'places.c',
  'sample.c',
  'solve.c',
  'solve_dates.c',
  'solve_mailbox.c',
  'solve_once.c',
  'solve_places.c',
  'solve_vault.c',
  'summaries.c',
  'watch.c',
)

unit_tests += {
  'mailbox_solve': files('solve_test.c'),
}
