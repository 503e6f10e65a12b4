#include "mta/mailauth/rsa_key.h"

#include <openssl/core_names.h>
#include <openssl/param_build.h>

#include "base/buf.h"

enum der_tag { INTEGER = 2, BIT_STRING = 3, OBJECT_ID = 6, SEQUENCE = 0x30 };

/* rsaEncryption (RFC 8017 A.1) */
#define RSA_ID SLICE("\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01")

/* Returns a reader for the content of the next DER element (X.690 8.1). If the element has another
 * tag, both readers fail. */
static struct reader enter(struct reader *reader, enum der_tag tag)
{
	reader->failed |= reader_u8(reader) != tag;
	size_t length = reader_u8(reader);
	if (length & 0x80) {
		size_t digits = length & 0x7f;
		reader->failed |= !digits || digits > 3;
		for (length = 0; digits-- && !reader->failed;)
			length = length << 8 | reader_u8(reader);
	}
	const struct slice content = reader_bytes(reader, length);
	return (struct reader){content, reader->failed};
}

static BIGNUM *number_of(struct slice bytes)
{
	return BN_bin2bn((const unsigned char *)bytes.ptr, (int)bytes.len, NULL);
}

static EVP_PKEY *make_key(struct slice modulus, struct slice exponent)
{
	BIGNUM *n = number_of(modulus), *e = number_of(exponent);
	OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
	OSSL_PARAM *numbers = NULL;
	if (n && e && builder && OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) &&
		OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e))
		numbers = OSSL_PARAM_BLD_to_param(builder);

	EVP_PKEY *key = NULL;
	EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, "RSA", NULL);
	if (numbers && context && EVP_PKEY_fromdata_init(context) > 0)
		(void)EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, numbers);

	EVP_PKEY_CTX_free(context);
	OSSL_PARAM_free(numbers);
	OSSL_PARAM_BLD_free(builder);
	BN_free(n);
	BN_free(e);
	return key;
}

EVP_PKEY *rsa_key_parse(struct slice der)
{
	struct reader all = reader_of(der);
	struct reader key = enter(&all, SEQUENCE);
	if (key.rest.len && AT(key.rest, 0) == SEQUENCE) {
		struct reader algorithm = enter(&key, SEQUENCE);
		struct reader bits = enter(&key, BIT_STRING);
		if (!slice_equal(enter(&algorithm, OBJECT_ID).rest, RSA_ID) ||
			reader_u8(&bits) != 0)
			return NULL;
		key = enter(&bits, SEQUENCE);
	}

	/* As in OpenSSL, a number that lacks its leading zero is not negative. */
	const struct slice modulus = enter(&key, INTEGER).rest;
	const struct slice exponent = enter(&key, INTEGER).rest;
	return reader_is_complete(&key) && modulus.len && exponent.len ? make_key(modulus, exponent)
								       : NULL;
}
