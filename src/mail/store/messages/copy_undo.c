/* Undoes a COPY that failed after some of its commits.
 *
 * The copies are visible meanwhile, and a user may come to rely on them. So they are expunged only
 * right after the failure, and only while every original still exists. Otherwise they stay
 * permanently.
 *
 * The failing command does that itself. On the embedded engine it first stores an intent
 * row, so that the next start can do it after a crash. A shared engine gets no such row, because
 * other nodes show the copies before they can know that the node has died. */

#include "mail/store/internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "storage/engine/reserve.h"

#define UNDO_WITHIN_NS (30 * NS_PER_S)
/* The longest that a command could last in the earlier releases that wrote these intents on a
 * shared engine. */
#define OLD_COMMAND_MAX_US (3600 * US_PER_S)

/* ---- The originals ---- */

static uint32_t count_between(const struct snapshot *snapshot, uint32_t first, uint32_t last)
{
	return snapshot_lower_bound(snapshot, last + 1) - snapshot_lower_bound(snapshot, first);
}

void originals_extend(struct copy_originals *originals, const struct snapshot *source,
	uint32_t first_uid, uint32_t last_uid)
{
	if (originals->count)
		first_uid = originals->last_uid + 1;
	else
		originals->first_uid = first_uid;
	originals->count += count_between(source, first_uid, last_uid);
	originals->last_uid = last_uid;
}

struct error *originals_check(struct op *op, struct mail_store *store, struct commit_plan *plan,
	const struct copy_originals *originals)
{
	const struct account_mailbox *row;
	struct snapshot *source;
	if (plan) {
		TRY(plan_live_mailbox(op, plan, originals->mailbox, &row));
		TRY(plan_snapshot(op, store, plan, originals->mailbox, &source));
	} else {
		op_require_fresh_reads(op);
		TRY(mailbox_snapshot(op, store, originals->account, originals->mailbox, &source));
	}
	bool is_whole = !source->is_deleted && count_between(source, originals->first_uid,
						       originals->last_uid) == originals->count;
	snapshot_unref(source);
	return is_whole ? NULL : op_fail(op, ERR_NOT_FOUND, "some of the originals are gone");
}

/* ---- The intent ---- */

void plan_pieces(struct op *op, const struct mail_store *store, struct commit_plan *plan,
	const struct copy_pieces *pieces, uint32_t first_uid, size_t count)
{
	bool is_open = !uuid_is_nil(pieces->intent);
	if (pieces->is_last && is_open)
		plan_remove_intent(plan, pieces->intent);
	if (pieces->is_last || store->engine->is_shared)
		return;
	struct uid_set all = {.arena = &op->arena};
	uid_set_add_all(&all, &pieces->copied);
	uid_set_add_range(&all, first_uid, first_uid + (uint32_t)count - 1);
	struct buf detail = buf_in(&op->arena);
	buf_append(&detail, ID_SLICE(pieces->target));
	buf_append(&detail, uuid_as_slice(&store->instance));
	buf_u64(&detail, clock_realtime_us());
	uid_set_encode(&all, &detail);
	buf_append(&detail, ID_SLICE(pieces->originals.account));
	buf_append(&detail, ID_SLICE(pieces->originals.mailbox));
	buf_u32(&detail, pieces->originals.first_uid);
	buf_u32(&detail, pieces->originals.last_uid);
	buf_u32(&detail, pieces->originals.count);
	struct account_intent intent = {.kind = INTENT_UNDO_COPY, .detail = buf_as_slice(&detail)};
	plan_put_intent(plan, is_open ? pieces->intent : plan_operation(plan).uuid, &intent);
}

void pieces_committed(
	const struct mail_store *store, struct copy_pieces *pieces, struct uuid operation)
{
	if (pieces->is_last || store->engine->is_shared)
		pieces->intent = (struct uuid){0};
	else if (uuid_is_nil(pieces->intent))
		pieces->intent = operation;
}

