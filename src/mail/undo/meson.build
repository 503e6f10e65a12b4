sources += files(
  'actors.c',
  'change.c',
  'folders.c',
  'journal.c',
  'messages.c',
  'replay.c',
  'rights.c',
  'undo.c',
)

unit_tests += {
  'undo': files('undo_test.c'),
}
