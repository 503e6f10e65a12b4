/* The applier: writes the projections of committed log rows in the background.
 *
 * Each account with unapplied rows has an entry in a queue, guarded by commit->pending_lock. A
 * thread claims due accounts and gives each a turn: it reads the log above `applied`, computes the
 * projection rows, writes them, and raises `applied_pending`, which the next CAS stores. A failed
 * turn is retried with exponential backoff. The invariants and races are in
 * storage/consistency/README.md. */

#include "storage/commit/commit_private.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/world.h"
#include "storage/engine/site_orders.h"
#include "storage/schema/message.h"

METRIC_COUNTER(rows_applied, "projection_rows_total", "Projection rows written after a commit");
METRIC_COUNTER(apply_failures, "projection_write_failures_total",
	"Projection writes that failed and are pending");
METRIC_GAUGE(accounts_owed, "projection_accounts_owed",
	"Accounts with log entries not yet applied to projections");

METRIC_GAUGE(lag_seconds, "replication_lag_seconds",
	"Age of the oldest commit that this node has not replicated to every data centre");
METRIC_GAUGE(unreplicated_messages, "replication_pending_messages",
	"Messages in mailboxes that this node has not replicated to every data centre");

HEALTH_SIGNAL(apply_health, HEALTH_PROJECTIONS, 1,
	"the projections of an account keep failing to be written, so reads get slower; check the "
	"row store");

/* Consecutive failures of one account that make a health finding: a few seconds of them. */
#define FAILURES_REPORTED 6

/* After this long without a commit, an account gets an empty one that advances `applied`. The wait
 * is longer on a shared engine, where a commit costs several round trips and reading the tail with
 * the head costs none. */
#define QUIET_NS (1 * NS_PER_S)
#define QUIET_SHARED_NS (30 * NS_PER_S)
/* The empty commit is skipped while the log above `applied` is within these limits, because the
 * account's next commit advances `applied` anyway. Readers overlay these rows, and another node's
 * applier writes their projections again, so more rows would cost more than the commit. The age
 * limit is below the two hours after which the sweep checks a dirty marker for the last time. */
#define LAG_ROWS_MAX 2
#define LAG_BYTES_MAX KIB(8)
#define LAG_AGE_MAX_US (3600 * US_PER_S)
#define RETRY_FIRST_NS (100 * NS_PER_MS)
#define RETRY_MAX_NS (12800 * NS_PER_MS)
/* Editing a stored row costs a read and a write, but many edits in one partition cost little
 * more than one. So the applier lets edits accumulate: after each turn, it skips the account
 * this long for every log row that caused an edit. Above 250 such rows a second, the pause grows
 * up to PAUSE_MAX_NS. See docs/design/consistency.md#reads-and-projections. */
#define PAUSE_PER_EDIT_NS (4 * NS_PER_MS)
#define PAUSE_MAX_NS NS_PER_S
/* Limits on the accounts and projection rows that are batched into one write. */
#define BATCH_ACCOUNTS BATCH_LIMIT(32)
#define BATCH_ROWS BATCH_LIMIT(512)
#define COUNTED_ROWS BATCH_LIMIT(1000)
#define PAGE_ROWS_MIN BATCH_LIMIT(16)
/* A log row may describe a thousand messages, so a page also ends with the row that brings it to
 * this many changes of projection rows. */
#define PAGE_CHANGES BATCH_LIMIT(2048)
/* The maximum number of rows in one write, which bounds the requests in flight. */
#define WRITE_ROWS ((size_t)512)

static int compare_partitions(const struct mutation *a, const struct mutation *b)
{
	int order = a->table->id - b->table->id;
	return order ? order : slice_compare(a->partition, b->partition);
}

static int compare_rows(const void *left, const void *right)
{
	const struct mutation *a = left, *b = right;
	int order = compare_partitions(a, b);
	return order ? order : slice_compare(a->key, b->key);
}

/* Computes the projection rows for one page of these log rows, and lowers *inout_count to the rows
 * that it covers. *ret_editing is the number of those whose first change edits a stored row. */
