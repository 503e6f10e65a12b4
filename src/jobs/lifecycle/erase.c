#include "jobs/lifecycle/erase.h"

#include "mail/store/account/legal_hold.h"
#include "mail/store/messages/dead_threads.h"
#include "mail/vault/vault.h"
#include "search/indexer/search.h"
#include "storage/commit/expire.h"
#include "storage/engine/rows.h"
#include "storage/schema/listing.h"
#include "storage/schema/mail_search.h"
#include "jobs/lifecycle/removed.h"
#include "users/directory/calendar_copies.h"

struct remains {
	bool is_removed, has_subscriptions;
};

/* An account without folders was removed and has no messages, because INBOX is deleted only with
 * its user, and a deleted folder's row only after its messages. */
static struct error *read_remains(struct op *op, const struct head *head, void *context)
{
	*(struct remains *)context = (struct remains){
		!head->mailboxes.count && !head->intents.count, head->subscriptions.count > 0};
	return NULL;
}

static struct error *erase_removed(struct op *op, struct mail_store *store, struct search *search,
	struct account_id account, bool *ret_is_done)
{
	struct vault_message *kept;
	size_t count;
	bool has_more;
	TRY(vault_list(
		op, store, account, &(struct vault_filter){.limit = 1}, &kept, &count, &has_more));
	if (count || has_more)
		return NULL;
	for (uint64_t shard = 0; shard < THREAD_SHARDS; shard++)
		TRY(rows_clear(mail_store_engine(store), op, &thread_key_table,
			key_thread_shard(&op->arena, account, shard)));
	TRY(rows_clear(mail_store_engine(store), op, &recalled_table, ID_SLICE(account)));
	TRY(calendar_copies_erase(op, store, account));
	TRY(removed_user_forget(op, store, account));
	*ret_is_done = true;
	/* The indexer drops the index of an account without folders. */
	return search ? search_catch_up(op, search, account) : NULL;
}

struct error *erase_account(struct op *op, struct mail_store *store, struct search *search,
	struct account_id account, struct erasure *ret_erasure)
{
	struct commit *commit = mail_store_commit(store);
	struct remains remains;
	bool is_held, has_journal;
	uint64_t erased_up_to;
	*ret_erasure = (struct erasure){0};
	TRY(account_is_on_hold(op, store, account, &is_held));
	if (is_held)
		return NULL;
	TRY(commit_expire_log(op, commit, account, search, &ret_erasure->journal_entries,
		&erased_up_to, &has_journal));
	TRY(commit_read(op, commit, account, read_remains, &remains));
	if (!remains.is_removed)
		return dead_threads_remove(
			op, store, account, erased_up_to, &ret_erasure->other_rows);
	/* Earlier releases left the subscriptions of a removed account, which reveal folder
	 * names. */
	if (remains.has_subscriptions)
		return mail_store_empty_account(op, store, account);
	return has_journal
		       ? NULL
		       : erase_removed(op, store, search, account, &ret_erasure->is_removed_user);
}
