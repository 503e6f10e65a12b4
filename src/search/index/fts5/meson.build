sources += files(
  'fts5.c',
  'fts5_cipher.c',
  'fts5_files.c',
  'fts5_pages.c',
  'fts5_signatures.c',
  'fts5_statement.c',
  'fts5_words.c',
)

unit_tests += {
  'index_fts5': files('fts5_test.c'),
}
