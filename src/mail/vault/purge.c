/* Purges deleted mail. The request commits an intent, logs and marks each message, and removes the
 * intent. If the request fails first, the applier finishes the purge, unless a legal hold has been
 * set meanwhile. */

#include "mail/vault/purge.h"

#include "base/clock.h"
#include "base/metric.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/messages/message_rows.h"
#include "mail/store/messages/origin.h"
#include "mail/vault/internal.h"
#include "storage/commit/several.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/schema/content.h"
#include "storage/schema/feature_level.h"
#include "storage/schema/purged.h"

METRIC_COUNTER(
	purged, "vault_purged_total", "Deleted messages purged before the grace period ended");

/* The applier leaves a purge to the request that began it for this long, so that the work is done
 * only once. */
#define REQUEST_LASTS_US (5 * US_PER_S)

void put_purged(struct mutations *out, struct message_id id, const struct message_deletion *gone)
{
	struct blob_candidate candidate = {
		.blob_id = gone->blob_id, .account_id = gone->account_id};
	mutations_put(out, &blob_candidate_table,
		key_shard(out->arena, candidate_shard(id), CANDIDATE_DAY_PURGED),
		key_id_row(out->arena, 0, id.uuid),
		row_encode_in(out->arena, &blob_candidate_row, &candidate), clock_realtime_us());
}

static struct error *refuse_if_held(
	struct op *op, struct mail_store *store, struct account_id account)
{
	bool is_on_hold;
	TRY(account_is_on_hold(op, store, account, &is_on_hold));
	return is_on_hold ? op_fail(op, ERR_DENIED,
				    "the account is on legal hold, so nothing can be purged")
			  : NULL;
}

/* A purged message that came from a restore, and its origin (messages/origin.h). */
struct restored {
	struct message_id copy, origin;
};

/* The writes of one purge. */
struct purging {
	struct account_id account;
	struct uuid intent; /* nil: the purge has no intent */
	bool is_on_hold;    /* only messages that are marked already are added */
	struct buf ids;
	struct mutations marked;
	struct commit_change *logged; /* one for each message and each earlier copy */
	size_t count;
	struct restored *restored;
	size_t restored_count;
	size_t earlier;  /* the earlier copies of restored messages, purged with them */
	size_t repeated; /* messages that were marked already */
};

static struct purging purging_of(struct op *op, struct account_id account)
{
	struct purging purging = {account, .ids = buf_in(&op->arena)};
	purging.marked = (struct mutations){.arena = &op->arena};
	return purging;
}

static struct message_id origin_of(struct message_id id, const struct message_rows *rows)
{
	const bool is_restored = rows->has_summary && !uuid_is_nil(rows->summary.origin_id);
	return is_restored ? (struct message_id){rows->summary.origin_id} : id;
}

/* Records that a message with this origin was purged. `scope` is the row's partition: an account
 * id, or the origin itself. */
static void add_origin(
	struct mutations *out, struct uuid scope, struct uuid origin, struct message_id id)
{
	mutations_put(out, &purged_table, key_id(out->arena, scope),
		key_id_row(out->arena, PURGED_ORIGIN, origin),
		row_encode_in(out->arena, &purged_origin_row, &(struct purged_origin){id.uuid}),
		MAX_OF(uuid_made_at_us(id.uuid), UINT64_C(1)));
}

static void add_records(struct op *op, struct purging *purging, struct message_id id,
	const struct message_rows *rows)
{
	struct arena *arena = &op->arena;
	const struct purged_pending pending = {purging->account.uuid, origin_of(id, rows).uuid,
		rows->has_summary ? rows->summary.name_hash : 0};
	add_origin(&purging->marked, pending.account, pending.origin, id);
	if (!uuid_equal(pending.origin, id.uuid))
		add_origin(&purging->marked, pending.origin, pending.origin, id);
	mutations_put(&purging->marked, &purged_table, key_purged_pending(arena),
		key_id_row(arena, PURGED_PENDING, id.uuid),
		row_encode_in(arena, &purged_pending_row, &pending), clock_realtime_us());
}

