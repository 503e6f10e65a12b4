#include "mail/store/internal.h"

#include "base/byte_cache.h"
#include "base/clock.h"
#include "base/metric.h"
#include "base/world.h"
#include "storage/commit/homes.h"
#include "storage/commit/unreadable.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/content/held_content.h"
#include "mail/store/documents/shelf.h"
#include "mail/store/follow.h"
#include "mail/repair/internal.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/engine/sites.h"
#include "mail/gc/candidates.h"
#include "mail/gc/gc.h"
#include "storage/schema/content.h"
#include "mail/store/content/download.h"
#include "storage/commit/log_rows.h"

/* Removes content that nothing has referred to for the grace period. It examines only candidates:
 * messages that may have lost their last location, and content that was never committed or was
 * released. README.md lists the invariants and explains the order of the steps in reclaim_one(). */

METRIC_COUNTER(blobs_removed, "blobs_removed_total", "Blobs removed after the grace period");
METRIC_COUNTER(candidates_left, "blob_candidates_left_total",
	"Garbage collection candidates deferred to the next round after an error");
METRIC_COUNTER(candidates_kept, "blob_candidates_kept_total",
	"Garbage collection candidates that were still referenced");

#define DAY_US (86400 * US_PER_S)
/* Log rows younger than this have certainly not expired. */
#define LOG_KEPT_US (account_log_table.ttl_s * US_PER_S - DAY_US)
#define REMOVE_NS (10 * NS_PER_S)
/* After this many consecutive candidates have failed with an outage, the round ends. */
#define OUTAGES_MAX 16
/* The maximum number of blobs that one request removes. */
#define REMOVED_AT_ONCE 100

static struct error *has_summary(
	struct op *op, struct engine *engine, struct uuid message, bool *ret_has)
{
	struct engine_row row;
	return engine_get(engine, op, &message_table, key_id(&op->arena, message),
		key_kind_row(&op->arena, MESSAGE_SUMMARY), READ_NORMAL, ret_has, &row);
}

/* A blob is referenced while the message with the same id has a summary, or any sharer is
 * recorded. */
static struct error *is_referred_to(
	struct op *op, struct engine *engine, struct blob_id blob, bool *ret_is)
{
	TRY(has_summary(op, engine, blob.uuid, ret_is));
	if (*ret_is)
		return NULL;
	struct sharers sharers;
	TRY(sharers_list(op, engine, blob, 1, &sharers));
	*ret_is = sharers.count != 0;
	return NULL;
}

/* Does any data centre know a message that shares the content? */
static struct error *is_shared_anywhere(
	struct op *op, struct engine *engine, struct blob_id blob, bool *ret_is)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &blob_ref_table, key_id(&op->arena, blob.uuid), SLICE_NONE,
		SLICE_NONE, 1, false, READ_EVERYWHERE, &rows));
	*ret_is = rows.count != 0;
	return NULL;
}

/* Gives the removal its own deadline. The round has none, and must not hang with the content
 * store. */
static struct error *remove_in_time(
	struct op *op, struct mail_store *store, const struct blob_id *blobs, size_t count)
{
	uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + REMOVE_NS;
	struct error *err = count == 1 ? blob_remove(store->blobs, op, *blobs)
				       : blob_remove_many(store->blobs, op, blobs, count);
	op->deadline_ns = deadline_ns;
	return err;
}

/* A candidate, with the state of its message's rows. */
struct candidate {
	struct message_id message;
	struct blob_id blob;
	struct account_id account;
	uint64_t version; /* the MODSEQ or time at which it became a candidate */
	bool is_purged;   /* a purge does not wait for the grace period */
	bool has_location;
	bool has_deletion;
	bool account_is_unreadable; /* the reason why this candidate failed */
	uint64_t gone_version;
	struct message_deletion gone;
	uint64_t name_hash; /* from its summary; 0: none */
};

/* Takes the blob id from the summary, because a candidate that tidy filed for a message's own part
 * does not name the shared blob. If the summary is damaged, the name hash is unknown, and the
 * message's Message-ID index row stays behind. */
static struct error *read_summary(struct op *op, const struct engine_row *row, struct candidate *c)
{
	struct message_summary_columns summary;
	struct error *err = row_decode(op, &message_summary_row, row->value, &summary);
	c->name_hash = err ? 0 : summary.name_hash;
	if (!err)
		c->blob.uuid = summary.blob_id;
	return err && err->kind == ERR_CORRUPT ? NULL : err;
}

