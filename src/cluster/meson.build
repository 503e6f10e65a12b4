sources += files(
  'features.c',
  'nodes.c',
  'trail.c',
)

unit_tests += {
  'features': files('features_test.c'),
  'nodes': files('nodes_test.c'),
  'trail': files('trail_test.c'),
}
