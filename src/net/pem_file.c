/* Passes decoded PEM files to OpenSSL. */

#include "net/pem_file.h"

#include <assert.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/text_file.h"

#define PEM_FILE_MAX MIB(16)

static struct error *fail(struct op *op, const char *what, const char *path)
{
	const char *reason = ERR_reason_error_string(ERR_peek_error());
	ERR_clear_error();
	return op_fail(
		op, ERR_INVALID, "%s %s: %s", what, path, reason ? reason : "no reason given");
}

static struct error *open_pem(
	struct op *op, const char *path, struct slice *ret_text, BIO **ret_input)
{
	TRY(text_file_read(op, path, PEM_FILE_MAX, ret_text));
	if (slice_find(*ret_text, SLICE("-----BEGIN ")) == ret_text->len) {
		text_wipe(*ret_text);
		return op_fail(op, ERR_INVALID,
			"%s is not in PEM format: it has no \"-----BEGIN\" line; convert DER and "
			"PKCS#12 files with openssl",
			path);
	}
	ERR_clear_error();
	*ret_input = BIO_new_mem_buf(ret_text->ptr, (int)ret_text->len);
	assert(*ret_input);
	return NULL;
}

/* Without a callback, OpenSSL would prompt on the terminal, or wait on standard input. */
static int refuse_passphrase(char *buffer, int size, int is_writing, void *was_asked)
{
	if (size > 0)
		buffer[0] = 0;
	*(bool *)was_asked = true;
	return -1;
}

struct error *pem_read_key(struct op *op, const char *path, EVP_PKEY **ret_key)
{
	struct slice text;
	BIO *input = NULL;
	TRY(open_pem(op, path, &text, &input));
	bool is_encrypted = false;
	*ret_key = PEM_read_bio_PrivateKey(input, NULL, refuse_passphrase, &is_encrypted);
	BIO_free(input);
	text_wipe(text);
	if (is_encrypted) {
		ERR_clear_error();
		return op_fail(op, ERR_INVALID,
			"the key in %s has a passphrase; remove it with: openssl pkey -in %s -out "
			"NEW_FILE",
			path, path);
	}
	return *ret_key ? NULL : fail(op, "the key in", path);
}

static bool use_chain(SSL_CTX *context, BIO *input)
{
	X509 *certificate = PEM_read_bio_X509_AUX(input, NULL, NULL, NULL);
	bool is_good = certificate && SSL_CTX_use_certificate(context, certificate) == 1;
	X509_free(certificate);
	while (is_good && (certificate = PEM_read_bio_X509(input, NULL, NULL, NULL))) {
		is_good = SSL_CTX_add1_chain_cert(context, certificate) == 1;
		X509_free(certificate);
	}
	/* OpenSSL reports the end of the file as an error. */
	return is_good && ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
}

struct error *pem_use_identity(
	struct op *op, SSL_CTX *context, const char *certificate_path, const char *key_path)
{
	struct slice text;
	BIO *input = NULL;
	EVP_PKEY *key = NULL;
	TRY(open_pem(op, certificate_path, &text, &input));
	bool is_good = use_chain(context, input);
	BIO_free(input);
	text_wipe(text); /* the file may also hold the private key */
	if (!is_good)
		return fail(op, "the certificate in", certificate_path);
	TRY(pem_read_key(op, key_path, &key));
	is_good = SSL_CTX_use_PrivateKey(context, key) == 1;
	EVP_PKEY_free(key);
	if (!is_good)
		return fail(op, "the key in", key_path);
	if (SSL_CTX_check_private_key(context) != 1)
		return fail(op, "the key does not match the certificate:", key_path);
	return NULL;
}

struct error *pem_read_certificate(struct op *op, const char *path, X509 **ret_certificate)
{
	struct slice text;
	BIO *input = NULL;
	TRY(open_pem(op, path, &text, &input));
	*ret_certificate = PEM_read_bio_X509_AUX(input, NULL, NULL, NULL);
	BIO_free(input);
	return *ret_certificate ? NULL : fail(op, "the certificate in", path);
}

static struct error *check_certificate(struct op *op, const char *path)
{
	X509 *certificate = NULL;
	struct error *err = pem_read_certificate(op, path, &certificate);
	X509_free(certificate);
	return err;
}

struct error *pem_check(struct op *op, const char *path, const char *key_path)
{
	if (!key_path)
		return check_certificate(op, path);
	SSL_CTX *context = SSL_CTX_new(TLS_client_method());
	assert(context);
	struct error *err = pem_use_identity(op, context, path, key_path);
	SSL_CTX_free(context);
	return err;
}

struct error *pem_check_key(struct op *op, const char *path)
{
	EVP_PKEY *key = NULL;
	struct error *err = pem_read_key(op, path, &key);
	EVP_PKEY_free(key);
	return err;
}
