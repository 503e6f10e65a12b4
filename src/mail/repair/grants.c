/* Verifies the index of shared mailboxes against the ACLs, and repairs it. */

#include "mail/store/folders/acl.h"

#include <stdlib.h>

#include "base/log.h"
#include "mail/store/internal.h"
#include "mail/repair/internal.h"

struct granting {
	struct mail_store *store;
	struct account_id account;
	struct row_changes pending; /* changes from the log that are not applied yet */
	struct mutations missing;
	uint64_t checked;
};

static struct error *check_shared_to_row(struct op *op, struct granting *g, struct slice partition,
	const struct mailbox_status *status)
{
	struct shared_to given = {.modseq = status->highest_modseq};
	struct slice key = key_shared_to(&op->arena, g->account, status->id);
	struct engine_row row;
	bool found;
	TRY(engine_get(
		g->store->engine, op, &shared_to_table, partition, key, READ_NORMAL, &found, &row));
	g->checked++;
	found = found && !row.is_damaged;
	if (!found)
		TRY(projection_overlay(
			op, &g->pending, &shared_to_table, partition, key, &found, &row));
	if (!found)
		mutations_put(&g->missing, &shared_to_table, partition, key,
			row_encode_in(&op->arena, &shared_to_row, &given), 0);
	return NULL;
}

static struct error *check_grants(
	struct op *op, struct granting *g, const struct mailbox_status *status)
{
	struct acl acl;
	if (!status->acl.len)
		return NULL;
	/* The grantees are unknown, so skip this mailbox and check the others. */
	if (!acl_decode(&op->arena, status->acl, &acl)) {
		log_warn(op, "access-list-unreadable", FIELD_ID("mailbox", op, status->id.uuid));
		return NULL;
	}
	for (size_t i = 0; i < acl.count; i++) {
		if (acl.entries[i].is_negative)
			continue;
		/* A grant made while there were several data centres did not clear the grantee's
		 * `is_given_nothing`. A failure to clear it now must not fail the owner's
		 * repair. */
		struct error *err = acl_prepare_grantee(op, g->store, acl.entries[i].account);
		if (err && err->kind != ERR_NOT_FOUND)
			log_info(op, "gift-untold", FIELD_ERROR(op, err));
		TRY(check_shared_to_row(
			op, g, key_id(&op->arena, acl.entries[i].account.uuid), status));
	}
	return NULL;
}

static struct error *find_missing(struct op *op, struct granting *g)
{
	struct account_static state;
	struct mailbox_list list;
	g->missing = (struct mutations){.arena = &op->arena};
	row_changes_init(&g->pending, &op->arena);
	TRY(commit_read_state(op, g->store->commit, g->account, &state));
	TRY(mailbox_list(op, g->store, g->account, &list));
	TRY(derive_since(op, g->store, g->account, state.applied, &g->pending));
	for (size_t i = 0; i < list.count; i++)
		TRY(check_grants(op, g, &list.items[i]));
	return NULL;
}

struct error *repair_grants(struct op *op, struct mail_store *store, struct account_id account,
	struct account_repair_report *inout_report)
{
	struct granting g = {.store = store, .account = account};
	uint64_t version;
	TRY(find_missing(op, &g));
	inout_report->rows.checked += g.checked;
	if (!g.missing.count)
		return NULL;
	/* Commit, and then check again. A grant that is revoked after this commit gets a higher
	 * version than the rows that we write. */
	TRY(step_modseq(op, store, account, &version));
	TRY(find_missing(op, &g));
	for (size_t i = 0; i < g.missing.count; i++)
		g.missing.items[i].version = version;
	inout_report->rows.missing += g.missing.count;
	TRY(engine_write(store->engine, op, g.missing.items, g.missing.count, DURABLE));
	inout_report->rows.fixed += g.missing.count;
	return NULL;
}
