#pragma once

/* One account as a backup run has saved it: its folders, its messages, and the location of their
 * content. */

#include "base/hash_map.h"
#include "jobs/backup/pack.h"
#include "jobs/backup/runs.h"
#include "mail/model/keywords.h"
#include "mail/store/mailbox.h"
#include "storage/schema/directory.h"

/* Finds the entry of the account with this id or, failing that, with this address. Either may be
 * empty. A removed account is chosen only if no other matches. ret_entry->index_length is 0 if none
 * matches, and ret_entry->packs is always empty. ERR_CORRUPT: the account may be in a damaged
 * segment. */
MUST_CHECK struct error *run_find_account(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, struct uuid id, struct slice address,
	struct backup_entry *ret_entry);

struct saved_folder {
	struct mailbox_id id;
	struct slice path;
	struct keyword_names slots;
	uint32_t special_use;
	/* The remaining fields are used by a restore. */
	bool is_selected;
	struct slice target; /* the folder's path in the live account */
	struct mailbox_id target_id;
};

struct saved_message {
	struct mailbox_id mailbox;
	struct message message;
	const struct saved_folder *folder; /* NULL: the folder was being deleted */
	bool is_present;
};

struct saved_account {
	struct op op;             /* its arena holds the other members' data */
	struct hash_map folders;  /* id -> struct saved_folder */
	struct hash_map contents; /* id -> struct backup_chunk */
	struct saved_message *messages;
	size_t message_count;
	struct blob_id scripts;     /* the blob of the Sieve scripts; nil: the account has none */
	const struct error *damage; /* not NULL: some rows are missing */
};

void saved_account_init(struct saved_account *account);
void saved_account_done(struct saved_account *account);
MUST_CHECK struct error *saved_account_read(struct op *op, struct backup_store *store,
	const struct backup_entry *entry, struct saved_account *account);

/* Reads the records of one blob. ERR_CORRUPT or ERR_NOT_FOUND: the run lacks the blob. */
MUST_CHECK struct error *saved_content_read(struct op *op, struct backup_store *store,
	const struct saved_account *account, struct uuid id, struct slice *ret_records);

/* What the server's tables say about an account. */
struct saved_user {
	struct user user; /* the password is empty if no such user was found */
	bool is_on_hold;
};

MUST_CHECK struct error *saved_user_read(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, struct uuid account, struct saved_user *ret_user);

/* Reads the id of the tenant that had the account in the run, or OPERATOR_TENANT_ID. The id is nil
 * if the run does not record it. */
MUST_CHECK struct error *saved_tenant_read(struct op *op, struct backup_store *store,
	const struct run_manifest *manifest, const struct backup_entry *account,
	struct uuid *ret_tenant);

bool backup_record_is_row_of(const struct backup_record *record, const struct table *table);
