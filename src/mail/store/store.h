#pragma once

/* The mail store holds everything that mailbox operations need. programs/runtime creates it
 * once. */

#include "storage/commit/commit.h"
#include "mail/store/mailbox.h"

struct blob_store;

struct mail_settings {
	uint64_t grace_ms;       /* how long unreferenced content is kept */
	uint64_t vault_ms;       /* how long deleted mail can be restored; 0: grace_ms */
	bool vault_is_set;       /* otherwise vault_ms is a default, which grace_ms may extend */
	uint64_t purge_after_ms; /* minimum age of purged content before it is removed */
	/* Minimum size for sharing content between recipients; 0: never. */
	uint64_t share_min_bytes;
	/* With at least this many recipients, smaller content is shared too, unless it is inline;
	 * 0: never. */
	uint64_t share_recipients;
	bool keeps_vault;             /* expunged mail can be listed and restored */
	uint64_t watch_rate;          /* rows per second that the scrub verifies; 0: none */
	uint64_t summary_cache_bytes; /* applies to stores that are opened later */
	size_t compared_changes;      /* log changes that a repair holds in memory at a time */
};

extern struct mail_settings mail_settings;

/* How long the content of deleted mail is kept. */
static inline uint64_t deleted_mail_kept_ms(void)
{
	return MAX_OF(mail_settings.grace_ms, mail_settings.vault_ms);
}

/* Returns an account's limits (0: unlimited), from its own row, its domain or the settings. It is
 * called while a commit is planned, so it must be quick. */
typedef struct error *(*quota_lookup)(struct op *op, void *context, struct account_id account,
	struct slice address, uint64_t *ret_limit_bytes, uint64_t *ret_limit_count);

/* Borrows engine, ledger and blobs. */
struct mail_store *mail_store_new(
	struct engine *engine, struct ledger *ledger, struct blob_store *blobs);
void mail_store_free(struct mail_store *store);
void mail_store_set_quota(struct mail_store *store, quota_lookup lookup, void *context);

/* Returns the maildrops (mail/maildrop/maildrop.h), or NULL unless accounts are maildrops, which
 * have no head. */
struct maildrops *mail_store_maildrops(struct mail_store *store);

/* Does new content of this size go into the row store, by content.inline_max? */
bool mail_store_keeps_inline(const struct mail_store *store, uint64_t size);

struct commit *mail_store_commit(struct mail_store *store);
struct engine *mail_store_engine(struct mail_store *store);
struct blob_store *mail_store_blobs(struct mail_store *store);

/* Creates the account's partition, with INBOX and the default folders. ERR_EXISTS if it exists. */
MUST_CHECK struct error *mail_store_make_account(
	struct op *op, struct mail_store *store, struct account_id account, struct slice address);

/* Removes every mailbox and its mail. */
MUST_CHECK struct error *mail_store_empty_account(
	struct op *op, struct mail_store *store, struct account_id account);

/* Does one round of background work: sweeps for unfinished work, completes open intents, and does
 * the helper threads' work if there are no helpers. Call it every 100 ms. */
void mail_store_work(struct op *op, struct mail_store *store);
/* Makes running background work stop soon. The next start does the rest. */
void mail_store_stop_work(struct mail_store *store);

/* A helper writes pending projections and resolves its part of the ledger. Each of the `parts`
 * helpers runs on its own thread. Create them all before any starts to work. */
struct mail_helper;
struct mail_helper *mail_helper_new(struct mail_store *store, unsigned part, unsigned parts);
/* Returns false if there was no work, so that the caller may sleep. */
bool mail_helper_work(struct op *op, struct mail_helper *helper);
void mail_helper_free(struct mail_helper *helper);

/* How many uncommitted content objects this process failed to file as collection candidates at the
 * first attempt. */
uint64_t content_left_behind_count(void);
