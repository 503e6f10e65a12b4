/* Implements mta/mailauth/crypto.h. OpenSSL's error queue belongs to the thread and is shared with
 * TLS, so every failure clears it. */

#include "mta/mailauth/crypto.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include "mta/mailauth/rsa_key.h"

#define ED25519_KEY_SIZE 32
#define KEY_TEXT_MAX 16384

static struct error *openssl_failure(struct op *op, const char *what)
{
	const char *reason = ERR_reason_error_string(ERR_peek_last_error());
	ERR_clear_error();
	return op_fail(op, ERR_INTERNAL, "cannot %s: %s", what, reason ? reason : "OpenSSL failed");
}

static bool is_rsa(const EVP_PKEY *key)
{
	return EVP_PKEY_get_base_id(key) == EVP_PKEY_RSA;
}

const char *dkim_algorithm_name(enum dkim_algorithm algorithm)
{
	return algorithm == DKIM_RSA ? "rsa" : "ed25519";
}

struct error *dkim_key_generate(
	struct op *op, enum dkim_algorithm algorithm, unsigned bits, EVP_PKEY **ret_key)
{
	*ret_key = algorithm == DKIM_RSA ? EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)bits)
					 : EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
	return *ret_key ? NULL : openssl_failure(op, "generate a DKIM key");
}

/* Without a callback, OpenSSL would prompt on the terminal. */
static int no_passphrase(char *buffer, int size, int is_writing, void *context)
{
	if (size > 0)
		buffer[0] = 0;
	return -1;
}

static struct error *check_usable(struct op *op, const EVP_PKEY *key)
{
	if (!key)
		return op_fail(op, ERR_INVALID,
			"the key must be an unencrypted private key in PEM format");
	if (!is_rsa(key) && EVP_PKEY_get_base_id(key) != EVP_PKEY_ED25519)
		return op_fail(op, ERR_INVALID, "the key must be an RSA or Ed25519 key");
	int bits = EVP_PKEY_get_bits(key);
	if (is_rsa(key) && (bits < DKIM_RSA_BITS_MIN || bits > DKIM_RSA_BITS_MAX))
		return op_fail(op, ERR_INVALID, "an RSA key must have %d to %d bits (got %d)",
			DKIM_RSA_BITS_MIN, DKIM_RSA_BITS_MAX, bits);
	return NULL;
}

struct error *dkim_key_from_pem(struct op *op, struct slice pem, EVP_PKEY **ret_key)
{
	BIO *in =
		pem.len && pem.len <= KEY_TEXT_MAX ? BIO_new_mem_buf(pem.ptr, (int)pem.len) : NULL;
	EVP_PKEY *key = in ? PEM_read_bio_PrivateKey(in, NULL, no_passphrase, NULL) : NULL;
	BIO_free(in);
	ERR_clear_error();
	struct error *err = check_usable(op, key);
	if (err) {
		EVP_PKEY_free(key);
		return err;
	}
	*ret_key = key;
	return NULL;
}

struct error *dkim_key_self_test(struct op *op, EVP_PKEY *key)
{
	const uint8_t digest[SHA256_SIZE] = {1};
	struct slice signature;
	if (dkim_digest_sign(op, key, digest, &signature) ||
		!dkim_digest_verify(key, digest, signature))
		return op_fail(op, ERR_INVALID, "the key is damaged: its signatures do not verify");
	return NULL;
}

static struct slice public_bytes(struct arena *arena, EVP_PKEY *key)
{
	if (!is_rsa(key)) {
		size_t len = ED25519_KEY_SIZE;
		unsigned char *raw = arena_alloc(arena, len);
		return EVP_PKEY_get_raw_public_key(key, raw, &len) ? slice_of(raw, len)
								   : SLICE_NONE;
	}
	unsigned char *der = NULL;
	int len = i2d_PUBKEY(key, &der);
	struct slice bytes = len > 0 ? arena_dup(arena, slice_of(der, (size_t)len)) : SLICE_NONE;
	OPENSSL_free(der);
	return bytes;
}

