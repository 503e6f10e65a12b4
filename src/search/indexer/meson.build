sources += files(
  'attachments.c',
  'catch_up.c',
  'due.c',
  'left_out.c',
  'narrow.c',
  'search.c',
  'tika.c',
  'verify.c',
)

unit_tests += {
  'search': files('search_test.c'),
  'search_due': files('due_test.c'),
  'search_hints': files('hints_test.c'),
  'search_tika': files('tika_test.c'),
}
concurrent_tests += ['search', 'search_hints']
