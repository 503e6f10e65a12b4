#include "base/tls_client.h"

#include <openssl/err.h>

#define OPENSSL_3_5 0x30500000UL

void tls_client_offer_groups(SSL_CTX *context)
{
	/* "*" marks the group with a key share, which before 3.5 is always the first. "?" skips a
	 * group that is not available. */
	const char *groups = OpenSSL_version_num() >= OPENSSL_3_5
				     ? "?X25519MLKEM768:?*X25519:?P-256:?X448:?P-384:?P-521:?"
				       "ffdhe2048:?ffdhe3072"
				     : "X25519:P-256:X448:P-521:P-384:ffdhe2048:ffdhe3072:"
				       "ffdhe4096:ffdhe6144:ffdhe8192";
	/* A library that lacks one of the groups, as in FIPS mode, keeps its own list. */
	if (SSL_CTX_set1_groups_list(context, groups) != 1)
		ERR_clear_error();
}

SSL_CTX *tls_client_context_new(void)
{
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	if (!context || !SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION)) {
		SSL_CTX_free(context);
		return NULL;
	}
	tls_client_offer_groups(context);
	return context;
}

bool tls_client_expect_host(SSL *ssl, const char *host)
{
	return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) ||
	       (SSL_set1_host(ssl, host) && SSL_set_tlsext_host_name(ssl, host));
}
