#pragma once

/* Declares what the files of src/mta/smime share. */

#include <openssl/x509.h>

#include "mta/smime/smime.h"

#define SMIME_DETAIL_MAX 800

struct signed_message {
	struct slice signature; /* CMS */
	struct slice content;   /* if `is_detached` */
	bool is_detached;
	struct slice author; /* may be empty */
};

/* verify.c. SMIME_UNCHECKED: there is a signature to check. */
struct smime_verdict signed_message_find(
	struct arena *arena, struct slice message, struct signed_message *ret_signed);

/* cms_check.c. `authorities` is PEM. Call it only in the confined child. */
struct smime_verdict cms_check(struct arena *arena, const struct signed_message *message,
	struct slice authorities, int64_t now_s);

/* certificates.c. The caller frees each stack and its members. */
STACK_OF(X509) * certificates_read(struct slice pem);
STACK_OF(X509_CRL) * crls_read(struct slice pem);
bool certificate_has_address(X509 *certificate, struct slice address);
BIO *bio_of(struct slice bytes);
/* Empties the thread's queue of OpenSSL errors, and returns the reason of the last. */
const char *openssl_reason(void);
