sources += files(
  'audit.c',
  'candidates.c',
  'orphan_guard.c',
  'reclaim.c',
)
