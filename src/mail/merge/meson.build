sources += files(
  'late_changes.c',
  'leftovers.c',
  'move.c',
  'pass.c',
  'reconcile.c',
  'salvage.c',
  'takeover.c',
)

unit_tests += {
  'mail_merge': files('merge_test.c'),
}
