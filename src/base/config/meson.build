sources += files(
  'config.c',
  'config_file.c',
  'environment.c',
  'listing.c',
  'reference.c',
  'removed.c',
)
fuzz_targets += {'config_listing': files('listing_fuzz.c')}
