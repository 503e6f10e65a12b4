#pragma once

/* Documents that belong to an account, such as its Sieve scripts. The content is immutable and in
 * the content store. The head names its current version, so a cached head tells whether a cached
 * document is current, and a commit can depend on it. */

#include "mail/store/store.h"

/* Makes a commit fail with ERR_EXISTS unless the document still has this version. */
struct document_guard {
	struct slice name;
	struct blob_id version; /* nil: there is no such document */
	bool is_stale;          /* result: the document has another version */
};

enum document_view {
	DOCUMENT_KNOWN,   /* from this node's cached head, which may be stale */
	DOCUMENT_CURRENT, /* from the current head; in a network partition, from the local copy */
	DOCUMENT_CERTAIN, /* ERR_UNAVAILABLE unless the account's home answers */
};

/* Finds the document's version. *ret_version is nil if there is no such document. */
MUST_CHECK struct error *document_find(struct op *op, struct mail_store *store,
	struct account_id account, struct slice name, enum document_view view,
	struct blob_id *ret_version);

/* Reads the account's generation, which changes when the account fails over to another data
 * centre. */
MUST_CHECK struct error *document_generation(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t *ret_generation);

/* ERR_CORRUPT: the document's content is damaged or missing. */
MUST_CHECK struct error *document_read(
	struct op *op, struct mail_store *store, struct blob_id version, struct slice *ret_content);

/* Replaces the version that the guard names. Empty content removes the document. */
MUST_CHECK struct error *document_replace(struct op *op, struct mail_store *store,
	struct account_id account, struct document_guard *guard, struct slice content);
