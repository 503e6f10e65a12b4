#pragma once

/* A node's durable list of uncertain commits. A commit that could not be resolved in time is
 * recorded and synced here before its caller gets the temporary failure. If that write fails, the
 * failure is logged and the caller gets the same error, but nothing resolves the commit later. An
 * entry is removed once its outcome is known. The ledger survives kill -9 and is thread-safe. */

#include "base/op.h"
#include "storage/schema/ids.h"

struct ledger;

struct ledger_entry {
	struct operation_id operation;
	struct account_id account;
	uint64_t expected_modseq; /* the MODSEQ in the CAS's condition */
	uint64_t modseq;          /* the change's MODSEQ if it was applied */
	uint64_t recorded_us;
	struct slice once_key;
	struct slice detail; /* passed to commit_rules.undo if it was not applied */
};

/* Opens or creates the ledger at `path`. With NULL it is kept in memory, for tests. Returns
 * ERR_CORRUPT if the file is not a ledger or is damaged before its end. A torn last record comes
 * from a write that never finished, and is dropped. */
MUST_CHECK struct error *ledger_open(struct op *op, const char *path, struct ledger **ret_ledger);
void ledger_close(struct ledger *ledger);

/* Adds the entries and syncs them. After an error, none of them is in the list. */
MUST_CHECK struct error *ledger_record(
	struct op *op, struct ledger *ledger, const struct ledger_entry *entries, size_t count);

/* Removes an entry. The removal is not synced until the next entry is recorded, since resolving an
 * entry twice is harmless. */
MUST_CHECK struct error *ledger_settle(
	struct op *op, struct ledger *ledger, struct operation_id operation, const char *verdict);

/* Lists all open entries, oldest first, copied into the arena. */
void ledger_list(
	struct op *op, struct ledger *ledger, struct ledger_entry **ret_entries, size_t *ret_count);

size_t ledger_length(struct ledger *ledger);

/* Finds an open entry with this idempotency key. Returns false if there is none. */
bool ledger_find_idempotency_key(struct op *op, struct ledger *ledger, struct account_id account,
	struct slice once_key, struct ledger_entry *ret_entry);
