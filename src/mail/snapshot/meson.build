sources += files(
  'chunk.c',
  'diff.c',
  'map.c',
  'snapshot.c',
)

unit_tests += {
  'mailbox_pieces': files('pieces_test.c'),
}
concurrent_tests += ['mailbox_pieces']
