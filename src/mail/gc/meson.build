sources += files(
  'audit.c',
  'candidates.c',
  'decide.c',
  'orphan_guard.c',
  'reclaim.c',
  'remove.c',
)

unit_tests += {
  'held_content': files('held_content_test.c'),
  'reclaim': files('reclaim_test.c'),
}
