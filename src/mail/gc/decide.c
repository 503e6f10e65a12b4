/* Decides whether the content of a garbage collection candidate may be deleted, in steps 2 to 9 of
 * README.md. The steps check that this node may collect the candidate, that the projections include
 * its commit, and that neither a message location nor a later commit still needs the content.
 * Deleted mail must also be past its grace period, and not on legal hold. deciding_steps, at the
 * end of the file, lists the steps in order. */

#include "mail/gc/batch.h"

#include "base/clock.h"
#include "base/metric.h"
#include "base/world.h"
#include "mail/repair/internal.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/content/download.h"
#include "mail/store/content/held_content.h"
#include "mail/store/documents/document_annotations.h"
#include "mail/store/follow.h"
#include "storage/commit/homes.h"
#include "storage/commit/log_rows.h"
#include "storage/engine/sites.h"
#include "storage/schema/content.h"

METRIC_COUNTER(candidates_kept, "blob_candidates_kept_total",
	"Garbage collection candidates that were still referenced");

/* Log rows younger than this have certainly not expired. */
#define LOG_KEPT_US ((account_log_table.ttl_s - 86400) * US_PER_S)

static struct error *has_summary(
	struct op *op, struct engine *engine, struct uuid message, bool *ret_has)
{
	struct engine_row row;
	return engine_get(engine, op, &message_table, key_id(&op->arena, message),
		key_kind_row(&op->arena, MESSAGE_SUMMARY), READ_NORMAL, ret_has, &row);
}

struct error *blob_is_shared_anywhere(
	struct op *op, struct engine *engine, struct blob_id blob, bool *ret_is)
{
	struct engine_rows rows;
	TRY(engine_scan(engine, op, &blob_ref_table, key_id(&op->arena, blob.uuid), SLICE_NONE,
		SLICE_NONE, 1, false, READ_EVERYWHERE, &rows));
	*ret_is = rows.count != 0;
	return NULL;
}

/* Takes the blob id from the summary, because a candidate that orphan collection filed for a
 * message's own part does not name the shared blob. If the summary is damaged, the name hash is
 * unknown, and the message's Message-ID index row stays behind. */
static struct error *read_summary(struct op *op, const struct engine_row *row, struct candidate *c)
{
	struct message_summary_columns summary;
	struct error *err = row_decode(op, &message_summary_row, row->value, &summary);
	c->name_hash = err ? 0 : summary.name_hash;
	if (!err)
		c->blob.uuid = summary.blob_id;
	return err && err->kind == ERR_CORRUPT ? NULL : err;
}

/* A damaged deletion record still gives the time of the deletion, through its version. */
static struct error *read_deletion(struct op *op, const struct engine_row *row, struct candidate *c)
{
	struct error *err = row_decode(op, &message_deletion_row, row->value, &c->gone);
	if (err && err->kind != ERR_CORRUPT)
		return err;
	if (err)
		c->gone = (struct message_deletion){.modseq = row->version};
	c->has_deletion = true;
	c->deletion_version = row->version;
	return NULL;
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
		if (AT(row->key, 0) == MESSAGE_SUMMARY)
			TRY(read_summary(op, row, c));
		else if (AT(row->key, 0) == MESSAGE_LOCATION)
			c->has_location = true;
		else
			TRY(read_deletion(op, row, c));
	}
	return NULL;
}

/* A message that was moved or copied, and expunged later, has several candidates, and the grace
 * period runs from its latest deletion. A purge is due if the deletion record is still marked as
 * purged. */
static bool is_due(const struct candidate *c, uint64_t before_us)
{
	if (c->is_purged)
		return c->has_deletion && c->gone.state == GONE_PURGED;
	return !c->has_deletion || deleted_at(&c->gone) <= before_us;
}

/* Do the projections include the commit that made this candidate? A node can stall between two rows
 * of one commit. For a purge, the projections must reach `known_modseq`: the message had no
 * location then, so no later change can give it one. */
static struct error *is_applied(
	struct op *op, struct mail_store *store, struct candidate *c, bool *ret_is)
{
	struct account_static state;
	bool has_unapplied;
	*ret_is = true;
	if (ID_IS_NIL(c->account))
		return NULL;

