sources += files(
  'match.c',
  'sort_keys.c',
)

unit_tests += {
  'sort_keys': files('sort_keys_test.c'),
}
