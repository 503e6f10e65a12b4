#pragma once

/* The messages and threads of an account at one MODSEQ, in memory. */

#include "mail/model/acl.h"
#include "mail/store/mailbox.h"

struct catalog_counts {
	uint32_t messages, unread_messages, threads, unread_threads;
};

struct catalog_folder {
	struct mailbox_id id;
	uint32_t uidvalidity;
	/* 0: the folder exists. A deleted one keeps its copies until they are expunged. */
	uint64_t deleted_modseq;
	struct keyword_names slots;
	struct catalog_counts counts;
	struct catalog_copy **copies; /* sorted by UID; includes some expunged copies */
	size_t copy_count, copy_capacity;
	uint64_t message_mark, thread_mark; /* used while the folder's counts are updated */
};

struct catalog_copy {
	struct catalog_message *message;
	struct catalog_folder *folder;
	struct catalog_copy *next;          /* the next copy of the same message */
	const struct keyword_set *keywords; /* bits of the folder's slots; NULL: none */
	uint32_t uid;
	uint16_t flags;
	bool is_gone;
};

struct catalog_message {
	struct message_id id;
	struct blob_id blob_id;
	uint64_t date_us;
	uint64_t size;
	uint32_t header_length;
	struct catalog_copy *copies;
	struct catalog_thread *thread;
	struct catalog_message *next; /* the next message of the same thread, in no order */
};

struct catalog_thread {
	struct uuid id;
	struct catalog_message *messages;
	uint64_t mark; /* the caller may set it: see catalog_new_mark() */
	uint32_t size; /* the number of messages in the thread */
	bool is_uncounted;
};

/* The state of a catalog. It changes whenever something that the reader can see changes. If the
 * reader is the account's owner, it changes with every commit. */
struct catalog_state {
	uint64_t modseq;
	uint64_t basis; /* the MODSEQs of two states are comparable only if this is equal */
	/* If set, each message is a thread of its own. Real threads span the whole account, so they
	 * would reveal mail in folders that the reader cannot see. */
	bool hides_threads;
};

struct catalog;
struct catalogs;

extern uint64_t catalog_cache_bytes;

struct catalogs *catalogs_new(struct mail_store *store);
void catalogs_free(struct catalogs *catalogs);

/* Opens the current catalog, and excludes other threads from it until it is closed. The first call
 * reads every message row of the account. Closing NULL does nothing. */
MUST_CHECK struct error *catalog_open(struct op *op, struct catalogs *catalogs,
	struct account_id owner, struct acl_user reader, struct catalog **ret_catalog);
void catalog_close(struct catalog **pointer);

#define AUTO_CATALOG __attribute__((cleanup(catalog_close))) struct catalog

/* Reads the current state without opening a catalog. */
MUST_CHECK struct error *catalog_read_state(struct op *op, struct mail_store *store,
	struct account_id owner, struct acl_user reader, struct catalog_state *ret_state);

struct catalog_state catalog_state(const struct catalog *catalog);
uint64_t catalog_account_modseq(const struct catalog *catalog);

/* These functions return NULL for an unknown id, and also return objects that are not visible. */
const struct catalog_folder *catalog_folder(const struct catalog *catalog, struct mailbox_id id);
const struct catalog_message *catalog_message(const struct catalog *catalog, struct message_id id);
const struct catalog_thread *catalog_thread(const struct catalog *catalog, struct uuid id);

/* All messages, the oldest first. */
const struct catalog_message *const *catalog_messages(
	const struct catalog *catalog, size_t *ret_count);

/* Compares pointers to messages by date and then id, for qsort(). */
int catalog_compare_dates(const void *left, const void *right);

/* Returns a value that no thread's `mark` has yet. */
uint64_t catalog_new_mark(struct catalog *catalog);

/* A copy that is marked \Deleted is not visible (RFC 8621 section 4.1.1). */
static inline bool catalog_copy_is_visible(const struct catalog_copy *copy)
{
	return !copy->is_gone && !copy->folder->deleted_modseq && !(copy->flags & FLAG_DELETED);
}

/* Returns the first visible copy, starting at this one. A message is visible if it has a visible
 * copy. */
static inline const struct catalog_copy *catalog_visible(const struct catalog_copy *copy)
{
	while (copy && !catalog_copy_is_visible(copy))
		copy = copy->next;
	return copy;
}

#define FOR_VISIBLE_COPIES(copy, message)                                                \
	for (const struct catalog_copy *copy = catalog_visible((message)->copies); copy; \
		copy = catalog_visible(copy->next))

/* The system flags that any visible copy has. */
uint16_t catalog_flags(const struct catalog_message *message);

/* Returns the message as a struct message, for the read functions of mail/store/mailbox.h. The
 * result has no UID or flags. */
struct message catalog_row(const struct catalog_message *message);
