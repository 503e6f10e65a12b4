sources += files(
  'accept.c',
  'admission.c',
  'dsn_request.c',
  'hand_over.c',
  'plan.c',
  'process.c',
  'sent_notice.c',
  'store.c',
  'submission_checks.c',
  'submit.c',
  'trial.c',
)

fuzz_targets += {
  'submission': files('submission_checks_fuzz.c'),
}
