# holdfastd, with a layer above the stores that fails the request which a test has chosen.
test_programs += executable(
  'holdfastd-interrupted',
  'interrupt.c',
  objects: holdfastd.extract_all_objects(recursive: false),
  include_directories: includes,
  link_with: holdfast,
  link_args: '-Wl,--wrap=rocksdb_engine_open,--wrap=background_start,--wrap=blob_verified_new,--wrap=clock_sleep_ns',
  dependencies: dependencies,
)