static struct error *derive_rows(struct op *op, struct commit *commit, struct account_id account,
	const struct log_row *rows, size_t *inout_count, struct mutations *out, size_t *ret_editing)
{
	struct row_changes changes;
	size_t before = out->count, taken = 0;
	row_changes_init(&changes, &op->arena);
	*ret_editing = 0;
	for (; taken < *inout_count && changes.count < PAGE_CHANGES; taken++) {
		size_t first = changes.count;
		TRY(commit->rules.derive(op, account, &rows[taken], &changes));
		*ret_editing += first < changes.count && changes.items[first].kind == ROW_EDIT;
	}
	*inout_count = taken;
	TRY(projection_rows(op, commit->engine, &changes, out));
	if (is_planted(BUG_LOST_PROJECTION) && out->count > before)
		out->count--;

	/* write_span() keeps a message's rows together if they are adjacent. */
	if (out->count > before && !is_planted(BUG_SPLIT_LOCATIONS))
		qsort(out->items + before, out->count - before, sizeof(*out->items), compare_rows);
	return NULL;
}

/* Only for the planted bug BUG_APPLIED_ALONE: applies all rows but the oldest first, as two racing
 * appliers might. */
static struct error *apply_newest(struct op *op, struct commit *commit, struct account_id account,
	const struct log_row *rows, size_t count)
{
	size_t editing;
	struct mutations newest = {.arena = &op->arena};
	TRY(derive_rows(op, commit, account, rows + 1, &(size_t){count - 1}, &newest, &editing));
	return engine_write(commit->engine, op, newest.items, newest.count, DURABLE);
}

static struct error *move_applied(struct op *op, struct commit_plan *plan, void *context)
{
	/* The entry can be empty, because build_cas() puts `applied` into every CAS. */
	plan_log(plan, SLICE(""));
	return NULL;
}

static struct error *check_running(struct op *op, const struct commit *commit)
{
	return commit->is_stopping ? op_fail(op, ERR_CANCELLED, "the node is stopping") : NULL;
}

static uint64_t quiet_ns(const struct commit *commit)
{
	return commit->engine->is_shared ? QUIET_SHARED_NS : QUIET_NS;
}

uint64_t find_allowed_lag(const struct engine *engine, const struct head *head)
{
	/* No lag is allowed with several data centres, because a home move and a takeover depend on
	 * `applied`. */
	if (engine_is_atomic(engine) || !engine->is_shared || !site_is_alone(engine) ||
		head->state.trimmed > head->state.applied)
		return 0;
	uint64_t first = 0;
	size_t rows = 0, bytes = 0;
	for (size_t i = head_tail_after(head, head->state.applied);
		i < head->tail_count && rows <= LAG_ROWS_MAX; i++) {
		const struct log_row *row = &head->tail[i];
		if (row->row.entry.len && !rows++)
			first = row->modseq;
		bytes += row->row.entry.len;
	}
	const uint64_t now_us = clock_realtime_us();
	bool is_recent = first <= now_us && now_us - first < LAG_AGE_MAX_US;
	return is_recent && rows <= LAG_ROWS_MAX && bytes <= LAG_BYTES_MAX ? first : 0;
}

/* A turn is one pass of the applier over one account. */
struct turn {
	struct commit_account *account;
	struct unapplied log;
	size_t editing; /* the number of its log rows that edit a stored row */
	struct span {
		size_t first, count;
	} sent, written;       /* the ranges of the turn's log rows and projections in the batch */
	bool is_cut_short;     /* the turn has read more log rows than fit into a page */
	bool wants_checkpoint; /* write a checkpoint even if the account is not quiet */
	struct slice checkpoint; /* the image to be written; empty: none */
	uint64_t checkpointed;   /* the MODSEQ of the last checkpoint before this turn */
	const struct commit *commit;
	struct error *err;
	bool is_clean;     /* no work is left */
	bool is_quiet;     /* needs an empty commit to advance `applied` */
	uint64_t again_ns; /* when the next turn is due */
};

/* The rows that the turns of several accounts write together. The log rows are written before the
 * projections. */
struct batch {
	struct mutations log, projections;
};

/* Encodes the head for a checkpoint if one is due. It runs with the account's lock held, on the
 * head whose log this turn applies. */
