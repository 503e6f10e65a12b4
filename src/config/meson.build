sources += files(
  'config.c',
  'config_file.c',
  'reference.c',
)
