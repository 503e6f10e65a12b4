sources += files(
  'nodes.c',
  'roster.c',
  'trail.c',
)

unit_tests += {
  'nodes': files('nodes_test.c'),
  'roster': files('roster_test.c'),
  'trail': files('trail_test.c'),
}