static struct error *prepare_checkpoint(struct op *op, const struct head *head, void *context)
{
	struct turn *turn = context;
	const struct commit_account *account = turn->account;
	if (head->is_copy)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	if (sites_are_cut(turn->commit->engine->sites) &&
		turn->commit->engine->has_remote_datacenters &&
		head_applied(head) < head->state.modseq)
		return op_fail(op, ERR_UNAVAILABLE, "a data centre does not answer");
	uint64_t last = MAX_OF(head->state.checkpoint, account->head_copy_pending);
	bool is_due = turn->wants_checkpoint || !last || head->state.trimmed > last ||
		      clock_monotonic_ns() > account->last_commit_ns + quiet_ns(turn->commit);
	turn->checkpointed = last;
	if (turn->commit->engine->has_remote_datacenters && is_due &&
		head_has_changes_after(head, last) && !sites_are_cut(turn->commit->engine->sites))
		turn->checkpoint = head_copy_encode(&op->arena, head);
	return NULL;
}

/* Adds the account's pending writes to the batch. */
static struct error *gather(
	struct op *op, struct commit *commit, struct turn *turn, struct batch *batch)
{
	struct account_id id = turn->account->owner;
	TRY(log_read_unapplied(op, commit, turn->account, prepare_checkpoint, turn, &turn->log));
	const struct log_row *rows = turn->log.rows;
	size_t count = turn->log.count;
	/* The rows follow `applied` without a gap (consistency/README.md, invariant 2), or reading
	 * the log would have failed. */
	INVARIANT(!count || rows[0].row.previous <= turn->log.applied);
	INVARIANT(log_is_unbroken(rows, count));
	TRY(copy_after_commit(op, commit, turn->account));
	if (is_planted(BUG_APPLIED_ALONE) && count > 1) {
		TRY(apply_newest(op, commit, id, rows, count));
		return derive_rows(
			op, commit, id, rows, &(size_t){1}, &batch->projections, &turn->editing);
	}
	TRY(derive_rows(
		op, commit, id, rows, &turn->log.count, &batch->projections, &turn->editing));
	turn->is_cut_short = turn->log.count < count;
	turn->log.has_more |= turn->is_cut_short;
	/* A checkpoint claims that the whole log is applied, so none is written while rows
	 * remain. */
	if (turn->log.has_more)
		turn->checkpoint = SLICE_NONE;
	if (commit->engine->has_remote_datacenters && count)
		TRY(replicate_unapplied(op, commit, id, &turn->log, &batch->log));
	return NULL;
}

static struct error *write_checkpoint(struct op *op, struct commit *commit, const struct turn *turn)
{
	const struct unapplied *log = &turn->log;
	/* An account that was created with a single data centre has no row in account_home yet. */
	if (!turn->checkpointed)
		TRY(homes_record_epoch(
			op, commit->engine, turn->account->owner, log->epoch, DURABLE_EVERYWHERE));
	return head_copy_write(
		op, commit->engine, log->place.generation, turn->checkpoint, log->state.modseq);
}

static void count_unsent_to_site(struct op *op, struct commit *commit, const struct unapplied *log)
{
	AUTO_LOCK(&commit->pending_lock);
	if (!commit->unsent_to_site_since_us)
		commit->unsent_to_site_since_us = log->rows[0].modseq;
	for (size_t i = 0; i < log->count; i++)
		commit->unsent_to_site_messages += commit->rules.count_arrivals(op, &log->rows[i]);
}

/* Records the progress of a turn whose rows have been written, and decides what the account needs
 * next. */
