/* Renews the UIDVALIDITY of mailboxes and looks up their former values. */

#include "mail/store/folders/uidvalidity.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/random.h"
#include "base/sort.h"
#include "mail/store/folders/kept.h"
#include "storage/engine/reserve.h"
#include "mail/store/follow.h"
#include "mail/store/internal.h"
#include "storage/schema/homes.h"

#define RANDOM_STEP_MAX (1 << 20)
#define UID_JUMP 1000000

struct history_request {
	struct mailbox_id mailbox;
	struct uidvalidity_history *history;
};

struct uidvalidity_history uidvalidity_history_of(const struct account_mailbox *row)
{
	return (struct uidvalidity_history){
		row->uidvalidity, row->former_uidvalidities, row->uidl_validity};
}

static struct error *copy_history(struct op *op, const struct head *head, void *context)
{
	struct history_request *request = context;
	const struct head_mailbox *mailbox = head_mailbox(head, request->mailbox);
	if (!mailbox)
		return op_fail(op, ERR_NOT_FOUND, "no such mailbox");
	*request->history = uidvalidity_history_of(&mailbox->row);
	request->history->former = arena_dup(&op->arena, request->history->former);
	return NULL;
}

struct error *uidvalidity_history_get(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox,
	struct uidvalidity_history *ret_history)
{
	struct history_request request = {mailbox, ret_history};
	return commit_read(op, store->commit, account, copy_history, &request);
}

static bool next_former(struct reader *reader, uint32_t *ret_uidnext, uint32_t *ret_uidvalidity)
{
	*ret_uidnext = reader_u32(reader);
	*ret_uidvalidity = reader_u32(reader);
	return !reader->failed;
}

uint32_t uidvalidity_at_arrival(struct uidvalidity_history history, uint32_t uid)
{
	struct reader reader = reader_of(history.former);
	uint32_t stand_in = history.uidl_validity;
	for (uint32_t uidnext, former; next_former(&reader, &uidnext, &former); stand_in = 0)
		if (uid < uidnext)
			return stand_in ? stand_in : former;
	return stand_in ? stand_in : history.current;
}

bool uidvalidity_is_valid_for_uid(
	struct uidvalidity_history history, uint32_t uidvalidity, uint32_t uid)
{
	struct reader reader = reader_of(history.former);
	for (uint32_t uidnext, former; next_former(&reader, &uidnext, &former);)
		if (former == uidvalidity)
			return uid < uidnext;
	return uidvalidity == history.current;
}

/* The UIDVALIDITY counter may be ahead of the clock, so max(now, last + 1) would give the same
 * values each time one backup is restored. Instead it keeps its lead and advances by the seconds
 * since the account's last commit. If the clock is behind that commit, a random step is used
 * instead. */
static uint64_t advanced_counter(const struct account_static *state)
{
	uint64_t now = clock_realtime_us() / US_PER_S;
	uint64_t committed = state->modseq / US_PER_S;
	uint64_t step = now >= committed ? now - committed : random_below(RANDOM_STEP_MAX);
	return MAX_OF(now, state->uidvalidity_last + step);
}

void plan_renew_mailbox(
	struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id)
{
	struct account_mailbox *row = plan_change_mailbox(plan, id);
	struct buf former = buf_in(&op->arena);
	buf_append(&former, row->former_uidvalidities);
	buf_u32(&former, row->uidnext);
	buf_u32(&former, row->uidvalidity);
	row->former_uidvalidities = buf_as_slice(&former);
	row->uidvalidity = plan_take_uidvalidity(plan, 0);
	row->is_uidvalidity_shared = false;
	row->reserved_uids = 0;
	/* This invalidates cached snapshots on every node. */
	row->highest_modseq = plan_modseq(plan);
	log_entry_mailbox(entry, id);
}

/* mbsync keeps its highest UID across a new UIDVALIDITY if the old messages are still there, so the
 * UIDs of lost mail must not be reused. The jump in UIDNEXT grows slowly with time, so that a
 * second restore of the same backup jumps further than the first. It stays small near 2^31, because
 * some clients fail on higher UIDs. */
void uidvalidity_skip_lost_uids(struct arena *arena, struct account_mailbox *row, uint64_t idle_us)
{
	const uint64_t idle_s = idle_us / US_PER_S;
	const uint64_t wanted = UID_JUMP + MIN_OF(idle_s / 4, (uint64_t)UID_JUMP);
	const uint64_t left = (row->uidnext <= INT32_MAX ? INT32_MAX : UINT32_MAX) - row->uidnext;
	kept_raise_uidnext(arena, row, row->uidnext + (uint32_t)MIN_OF(wanted, left / 16));
}

static void skip_uids(struct op *op, struct commit_plan *plan, struct mailbox_id id)
{
	uidvalidity_skip_lost_uids(&op->arena, plan_change_mailbox(plan, id),
		plan_modseq(plan) - plan_state(plan)->modseq);
}

static void renew_after_loss(
	struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id)
{
	plan_renew_mailbox(op, plan, entry, id);
	skip_uids(op, plan, id);
}