	struct error *err = commit_read_state(op, store->commit, c->account, &state);
	c->account_is_unreadable = err && err->kind != ERR_NOT_FOUND;
	if (err)
		return c->account_is_unreadable ? err : NULL;
	c->applied = state.applied;
	if (state.applied >= (c->is_purged ? c->gone.known_modseq : c->version))
		return NULL;

	TRY(account_has_unapplied(op, store, c->account, &has_unapplied));
	*ret_is = !has_unapplied;
	c->applied = state.modseq;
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
static struct error *is_alive_in_mailboxes(
	struct op *op, struct mail_store *store, const struct candidate *c, bool *ret_lives)
{
	struct hash_map wanted = {0};
	struct hash_map found = {0};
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
static struct error *is_alive_by_log(
	struct op *op, struct mail_store *store, const struct candidate *c, bool *ret_lives)
{
	/* The count starts at 1, for the location that the candidate's commit removed. */
	struct location_count count = {c, .given = 1};
	struct log_visit log = {count_in_row, &count};
	*ret_lives = false;
	if (clock_realtime_us() > c->arose_us + LOG_KEPT_US)
		return is_alive_in_mailboxes(op, store, c, ret_lives);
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
	 * commit. But if the log has a gap there, it may have lost the commit. */
	if (!count.taken)
		return log.is_complete ? NULL : is_alive_in_mailboxes(op, store, c, ret_lives);
	if (!log.is_complete)
		return op_fail(op, ERR_CORRUPT,
			"the log has a gap, so some message locations are unknown");
	*ret_lives = count.given > count.taken;
	return NULL;
}

/* Checks content that belongs to no account, such as that of sent mail. Sets *ret_is unless a data
 * centre has a message row or a reference for it. */
static struct error *is_unclaimed_everywhere(
	struct op *op, struct engine *engine, const struct candidate *c, bool *ret_is)
{
	struct engine_rows rows;
	bool is_shared = false;
	TRY(engine_scan(engine, op, &message_table, key_id(&op->arena, c->message.uuid), SLICE_NONE,
		key_kind_row(&op->arena, MESSAGE_DELETION + 1), 1, false, READ_EVERYWHERE, &rows));
	/* A message that shares a blob must not be kept by its own reference. find_references()
	 * looks for the other references. */
	if (ID_EQUAL(c->message, c->blob))
		TRY(blob_is_shared_anywhere(op, engine, c->blob, &is_shared));
	*ret_is = !rows.count && !is_shared;
	return NULL;
}

static bool sites_are_stable(const struct engine *engine)
{
	return sites_are_settled(engine->sites) && !sites_are_cut(engine->sites);
}

/* With several data centres, only an account's home collects its content, and only while no other
 * generation of the account can still bring the content back. */
static struct error *may_collect(struct op *op, struct mail_store *store, const struct candidate *c,
	size_t *ret_home_rows, bool *ret_may)
{
	struct engine *engine = store->engine;
	struct account_homes homes;
	struct account_status facts;
	*ret_may = sites_are_stable(engine);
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

static bool is_running(void *context, size_t rows)
{
	const struct mail_store *store = context;
	return !store->is_stopping;
}

static void wait_unless(struct candidate *c, bool may_go_on)
{
	if (!may_go_on)
		c->state = CANDIDATE_WAITS;
}

/* Returns an open candidate of the same account that is earlier in the batch, and so has just
 * passed the current step, or NULL if there is none. */
static const struct candidate *find_sibling(const struct batch *batch, const struct candidate *c)
{
	for (const struct candidate *other = batch->items; other < c; other++)
		if (other->state == CANDIDATE_OPEN && !ID_IS_NIL(c->account) &&
			ID_EQUAL(other->account, c->account))
			return other;
	return NULL;
}

static struct error *check_unowned(struct op *op, struct mail_store *store, struct candidate *c)
{
	bool is_ours, is_message = false;
	/* Content that no row has ever named may belong to another installation, so it is removed
	 * only from a store that is ours alone. */
	uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + CONTENT_REQUEST_NS;
	struct error *err = blob_is_exclusive(store->blobs, op, &is_ours);
	op->deadline_ns = deadline_ns;
	TRY(err);
	wait_unless(c, is_ours);
	/* The content may have become a candidate before its summary was replicated here. It then
	 * belongs to an account, whose home decides about it. */
	if (is_ours && store->engine->has_remote_datacenters)
		TRY(has_summary(op, store->engine, c->message.uuid, &is_message));
	if (is_message)
		c->state = CANDIDATE_SETTLED;
	return NULL;
}

/* Step 2: checks that this node may collect the candidate. */
static struct error *check_authority(struct op *op, struct batch *batch, struct candidate *c)
{
	const struct candidate *sibling = find_sibling(batch, c);
	bool may;
	if (sibling) {
		c->home_rows = sibling->home_rows;
		return NULL;
	}
	if (ID_IS_NIL(c->account))
		TRY(check_unowned(op, batch->store, c));
	if (c->state != CANDIDATE_OPEN)
		return NULL;
	struct error *err = may_collect(op, batch->store, c, &c->home_rows, &may);
	c->account_is_unreadable = err != NULL;
	TRY(err);
	wait_unless(c, may);
	return NULL;
}

/* Step 3 needs the `known_modseq` of each purge. */
static struct error *read_purges(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count);
	size_t asked = 0;
	for (size_t i = 0; i < count; i++)
		if (list[i]->is_purged)
			reads[asked++] = (struct engine_read){.table = &message_table,
				.partition = key_id(&op->arena, list[i]->message.uuid),
				.key = key_kind_row(&op->arena, MESSAGE_DELETION)};
	TRY(engine_get_many(batch->store->engine, op, reads, asked, READ_NORMAL));
	for (size_t i = 0; i < count; i++) {
		if (list[i]->is_purged && reads->found)
			TRY(read_deletion(op, &reads->row, list[i]));
		reads += list[i]->is_purged;
	}
	return NULL;
}

/* Step 3: checks that the projections include the candidate's commit. */
static struct error *check_applied(struct op *op, struct batch *batch, struct candidate *c)
{
	bool is;
	TRY(is_applied(op, batch->store, c, &is));
	wait_unless(c, is);
	return NULL;
}

/* Step 5, for a message with neither a location nor a deletion record. */
static struct error *keep_if_alive(struct op *op, struct mail_store *store, struct candidate *c)
{
	const struct repair_scope scope = {.pace = is_running, .pace_context = store};
	struct account_repair_report report = {0};
	bool is_document = false, lives = false;
	/* A document's content may have been released by a change that a merge of generations has
	 * since dropped. It is then still the current version, and must stay. */
	if (!ID_IS_NIL(c->account))
		TRY(document_is_current(op, store, c->account, c->blob, &is_document));
	if (!is_document)
		TRY(is_alive_by_log(op, store, c, &lives));
	if (!is_document && !lives)
		return NULL;
	metric_add(&candidates_kept, 1);
	c->state = CANDIDATE_SETTLED;
	return is_document ? held_content_keep(op, store, c->blob, c->version)
			   : repair_by_log(op, store, c->account, &scope, &report);
}

/* Steps 4 to 6: checks the message's rows. */
static struct error *check_rows(struct op *op, struct batch *batch, struct candidate *c)
{
	TRY(read_message_rows(op, batch->store, c));
	if (c->has_location && !is_planted(BUG_FORGOTTEN_LOCATION)) {
		metric_add(&candidates_kept, 1);
		c->state = CANDIDATE_DROPPED;
		return NULL;
	}
	if (!c->has_deletion && !c->has_location)
		TRY(keep_if_alive(op, batch->store, c));
	if (c->state == CANDIDATE_OPEN && !is_due(c, c->before_us))
		c->state = c->is_purged ? CANDIDATE_SETTLED : CANDIDATE_DROPPED;
	return NULL;
}

/* The candidates of a batch, beginning with the first one of the account whose log is visited. */
struct candidate_list {
	struct candidate *const *items;
	size_t count;
};

static struct error *wait_if_changed(
	struct op *op, struct log_visit *visit, const struct log_row *row)
{
	const struct candidate_list *list = visit->context;
	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < list->count; i++) {
		struct candidate *c = list->items[i];
		size_t changes = 0;
		if (ID_EQUAL(c->account, list->items[0]->account) && row->modseq > c->applied)
			TRY(op_release(op, mark, count_locations(op, c, row, &changes, &changes)));
		wait_unless(c, !changes || is_planted(BUG_SPLIT_LOCATIONS));
	}
	return NULL;
}

/* Step 7. The rows that step 4 read may show any part of the commits above `applied`, so they prove
 * nothing about a message that one of those commits has added or removed somewhere. */
static struct error *check_later_commits(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	op_require_fresh_reads(op);
	for (size_t i = 0; i < count; i++) {
		const struct candidate *c = list[i];
		bool is_covered = ID_IS_NIL(c->account);
		for (size_t n = 0; n < i; n++)
			is_covered |= ID_EQUAL(list[n]->account, c->account) &&
				      list[n]->applied <= c->applied;
		if (is_covered)
			continue;

		struct candidate_list rest = {list + i, count - i};
		struct log_visit log = {wait_if_changed, &rest};
		struct error *err =
			commit_log_visit(op, batch->store->commit, c->account, c->applied, &log);
		if (err && err->kind == ERR_NOT_FOUND)
			continue; /* the account was removed, together with all of its mail */
		TRY(err);
		if (log.has_damage || !log.is_complete)
			return op_fail(op, ERR_CORRUPT,
				"the log is incomplete, so some message locations are unknown");
	}
	return NULL;
}

struct error *candidates_are_on_hold(struct op *op, struct mail_store *store,
	struct candidate *const *list, size_t count, bool *ret_is_held)
{
	struct account_id accounts[BATCH_MAX] = {0};
	for (size_t i = 0; i < count; i++)
		accounts[i] = list[i]->account;
	return accounts_are_on_hold(op, store, accounts, count, ret_is_held);
}

/* Step 8 keeps deleted mail that is on legal hold. Its candidate moves to today's bucket, so that
 * the old bucket can be retired. */
static struct error *postpone_held(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	struct candidate *deleted[BATCH_MAX] = {0};
	bool is_held[BATCH_MAX];
	struct buf detail = buf_in(&op->arena);
	size_t asked = 0;
	for (size_t i = 0; i < count; i++)
		if (list[i]->has_deletion && list[i]->gone.state != GONE_PURGED)
			deleted[asked++] = list[i];
	TRY(candidates_are_on_hold(op, batch->store, deleted, asked, is_held));
	for (size_t i = 0; i < asked; i++) {
		if (!is_held[i])
			continue;
		buf_append(&detail, ID_SLICE(deleted[i]->message));
		buf_append(&detail, ID_SLICE(deleted[i]->blob));
		buf_append(&detail, ID_SLICE(deleted[i]->account));
	}
	if (detail.len)
		TRY(gc_add_candidates(op, batch->store->engine, buf_as_slice(&detail)));
	for (size_t i = 0; i < asked; i++) {
		metric_add(&candidates_kept, is_held[i]);
		if (is_held[i])
			deleted[i]->state = CANDIDATE_SETTLED;
	}
	return NULL;
}

/* Step 9 repeats step 2, because a failover or a merge may have begun, or ended, while the rows
 * were read. */
static struct error *check_authority_again(struct op *op, struct batch *batch, struct candidate *c)
{
	const struct candidate *sibling = find_sibling(batch, c);
	size_t home_rows = sibling ? sibling->home_rows : 0;
	bool may = true;
	if (!sibling)
		TRY(may_collect(op, batch->store, c, &home_rows, &may));
	wait_unless(c, may && home_rows == c->home_rows);
	return NULL;
}

/* Repeats the checks that need no request, because time has passed while the batch's other
 * candidates were checked. */
static struct error *check_node_again(struct op *op, struct batch *batch, struct candidate *c)
{
	wait_unless(c, sites_are_stable(batch->store->engine) && !download_is_running(c->message));
	return NULL;
}

const struct step deciding_steps[STEPS_MAX] = {
	{CANDIDATE_OPEN, .one = check_authority},
	{CANDIDATE_OPEN, .many = read_purges},
	{CANDIDATE_OPEN, .one = check_applied},
	{CANDIDATE_OPEN, .one = check_rows},
	{CANDIDATE_OPEN, .many = check_later_commits},
	{CANDIDATE_OPEN, .many = postpone_held},
	{CANDIDATE_OPEN, .one = check_authority_again},
	{CANDIDATE_OPEN, .one = check_node_again},
};