static struct error *record_applied(struct op *op, struct commit *commit, struct turn *turn)
{
	struct commit_account *account = turn->account;
	const struct log_row *rows = turn->log.rows;
	size_t count = turn->log.count;
	/* `applied` rises only after a successful write (consistency/README.md, invariant 3). */
	INVARIANT(!turn->err);
	metric_add(&rows_applied, (int64_t)turn->written.count);
	if (turn->checkpoint.len)
		TRY(write_checkpoint(op, commit, turn));
	if (count && sites_any_is_out(commit->engine->sites))
		count_unsent_to_site(op, commit, &turn->log);
	mutex_lock(&account->lock);
	const struct head *head = &account->head;
	bool is_same_epoch = epoch_equal(turn->log.epoch, account->marked);
	if (count && is_same_epoch)
		account->applied_pending = MAX_OF(account->applied_pending, rows[count - 1].modseq);
	if (turn->checkpoint.len && is_same_epoch)
		account->head_copy_pending =
			MAX_OF(account->head_copy_pending, turn->log.state.modseq);
	bool is_behind = head->state.applied < account->applied_pending;
	bool needs_head_copy = commit->engine->has_remote_datacenters &&
			       head_has_changes_after(head, head->state.checkpoint);
	bool is_closed = head->state.is_closed;
	bool may_lag = find_allowed_lag(commit->engine, head) != 0;
	turn->again_ns = account->last_commit_ns + quiet_ns(commit);
	bool is_quiet = clock_monotonic_ns() > turn->again_ns;
	/* A checkpoint may just have become due. The empty commit for a quiet account must not
	 * postpone it. */
	bool awaits_checkpoint =
		needs_head_copy && head_has_changes_after(head, account->head_copy_pending);
	if (!turn->log.has_more)
		log_indexes_drop(account);
	mutex_unlock(&account->lock);
	if (!is_same_epoch || is_closed)
		return NULL;
	/* More rows remain. An empty commit records the progress, and the next page follows at
	 * once. */
	if (turn->log.has_more) {
		turn->is_quiet = true;
		turn->again_ns = clock_monotonic_ns();
		return NULL;
	}
	bool needs_map;
	TRY(map_after_commit(op, commit, account, is_quiet, &needs_map));
	/* Rows with an empty entry, such as the quiet account's own commit, need no further
	 * turn. */
	bool meant_something = false;
	for (size_t i = 0; i < count; i++)
		meant_something |= rows[i].row.entry.len != 0;
	bool is_marked = !meant_something && (!is_behind || (count && !turn->written.count));
	turn->is_clean = !needs_map && !needs_head_copy && (is_marked || may_lag);
	turn->is_quiet = is_quiet && !turn->is_clean && !awaits_checkpoint;
	if (awaits_checkpoint)
		turn->again_ns = MAX_OF(turn->again_ns, clock_monotonic_ns() + RETRY_FIRST_NS);
	return NULL;
}

/* The commits of an account that have not been sent to every data centre. */
struct backlog {
	uint64_t oldest;  /* the first one; 0: there is none */
	size_t arrivals;  /* the number of messages that these commits added */
	uint64_t counted; /* the log has been counted up to here */
};

/* The applier's entry for an account with unapplied log rows. Guarded by pending_lock. */
struct applier_entry {
	struct due_entry entry; /* must be first: queue entries are cast to this type */
	struct account_id account;
	uint64_t due_ns;
	uint64_t not_before_ns; /* new commits do not bring the turn before this time */
	unsigned failures;      /* failed turns since the last success */
	struct backlog backlog;
	bool is_taken;       /* a thread is working on it */
	bool is_rescheduled; /* scheduled again since the turn began */
};

void schedule_projections(struct commit *commit, struct account_id account)
{
	AUTO_LOCK(&commit->pending_lock);
	struct applier_entry *scheduled =
		hash_map_find(&commit->applier_entries, ID_SLICE(account));
	if (!scheduled) {
		scheduled = HEAP_NEW(struct applier_entry);
		scheduled->account = account;
		scheduled->due_ns = UINT64_MAX;
		hash_map_put(&commit->applier_entries, ID_SLICE(account), scheduled);
	}
	uint64_t due_ns = clock_monotonic_ns() + commit_settings.projection_delay_ms * NS_PER_MS;
	scheduled->due_ns = MIN_OF(scheduled->due_ns, due_ns);
	scheduled->due_ns = MAX_OF(scheduled->due_ns, scheduled->not_before_ns);
	scheduled->is_rescheduled = true;
	if (!scheduled->is_taken)
		due_queue_set(&commit->due, &scheduled->entry, scheduled->due_ns);
}

void pending_projections_free(struct commit *commit)
{
	hash_map_free_values(&commit->applier_entries, free);
	due_queue_done(&commit->due);
	hash_map_done(&commit->sweep.unfinished);
	hash_map_done(&commit->sweep.awaited);
}