static struct error *read_message_rows(struct op *op, struct mail_store *store, struct candidate *c)
{
	struct arena *arena = &op->arena;
	struct engine_rows rows;
	c->has_location = c->has_deletion = false;
	TRY(engine_scan(store->engine, op, &message_table, key_id(arena, c->message.uuid),
		key_kind_row(arena, MESSAGE_SUMMARY), key_kind_row(arena, MESSAGE_DELETION + 1),
		SIZE_MAX, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		const struct engine_row *row = &rows.rows[i];
		if (row->key.ptr[0] == MESSAGE_SUMMARY) {
			TRY(read_summary(op, row, c));
			continue;
		}
		if (row->key.ptr[0] == MESSAGE_LOCATION) {
			c->has_location = true;
			continue;
		}
		/* A damaged deletion record still gives the time of the deletion, through its
		 * version. */
		struct error *err = row_decode(op, &message_deletion_row, row->value, &c->gone);
		if (err && err->kind != ERR_CORRUPT)
			return err;
		if (err)
			c->gone = (struct message_deletion){.modseq = row->version};
		c->has_deletion = true;
		c->gone_version = row->version;
	}
	return NULL;
}

/* An account's vault list is read whole, so it must not collect a tombstone per message. Every
 * entry up to this candidate is past its grace period, and one partition delete removes them all.
 * An entry that a repair rewrote later, or that is purged before its time, is deleted by itself. So
 * is every entry under a legal hold, which keeps the others. */
static struct error *forget_in_vault(struct op *op, struct mail_store *store,
	const struct candidate *c, struct slice partition, uint64_t version, struct mutations *out)
{
	struct slice key = key_id_row(&op->arena, 0, c->message.uuid);
	struct engine *engine = store->engine;
	const bool may_drop = engine->drops_partitions && !c->is_purged;
	bool is_on_hold = false;
	if (may_drop)
		TRY(account_is_on_hold(op, store, c->account, &is_on_hold));
	if (may_drop && !is_on_hold) {
		struct engine_row row;
		bool found;
		TRY(engine_get(
			engine, op, &vault_table, partition, key, READ_NORMAL, &found, &row));
		if (!found || row.version <= c->version) {
			mutations_delete(out, &vault_table, partition, SLICE_NONE, c->version);
			return NULL;
		}
	}
	mutations_delete(out, &vault_table, partition, key, version);
	return NULL;
}

/* Removes the deletion record and the vault entries, up to `version`. Those of a later deletion
 * have a higher version and stay. */
static struct error *forget_deletion(
	struct op *op, struct mail_store *store, const struct candidate *c, uint64_t version)
{
	struct arena *arena = &op->arena;
	struct mutations rows;
	if (!c->has_deletion)
		return NULL;
	mutations_init(&rows, arena);
	mutations_delete(&rows, &message_table, key_id(arena, c->message.uuid),
		key_kind_row(arena, MESSAGE_DELETION), version);
	struct slice earlier = key_vault(arena, c->account, c->version);
	struct slice latest = key_vault(arena, c->account, c->gone.modseq);
	TRY(forget_in_vault(op, store, c, earlier, version, &rows));
	if (!slice_equal(earlier, latest))
		mutations_delete(&rows, &vault_table, latest, key_id_row(arena, 0, c->message.uuid),
			version);
	if (c->is_purged)
		bucket_put_receipt(&rows, &blob_candidate_table,
			key_candidates(arena, c->message, c->gone.modseq),
			key_id_row(arena, 0, c->message.uuid), version);
	return engine_write(store->engine, op, rows.items, rows.count, DURABLE);
}

/* A committed message keeps its blob reference for as long as it has a summary. If the reference is
 * missing, other sharers may have lost theirs too, so sharers_doubt() protects the blob. */
static struct error *keep_if_reference_is_lost(
	struct op *op, struct engine *engine, const struct candidate *c)
{
	bool is_recorded;
	bool is_lost = false;
	TRY(sharer_is_recorded(op, engine, c->blob, c->message, &is_recorded));
	if (!is_recorded && c->has_deletion)
		TRY(has_summary(op, engine, c->message.uuid, &is_lost));
	return is_lost ? sharers_doubt(op, engine, c->blob, c->account) : NULL;
}

/* Removes the message's summary, reference, Message-ID row and own part. The blob, the deletion
 * record and the candidate stay. Sets *ret_was_last if nothing refers to the blob any more. */
static struct error *remove_message(
	struct op *op, struct mail_store *store, const struct candidate *c, bool *ret_was_last)
{
	struct arena *arena = &op->arena;
	uint64_t now_us = clock_realtime_us();
	bool is_shared;
	struct mutations rows;
	/* Invariants 5 and 2 of README.md. */
	INVARIANT(!c->has_location || is_planted(BUG_FORGOTTEN_LOCATION));
	INVARIANT(!c->is_purged || (c->has_deletion && c->gone.state == GONE_PURGED));
	mutations_init(&rows, arena);
	mutations_delete(&rows, &message_table, key_id(arena, c->message.uuid),
		key_kind_row(arena, MESSAGE_SUMMARY), now_us);
	if (!ID_EQUAL(c->message, c->blob)) {
		TRY(keep_if_reference_is_lost(op, store->engine, c));
		/* Delete the summary before the reference. In the other order, a retry after a
		 * crash would conclude that the reference was lost. */
		TRY(engine_write(store->engine, op, rows.items, rows.count, DURABLE));
		mutations_init(&rows, arena);
	}
	delete_sharer(&rows, c->message, c->blob, now_us);
	/* A release that was made in a cut has not reached every data centre. */
	if (!c->has_deletion && store->engine->has_remote_datacenters)
		mutations_delete(&rows, &message_table, key_id(arena, c->message.uuid),
			key_kind_row(arena, MESSAGE_HOLD), now_us);
	if (c->name_hash)
		mutations_delete(&rows, &message_name_table, key_message_names(arena, c->name_hash),
			key_message_name(arena, c->account, c->message), now_us);
	byte_cache_forget(store->summaries, c->message.uuid);
	TRY(engine_write(store->engine, op, rows.items, rows.count, DURABLE));
	if (!ID_EQUAL(c->message, c->blob)) /* the message's own part */
		TRY(remove_in_time(op, store, &(struct blob_id){c->message.uuid}, 1));
	TRY(is_referred_to(op, store->engine, c->blob, &is_shared));
	/* The delivery's other recipients may be at home elsewhere, and their references need not
	 * have arrived here. */
	if (!is_shared && !ID_EQUAL(c->message, c->blob) && store->engine->has_remote_datacenters)
		TRY(is_shared_anywhere(op, store->engine, c->blob, &is_shared));
	*ret_was_last = !is_shared;
	return NULL;
}

static struct error *forget_removed(
	struct op *op, struct mail_store *store, const struct candidate *c)
{
	return forget_deletion(op, store, c, rows_version_above(c->gone_version));
}

/* A message that was moved or copied, and expunged later, has several candidates, and the grace
 * period runs from its latest deletion. A purge is due if the deletion record is still marked as
 * purged. */
static bool is_due(const struct candidate *c, uint64_t before_us)
{
	if (c->is_purged)
		return c->has_deletion && c->gone.state == GONE_PURGED;
	return !c->has_deletion || c->gone.modseq <= before_us;
}

/* Do the projections include the commit that made this candidate? A node can stall between two rows
 * of one commit, so a MOVE may have removed the old location without adding the new one yet. For a
 * purge, the projections must reach `known_modseq`: the message had no location then, so no later
 * change can give it one. */
static struct error *is_applied(
	struct op *op, struct mail_store *store, struct candidate *c, bool *ret_is)
{
	struct account_static state;
	bool has_unapplied;
	*ret_is = true;
	if (c->is_purged)
		TRY(read_message_rows(op, store, c));
	else if (engine_is_atomic(store->engine))
		return NULL;
	struct error *err = commit_read_state(op, store->commit, c->account, &state);
	*ret_is = err || state.applied >= (c->is_purged ? c->gone.known_modseq : c->version);
	c->account_is_unreadable = err && err->kind != ERR_NOT_FOUND;
	if (err)
		return c->account_is_unreadable ? err : NULL;
	if (*ret_is)
		return NULL;
	TRY(account_has_unapplied(op, store, c->account, &has_unapplied));
	*ret_is = !has_unapplied;
	return NULL;
}

/* Counts the locations that one log row gave to the message, and those that it removed. */
static struct error *count_locations(struct op *op, const struct candidate *c,
	const struct log_row *row, size_t *inout_given, size_t *inout_taken)
{
	if (!row->row.entry.len)
		return NULL;
	struct log_reader log = log_entry_read(op, row->row.entry);
	struct log_item item;
	while (log_reader_next(&log, &item)) {
		if (item.kind == LOG_APPEND)
			*inout_given += uuid_equal(item.row.message_id, c->message.uuid);
		for (size_t i = 0; item.kind == LOG_EXPUNGE && i < item.expunged_count; i++)
			*inout_taken += ID_EQUAL(item.expunged[i].message, c->message);
	}
	return log.err;
}

/* Searches the account's mailboxes for the message, and restores the locations that it finds. */
static struct error *lives_by_rows(
	struct op *op, struct mail_store *store, const struct candidate *c, bool *ret_lives)
{
	struct hash_map wanted;
	struct hash_map found;
	hash_map_init(&wanted);
	hash_map_init(&found);
	hash_map_put(&wanted, ID_SLICE(c->message), store);
	struct error *err = restore_locations(op, store, c->account, &wanted, &found);
	*ret_lives = found.count != 0;
	hash_map_done(&wanted);
	hash_map_done(&found);
	return err;
}

struct location_count {
	const struct candidate *candidate;
	size_t given, taken;
};

static struct error *count_in_row(struct op *op, struct log_visit *visit, const struct log_row *row)
{
	struct location_count *count = visit->context;
	if (visit->count > 1 || row->modseq == count->candidate->version)
		TRY(count_locations(op, count->candidate, row, &count->given, &count->taken));
	visit->is_done = !count->taken;
	return NULL;
}

/* Decides whether a message with neither a location nor a deletion record is alive. If it became a
 * candidate by a MOVE and was never deleted, its location row is lost, and the content must stay.
 * This counts the locations added and removed since that commit. If the log may have expired, it
 * searches the mailboxes instead. */
static struct error *lives_by_log(
	struct op *op, struct mail_store *store, const struct candidate *c, bool *ret_lives)
{
	/* The location that the candidate's commit removed. */
	struct location_count count = {c, .given = 1};
	struct log_visit log = {count_in_row, &count};
	*ret_lives = false;
	if (clock_realtime_us() > c->version + LOG_KEPT_US)
		return lives_by_rows(op, store, c, ret_lives);
	struct error *err = commit_log_visit(op, store->commit, c->account, c->version - 1, &log);
	/* The account was removed, together with all of its mail. */
	if (err && err->kind == ERR_NOT_FOUND)
		return NULL;
	TRY(err);
	if (log.has_damage)
		return op_fail(op, ERR_CORRUPT,
			"the log is damaged, so some message locations are unknown");
	/* No commit at this version removed the message, so the candidate is uncommitted content.
	 * Its version is a clock time, which may coincide with the MODSEQ of an unrelated
	 * commit. */
	if (!count.taken)
		return NULL;
	if (!log.is_complete)
		return op_fail(op, ERR_CORRUPT,
			"the log has a gap, so some message locations are unknown");
	*ret_lives = count.given > count.taken;
	return NULL;
}

/* Content of no account, such as that of sent mail: does any data centre know it as something else?
 */
static struct error *is_unclaimed_everywhere(
	struct op *op, struct engine *engine, const struct candidate *c, bool *ret_is)
{
	struct engine_rows rows;
	bool is_shared = false;
	TRY(engine_scan(engine, op, &message_table, key_id(&op->arena, c->message.uuid), SLICE_NONE,
		key_kind_row(&op->arena, MESSAGE_DELETION + 1), 1, false, READ_EVERYWHERE, &rows));
	/* A sharer must not wait for its own reference; remove_message looks for the others. */
	if (ID_EQUAL(c->message, c->blob))
		TRY(is_shared_anywhere(op, engine, c->blob, &is_shared));
	*ret_is = !rows.count && !is_shared;
	return NULL;
}

/* With several data centres, only an account's home collects, and only while no other generation of
 * it can still bring the content back. */
static struct error *may_collect(struct op *op, struct mail_store *store, const struct candidate *c,
	size_t *ret_home_rows, bool *ret_may)
{
	struct engine *engine = store->engine;
	struct account_homes homes;
	struct account_status facts;
	*ret_may = sites_are_settled(engine->sites) && !sites_are_cut(engine->sites);
	if (!*ret_may || !sites_are_several(engine->sites))
		return NULL;
	if (ID_IS_NIL(c->account))
		return engine->has_remote_datacenters
			       ? is_unclaimed_everywhere(op, engine, c, ret_may)
			       : NULL;
	TRY(homes_read(op, engine, c->account, READ_EVERYWHERE, &homes));
	*ret_home_rows = homes.rows.count;
	*ret_may = !homes.live || (homes.live->last.site == sites_local(engine->sites) &&
					  homes_are_settled(engine->sites, &homes));
	if (!*ret_may || !homes.live)
		return NULL;
	op_require_fresh_reads(op);
	struct error *err = account_status_get(op, store, c->account, &facts);
	*ret_may = err || facts.is_here;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* Held mail becomes a candidate of today, so that its old bucket can be retired. */
static struct error *postpone_if_held(
	struct op *op, struct mail_store *store, const struct candidate *c, bool *ret_is_held)
{
	struct buf detail = buf_in(&op->arena);
	*ret_is_held = false;
	if (!c->has_deletion || c->gone.state == GONE_PURGED)
		return NULL;
	TRY(account_is_on_hold(op, store, c->account, ret_is_held));
	if (!*ret_is_held)
		return NULL;
	metric_add(&candidates_kept, 1);
	buf_append(&detail, ID_SLICE(c->message));
	buf_append(&detail, ID_SLICE(c->blob));
	buf_append(&detail, ID_SLICE(c->account));
	return gc_add_candidates(op, store->engine, buf_as_slice(&detail));
}

static bool is_running(void *context, size_t rows)
{
	(void)rows;
	const struct mail_store *store = context;
	return !store->is_stopping;
}

/* Decides one candidate. Sets *ret_settled if it needs no further round. If *ret_was_last is set
 * too, the caller must remove the blob first. */
static struct error *reclaim_one(struct op *op, struct mail_store *store, struct candidate *c,
	uint64_t before_us, bool *ret_was_last, bool *ret_settled)
{
	*ret_was_last = false;
	size_t homes_before = 0, homes_after = 0;
	/* It was listed before its summary had arrived here. Its account's home decides about it.
	 */
	if (ID_IS_NIL(c->account) && store->engine->has_remote_datacenters) {
		TRY(has_summary(op, store->engine, c->message.uuid, ret_settled));
		if (*ret_settled)
			return NULL;
	}
	struct error *err = may_collect(op, store, c, &homes_before, ret_settled);
	c->account_is_unreadable = err != NULL;
	TRY(err);
	if (*ret_settled)
		TRY(is_applied(op, store, c, ret_settled));
	if (!*ret_settled)
		return NULL;
	TRY(read_message_rows(op, store, c));
	if (c->has_location && !is_planted(BUG_FORGOTTEN_LOCATION)) {
		metric_add(&candidates_kept, 1);
		return forget_deletion(op, store, c, c->version);
	}
	if (!c->has_deletion && !c->has_location) {
		struct account_repair_report report = {0};
		bool lives = false;
		/* The release of a document may come from a generation whose change was dropped. */
		if (!ID_IS_NIL(c->account))
			TRY(document_is_current(op, store, c->account, c->blob, &lives));
		if (lives) {
			metric_add(&candidates_kept, 1);
			return held_content_keep(op, store, c->blob, c->version);
		}
		TRY(lives_by_log(op, store, c, &lives));
		if (lives) {
			metric_add(&candidates_kept, 1);
			const struct repair_scope scope = {
				.pace = is_running, .pace_context = store};
			return repair_by_log(op, store, c->account, &scope, &report);
		}
	}
	if (!is_due(c, before_us))
		return c->is_purged ? NULL : forget_deletion(op, store, c, c->version);
	bool is_held;
	TRY(postpone_if_held(op, store, c, &is_held));
	if (is_held)
		return NULL;
	/* A failover or a merge may have begun, or ended, while the rows were read. */
	TRY(may_collect(op, store, c, &homes_after, ret_settled));
	*ret_settled &= homes_after == homes_before;
	if (!*ret_settled)
		return NULL;
	TRY(remove_message(op, store, c, ret_was_last));
	return *ret_was_last ? NULL : forget_removed(op, store, c);
}

struct round {
	struct mail_store *store;
	uint64_t before_us;
	uint64_t mail_before_us; /* for content of an account, which the vault may keep longer */
	bool (*goes_on)(void *context); /* NULL: run to the end */
	void *context;
	size_t removed;
	size_t left;
	size_t outages;                    /* consecutive outages */
	struct unreadable_accounts unread; /* their other candidates are deferred without a read */
	struct error *first;               /* the error of the first deferred candidate */
	struct candidate *last; /* candidates of this bucket whose blobs are to be removed */
	size_t last_count;
};

/* Must this purge wait? Whatever purge_after_ms is, shared content stays for as long as its
 * delivery could still commit another recipient. */
static bool is_too_young(const struct engine *engine, const struct candidate *c)
{
	uint64_t age_ms = mail_settings.purge_after_ms;
	/* Another node may still be sending it. */
	if (engine->is_shared && age_ms && c->version + age_ms * 1000 > clock_realtime_us())
		return true;
	if (!ID_EQUAL(c->message, c->blob))
		age_ms = MAX_OF(age_ms, 2 * commit_settings.content_age_ms);
	return blob_put_us(c->blob) + age_ms * 1000 > clock_realtime_us();
}

static struct error *forget_candidate(
	struct op *op, struct mail_store *store, struct slice partition, const struct candidate *c)
{
	struct mutations done;
	mutations_init(&done, &op->arena);
	bucket_put_receipt(&done, &blob_candidate_table, partition,
		key_id_row(&op->arena, 0, c->message.uuid), c->version);
	return engine_write(store->engine, op, done.items, done.count, DURABLE);
}

static struct error *reclaim_row(struct op *op, struct round *round, struct slice partition,
	bool is_purged, const struct engine_row *stored)
{
	struct blob_candidate row;
	struct candidate candidate = {.version = stored->version, .is_purged = is_purged};
	bool was_last;
	bool settled;
	TRY(row_decode(op, &blob_candidate_row, stored->value, &row));
	candidate.blob.uuid = row.blob_id;
	candidate.account.uuid = row.account_id;
	if (!uuid_from_slice(slice_from(stored->key, 1), &candidate.message.uuid))
		return op_fail(
			op, ERR_CORRUPT, "a candidate has a key of %zu bytes", stored->key.len);
	uint64_t before_us =
		ID_IS_NIL(candidate.account) ? round->before_us : round->mail_before_us;
	if (is_purged ? is_too_young(round->store->engine, &candidate)
		      : candidate.version > before_us)
		return NULL;
	if (download_is_running(candidate.message))
		return NULL;
	/* An orphan that no row ever named may have turned out to be another installation's. */
	bool is_ours = !uuid_is_nil(candidate.account.uuid);
	if (!is_ours) {
		uint64_t deadline_ns = op->deadline_ns;
		op->deadline_ns = clock_monotonic_ns() + REMOVE_NS;
		struct error *unknown = blob_is_exclusive(round->store->blobs, op, &is_ours);
		op->deadline_ns = deadline_ns;
		if (unknown || !is_ours)
			return unknown;
	}
	if (unreadable_has(&round->unread, candidate.account)) {
		metric_add(&candidates_left, 1);
		round->left++;
		return NULL;
	}
	struct error *err =
		reclaim_one(op, round->store, &candidate, before_us, &was_last, &settled);
	if (err && candidate.account_is_unreadable)
		unreadable_add(&round->unread, candidate.account);
	TRY(err);
	if (was_last) {
		round->last[round->last_count++] = candidate;
		return NULL;
	}
	round->outages = 0;
	return settled ? forget_candidate(op, round->store, partition, &candidate) : NULL;
}

/* Defers a failed candidate to the next round, so that an outage, an unreadable account or a
 * damaged row does not block the others. */
static void defer_candidate(struct round *round, struct error *err)
{
	metric_add(&candidates_left, 1);
	round->left++;
	if (err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT || err->kind == ERR_UNCERTAIN)
		round->outages++;
	if (!round->first)
		round->first = err;
}

static struct error *go_on(struct op *op, const struct round *round)
{
	if (round->goes_on && !round->goes_on(round->context))
		return op_fail(op, ERR_CANCELLED, "the rest is deferred to the next round");
	return NULL;
}

/* Ends the work on one candidate, whose allocations began at `mark`. Returns an error only if the
 * round must end. */
static struct error *end_step(
	struct op *op, struct round *round, struct arena_mark mark, struct error *err)
{
	if (err && err->kind == ERR_CANCELLED)
		return err;
	if (err)
		defer_candidate(round, err);
	if (round->outages == OUTAGES_MAX)
		return op_wrap(op, err, "%d consecutive content objects", OUTAGES_MAX);
	/* The first error is returned at the end of the round, so its memory must stay. */
	if (!err || round->first != err)
		arena_release(&op->arena, mark);
	return NULL;
}

static struct error *finish_last(struct op *op, struct round *round, struct slice partition,
	const struct candidate *c, bool is_removed)
{
	if (!is_removed)
		TRY(remove_in_time(op, round->store, &c->blob, 1));
	TRY(forget_removed(op, round->store, c));
	round->outages = 0;
	round->removed++;
	metric_add(&blobs_removed, 1);
	return forget_candidate(op, round->store, partition, c);
}

/* Removes the pending blobs with one request. A store may refuse one of them, or not support bulk
 * removal; each is then removed separately. */
static struct error *remove_contents(struct op *op, struct round *round, struct slice partition)
{
	struct blob_id blobs[REMOVED_AT_ONCE];
	size_t count = round->last_count;
	struct arena_mark mark = arena_mark(&op->arena);
	round->last_count = 0;
	for (size_t i = 0; i < count; i++)
		blobs[i] = round->last[i].blob;
	bool are_removed = count > 1 && !remove_in_time(op, round->store, blobs, count);
	arena_release(&op->arena, mark);
	for (size_t i = 0; i < count; i++) {
		if (count > 1 && !are_removed)
			TRY(go_on(op, round));
		mark = arena_mark(&op->arena);
		struct error *err = finish_last(op, round, partition, &round->last[i], are_removed);
		TRY(end_step(op, round, mark, err));
	}
	return NULL;
}

/* Processes the due candidates of one day and shard. */
static struct error *reclaim_bucket(struct op *op, struct round *round, struct bucket_id id)
{
	struct bucket bucket;
	bool is_purged = id.number == CANDIDATE_DAY_PURGED;
	struct error *stopped = NULL;
	TRY(bucket_read(op, round->store->engine, &blob_candidate_table, id, &bucket));
	struct slice partition = bucket.partition;
	for (size_t i = 0; i < bucket.count; i++) {
		if (!is_purged && bucket.pending[i].version > round->before_us)
			continue;
		stopped = go_on(op, round);
		if (stopped)
			break;
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err =
			reclaim_row(op, round, partition, is_purged, &bucket.pending[i]);
		TRY(end_step(op, round, mark, err));
		if (round->last_count == REMOVED_AT_ONCE)
			TRY(remove_contents(op, round, partition));
	}
	TRY(remove_contents(op, round, partition));
	return stopped;
}

/* The days in between hold the vault, and are too many to read in every round. Other content that
 * is still in them goes when the vault's retention has passed. */
static bool is_bucket_due(const struct round *round, struct bucket_id id)
{
	return id.number == CANDIDATE_DAY_PURGED || id.number <= round->mail_before_us / DAY_US ||
	       (uint64_t)id.number + 1 >= round->before_us / DAY_US;
}

static struct error *reclaim_all(struct op *op, struct round *round)
{
	struct bucket_id *ids;
	size_t count;
	TRY(candidates_list(op, round->store, round->before_us, &ids, &count));
	for (size_t i = 0; i < count; i++) {
		TRY(go_on(op, round));
		if (!is_bucket_due(round, ids[i]))
			continue;
		const struct error *first = round->first;
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(reclaim_bucket(op, round, ids[i]));
		if (round->first == first)
			arena_release(&op->arena, mark);
	}
	TRY(go_on(op, round));
	return candidates_retire(op, round->store, round->mail_before_us);
}

struct error *mail_store_collect_garbage(struct op *op, struct mail_store *store, uint64_t grace_us,
	bool (*goes_on)(void *context), void *context, size_t *ret_removed)
{
	USE_DISK_RESERVE(op);
	uint64_t now_us = clock_realtime_us();
	struct round round = {.store = store,
		.before_us = now_us - MIN_OF(grace_us, now_us),
		.mail_before_us =
			now_us - MIN_OF(MAX_OF(grace_us, mail_settings.vault_ms * 1000), now_us),
		.goes_on = goes_on,
		.context = context,
		.last = ARENA_ARRAY(&op->arena, struct candidate, REMOVED_AT_ONCE)};
	struct error *err = reclaim_all(op, &round);
	*ret_removed = round.removed;
	if (err && err->kind != ERR_CANCELLED)
		return err;
	return round.left
		       ? op_wrap(op, round.first,
				 "%zu content objects are deferred to the next round", round.left)
		       : NULL;
}
