sources += files(
  'client.c',
  'response.c',
)

unit_tests += {
  'imap_response': files('response_test.c'),
}

fuzz_targets += {
  'imap_response': files('response_fuzz.c'),
}