static size_t list_due(struct op *op, struct commit *commit, struct account_id **ret_accounts)
{
	AUTO_LOCK(&commit->pending_lock);
	struct due_entry **due;
	size_t count = due_queue_list(&commit->due, clock_monotonic_ns(), &op->arena, &due);
	*ret_accounts = ARENA_ARRAY(&op->arena, struct account_id, count + 1);
	for (size_t i = 0; i < count; i++)
		(*ret_accounts)[i] = ((const struct applier_entry *)due[i])->account;
	return count;
}

/* Did the account's last turn fail? It may fail again, and slowly, so it is not batched with
 * others. */
static bool has_failed(struct commit *commit, struct account_id account)
{
	AUTO_LOCK(&commit->pending_lock);
	const struct applier_entry *scheduled =
		hash_map_find(&commit->applier_entries, ID_SLICE(account));
	return scheduled && scheduled->failures;
}

/* Claims the account for a turn. Returns false if another thread has it or no work is left. */
static bool claim_account(struct commit *commit, struct account_id account)
{
	AUTO_LOCK(&commit->pending_lock);
	struct applier_entry *scheduled =
		hash_map_find(&commit->applier_entries, ID_SLICE(account));
	if (!scheduled || scheduled->is_taken)
		return false;
	due_queue_remove(&commit->due, &scheduled->entry);
	scheduled->is_taken = true;
	scheduled->is_rescheduled = false;
	scheduled->due_ns = UINT64_MAX;
	return true;
}

/* Updates the account's count of failures. The health finding stays until no account keeps failing.
 * The caller holds pending_lock. */
static void count_failure(struct op *op, struct commit *commit, struct applier_entry *scheduled,
	const struct error *err)
{
	bool was_failing = scheduled->failures >= FAILURES_REPORTED;
	scheduled->failures = err ? scheduled->failures + 1 : 0;
	if (scheduled->failures >= FAILURES_REPORTED) {
		commit->failing += !was_failing;
		/* A network partition is reported by a health finding of its own. */
		if (!sites_are_cut(commit->engine->sites))
			health_record(&apply_health, op,
				op_wrap(op, err, "account %s",
					uuid_text(&op->arena, scheduled->account.uuid)));
	} else if (was_failing && !--commit->failing) {
		health_clear(&apply_health);
	}
}

struct backlog_count {
	const struct commit *commit;
	struct backlog backlog;
};

static struct error *count_page(struct op *op, void *context, const struct log_walk *page)
{
	struct backlog_count *backlog_count = context;
	struct backlog *backlog = &backlog_count->backlog;
	for (const struct log_row *row = page->rows; row < page->rows + page->count; row++) {
		if (!backlog->oldest && row->row.entry.len)
			backlog->oldest = row->modseq;
		backlog->arrivals += backlog_count->commit->rules.count_arrivals(op, row);
		backlog->counted = row->modseq;
	}
	return NULL;
}

static struct backlog backlog_of(struct commit *commit, struct account_id account)
{
	AUTO_LOCK(&commit->pending_lock);
	return ((const struct applier_entry *)hash_map_find(
			&commit->applier_entries, ID_SLICE(account)))
		->backlog;
}

/* Returns the account's replication backlog after this turn. It reads only the log rows that are
 * new since the last turn. Pages that another node has sent stay in the count until the whole log
 * is applied. */
static struct backlog backlog_after(
	struct op *op, struct commit *commit, struct account_id account, const struct turn *turn)
{
	const struct unapplied *log = &turn->log;
	if (!commit->engine->has_remote_datacenters || (!turn->err && !log->has_more))
		return (struct backlog){0};
	struct backlog_count backlog_count = {commit, backlog_of(commit, account)};
	struct backlog *backlog = &backlog_count.backlog;
	uint64_t sent = turn->err ? log->applied : log->rows[log->count - 1].modseq;
	if (!log->state.modseq) /* the head could not be read */
		return *backlog;
	if (backlog->counted <= sent)
		*backlog = (struct backlog){.counted = sent};
	for (size_t i = 0; !turn->err && i < log->count; i++)
		backlog->arrivals -=
			MIN_OF(backlog->arrivals, commit->rules.count_arrivals(op, &log->rows[i]));
	if (backlog->oldest)
		backlog->oldest = MAX_OF(backlog->oldest, sent);
	const struct log_taker counter = {
		COUNTED_ROWS, count_page, &backlog_count, .needs_home = true};
	struct error *err =
		backlog->counted < log->state.modseq
			? commit_log_each(op, commit, account, backlog->counted, &counter)
			: NULL;
	if (err)
		log_debug(op, "projection-owed", FIELD_ID("account", op, account.uuid),
			FIELD_ERROR(op, err));
	return *backlog;
}

