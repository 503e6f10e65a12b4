sources += files(
  'http.c',
)
