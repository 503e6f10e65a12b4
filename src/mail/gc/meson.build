sources += files(
  'audit.c',
  'orphan_guard.c',
  'reclaim.c',
)
