#pragma once

/* Where documents are in an account's head, for the code that replicates, verifies and collects
 * them. They are annotations under two ids that no mailbox has. */

#include "mail/model/log_entry.h"
#include "mail/store/documents/documents.h"

/* The value of an annotation under this id is the id of the document's content. */
extern const struct mailbox_id document_namespace;
/* Collections that are kept as rows: collection_rows.c. The value under a collection's own name
 * starts with its version. */
extern const struct mailbox_id collection_namespace;

struct document_ref {
	struct slice name;
	struct blob_id version;
};

/* Returns the annotation's value, borrowed from the head, or an empty slice if there is none. */
struct slice document_annotation_find(
	struct op *op, const struct head *head, struct mailbox_id namespace_id, struct slice name);
struct blob_id document_annotation_version(struct slice value);

/* Finds the document that a log item changes. The result's name is empty if the item changes none,
 * and its version is nil if the item removes the document. */
MUST_CHECK struct error *document_in_log(
	struct op *op, const struct log_item *item, struct document_ref *ret_document);

/* Lists the documents whose content is in the content store. */
MUST_CHECK struct error *documents_list(struct op *op, struct mail_store *store,
	struct account_id account, struct document_ref **ret_documents, size_t *ret_count);

/* Checks whether `version` is the current version of one of the account's documents. The account's
 * home must be reachable. */
MUST_CHECK struct error *document_is_current(struct op *op, struct mail_store *store,
	struct account_id account, struct blob_id version, bool *ret_is);

/* Releases the content of a document's version to garbage collection in the account's home. That
 * keeps the content if the live generation still has this version. */
MUST_CHECK struct error *document_release(
	struct op *op, struct mail_store *store, struct account_id account, struct blob_id version);

/* Lists the account's documents whose content is missing or damaged. */
MUST_CHECK struct error *documents_find_lost(struct op *op, struct mail_store *store,
	struct account_id account, struct document_ref **ret_documents, size_t *ret_count);
