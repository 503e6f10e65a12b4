#pragma once

/* Encrypts the rows that schema/tables.c marks, with the keys of content.key_file. A row is bound
 * to its table, partition, key and version. docs/design/encryption.md has the format. Thread-safe.
 */

#include "base/keyring.h"
#include "storage/engine/engine.h"

/* Does this process encrypt the marked rows that it writes? */
bool row_cipher_is_on(void);

/* Returns the value to store, in the arena. It has a checksum, and is encrypted if the row is
 * marked for that and encryption is on. */
struct slice row_to_stored(struct arena *arena, const struct mutation *row);

/* Reverses row_to_stored(). A damaged row gets an empty value. ERR_UNAVAILABLE: the row's key is
 * not in content.key_file, and may not have reached this node yet. If the operator has declared
 * that key lost, the row counts as damaged instead. */
MUST_CHECK struct error *row_from_stored(struct op *op, const struct table *table,
	struct slice partition, struct engine_row *inout_row);
