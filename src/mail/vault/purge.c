/* Purges deleted mail. A purge is final once its intent is committed. The request then logs and
 * marks each message, and removes the intent. If the request fails first, the applier finishes the
 * purge. */

#include "mail/vault/purge.h"

#include "base/clock.h"
#include "base/metric.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/messages/message_rows.h"
#include "mail/vault/internal.h"
#include "storage/commit/several.h"
#include "storage/engine/reserve.h"
#include "storage/schema/content.h"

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

/* The writes of one purge. */
struct purging {
	struct account_id account;
	struct uuid intent; /* nil: the purge has no intent */
	struct buf ids;
	struct mutations marked;
	struct commit_change *logged; /* one for each message and each original */
	size_t count;
	size_t originals; /* the originals of restored messages, purged with them */
	size_t repeated;  /* messages that were marked already */
};

static struct purging purging_of(struct op *op, struct account_id account, size_t most)
{
	struct purging purging = {account, .ids = buf_in(&op->arena),
		.logged = ARENA_ARRAY(&op->arena, struct commit_change, 2 * most + 1)};
	mutations_init(&purging.marked, &op->arena);
	return purging;
}

static struct error *plan_mark(struct op *op, struct commit_plan *plan, void *context)
{
	plan_log(plan, SLICE(""));
	return NULL;
}

static void add_marks(struct op *op, struct purging *purging, struct message_id id,
	const struct message_rows *rows)
{
	vault_put_mark(op, id, rows, GONE_PURGED, &purging->marked);
	put_purged(&purging->marked, id, &rows->gone);
	purging->logged[purging->count++] = (struct commit_change){.plan = plan_mark,
		.once_key = vault_mark_key(op, id, rows->gone.modseq, GONE_PURGED)};
}

/* Returns false if the message is not in the vault. */
static bool add_purge(
	struct op *op, struct purging *purging, struct message_id id, struct message_rows *rows)
{
	/* Purging again is allowed, in case the first attempt wrote only some of its rows. */
	bool was_purged = rows->gone.state == GONE_PURGED;
	if (was_purged)
		rows->gone.state = GONE_KEPT;
	if (!vault_has(rows, purging->account, false))
		return false;
	add_marks(op, purging, id, rows);
	buf_append(&purging->ids, ID_SLICE(id));
	purging->repeated += was_purged;
	return true;
}

/* Also purges the original of a restored message. A restore makes a copy, and the vault then no
 * longer lists the original, so no purge could name it. */
static struct error *add_original(struct op *op, struct mail_store *store, struct purging *purging,
	const struct message_rows *copy)
{
	if (!copy->has_summary || uuid_is_nil(copy->summary.origin_id))
		return NULL;
	const struct message_id id = {copy->summary.origin_id};
	struct message_rows rows;
	TRY(message_rows_now(op, store, purging->account, id, &rows));
	if (!rows.has_gone || rows.gone.state == GONE_KEPT)
		return NULL;

	rows.gone.state = GONE_KEPT;
	if (vault_has(&rows, purging->account, false)) {
		add_marks(op, purging, id, &rows);
		purging->originals++;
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
	if (!plan_has_intent(plan, purging->intent))
		return plan_mark(op, plan, NULL);
	plan_remove_intent(plan, purging->intent);
	plan_log(plan, buf_as_slice(&entry));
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
	metric_add(&purged, (int64_t)(purging->count - purging->originals - purging->repeated));
	return commit_run(op, store->commit, purging->account, &end);
}

static struct error *commit_purges(struct op *op, struct mail_store *store, struct purging *purging)
{
	struct commit_change begin = {.plan = plan_intent, .context = purging};
	purging->intent = uuid_v7();
	TRY(commit_run(op, store->commit, purging->account, &begin));

	struct error *err = write_purges(op, store, purging);
	if (!err)
		return NULL;
	return error_reclassify(
		op_wrap(op, err, "the purge is committed, and will be finished"), ERR_UNCERTAIN);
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
	struct purging purging = purging_of(op, account, 1);
	TRY(vault_read_rows(op, store, account, id, &rows));
	TRY(refuse_if_held(op, store, account));
	if (!add_purge(op, &purging, id, &rows))
		return vault_lacks(op, id);
	TRY(add_original(op, store, &purging, &rows));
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
		if (add_purge(op, purging, ids[i], &rows))
			TRY(add_original(op, store, purging, &rows));
	}
	return NULL;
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
	struct purging purging = purging_of(op, account, count);
	TRY(add_purges(op, store, &purging, ids, count));

	/* The legal hold is read again now, because reading the messages may have taken a while. */
	op_require_fresh_reads(op);
	TRY(refuse_if_held(op, store, account));
	*ret_purged = purging.count - purging.originals;
	return purging.count ? commit_purges(op, store, &purging) : NULL;
}

/* Finishes a purge from its intent. A legal hold does not stop it, because there was none when the
 * intent was committed. */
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

	struct purging purging = purging_of(op, account, count);
	purging.intent = intent;
	TRY(add_purges(op, store, &purging, ids, count));
	return write_purges(op, store, &purging);
}
