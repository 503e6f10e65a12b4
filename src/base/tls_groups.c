#include "base/tls_groups.h"

#include <openssl/err.h>

#define OPENSSL_3_5 0x30500000UL

void tls_groups_offer(SSL_CTX *context)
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
