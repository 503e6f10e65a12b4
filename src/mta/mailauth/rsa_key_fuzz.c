/* Reads any bytes as an RSA public key. An encoding that OpenSSL would write itself must give the
 * same key as in OpenSSL. */

#include <assert.h>
#include <openssl/err.h>
#include <openssl/x509.h>

#include "mta/mailauth/rsa_key.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	EVP_PKEY *key = rsa_key_parse(slice_of(bytes, size));
	unsigned char *der = NULL;
	const int len = key ? i2d_PUBKEY(key, &der) : 0;
	if (len > 0) {
		EVP_PKEY *again = rsa_key_parse(slice_of(der, (size_t)len));
		assert(again && EVP_PKEY_eq(key, again) == 1);
		EVP_PKEY_free(again);
	}

	OPENSSL_free(der);
	EVP_PKEY_free(key);
	ERR_clear_error();
	return 0;
}
