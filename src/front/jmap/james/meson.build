sources += files(
  'capabilities.c',
  'delegation.c',
  'mailboxes.c',
)
