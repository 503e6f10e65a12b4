sources += files(
  'action_text.c',
  'actions.c',
  'bind.c',
  'body.c',
  'compile.c',
  'dates.c',
  'editheader.c',
  'environment.c',
  'fields.c',
  'flags.c',
  'folders.c',
  'grammar.c',
  'lexer.c',
  'mailto.c',
  'match.c',
  'match_regex.c',
  'matcher.c',
  'message.c',
  'notify.c',
  'outgoing.c',
  'redirects.c',
  'references.c',
  'reject.c',
  'run.c',
  'strings.c',
  'vacation.c',
  'values.c',
  'variables.c',
)

unit_tests += {
  'sieve_compile': files('compile_test.c'),
  'sieve_match': files('match_test.c'),
  'sieve_run': files('run_test.c'),
}

fuzz_targets += {
  'sieve_compile': files('compile_fuzz.c'),
  'sieve_run': files('run_fuzz.c'),
}
