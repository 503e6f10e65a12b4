sources += files(
  'clone_state.c',
  'content_proof.c',
  'installation.c',
  'store_record.c',
  'token.c',
)

unit_tests += {
  'blob_token': files('token_test.c'),
  'blob_installation': files('installation_test.c'),
}
