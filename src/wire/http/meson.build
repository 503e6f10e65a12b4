sources += files(
  'confined.c',
  'confined_child.c',
  'curl_setup.c',
  'http.c',
)
fuzz_targets += {'https_reply': files('confined_fuzz.c')}
