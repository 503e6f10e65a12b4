sources += files(
  'nodes.c',
  'trail.c',
)

unit_tests += {
  'nodes': files('nodes_test.c'),
  'trail': files('trail_test.c'),
}
