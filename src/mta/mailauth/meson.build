sources += files(
  'arc.c',
  'authors.c',
  'canonical.c',
  'crypto.c',
  'dkim_verify.c',
  'dmarc.c',
  'dmarc_record.c',
  'dns_budget.c',
  'domain_dns.c',
  'tlsa.c',
  'inbound.c',
  'key_cache.c',
  'key_record.c',
  'keys.c',
  'policy.c',
  'results_parse.c',
  'results_write.c',
  'reverse_name.c',
  'settings.c',
  'rsa_key.c',
  'signature.c',
  'signer.c',
  'signing_domain.c',
  'spf.c',
  'spf_macro.c',
  'spf_record.c',
  'tags.c',
)

unit_tests += {'dkim_signer': files('signer_test.c')}
concurrent_tests += ['dkim_signer']
engine_tests += {'mailauth_driver': files('driver_test.c')}
fuzz_targets += {
  'rsa_key': files('rsa_key_fuzz.c'),
  'mailauth_message': files('message_fuzz.c'),
  'mailauth_records': files('records_fuzz.c'),
  'spf': files('spf_fuzz.c'),
}
