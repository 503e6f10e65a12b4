sources += files(
  'certificates.c',
  'cms_check.c',
  'settings.c',
  'sign.c',
  'verify.c',
)

fuzz_targets += {'smime': files('verify_fuzz.c')}
