sources += files(
  'deliver.c',
  'filing.c',
  'outgoing.c',
  'same_delivery.c',
  'sieve_sending.c',
)

unit_tests += {
  'same_delivery': files('same_delivery_test.c'),
}

fuzz_targets += {
  'outgoing': files('outgoing_fuzz.c'),
  'same_delivery': files('same_delivery_fuzz.c'),
}
