sources += files(
  'access.c',
  'folders.c',
  'given_rights.c',
  'messages.c',
  'metadata.c',
  'names.c',
  'quota.c',
  'recent.c',
  'sharing.c',
  'subscriptions.c',
  'transaction.c',
  'whole_account.c',
)

unit_tests += {
  'access': files('access_test.c'),
}
