sources += files(
  'commands.c',
  'login.c',
  'session.c',
  'syntax.c',
)

fuzz_targets += {
  'managesieve': files('syntax_fuzz.c'),
}
fuzz_targets += {'managesieve_session': files('session_fuzz.c')}