/* Returns false for the intents of earlier releases, which do not name the originals. */
static bool read_originals(struct reader *rest, struct copy_originals *ret)
{
	bool has_ids =
		uuid_from_slice(reader_bytes(rest, sizeof(struct uuid)), &ret->account.uuid) &&
		uuid_from_slice(reader_bytes(rest, sizeof(struct uuid)), &ret->mailbox.uuid);
	ret->first_uid = reader_u32(rest);
	ret->last_uid = reader_u32(rest);
	ret->count = reader_u32(rest);
	return has_ids && !rest->failed;
}

static struct error *plan_closed(struct op *op, struct commit_plan *plan, void *context)
{
	const struct uuid *intent = context;
	if (!plan_has_intent(plan, *intent))
		return NULL;
	plan_remove_intent(plan, *intent);
	plan_log(plan, SLICE(""));
	return NULL;
}

struct error *pieces_close(struct op *op, struct mail_store *store, struct account_id account,
	const struct copy_pieces *pieces)
{
	struct uuid intent = pieces->intent;
	struct commit_change change = {.plan = plan_closed, .context = &intent};
	return uuid_is_nil(intent) ? NULL : commit_run(op, store->commit, account, &change);
}

/* ---- Undoing ---- */

static struct error *remove_copies(struct op *op, struct mail_store *store,
	struct account_id account, const struct copy_pieces *pieces)
{
	USE_DISK_RESERVE(op);
	uint64_t deadline_ns = op->deadline_ns;
	/* The undo gets a new deadline, because the command may have failed by reaching its own. */
	op->deadline_ns = clock_monotonic_ns() + UNDO_WITHIN_NS;
	struct error *err = expunge_copies(op, store, account, pieces);
	if (!err)
		err = pieces_close(op, store, account, pieces);
	op->deadline_ns = deadline_ns;
	return err;
}

struct error *pieces_fail(struct op *op, struct mail_store *store, struct account_id account,
	const struct copy_pieces *pieces, struct error *cause)
{
	bool has_copies = !uid_set_is_empty(&pieces->copied);
	/* After an uncertain error the copies stay, because the last commit may have been applied,
	 * which would complete the COPY. */
	bool is_unknown = cause->kind == ERR_UNCERTAIN;
	struct error *err =
		has_copies && !is_unknown ? remove_copies(op, store, account, pieces) : NULL;
	if (!err && !is_unknown)
		return cause;
	return is_unknown ? cause
			  : op_fail(op, ERR_UNCERTAIN, "%s; some copies may stay: %s",
				    error_chain(&op->arena, cause), error_chain(&op->arena, err));
}

struct error *undo_copy(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid intent, struct mailbox_id target, struct reader *rest)
{
	struct copy_pieces pieces = {.intent = intent, .target = target};
	struct uuid instance;
	bool has_instance = uuid_from_slice(reader_bytes(rest, sizeof(instance)), &instance);
	uint64_t written_us = reader_u64(rest), now_us = clock_realtime_us();
	if (!has_instance || !uid_set_decode(&op->arena, rest, &pieces.copied))
		return op_fail(op, ERR_CORRUPT, "an intent does not list the copied messages");
	bool is_ours = uuid_equal(instance, store->instance), is_shared = store->engine->is_shared;
	if (is_ours ? is_copying(store, account)
		    : is_shared && now_us < written_us + OLD_COMMAND_MAX_US)
		return NULL;
	/* If the clock has gone back, the difference wraps around, and the copies stay. */
	bool is_fresh = is_ours ? now_us - written_us < UNDO_WITHIN_NS / 1000
				: clock_boottime_ns() - store->opened_ns < UNDO_WITHIN_NS;
	if (is_fresh && !is_shared && read_originals(rest, &pieces.originals)) {
		struct error *err = remove_copies(op, store, account, &pieces);
		if (!err || err->kind != ERR_NOT_FOUND)
			return err;
	}
	TRY(pieces_close(op, store, account, &pieces));
	log_info(op, "copies-kept", FIELD_ID("account", op, account.uuid),
		FIELD_ID("mailbox", op, target.uuid));
	return NULL;
}
