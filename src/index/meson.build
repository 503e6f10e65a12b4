sources += files(
  'index.c',
)