static struct error *add_purged_row(
	struct op *op, const struct engine_read *read, struct purge_query *query)
{
	struct purged_origin newest;
	if (!read->found)
		return NULL;
	struct error *err = row_decode(op, &purged_origin_row, read->row.value, &newest);
	if (err)
		return engine_skip_damaged(op, &purged_table, err) ? NULL : err;
	query->was_purged |= ID_EQUAL(query->id, query->origin) ||
			     uuid_compare(query->id.uuid, newest.message) <= 0;
	return NULL;
}

struct error *vault_find_purged(struct op *op, struct mail_store *store, struct account_id account,
	struct account_id target, struct purge_query *queries, size_t count)
{
	struct arena *arena = &op->arena;
	const size_t each = ID_EQUAL(account, target) ? 1 : 3;
	struct engine_read *reads = ARENA_ARRAY(arena, struct engine_read, count * each + 1);
	for (size_t i = 0; i < count * each; i++) {
		struct purge_query *query = &queries[i / each];
		const struct uuid scopes[] = {account.uuid, target.uuid, query->origin.uuid};
		reads[i] = (struct engine_read){&purged_table, key_id(arena, scopes[i % each]),
			key_id_row(arena, PURGED_ORIGIN, query->origin.uuid)};
		query->was_purged = false;
	}
	TRY(engine_get_many(store->engine, op, reads, count * each, READ_NORMAL));
	for (size_t i = 0; i < count * each; i++)
		TRY(add_purged_row(op, &reads[i], &queries[i / each]));
	return NULL;
}

static void add_marks(struct op *op, struct purging *purging, struct message_id id,
	const struct message_rows *rows)
{
	vault_put_mark(op, id, rows, GONE_PURGED, &purging->marked);
	put_purged(&purging->marked, id, &rows->gone);
	if (features_allow(FEATURE_LEVEL_9))
		add_records(op, purging, id, rows);
	*ARENA_PUSH(&op->arena, purging->logged, purging->count) =
		vault_mark_change(op, id, rows, GONE_PURGED);
}

/* Returns false if the message is not in the vault. */
static bool add_purge(
	struct op *op, struct purging *purging, struct message_id id, struct message_rows *rows)
{
	/* Purging again is allowed, in case the first attempt wrote only some of its rows. */
	bool was_purged = rows->gone.state == GONE_PURGED;
	if (was_purged)
		rows->gone.state = GONE_KEPT;
	if (!vault_has(rows, purging->account, false) || (purging->is_on_hold && !was_purged))
		return false;
	add_marks(op, purging, id, rows);
	buf_append(&purging->ids, ID_SLICE(id));
	purging->repeated += was_purged;
	const struct message_id origin = origin_of(id, rows);
	if (!ID_EQUAL(origin, id) && !purging->is_on_hold)
		*ARENA_PUSH(&op->arena, purging->restored, purging->restored_count) =
			(struct restored){id, origin};
	return true;
}

static struct error *add_earlier_copy(
	struct op *op, struct mail_store *store, struct purging *purging, struct message_id id)
{
	struct message_rows rows;
	TRY(message_rows_now(op, store, purging->account, id, &rows));
	if (!rows.has_gone || rows.gone.state == GONE_KEPT)
		return NULL;

	rows.gone.state = GONE_KEPT;
	if (vault_has(&rows, purging->account, false)) {
		add_marks(op, purging, id, &rows);
		purging->earlier++;
	}
	return NULL;
}

/* Also purges the earlier copies of restored messages. A restore makes a new copy, and the vault
 * then no longer lists the old one, so a user could not purge that one directly. */