static struct error *plan_skip(struct op *op, struct commit_plan *plan, void *context)
{
	struct mailbox_id *ids, inbox;
	const struct account_mailbox **rows;
	size_t count;
	if (!plan_find_path(plan, SLICE("INBOX"), &inbox))
		return NULL;

	plan_all_mailboxes(op, plan, &ids, &rows, &count);
	struct buf entry = log_entry_begin(&op->arena);
	for (size_t i = 0; i < count; i++) {
		if (plan_mailbox(plan, ids[i])->deleted_modseq)
			continue;
		skip_uids(op, plan, ids[i]);
		plan_change_mailbox(plan, ids[i])->highest_modseq = plan_modseq(plan);
		log_entry_mailbox(&entry, ids[i]);
	}
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *uidvalidity_skip_uids(
	struct op *op, struct mail_store *store, struct account_id account)
{
	return commit_run(op, store->commit, account, &(struct commit_change){.plan = plan_skip});
}

static struct error *plan_new_uidls(struct op *op, struct commit_plan *plan, void *context)
{
	struct mailbox_id inbox;
	if (!plan_find_path(plan, SLICE("INBOX"), &inbox))
		return NULL;

	struct account_mailbox *row = plan_change_mailbox(plan, inbox);
	struct reader reader = reader_of(row->former_uidvalidities);
	struct buf emptied = buf_in(&op->arena);
	for (uint32_t uidnext, former; next_former(&reader, &uidnext, &former);) {
		buf_u32(&emptied, 1);
		buf_u32(&emptied, former);
	}
	row->former_uidvalidities = buf_as_slice(&emptied);

	struct buf entry = log_entry_begin(&op->arena);
	log_entry_mailbox(&entry, inbox);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *uidvalidity_renew_uidls(
	struct op *op, struct mail_store *store, struct account_id account)
{
	return commit_run(
		op, store->commit, account, &(struct commit_change){.plan = plan_new_uidls});
}

/* The order is fixed, so that a later restore gives each mailbox a higher value. INBOX comes last:
 * its value, which goes into new UIDLs, is then above all those of an earlier restore. */
static struct error *plan_renewal(struct op *op, struct commit_plan *plan, void *context)
{
	struct mailbox_id *ids;
	struct mailbox_id inbox;
	const struct account_mailbox **rows;
	size_t count;
	/* An account without an INBOX has been removed. */
	if (!plan_find_path(plan, SLICE("INBOX"), &inbox))
		return NULL;
	plan_all_mailboxes(op, plan, &ids, &rows, &count);
	uint64_t counter = advanced_counter(plan_state(plan));
	if (counter + count * GENERATION_RESIDUES > UINT32_MAX)
		return op_fail(
			op, ERR_LIMIT, "no higher UIDVALIDITY is left: check the system clock");
	plan_state(plan)->uidvalidity_last = (uint32_t)counter;
	qsort(ids, count, sizeof(*ids), sort_by_uuid);
	struct buf entry = log_entry_begin(&op->arena);
	for (size_t i = 0; i < count; i++)
		if (!ID_EQUAL(ids[i], inbox) && !plan_mailbox(plan, ids[i])->deleted_modseq)
			renew_after_loss(op, plan, &entry, ids[i]);
	renew_after_loss(op, plan, &entry, inbox);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *uidvalidity_renew(struct op *op, struct mail_store *store, struct account_id account,
	struct renewal *ret_renewal)
{
	USE_DISK_RESERVE(op);
	struct account_status facts = {0};
	struct commit_change change = {.plan = plan_renewal};
	struct error *err = account_status_get(op, store, account, &facts);
	if (!err && facts.is_here)
		err = commit_run(op, store->commit, account, &change);
	*ret_renewal = (struct renewal){.account = account,
		.address = facts.address,
		.outcome = facts.is_here ? RENEWAL_DONE : RENEWAL_ELSEWHERE};
	if (!err || err->kind != ERR_CORRUPT)
		return err;
	/* One damaged account must not keep all the others from being served. */
	ret_renewal->outcome = RENEWAL_DAMAGED;
	log_error(
		op, "account-damaged", FIELD_ID("account", op, account.uuid), FIELD_ERROR(op, err));
	return NULL;
}

struct error *uidvalidity_renew_next(struct op *op, struct mail_store *store,
	struct account_id after, bool *ret_found, struct renewal *ret_renewal)
{
	struct slice key = uuid_is_nil(after.uuid) ? SLICE_NONE : key_account(&op->arena, after, 0);
	for (;;) {
		struct slice *keys;
		struct account_id account;
		size_t count;
		TRY(engine_partitions(store->engine, op, &account_table, key, 1, &keys, &count));
		*ret_found = count != 0;
		if (!count)
			return NULL;
		key = keys[0];
		if (!account_of_partition(key, &account))
			continue;
		struct error *err = uidvalidity_renew(op, store, account, ret_renewal);
		if (!err)
			return NULL;
		if (err->kind != ERR_NOT_FOUND)
			return op_wrap(op, err, "cannot renew the UIDVALIDITY of account %s",
				uuid_text(&op->arena, account.uuid));
	}
}
