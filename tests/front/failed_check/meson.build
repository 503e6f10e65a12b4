# holdfastd, with a bug in every framer.
test_programs += executable(
  'holdfastd-failed-check',
  'plant.c',
  objects: holdfastd.extract_all_objects(recursive: false),
  include_directories: includes,
  link_with: holdfast,
  link_args: '-Wl,--wrap=framer_guard_feed',
  dependencies: dependencies,
)
