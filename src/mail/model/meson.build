sources += files(
  'acl.c',
  'flags.c',
  'keywords.c',
  'log_entry.c',
  'message.c',
  'projections.c',
  'uid_set.c',
)
