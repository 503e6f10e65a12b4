sources += files(
  'compression.c',
  'connection.c',
  'endpoint.c',
  'net.c',
  'networks.c',
  'peer.c',
  'pem_file.c',
  'proxy.c',
  'reactor.c',
  'relay.c',
  'renewal.c',
  'tls.c',
  'tls_domains.c',
  'tls_policy.c',
  'unix_socket.c',
)

unit_tests += {
  'compression': files('compression_test.c'),
  'peer': files('peer_test.c'),
}

fuzz_targets += {
  'compression': files('compression_fuzz.c'),
  'proxy': files('proxy_fuzz.c'),
}