static struct error *add_earlier_copies(struct op *op, struct mail_store *store,
	struct purging *purging, const struct restored *restored, size_t restored_count)
{
	struct message_id *deleted;
	size_t count;
	if (!restored_count)
		return NULL;
	TRY(vault_list_unexpired(op, store, purging->account, &deleted, &count));
	struct message_id *origins = ARENA_ARRAY(&op->arena, struct message_id, count + 1);
	TRY(message_origins(op, store, deleted, count, origins));
	for (const struct restored *one = restored; one != restored + restored_count; one++) {
		TRY(add_earlier_copy(op, store, purging, one->origin));
		for (size_t i = 0; i < count; i++)
			if (ID_EQUAL(origins[i], one->origin) &&
				!ID_EQUAL(deleted[i], one->origin) &&
				!ID_EQUAL(deleted[i], one->copy))
				TRY(add_earlier_copy(op, store, purging, deleted[i]));
	}
	return NULL;
}

static struct error *plan_intent(struct op *op, struct commit_plan *plan, void *context)
{
	const struct purging *purging = context;
	const struct buf entry = log_entry_begin(&op->arena);
	plan_put_intent(plan, purging->intent,
		&(struct account_intent){
			.kind = INTENT_PURGE, .detail = buf_as_slice(&purging->ids)});
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static struct error *plan_end(struct op *op, struct commit_plan *plan, void *context)
{
	const struct purging *purging = context;
	const struct buf entry = log_entry_begin(&op->arena);
	const bool has_intent = plan_has_intent(plan, purging->intent);
	if (has_intent)
		plan_remove_intent(plan, purging->intent);
	plan_log(plan, has_intent ? buf_as_slice(&entry) : SLICE(""));
	return NULL;
}

/* The purges are logged before the deletion records are marked, because repair rebuilds a mark from
 * the log. The last commit advances the MODSEQ, without which backups would keep an image that was
 * read before the marks. */
static struct error *write_purges(struct op *op, struct mail_store *store, struct purging *purging)
{
	struct commit_change end = {.plan = plan_end, .context = purging};
	if (purging->count)
		TRY(commit_run_several(
			op, store->commit, purging->account, purging->logged, purging->count));
	TRY(engine_write(store->engine, op, purging->marked.items, purging->marked.count, DURABLE));
	metric_add(&purged, (int64_t)(purging->count - purging->earlier - purging->repeated));
	return commit_run(op, store->commit, purging->account, &end);
}

/* Purges the original that `vault restore --to` has left in another account. */
static struct error *purge_original_elsewhere(struct op *op, struct mail_store *store,
	struct account_id account, struct restored restored)
{
	struct message_deletion gone = {0};
	bool found, is_on_hold;
	TRY(rows_get_unless_damaged(store->engine, op, &message_table, ID_SLICE(restored.origin),
		key_kind_row(&op->arena, MESSAGE_DELETION), &message_deletion_row, &found, &gone));
	if (!found || gone.state == GONE_KEPT || uuid_equal(gone.account_id, account.uuid))
		return NULL;

	struct purging other = purging_of(op, (struct account_id){gone.account_id});
	TRY(account_is_on_hold(op, store, other.account, &is_on_hold));
	struct error *err = is_on_hold ? NULL : add_earlier_copies(op, store, &other, &restored, 1);
	if (!err && other.count)
		err = write_purges(op, store, &other);
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static struct error *write_all_purges(
	struct op *op, struct mail_store *store, struct purging *purging)
{
	for (size_t i = 0; i < purging->restored_count; i++)
		TRY(purge_original_elsewhere(op, store, purging->account, purging->restored[i]));
	return write_purges(op, store, purging);
}

static struct error *commit_purges(struct op *op, struct mail_store *store, struct purging *purging)
{
	struct commit_change begin = {.plan = plan_intent, .context = purging};
	purging->intent = uuid_v7();
	TRY(commit_run(op, store->commit, purging->account, &begin));

