/* Creates an account's partition and empties it. */

#include "mail/store/internal.h"

#include <stdlib.h>

#include "storage/engine/reserve.h"
#include "mail/store/documents/document_annotations.h"

static struct error *plan_delete_all(struct op *op, struct commit_plan *plan, void *context)
{
	struct mailbox_id *ids;
	const struct account_mailbox **rows;
	size_t count;
	struct buf entry = log_entry_begin(&op->arena);
	plan_all_mailboxes(op, plan, &ids, &rows, &count);
	for (size_t i = 0; i < count; i++)
		if (!rows[i]->deleted_modseq)
			plan_removal(op, plan, &entry, ids[i]);
	struct hash_cursor cursor = {0};
	for (struct slice name;
		hash_map_next(&plan_head(plan)->subscriptions, &cursor, &name, NULL);)
		plan_subscribe(plan, arena_dup(&op->arena, name), false);
	plan_forget_metadata(op, plan, NULL);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *mail_store_empty_account(
	struct op *op, struct mail_store *store, struct account_id account)
{
	USE_DISK_RESERVE(op);
	struct commit_change change = {.plan = plan_delete_all};
	struct document_ref *documents;
	size_t count;
	TRY(documents_list(op, store, account, &documents, &count));
	TRY(commit_run(op, store->commit, account, &change));
	for (size_t i = 0; i < count; i++)
		TRY(document_release(op, store, account, documents[i].version));
	return NULL;
}

static struct error *plan_account_made(struct op *op, struct commit_plan *plan, void *context)
{
	static const struct {
		struct slice path;
		uint32_t special_use;
	} usual[] = {
		{SLICE_INIT("INBOX"), 0},
		{SLICE_INIT("Archive"), SPECIAL_ARCHIVE},
		{SLICE_INIT("Drafts"), SPECIAL_DRAFTS},
		{SLICE_INIT("Junk"), SPECIAL_JUNK},
		{SLICE_INIT("Sent"), SPECIAL_SENT},
		{SLICE_INIT("Trash"), SPECIAL_TRASH},
	};
	struct buf entry = log_entry_begin(&op->arena);
	plan_state(plan)->address = *(const struct slice *)context;
	plan_state(plan)->is_given_nothing = true;
	plan_state(plan)->data_version = ACCOUNT_DATA_VERSION;
	for (size_t i = 0; i < ARRAY_SIZE(usual); i++) {
		add_mailbox(op, plan, &entry, (struct mailbox_id){uuid_v7()}, usual[i].path,
			usual[i].special_use);
		plan_subscribe(plan, usual[i].path, true);
	}
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *mail_store_make_account(
	struct op *op, struct mail_store *store, struct account_id account, struct slice address)
{
	struct commit_change change = {
		.plan = plan_account_made, .context = &address, .makes_account = true};
	return commit_run(op, store->commit, account, &change);
}
