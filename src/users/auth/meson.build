sources += files(
  'admin_token.c',
  'admission.c',
  'auth.c',
  'delegation.c',
  'delegation_index.c',
  'foreign_hash.c',
  'guess_limit.c',
  'jwt.c',
  'known_clients.c',
  'ldap_backend.c',
  'local_backend.c',
  'login_cache.c',
  'login_name.c',
  'login_policy.c',
  'oauth_message.c',
  'oidc.c',
  'oidc_claims.c',
  'oidc_provider.c',
  'old_server_login.c',
  'passwd_line.c',
  'password.c',
  'password_login.c',
  'server_rights.c',
  'settings.c',
  'token.c',
  'totp.c',
)

unit_tests += {
  'account_foreign_hash': files('foreign_hash_test.c'),
  'account_passwd_line': files('passwd_line_test.c'),
  'auth': files('auth_test.c'),
  'credentials_across_sites': files('across_sites_test.c'),
  'totp': files('totp_test.c'),
}

fuzz_targets += {
  'auth': files('auth_fuzz.c'),
  'foreign_hash': files('foreign_hash_fuzz.c'),
  'jwt': files('jwt_fuzz.c'),
  'oauth_message': files('oauth_message_fuzz.c'),
  'passwd_line': files('passwd_line_fuzz.c'),
}
