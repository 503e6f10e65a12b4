#pragma once

/* Shared by tls.c and tls_domains.c. */

#include "base/hash_map.h"
#include "base/sync.h"
#include "net/tls.h"
#include "net/tls_policy.h"

/* A hosted domain's certificate, from a subfolder of the folder "domains". */
struct domain_certificate {
	const char *path;
	X509 *certificate; /* NULL: it cannot be read */
	/* Under tls->lock. Both are NULL until it is first used. */
	SSL_CTX *context;
	const char *failure;
};

struct tls {
	struct mutex lock;
	struct arena arena; /* under lock */
	SSL_CTX **contexts; /* of the settings; [0] is the default, for an unknown SNI name */
	size_t count;
	struct domain_certificate *domains;
	size_t domain_count;
	/* Lower-case name, perhaps with a wildcard -> element of `domains`. */
	struct hash_map names;
	struct tls_policy policy;
	uint64_t files_digest;
	unsigned references;
};

/* ---- tls.c ---- */

MUST_CHECK struct error *tls_context_load(struct op *op, struct tls *tls,
	const char *certificate_path, const char *key_path, SSL_CTX **ret_context);

/* Adds the file's identity, size and modification time to the digest. */
uint64_t tls_digest_file(uint64_t digest, const char *path);

/* UINT64_MAX for NULL. */
uint64_t tls_certificate_end_us(const X509 *certificate);
bool tls_ends_soon(const X509 *certificate);

/* ---- tls_domains.c ---- */

void tls_add_domains(struct op *op, struct tls *tls);
uint64_t tls_digest_domain_files(struct arena *arena, uint64_t digest);

/* NULL: no domain's certificate covers the name. */
struct domain_certificate *tls_domain_for(const struct tls *tls, struct slice name);
SSL_CTX *tls_domain_context(struct tls *tls, struct domain_certificate *domain);

/* Returns why the certificate cannot be used, or NULL if no problem is known. */
const char *tls_domain_failure(struct tls *tls, const struct domain_certificate *domain);
