sources += files(
  'flags.c',
  'log_entry.c',
  'projections.c',
  'uid_set.c',
)
