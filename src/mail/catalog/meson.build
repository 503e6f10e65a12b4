sources += files(
  'cache.c',
  'changes.c',
  'contents.c',
  'follow.c',
  'kept_changes.c',
  'load.c',
)
