#pragma once

/* What a process does about content.key_file besides reading it: it follows a changed file, and
 * keeps the store's record, the keyed hashes and the lost keys in step with it. */

#include "base/keyring.h"
#include "programs/runtime/storage.h"
#include "storage/copies/store_record.h"

/* Lists the store's needs (store_record.h) that these keys and content.accept_plain meet. */
struct store_needs content_keys_provided(struct op *op, const struct seal_keys *keys);

/* Loads the keys that `store accept-loss` has given up, so that their rows count as damaged. It
 * also loads the secret of the keyed hashes, which a server creates once it encrypts rows, and
 * copies the list of needed keys to the data directory. */
MUST_CHECK struct error *content_keys_refresh(
	struct op *op, const struct storage *storage, struct store_needs recorded);

/* Reads which keys `store accept-loss` has given up, so that their rows count as damaged. It does
 * not write to the store, so `store copy` can call it for its source. */
MUST_CHECK struct error *content_keys_load_lost(struct op *op, struct engine *engine);

/* ERR_INVALID: content.key_file lacks a key that this store, such as a checkpoint, needs. */
MUST_CHECK struct error *content_keys_require(struct op *op, struct engine *engine);

/* Checks content.key_file against the data directory's list of needed keys, without opening the
 * store. */
MUST_CHECK struct error *content_keys_check(struct op *op, const char *data);

/* Reads content.key_file again. ERR_INVALID: it lacks a key that the store needs. After an error
 * that is not about the search index, the former keys stay in use. */
MUST_CHECK struct error *content_keys_reload(struct op *op, const struct storage *storage);
