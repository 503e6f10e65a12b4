sources += files(
  'address.c',
  'aliases.c',
  'auth.c',
  'directory.c',
  'domains.c',
  'foreign_hash.c',
  'passwd_line.c',
  'password.c',
  'quota.c',
  'recent.c',
  'records.c',
  'references.c',
  'used.c',
  'users.c',
)

unit_tests += {
  'auth': files('auth_test.c'),
  'account_aliases': [files('aliases_test.c'), mail_world],
  'account_foreign_hash': files('foreign_hash_test.c'),
  'account_passwd_line': files('passwd_line_test.c'),
  'account_quota': [files('quota_test.c'), mail_world],
  'account_used': [files('used_test.c'), mail_world],
  'account_users': [files('users_test.c'), mail_world],
}
fuzz_targets += {
  'auth': files('auth_fuzz.c'),
  'foreign_hash': files('foreign_hash_fuzz.c'),
  'passwd_line': files('passwd_line_fuzz.c'),
}
