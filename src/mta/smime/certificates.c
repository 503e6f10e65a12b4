/* The OpenSSL helpers that signing and verifying share. */

#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "mta/smime/internal.h"

BIO *bio_of(struct slice bytes)
{
	return bytes.len <= INT_MAX ? BIO_new_mem_buf(bytes.len ? bytes.ptr : "", (int)bytes.len)
				    : NULL;
}

const char *openssl_reason(void)
{
	const char *reason = ERR_reason_error_string(ERR_peek_last_error());
	ERR_clear_error();
	return reason ? reason : "unknown error";
}

STACK_OF(X509) * certificates_read(struct slice pem)
{
	STACK_OF(X509) *all = sk_X509_new_null();
	BIO *bio = bio_of(pem);
	char no_password[] = "";
	for (X509 *one; all && bio && (one = PEM_read_bio_X509_AUX(bio, NULL, NULL, no_password));)
		if (!sk_X509_push(all, one))
			X509_free(one);
	BIO_free(bio);
	ERR_clear_error();
	return all;
}

STACK_OF(X509_CRL) * crls_read(struct slice pem)
{
	STACK_OF(X509_CRL) *all = sk_X509_CRL_new_null();
	BIO *bio = bio_of(pem);
	char no_password[] = "";
	for (X509_CRL *one;
		all && bio && (one = PEM_read_bio_X509_CRL(bio, NULL, NULL, no_password));)
		if (!sk_X509_CRL_push(all, one))
			X509_CRL_free(one);
	BIO_free(bio);
	ERR_clear_error();
	return all;
}

bool certificate_has_address(X509 *certificate, struct slice address)
{
	STACK_OF(OPENSSL_STRING) *addresses = X509_get1_email(certificate);
	bool has_it = false;
	for (int i = 0; address.len && i < sk_OPENSSL_STRING_num(addresses); i++)
		has_it |= slice_equal_nocase(
			address, slice_from_cstr(sk_OPENSSL_STRING_value(addresses, i)));
	X509_email_free(addresses);
	return has_it;
}
