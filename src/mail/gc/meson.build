sources += files(
  'audit.c',
  'candidates.c',
  'orphan_guard.c',
  'reclaim.c',
)

unit_tests += {
  'held_content': files('held_content_test.c'),
}
