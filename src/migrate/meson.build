sources += files(
  'compare.c',
  'give.c',
  'importing.c',
  'maildir_keywords.c',
  'mbox_file.c',
  'names.c',
  'records.c',
  'request.c',
  'source.c',
  'take.c',
)

unit_tests += {
  'import': files('import_test.c'),
}
