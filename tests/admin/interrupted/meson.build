# holdfastd, with a layer above the stores that fails the request which a test has chosen.
executable(
  'holdfastd-interrupted',
  'interrupt.c',
  objects: holdfastd.extract_all_objects(recursive: false),
  include_directories: includes,
  link_with: holdfast,
  link_args: '-Wl,--wrap=mail_store_new,--wrap=blob_verified_new,--wrap=clock_sleep_ns',
  dependencies: dependencies,
)