struct replication_backlog commit_backlog(struct commit *commit)
{
	struct replication_backlog backlog = {0};
	struct hash_cursor cursor = {0};
	uint64_t now_us = clock_realtime_us();
	void *value;
	AUTO_LOCK(&commit->pending_lock);
	if (sites_are_settled(commit->engine->sites))
		commit->unsent_to_site_since_us = commit->unsent_to_site_messages = 0;
	uint64_t oldest_us =
		commit->unsent_to_site_since_us ? commit->unsent_to_site_since_us : UINT64_MAX;
	backlog.messages =
		commit->unsent_to_site_messages + sites_unsent_messages(commit->engine->sites);
	while (commit->unreplicated &&
		hash_map_next(&commit->applier_entries, &cursor, NULL, &value)) {
		const struct backlog *one = &((const struct applier_entry *)value)->backlog;
		oldest_us = one->oldest ? MIN_OF(oldest_us, one->oldest) : oldest_us;
		backlog.messages += one->arrivals;
	}
	backlog.lag_us = oldest_us == UINT64_MAX ? 0 : now_us - MIN_OF(now_us - 1, oldest_us);
	metric_set(&lag_seconds, (int64_t)(backlog.lag_us / US_PER_S));
	metric_set(&unreplicated_messages, (int64_t)backlog.messages);
	return backlog;
}

static void release_account(struct op *op, struct commit *commit, struct account_id account,
	bool is_clean, bool has_failed, const struct turn *turn)
{
	const struct backlog backlog =
		is_clean ? (struct backlog){0} : backlog_after(op, commit, account, turn);
	AUTO_LOCK(&commit->pending_lock);
	struct applier_entry *scheduled =
		hash_map_find(&commit->applier_entries, ID_SLICE(account));
	/* This thread has claimed the account (consistency/README.md, invariant 6). */
	INVARIANT(scheduled->is_taken);
	scheduled->is_taken = false;
	count_failure(op, commit, scheduled, has_failed ? turn->err : NULL);
	commit->unreplicated -= scheduled->backlog.oldest != 0;
	commit->unreplicated += backlog.oldest != 0;
	scheduled->backlog = backlog;
	if (has_failed)
		scheduled->due_ns =
			clock_monotonic_ns() +
			random_jitter(backoff(RETRY_FIRST_NS, RETRY_MAX_NS, scheduled->failures));
	else if (!scheduled->is_rescheduled)
		scheduled->due_ns = turn->again_ns;
	uint64_t rest_ns = MIN_OF(turn->editing * PAUSE_PER_EDIT_NS, PAUSE_MAX_NS);
	bool rests = !has_failed && rest_ns && commit_settings.projection_delay_ms;
	scheduled->not_before_ns = rests ? clock_monotonic_ns() + rest_ns : 0;
	scheduled->due_ns = MAX_OF(scheduled->due_ns, scheduled->not_before_ns);
	if (is_clean && !scheduled->is_rescheduled)
		free(hash_map_remove(&commit->applier_entries, ID_SLICE(account)));
	else
		due_queue_set(&commit->due, &scheduled->entry, scheduled->due_ns);
}

static struct batch batch_in(struct arena *arena)
{
	return (struct batch){.log.arena = arena, .projections.arena = arena};
}

static void begin_turn(struct op *op, struct commit *commit, struct account_id id,
	bool wants_checkpoint, struct turn *turn, struct batch *batch)
{
	*turn = (struct turn){.account = account_get(commit, id),
		.commit = commit,
		.wants_checkpoint = wants_checkpoint,
		.sent.first = batch->log.count,
		.written.first = batch->projections.count};
	turn->err = gather(op, commit, turn, batch);
	if (turn->err) {
		batch->log.count = turn->sent.first;
		batch->projections.count = turn->written.first;
	}
	turn->sent.count = batch->log.count - turn->sent.first;
	turn->written.count = batch->projections.count - turn->written.first;
}

