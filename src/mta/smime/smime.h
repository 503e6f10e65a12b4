#pragma once

/* S/MIME signatures (RFC 8551). Certificates and keys are read from their files at each use, so a
 * renewal needs no reload. Any thread. */

#include "base/op.h"
#include "base/setting.h"

struct smime_config {
	const char *ca_file;       /* NULL: nothing is verified */
	const char *key_directory; /* NULL: nothing can be signed */
};
extern struct smime_config smime_config;
extern const struct setting smime_settings[];

/* ---- Verifying ---- */

enum smime_result {
	SMIME_NONE, /* the message as a whole is not signed */
	SMIME_PASS,
	SMIME_FAIL,      /* the signature is malformed, or the content has changed */
	SMIME_UNTRUSTED, /* the certificate or the algorithm is not trusted */
	SMIME_MISMATCH,  /* the certificate does not name the author */
	SMIME_TEMPERROR, /* our own fault */
	SMIME_UNCHECKED, /* only within mta/smime: there is a signature to check */
};
extern const char *const smime_result_names[]; /* ends with NULL */

struct smime_verdict {
	enum smime_result result;
	/* The certificate's subject (RFC 4514) for SMIME_PASS, and otherwise the reason. The text
	 * is UTF-8 without control characters. */
	struct slice detail;
	/* With SMIME_PASS: the certificate could be revoked, and smime.ca_file has no list for it.
	 */
	bool lacks_crl;
};

/* Requires smime.ca_file. The call may wait for a child process. */
struct smime_verdict smime_verify(struct op *op, struct slice message);

/* The address in From; empty unless there is one such field with one address. */
struct slice smime_author(struct arena *arena, struct slice message);

/* ---- Signing ---- */

/* Returns the path for this name in smime.key_directory, or NULL if the name is not a valid file
 * name. */
const char *smime_key_path(struct arena *arena, struct slice name);

/* Checks that the file can sign now, and tells whether its certificate has the address.
 * ERR_NOT_FOUND: there is no such file. ERR_UNAVAILABLE: it is unusable. */
MUST_CHECK struct error *smime_key_check(
	struct op *op, const char *path, struct slice address, bool *ret_has_address);

/* A detached signature with SHA-256, in DER. Fails as smime_key_check(). */
MUST_CHECK struct error *smime_sign(
	struct op *op, const char *path, struct slice entity, struct slice *ret_signature);

/* NULL, or a health finding that names the keys which cannot sign or soon expire. */
const char *smime_key_finding(struct arena *arena);
