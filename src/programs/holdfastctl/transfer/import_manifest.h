#pragma once

/* The manifest of an import or export: one JSON object per line, all for one account.
 *
 * A message's line has address, source, folder, sha256, size, flags, received_us, uidvalidity and
 * uid. An import from files adds:
 *   origin         the Maildir or mbox: kind, path, into and format
 *   identity       the SHA-256 without state fields (migrate/files/mbox_flags.h), if it is not
 * sha256 source_sha256  the SHA-256 at the source, if a flag change there has altered the bytes
 *   replaces       folder, source and sha256 of an earlier line for the same message
 *
 * While an import is running, and after one that did not import everything, the file
 * MANIFEST.incomplete holds its origin in a JSON array. During that time, MANIFEST.sent has a line
 * for each message that was sent to the server: a JSON array of a hash of its key, and its flags.
 */

#include <jansson.h>
#include <stdio.h>

#include "base/hash_map.h"
#include "base/op.h"
#include "jobs/migrate/files/file_source.h"

struct manifest_origin {
	struct file_source source;
	bool is_incomplete; /* its last import was interrupted or had failures */
	bool is_current;    /* it is the source that is being read, possibly at an earlier path */
	struct manifest_origin *next;
};

/* A message is identified by its folder, its name there, and its SHA-256 at the source. */
struct manifest_key {
	const char *folder;
	struct slice source;
	const char *sha256;
};

struct manifest_entry {
	struct manifest_key key;
	const char *sha256; /* the SHA-256 of the message as stored */
	const char *identity;
	struct slice flags; /* a list as in migrate/flag_list.h */
	uint64_t size, received_us;
	uint32_t uidvalidity, uid;
	struct manifest_origin *origin; /* NULL: not recorded */
	bool is_replaced;
	unsigned departures;         /* how often a message has moved away from this key */
	bool is_at_source;           /* for import.c: the source still has the message */
	struct manifest_entry *twin; /* for import.c: the next with the same identity */
	struct manifest_entry *next; /* in the order of the file */
};

/* The flags with which an earlier, unfinished import has sent a message. */
struct sent_flags {
	struct slice flags;
	const struct sent_flags *next; /* another import has sent the same message */
};

struct import_manifest {
	const char *path;
	const char *address;
	FILE *file;
	unsigned unsynced; /* the lines written since the last sync */
	struct arena arena;
	struct hash_map by_key;
	struct manifest_entry *first, *last;
	struct manifest_origin *origins;
	FILE *sent_file;
	struct hash_map sent; /* by the hash of the key: lists of struct sent_flags */
};

/* Reads the manifest; for writing, it is created if necessary. ERR_INVALID: it is malformed, or it
 * is to be written and belongs to another account. Call import_manifest_close() even after an
 * error. */
MUST_CHECK struct error *import_manifest_open(struct op *op, struct import_manifest *manifest,
	const char *path, const char *address, bool for_writing);

/* Closes the manifest, and makes its new lines durable. */
MUST_CHECK struct error *import_manifest_close(struct op *op, struct import_manifest *manifest);

/* Returns the latest entry with this key, which may have been replaced, or NULL. */
struct manifest_entry *import_manifest_find(
	struct op *op, const struct import_manifest *manifest, struct manifest_key key);

/* Returns the origin for a source, adding it in memory if it is new. */
struct manifest_origin *import_manifest_origin(
	struct import_manifest *manifest, const struct file_source *source);

/* Appends a line for a copy of `entry`. `replaced` is the message's earlier entry, or NULL. */
MUST_CHECK struct error *import_manifest_add(struct op *op, struct import_manifest *manifest,
	const struct manifest_entry *entry, const struct manifest_entry *replaced);

/* Records the flags of a message before it is sent. The line is not synced, so it outlasts the
 * process but not necessarily a power failure. */
MUST_CHECK struct error *import_manifest_add_sent(
	struct op *op, struct import_manifest *manifest, const struct manifest_entry *entry);

/* Returns the flags with which earlier, unfinished imports have sent the message, or NULL. */
const struct sent_flags *import_manifest_find_sent(
	struct op *op, const struct import_manifest *manifest, struct manifest_key key);

/* Sets origin->is_incomplete, and records it durably. */
MUST_CHECK struct error *import_manifest_set_incomplete(struct op *op,
	struct import_manifest *manifest, struct manifest_origin *origin, bool is_incomplete);

/* Writes one line and releases it. On failure, errno has the reason. */
bool import_manifest_write_line(FILE *file, json_t *line);

/* Convert between a flag list and a JSON array. */
json_t *flags_to_json(struct slice flags);
struct slice flags_from_json(struct arena *arena, const json_t *array);

/* Parses "mboxrd", "mboxo", "mboxcl", "mboxcl2" or "auto". */
bool mbox_format_parse(const char *name, enum mbox_format *ret_format);
