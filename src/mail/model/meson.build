sources += files(
  'acl.c',
  'flags.c',
  'keywords.c',
  'log_entry.c',
  'log_journal.c',
  'message.c',
  'projections.c',
  'uid_gaps.c',
  'uid_set.c',
)

unit_tests += {
  'log_entry': files('log_entry_test.c'),
}
