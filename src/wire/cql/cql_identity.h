#pragma once

/* Identifies a cluster by the host IDs of its members. Names, addresses, tokens and even Holdfast's
 * table IDs can be the same in two clusters; a host ID is random and belongs to one cluster for
 * life. Any thread; the lock is taken last. */

#include "base/op.h"

struct cql_identity;

struct cql_identity *cql_identity_new(void);
void cql_identity_free(struct cql_identity *identity);

bool cql_identity_has(struct cql_identity *identity, struct uuid host);

/* Takes one host's own ID and those of its peers. If one of them is known, or nothing is known yet,
 * all become known: that is how new and replaced hosts are accepted. Returns false if they are
 * another cluster. */
MUST_CHECK bool cql_identity_admit(
	struct cql_identity *identity, const struct uuid *hosts, size_t count, bool *ret_has_grown);

/* Reads the file, one host ID per line. A missing file is an empty one. */
MUST_CHECK struct error *cql_identity_load(
	struct op *op, struct cql_identity *identity, const char *path);

/* Makes cql_identity_save write to `path`, which must outlive the identity. */
void cql_identity_keep_in(struct cql_identity *identity, const char *path);

/* Writes the file if it lacks a known host. */
MUST_CHECK struct error *cql_identity_save(struct op *op, struct cql_identity *identity);
