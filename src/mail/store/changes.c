/* Reports what changed in a mailbox since a MODSEQ, for CONDSTORE and QRESYNC. */

#include "mail/store/internal.h"

#include "format/header.h"
#include "storage/commit/log_rows.h"

struct vanished_search {
	const struct snapshot *snapshot;
	struct uid_set *uids;
};

/* Ignores log rows that are newer than the snapshot; a later snapshot reports them. */
static struct error *collect_vanished(
	struct op *op, struct log_visit *visit, const struct log_row *row)
{
	const struct vanished_search *v = visit->context;
	visit->is_done = !visit->is_complete || row->modseq >= v->snapshot->highest_modseq;
	if (!row->row.entry.len || row->modseq > v->snapshot->as_of)
		return NULL;
	struct log_reader log = log_entry_read(op, row->row.entry);
	struct log_item item;
	while (log_reader_next(&log, &item))
		if (item.kind == LOG_EXPUNGE && ID_EQUAL(item.mailbox, v->snapshot->mailbox))
			for (size_t i = 0; i < item.expunged_count; i++)
				uid_set_add(v->uids, item.expunged[i].uid);
	return log.err;
}

static void everything_absent(const struct snapshot *snapshot, struct uid_set *vanished)
{
	uint64_t next = 1;
	for (uint32_t i = 0; i < snapshot_count(snapshot); i++) {
		uint32_t uid = snapshot_at(snapshot, i).uid;
		if (uid > next)
			uid_set_add_range(vanished, (uint32_t)next, uid - 1);
		next = (uint64_t)uid + 1;
	}
	if (next < snapshot_uidnext(snapshot))
		uid_set_add_range(vanished, (uint32_t)next, snapshot_uidnext(snapshot) - 1);
}

struct error *mailbox_changes_since(struct op *op, struct mail_store *store,
	struct account_id account, struct snapshot *snapshot, uint64_t modseq,
	struct mailbox_changes *ret_changes)
{
	bool is_foreign = snapshot->foreign_modseq && modseq <= snapshot->foreign_modseq;
	modseq = snapshot_own_modseq(snapshot, modseq);
	ret_changes->is_exact = !is_foreign && modseq >= snapshot->highest_modseq;
	uid_set_init(&ret_changes->changed, &op->arena);
	uid_set_init(&ret_changes->vanished, &op->arena);
	if (ret_changes->is_exact)
		return NULL;
	for (size_t i = 0; i < snapshot->block_count; i++) {
		const struct block *block = block_open(snapshot->blocks[i]);
		for (uint32_t j = 0; j < block->count; j++)
			if (block->modseqs[j] > modseq)
				uid_set_add(&ret_changes->changed, block->uids[j]);
	}
	struct vanished_search vanished_search = {snapshot, &ret_changes->vanished};
	struct log_visit visit = {collect_vanished, &vanished_search};
	if (!is_foreign)
		TRY(commit_log_visit(op, store->commit, account, modseq, &visit));
	ret_changes->is_exact = visit.is_complete;
	if (!ret_changes->is_exact)
		everything_absent(snapshot, &ret_changes->vanished);
	return NULL;
}
