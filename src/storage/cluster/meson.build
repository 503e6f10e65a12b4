sources += files(
  'catch_up.c',
  'data_centres.c',
  'factor_change.c',
  'features.c',
  'challenges.c',
  'collectors.c',
  'nodes.c',
  'notices.c',
  'roster.c',
  'running.c',
  'trail.c',
)

unit_tests += {
  'cluster_data_centres': files('data_centres_test.c'),
  'collectors': files('collectors_test.c'),
  'factor_change': files('factor_change_test.c'),
  'features': files('features_test.c'),
  'nodes': files('nodes_test.c'),
  'roster': files('roster_test.c'),
  'trail': files('trail_test.c'),
}
