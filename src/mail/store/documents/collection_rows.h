#pragma once

/* Stores a collection as rows of the account's head, so that an edit writes only what it changes.
 */

#include "mail/store/documents/collection.h"

/* Reads the collection's version. If the collection is stored as rows, the call also sets `is_rows`
 * and fills in all other fields. */
MUST_CHECK struct error *collection_rows_read(struct op *op, struct collection_name name,
	enum document_view view, struct collection *ret_collection);

/* Writes the collection as rows. If `before` is still stored as a document, it is converted. */
MUST_CHECK struct error *collection_rows_write(struct op *op, struct collection_name name,
	struct document_guard *guard, const struct collection *before,
	const struct collection *after);