	struct error *err = write_all_purges(op, store, purging);
	if (!err)
		return NULL;
	return error_reclassify(op_wrap(op, err,
					"the purge is committed, and will be finished unless a "
					"legal hold comes first"),
		ERR_UNCERTAIN);
}

struct error *vault_purge_finish(struct op *op, struct mail_store *store, struct account_id account)
{
	USE_DISK_RESERVE(op);
	uint64_t modseq;
	return step_modseq(op, store, account, &modseq);
}

struct error *vault_purge(
	struct op *op, struct mail_store *store, struct account_id account, struct message_id id)
{
	USE_DISK_RESERVE(op);
	struct message_rows rows;
	struct purging purging = purging_of(op, account);
	TRY(vault_read_rows(op, store, account, &id, 1, &rows));
	TRY(refuse_if_held(op, store, account));
	if (!add_purge(op, &purging, id, &rows))
		return vault_lacks(op, id);
	TRY(add_earlier_copies(op, store, &purging, purging.restored, purging.restored_count));
	return commit_purges(op, store, &purging);
}

static struct error *read_purges(struct op *op, struct mail_store *store, struct purging *purging,
	struct pending_changes *pending, const struct message_id *ids, size_t count)
{
	struct account_static state;
	TRY(commit_read_state(op, store->commit, purging->account, &state));
	TRY(pending_changes_find(op, store, purging->account, &state, pending));
	for (size_t i = 0; i < count; i++) {
		struct message_rows rows;
		TRY(message_rows_read(op, store, pending, ids[i], &rows));
		rows.modseq = pending->modseq;
		add_purge(op, purging, ids[i], &rows);
	}
	return add_earlier_copies(op, store, purging, purging->restored, purging->restored_count);
}

/* Adds those of the messages that are still in the vault. */
static struct error *add_purges(struct op *op, struct mail_store *store, struct purging *purging,
	const struct message_id *ids, size_t count)
{
	struct pending_changes pending = {0};
	struct error *err = read_purges(op, store, purging, &pending, ids, count);
	hash_map_done(&pending.last);
	return err;
}

struct error *vault_purge_many(struct op *op, struct mail_store *store, struct account_id account,
	const struct message_id *ids, size_t count, size_t *ret_purged)
{
	USE_DISK_RESERVE(op);
	struct purging purging = purging_of(op, account);
	TRY(add_purges(op, store, &purging, ids, count));

	/* The legal hold is read again now, because reading the messages may have taken a while. */
	op_require_fresh_reads(op);
	TRY(refuse_if_held(op, store, account));
	*ret_purged = purging.count - purging.earlier;
	return purging.count ? commit_purges(op, store, &purging) : NULL;
}

/* Finishes a purge from its intent. Under a legal hold, it finishes only the messages whose purge
 * is logged already, because those have left the vault. */
struct error *vault_finish_purge(struct op *op, struct mail_store *store, struct account_id account,
	struct uuid intent, struct slice detail)
{
	/* An intent from the future was made by a wrong clock, and must not wait for ever. */
	const uint64_t now_us = clock_realtime_us(), made_us = uuid_made_at_us(intent);
	if (now_us < made_us + REQUEST_LASTS_US && made_us < now_us + REQUEST_LASTS_US)
		return NULL;

	const size_t count = detail.len / sizeof(struct uuid);
	struct message_id *ids = ARENA_ARRAY(&op->arena, struct message_id, count + 1);
	struct reader reader = reader_of(detail);
	for (size_t i = 0; i < count; i++)
		uuid_from_slice(reader_bytes(&reader, sizeof(struct uuid)), &ids[i].uuid);
	if (!reader_is_complete(&reader))
		return op_fail(op, ERR_CORRUPT, "the intent of a purge is damaged");

	struct purging purging = purging_of(op, account);
	purging.intent = intent;
	op_require_fresh_reads(op);
	TRY(account_is_on_hold(op, store, account, &purging.is_on_hold));
	if (purging.is_on_hold)
		read_repair_vault(op, store, account, 0);
	TRY(add_purges(op, store, &purging, ids, count));
	return write_all_purges(op, store, &purging);
}