/* Adjusts the page size. It shrinks after an error, because a page too large to write in time would
 * fail on every retry. */
static void resize_page(const struct turn *turn)
{
	size_t most = commit_settings.tail_entries, rows = turn->account->page_rows;
	if (turn->is_cut_short)
		rows = turn->log.count + 1; /* no more rows than these fit into a page */
	else if (turn->err)
		rows = rows && rows < PAGE_ROWS_MIN
			       ? rows
			       : MAX_OF((rows ? rows : most) / 2, PAGE_ROWS_MIN);
	else
		rows += rows == 1 ? 1 : rows / 2;
	turn->account->page_rows = rows < most && (turn->err || turn->log.has_more) ? rows : 0;
}

static void end_turn(struct op *op, struct commit *commit, struct turn *turn)
{
	struct account_id id = turn->account->id;
	struct error *err = turn->err;
	resize_page(turn);
	account_put(commit, turn->account);
	bool is_gone = err && err->kind == ERR_NOT_FOUND;
	if (err && !is_gone) {
		metric_add(&apply_failures, 1);
		log_debug(op, "projection-owed", FIELD_ID("account", op, id.uuid),
			FIELD_ERROR(op, err));
	}
	release_account(op, commit, id, turn->is_clean || is_gone, err && !is_gone, turn);
}

/* Records each account's progress and ends its turn. A quiet account needs an empty commit to store
 * its `applied` mark. That may be slow, so such accounts come last and do not delay the others'
 * next turn. */
static void end_turns(struct op *op, struct commit *commit, struct turn *turns, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (!turns[i].err)
			turns[i].err = check_running(op, commit);
		if (!turns[i].err)
			turns[i].err = record_applied(op, commit, &turns[i]);
		if (!turns[i].is_quiet)
			end_turn(op, commit, &turns[i]);
	}
	for (size_t i = 0; i < count; i++) {
		if (!turns[i].is_quiet)
			continue;
		struct commit_change change = {.plan = move_applied};
		turns[i].err = check_running(op, commit);
		if (!turns[i].err)
			turns[i].err = commit_run(op, commit, turns[i].account->id, &change);
		end_turn(op, commit, &turns[i]);
	}
}

/* Returns how many of these rows the next write takes. A write ends inside a message's partition
 * only if that partition alone fills the write, so that a crash cannot separate the removal of the
 * old location from the new one (consistency/README.md, invariant 8). */
static size_t rows_of_next_write(const struct mutation *rows, size_t count)
{
	size_t taken = 0;
	for (size_t end = 1; end <= count && end <= (taken ? BATCH_LIMIT(WRITE_ROWS) : WRITE_ROWS);
		end++)
		if (end == count || rows[end].table != &message_table ||
			compare_partitions(&rows[end - 1], &rows[end]) != 0)
			taken = end;
	return taken ? taken : WRITE_ROWS;
}

static struct error *write_span(
	struct op *op, struct commit *commit, const struct mutations *rows, struct span span)
{
	for (size_t done = 0, count; done < span.count; done += count) {
		const struct mutation *first = rows->items + span.first + done;
		count = rows_of_next_write(first, span.count - done);
		if (done)
			TRY(check_running(op, commit));
		TRY(engine_write(commit->engine, op, first, count, DURABLE_EVERYWHERE));
	}
	return NULL;
}

static struct error *write_spans(struct op *op, struct commit *commit, const struct batch *batch,
	struct span log, struct span projections)
{
	TRY(write_span(op, commit, &batch->log, log));
	return write_span(op, commit, &batch->projections, projections);
}

/* Writes the whole batch at once. If that fails, it writes each turn separately, so that one
 * account's failure does not block the others. */