struct error *dkim_key_export(struct op *op, EVP_PKEY *key, struct dkim_key *row)
{
	BIO *out = BIO_new(BIO_s_secmem());
	char *pem = NULL;
	long len = out && PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL)
			   ? BIO_get_mem_data(out, &pem)
			   : 0;
	row->private_key = len > 0 ? arena_dup(&op->arena, slice_of(pem, (size_t)len)) : SLICE_NONE;
	BIO_free(out);
	row->public_key = public_bytes(&op->arena, key);
	row->algorithm = is_rsa(key) ? DKIM_RSA : DKIM_ED25519;
	row->bits = is_rsa(key) ? (uint32_t)EVP_PKEY_get_bits(key) : ED25519_KEY_SIZE * 8;
	if (!row->private_key.len || !row->public_key.len)
		return openssl_failure(op, "encode a DKIM key");
	return NULL;
}

EVP_PKEY *dkim_public_key_parse(enum dkim_algorithm algorithm, struct slice bytes)
{
	if (!bytes.len || bytes.len > KEY_TEXT_MAX)
		return NULL;
	EVP_PKEY *key = algorithm == DKIM_RSA
				? rsa_key_parse(bytes)
				: EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL,
					  (const unsigned char *)bytes.ptr, bytes.len);
	ERR_clear_error();
	return key;
}

static bool sign_rsa(EVP_PKEY *key, const uint8_t *digest, unsigned char *out, size_t *len)
{
	EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(key, NULL);
	bool is_done = context && EVP_PKEY_sign_init(context) > 0 &&
		       EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PADDING) > 0 &&
		       EVP_PKEY_CTX_set_signature_md(context, EVP_sha256()) > 0 &&
		       EVP_PKEY_sign(context, out, len, digest, SHA256_SIZE) > 0;
	EVP_PKEY_CTX_free(context);
	return is_done;
}

/* The digest is the message of PureEdDSA (RFC 8463 3). */
static bool sign_ed25519(EVP_PKEY *key, const uint8_t *digest, unsigned char *out, size_t *len)
{
	EVP_MD_CTX *context = EVP_MD_CTX_new();
	bool is_done = context && EVP_DigestSignInit(context, NULL, NULL, NULL, key) > 0 &&
		       EVP_DigestSign(context, out, len, digest, SHA256_SIZE) > 0;
	EVP_MD_CTX_free(context);
	return is_done;
}

struct error *dkim_digest_sign(struct op *op, EVP_PKEY *key,
	const uint8_t digest[static SHA256_SIZE], struct slice *ret_signature)
{
	size_t len = (size_t)EVP_PKEY_get_size(key);
	unsigned char *out = arena_alloc(&op->arena, len);
	if (!(is_rsa(key) ? sign_rsa : sign_ed25519)(key, digest, out, &len))
		return openssl_failure(op, "make a DKIM signature");
	*ret_signature = slice_of(out, len);
	return NULL;
}

static bool verify_rsa(EVP_PKEY *key, const uint8_t *digest, const unsigned char *in, size_t len)
{
	EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(key, NULL);
	bool is_valid = context && EVP_PKEY_verify_init(context) > 0 &&
			EVP_PKEY_CTX_set_rsa_padding(context, RSA_PKCS1_PADDING) > 0 &&
			EVP_PKEY_CTX_set_signature_md(context, EVP_sha256()) > 0 &&
			EVP_PKEY_verify(context, in, len, digest, SHA256_SIZE) == 1;
	EVP_PKEY_CTX_free(context);
	return is_valid;
}

static bool verify_ed25519(
	EVP_PKEY *key, const uint8_t *digest, const unsigned char *in, size_t len)
{
	EVP_MD_CTX *context = EVP_MD_CTX_new();
	bool is_valid = context && EVP_DigestVerifyInit(context, NULL, NULL, NULL, key) > 0 &&
			EVP_DigestVerify(context, in, len, digest, SHA256_SIZE) == 1;
	EVP_MD_CTX_free(context);
	return is_valid;
}

bool dkim_digest_verify(
	EVP_PKEY *key, const uint8_t digest[static SHA256_SIZE], struct slice signature)
{
	bool is_valid =
		signature.len && (is_rsa(key) ? verify_rsa : verify_ed25519)(key, digest,
					 (const unsigned char *)signature.ptr, signature.len);
	ERR_clear_error();
	return is_valid;
}
