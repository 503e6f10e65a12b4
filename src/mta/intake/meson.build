sources += files(
  'admission.c',
  'allowed.c',
  'crossing.c',
  'deferrals.c',
  'dsn_request.c',
  'enqueue.c',
  'follow_up.c',
  'hand_over.c',
  'header_repair.c',
  'inner_server.c',
  'intake.c',
  'keep.c',
  'late_bounce.c',
  'long_lines.c',
  'mail_guard.c',
  'outbox.c',
  'own_mail.c',
  'plan.c',
  'protect.c',
  'record.c',
  'release.c',
  'reply.c',
  'sent_notice.c',
  'submission_checks.c',
  'submit.c',
  'trial.c',
)

unit_tests += {
  'intake': files('intake_test.c'),
  'outbox': files('outbox_test.c'),
}

fuzz_targets += {
  'late_bounce': files('late_bounce_fuzz.c'),
  'submission': files('submission_checks_fuzz.c'),
}
