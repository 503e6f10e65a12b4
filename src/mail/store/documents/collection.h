#pragma once

/* A small set of records in one document of an account, with a journal of their changes. Each edit
 * is one commit. Any thread. */

#include "mail/store/documents/documents.h"
#include "mail/store/documents/journal.h"

struct collection_item {
	struct uuid id;
	struct slice value;
	bool is_hidden; /* the journal treats the item as absent */
};

struct collection {
	struct blob_id version;
	struct collection_item *items; /* in the order of their addition */
	size_t count;
	struct journal journal;
	bool is_rows;                /* the collection is stored as rows of the head */
	uint64_t first_entry;        /* with `is_rows`: the number of the journal's first entry */
	struct collection_row *rows; /* with `is_rows`: the rows as they were read */
	size_t row_count;
};

struct collection_name {
	struct mail_store *store;
	struct account_id account;
	struct slice document;
	/* Set this for a collection that changes often. Each of its items and journal entries is
	 * then a row of the head, and the items are in the order of their ids. */
	bool wants_rows;
};

MUST_CHECK struct error *collection_read(struct op *op, struct collection_name name,
	enum document_view view, struct collection *ret_collection);

/* Edits a collection in memory. The editor runs again if another writer has committed first. */
typedef struct error *(*collection_editor)(
	struct op *op, struct collection *collection, void *context);

/* Runs the editor and commits its result. The account's home must be reachable. Nothing is written
 * if the editor fails or changes nothing. */
MUST_CHECK struct error *collection_edit(
	struct op *op, struct collection_name name, collection_editor edit, void *context);

/* Returns the item with this id, or NULL. */
struct collection_item *collection_find(const struct collection *collection, struct uuid id);

/* Adds the item, or replaces the one with its id. Both functions invalidate pointers to items. */
void collection_put(
	struct arena *arena, struct collection *collection, struct collection_item item);
void collection_remove(struct collection *collection, struct uuid id);

/* The result borrows from `bytes`. ERR_CORRUPT: the bytes cannot be decoded. */
MUST_CHECK struct error *collection_decode(
	struct op *op, struct slice bytes, struct collection *ret_collection);
