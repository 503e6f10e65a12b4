sources += files(
  'collect.c',
  'deliver.c',
  'listing.c',
  'maildrop.c',
  'usage.c',
)

unit_tests += {
  'maildrop': files('maildrop_test.c'),
}
