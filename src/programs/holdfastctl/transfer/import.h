#pragma once

/* Imports a Maildir or mbox tree into an account through the admin API, and verifies the result.
 * Both report each problem on standard error and continue. */

#include "programs/holdfastctl/ctl_progress.h"
#include "programs/holdfastctl/transfer/import_manifest.h"

struct import_target {
	const char *socket_path;
	const char *address;
	const char *manifest_path;
};

struct import_counts {
	uint64_t added;
	uint64_t there; /* known to the manifest or to the server */
	uint64_t updated, moved;
	uint64_t failed;
};

/* Imports the messages that the manifest does not list. It also applies the flag
 * changes and moves since the last run. ERR_UNAVAILABLE: the server did not respond; the import can
 * be repeated. The counts are valid after an error too. */
MUST_CHECK struct error *import_files(struct op *op, const struct import_target *target,
	const struct file_source *source, struct import_counts *ret_counts);

struct import_verdict {
	uint64_t messages, differences;
};

/* Compares the account with the manifest, and the manifest with `source`. If that is NULL, it reads
 * the sources that the manifest names. */
MUST_CHECK struct error *import_verify(struct op *op, const struct import_target *target,
	const struct file_source *source, struct import_verdict *ret_verdict);

/* ---- Shared by import.c and import_verify.c ---- */

/* Prints "what: text" on standard error, without control characters. */
void import_print(struct ctl_progress *progress, const char *what, const char *text);

struct manifest_key import_key(struct arena *arena, const struct file_message *message);

/* Returns the manifest's current entry for a message, or NULL. */
struct manifest_entry *import_entry(
	struct op *op, const struct import_manifest *manifest, struct manifest_key key);
