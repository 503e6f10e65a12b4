#pragma once

/* Reports which messages, threads and folders of a catalog differ between two MODSEQs. */

#include "mail/catalog/catalog.h"

enum change_kind { CHANGE_CREATED, CHANGE_UPDATED, CHANGE_DESTROYED };

struct change {
	struct uuid id;
	enum change_kind kind;
	bool only_counts; /* for an updated folder: only its messages have changed */
};

/* Each id appears once, in ascending order. An object that was both created and destroyed is left
 * out. */
struct change_list {
	struct change *items;
	size_t count;
};

struct catalog_changes {
	/* If false, the caller must reload the whole account. Either `since` is not a MODSEQ of
	 * this account, the log after it has expired, the account was restored, or too much has
	 * changed. */
	bool is_known;
	/* A message is created with its first visible copy, and destroyed with its last. */
	struct change_list messages;
	struct change_list threads; /* a thread changes only with its set of messages */
	struct change_list folders;
	struct change_list affected_threads; /* the threads that have any changed message */
	struct slice *subscriptions;         /* the names whose subscription has changed */
	size_t subscription_count;
	bool has_deleted_folder;
	/* An existing folder's special use has changed, which its deletion can also cause. */
	bool has_changed_special_use;
};

/* `until` is the MODSEQ of this or an earlier state. For a reader other than the owner, folders
 * change only in their counts. */
MUST_CHECK struct error *catalog_changes(struct op *op, const struct catalog *catalog,
	uint64_t since, uint64_t until, struct catalog_changes *ret_changes);

/* Keeps changes in the catalog, for a caller that reports them in pages. Only the latest few are
 * kept, and they are freed with the catalog. */
void catalog_keep_changes(struct catalog *catalog, uint64_t since, uint64_t until,
	const struct catalog_changes *changes);
void catalog_forget_changes(struct catalog *catalog, uint64_t since, uint64_t until);

/* Returns the kept changes, or NULL if they are not kept. The result lasts until the next call of
 * either function above, or until the catalog is closed. */
const struct catalog_changes *catalog_kept_changes(
	const struct catalog *catalog, uint64_t since, uint64_t until);
