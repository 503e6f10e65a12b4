#pragma once

/* The contents of a catalog, and the steps that change them. */

#include "base/hash_map.h"
#include "base/sync.h"
#include "storage/commit/head.h"
#include "mail/catalog/changes.h"

/* An open-addressing table of objects that begin with their id. */
struct id_table {
	void **slots;
	size_t count, size;
};

#define KEPT_CHANGES_MAX 4

struct kept_changes {
	uint64_t since, until;
	struct catalog_changes changes;
	struct arena arena;
};

/* Objects live in the arena and are never freed one by one. A catalog with too many dead objects is
 * loaded again. */
struct catalog_contents {
	struct arena arena;
	struct arena slot_names; /* the folders' keyword names; replaced with each update */
	struct id_table folders, messages, threads;
	struct hash_map keyword_sets;
	struct catalog_message **by_date;
	size_t by_date_capacity, sorted_count;
	/* Pointers to the threads that are missing from the folders' counts. */
	struct buf uncounted;
	size_t copy_count, gone_count;
	uint64_t last_mark;
	bool hides_threads;                         /* as in struct catalog_state */
	struct kept_changes kept[KEPT_CHANGES_MAX]; /* the oldest first */
	size_t kept_count;
};

struct catalog_key {
	struct account_id owner;
	uint64_t basis;
	uint64_t is_owner; /* 64 bits wide, so that the key has no padding */
};

struct catalog {
	struct catalogs *catalogs;
	struct mail_store *store;
	struct account_id owner;
	struct catalog_key key;
	struct mutex lock;
	bool is_loaded;
	uint64_t account_modseq;
	struct catalog_state state;
	struct catalog_contents contents;
	/* The lock of `catalogs` guards the remaining fields. */
	struct catalog *newer, *older;
	size_t users, bytes;
};

/* What the account's head says of the folders that a reader can see. */
struct catalog_head {
	uint64_t account_modseq;
	struct catalog_state state;
	struct folder_row {
		struct mailbox_id id;
		uint32_t uidvalidity, uidnext;
		uint64_t deleted_modseq;
		struct slice keywords;
		struct slice uid_gaps;
	} * folders;
	size_t folder_count;
};

/* Reads the account's head. The folders are left out if the account is at `known_modseq`, or if
 * `known_modseq` is UINT64_MAX. */
MUST_CHECK struct error *catalog_head_read(struct op *op, struct mail_store *store,
	struct account_id owner, struct acl_user reader, uint64_t known_modseq,
	struct catalog_head *ret_head);

/* Reads the message rows. They may be newer than the head, so the caller must follow the log
 * afterwards. */
MUST_CHECK struct error *catalog_load(
	struct op *op, struct catalog *catalog, const struct catalog_head *head);

/* Reads the log above `after`, up to and including `until`, a page at a time. */
struct catalog_log_walk {
	uint64_t after, until;
	/* Called for each log row. What it allocates in the operation's arena is freed during the
	 * walk. */
	struct error *(*take)(
		struct op *op, struct catalog_log_walk *walk, const struct log_row *row);
	void *context;
	/* The result. `take` clears it to stop the walk. It is also false if the log does not lead
	 * from `after` to `until` without a gap. */
	bool is_whole;
};
MUST_CHECK struct error *catalog_walk_log(
	struct op *op, const struct catalog *catalog, struct catalog_log_walk *walk);

/* Applies the log up to the head. If it cannot, the catalog is no longer loaded. */
MUST_CHECK struct error *catalog_follow(
	struct op *op, struct catalog *catalog, const struct catalog_head *head);

size_t kept_changes_bytes(const struct catalog_contents *contents);
void kept_changes_done(struct catalog_contents *contents);

/* ---- contents.c. A series of changes ends with contents_settle(). ---- */

void contents_init(struct catalog_contents *contents);
void contents_done(struct catalog_contents *contents);
size_t contents_bytes(const struct catalog_contents *contents);

MUST_CHECK struct error *contents_set_folders(
	struct op *op, struct catalog_contents *contents, const struct catalog_head *head);
struct catalog_folder *contents_folder(
	const struct catalog_contents *contents, struct mailbox_id id);

/* Returns the folder's copy with this UID, or NULL if it is unknown or expunged. */
struct catalog_copy *contents_copy(const struct catalog_folder *folder, uint32_t uid);

/* Adds a message to the folder, unless the folder already has its UID. */
void contents_add(struct catalog_contents *contents, struct catalog_folder *folder,
	const struct message *row);
void contents_set_flags(struct catalog_contents *contents, struct catalog_copy *copy,
	uint16_t flags, const struct keyword_set *keywords);
void contents_remove(struct catalog_contents *contents, struct catalog_copy *copy);
void contents_settle(struct catalog_contents *contents);

/* A message that was stored without a thread id is a thread of its own until the upgrade task
 * reaches it. */
static inline struct uuid thread_or_own(
	const struct catalog_contents *contents, struct uuid thread_id, struct message_id id)
{
	return uuid_is_nil(thread_id) || contents->hides_threads ? id.uuid : thread_id;
}