static void write_turns(struct op *op, struct commit *commit, struct turn *turns, size_t count,
	const struct batch *batch)
{
	struct error *err = write_spans(op, commit, batch, (struct span){0, batch->log.count},
		(struct span){0, batch->projections.count});
	for (size_t i = 0; err && i < count; i++)
		if (!turns[i].err)
			turns[i].err = count == 1 || commit->is_stopping
					       ? err
					       : write_spans(op, commit, batch, turns[i].sent,
							 turns[i].written);
}

/* Applies the logs of the first few accounts in one batch, because on a remote store many small
 * writes cost far more than one large one. Returns how many of `accounts` it has dealt with. */
static size_t apply_batch(
	struct op *op, struct commit *commit, const struct account_id *accounts, size_t count)
{
	struct turn *turns = ARENA_ARRAY(&op->arena, struct turn, BATCH_ACCOUNTS);
	struct batch all = batch_in(&op->arena);
	size_t seen = 0, taken = 0;
	bool is_alone = false;
	while (seen < count && taken < BATCH_ACCOUNTS && all.projections.count < BATCH_ROWS &&
		!is_alone && !commit->is_stopping) {
		is_alone = has_failed(commit, accounts[seen]);
		if (is_alone && taken)
			break;
		if (claim_account(commit, accounts[seen]))
			begin_turn(op, commit, accounts[seen], false, &turns[taken++], &all);
		seen++;
	}
	write_turns(op, commit, turns, taken, &all);
	end_turns(op, commit, turns, taken);
	return seen;
}

size_t commit_apply_pending(struct op *op, struct commit *commit, bool *ret_is_any)
{
	struct account_id *accounts;
	size_t count = list_due(op, commit, &accounts);
	for (size_t done = 0; done < count && !commit->is_stopping;) {
		struct arena_mark mark = arena_mark(&op->arena);
		done += apply_batch(op, commit, accounts + done, count - done);
		arena_release(&op->arena, mark);
	}
	mutex_lock(&commit->pending_lock);
	size_t left = commit->applier_entries.count;
	mutex_unlock(&commit->pending_lock);
	metric_set(&accounts_owed, (int64_t)left);
	if (ret_is_any)
		*ret_is_any = count != 0;
	return left;
}

struct work_check {
	const struct engine *engine;
	bool is_at_home, has_work;
};

static struct error *check_for_work(struct op *op, const struct head *head, void *context)
{
	struct work_check *work_check = context;
	work_check->is_at_home = commit_is_at_home(work_check->engine, head);
	work_check->has_work =
		head->state.applied != head->state.modseq ||
		(work_check->engine->has_remote_datacenters && !head->state.checkpoint);
	return NULL;
}

struct error *commit_apply_now(struct op *op, struct commit *commit, struct account_id id)
{
	struct work_check work_check = {.engine = commit->engine};
	struct turn turn;
	TRY(commit_read(op, commit, id, check_for_work, &work_check));
	struct commit_account *account = account_get(commit, id);
	bool may_apply = work_check.is_at_home || account->is_pinned;
	account_put(commit, account);
	if (!work_check.has_work || !may_apply)
		return NULL;
	struct arena_mark mark = arena_mark(&op->arena);
	do {
		struct batch rows = batch_in(&op->arena);
		begin_turn(op, commit, id, true, &turn, &rows);
		write_turns(op, commit, &turn, 1, &rows);
		struct error *err = turn.err ? turn.err : record_applied(op, commit, &turn);
		account_put(commit, turn.account);
		TRY(op_release(op, mark, err));
		if (turn.log.has_more)
			TRY(check_running(op, commit));
	} while (turn.log.has_more);
	return NULL;
}

struct lag_check {
	const struct engine *engine;
	bool is_lagging;
};

static struct error *check_for_lag(struct op *op, const struct head *head, void *context)
{
	struct lag_check *check = context;
	check->is_lagging = find_allowed_lag(check->engine, head) != 0;
	return NULL;
}

struct error *commit_end_lag(struct op *op, struct commit *commit, struct account_id id)
{
	struct lag_check check = {.engine = commit->engine};
	struct commit_change change = {.plan = move_applied};
	TRY(commit_read(op, commit, id, check_for_lag, &check));
	if (!check.is_lagging)
		return NULL;
	TRY(commit_apply_now(op, commit, id));
	return commit_run(op, commit, id, &change);
}
