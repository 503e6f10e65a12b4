#pragma once

/* Stores a collection as rows of the account's head, so that an edit writes only what it changes.
 */

#include "mail/store/documents/collection.h"

/* Sets the version. If the collection is rows, it also sets `is_rows` and all the rest. */
MUST_CHECK struct error *collection_rows_read(struct op *op, struct collection_name name,
	enum document_view view, struct collection *ret_collection);

/* `before` may still be a document, which is then converted. */
MUST_CHECK struct error *collection_rows_write(struct op *op, struct collection_name name,
	struct document_guard *guard, const struct collection *before,
	const struct collection *after);
