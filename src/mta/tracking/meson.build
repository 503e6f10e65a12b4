sources += files(
  'record.c',
  'records.c',
)

fuzz_targets += {
  'submission_stored': files('stored_fuzz.c'),
}
