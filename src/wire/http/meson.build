sources += files(
  'confined.c',
  'confined_child.c',
  'curl_setup.c',
  'http.c',
  'oauth.c',
)
fuzz_targets += {'https_reply': files('confined_fuzz.c')}
