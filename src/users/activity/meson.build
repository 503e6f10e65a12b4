sources += files(
  'last_login.c',
  'mail_log.c',
  'recorder.c',
  'report_archive.c',
  'report_child.c',
  'report_dmarc.c',
  'report_encoding.c',
  'report_tls.c',
  'reports.c',
)

fuzz_targets += {'sender_report': files('report_fuzz.c')}
