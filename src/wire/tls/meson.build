sources += files('authorities.c', 'first_write.c', 'tunnel.c', 'tunnel_child.c')
fuzz_targets += {'tls_tunnel': files('tunnel_fuzz.c')}
