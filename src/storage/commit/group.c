/* Group commit. Each caller of commit_run() queues its change on the account. If the account has no
 * leader, the caller becomes the leader: it takes a group of changes from the queue, plans them,
 * sends one CAS, and wakes their callers. The others sleep until their change is done or they can
 * lead. README.md has the states of a change and the rules for an uncertain CAS. */

#include "storage/commit/commit_private.h"

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "node/steps.h"
#include "base/world.h"
#include "storage/commit/several.h"
#include "storage/schema/dirty.h"
#include "base/memory.h"

HEALTH_SIGNAL(ledger_fails, HEALTH_UNCERTAIN, 1,
	"in the last hour, a change of unknown outcome could not be recorded (ledger-write-failed "
	"in the log); check the data directory's disk, and run holdfastctl check",
	.traits = HEALTH_IS_LOCAL, .lasts_ns = 3600 * NS_PER_S);

METRIC_COUNTER(
	groups_sent, "commits_total", "Compare-and-set requests sent to commit a group of changes");
METRIC_COUNTER(changes_done, "commit_changes_total", "Changes committed");
METRIC_COUNTER(conflicts, "commit_conflicts_total",
	"Compare-and-set requests rejected because the account had changed");
METRIC_COUNTER(uncertain_groups, "commit_uncertain_total",
	"Compare-and-set requests whose outcome had to be resolved");
METRIC_COUNTER(
	changes_refused, "commit_busy_total", "Changes rejected because too many were queued");
METRIC_HISTOGRAM(commit_time, "commit_seconds", "Latency of a change, from arrival to outcome");

/* A group may lose many times, over several seconds, to nodes that commit back to back. */
#define ATTEMPTS 100
#define STALE_RETRIES_MAX 5
#define LEDGER_MAX 10000
#define RETRY_FIRST_NS (2 * NS_PER_MS)
#define RETRY_MAX_NS (200 * NS_PER_MS)
#define CONTENTION_WINDOW_NS (30 * NS_PER_S)
#define YIELD_INTERVAL_NS NS_PER_S
#define REMOTE_HEAD_MAX_AGE_NS NS_PER_S
/* Limit on the trimmed log rows that the head keeps cached, as a multiple of the tail's limits. Not
 * used on atomic engines. See head_keep_recent(). */
#define RECENT_TAILS 8

struct commit_settings commit_settings = {
	.group_changes = 128,
	.group_bytes = 4 << 20,
	.tail_entries = 384,
	.tail_bytes = 192 << 10,
	.resolve_budget_ms = 800,
	.cached_accounts = 5000,
	.waiting_changes = 1024,
	.content_age_ms = 3600 * 1000,
};

/* The state of one group's commit, across all its attempts. */
struct group_commit {
	struct op *op; /* the leader's operation */
	struct commit *commit;
	struct commit_account *account;
	struct commit_change *group;
	struct commit_plan plan;
	struct mutations account_rows;
	struct mutations plain; /* rows of other tables that go with the CAS on atomic engines */
	struct cas cas;
	struct epoch epoch; /* the epoch whose partition the CAS writes */
	uint64_t expected_modseq;
	uint32_t marked_bucket; /* bucket of the dirty marker in `plain`, or 0 */
	bool head_is_behind;    /* a change must be replanned on a reloaded head */
	bool head_is_fresh;     /* this leader has reloaded the head for this group */
	bool needs_reload;      /* we yielded to other nodes, so reload the head */
	int pauses;
	unsigned tries; /* CASes sent */
};

static void fail_change(struct commit_change *change, const struct error *err)
{
	change->err = op_error_copy(change->op, err);
	change->modseq = 0;
	change->is_settled = true;
}

static void fail_group(struct commit_change *group, const struct error *err)
{
	for (struct commit_change *change = group; change; change = change->next)
		if (!change->is_settled)
			fail_change(change, err);
}

/* Is the home remote, and the cached head old? A CAS on a stale head wastes a round trip between
 * data centres, so the leader reloads first. */
static bool has_old_remote_head(const struct group_commit *s)
{
	AUTO_LOCK(&s->account->lock);
	return s->account->head.epoch.site != sites_local(s->commit->engine->sites) &&
	       !s->head_is_fresh &&
	       clock_monotonic_ns() - s->account->current_as_of_ns > REMOTE_HEAD_MAX_AGE_NS;
}

static struct error *load_head(struct group_commit *s)
{
	const struct head *head = &s->account->head;
	bool is_good =
		head->is_loaded && !head->is_copy && !s->needs_reload && !has_old_remote_head(s) &&
		(head->exists || s->head_is_fresh || !sites_are_several(s->commit->engine->sites));
	if (is_good)
		TRY(account_check_epoch(s->op, s->commit, s->account, &is_good));
	if (is_good)
		return NULL;
	s->needs_reload = false;
	s->head_is_fresh = true;
	return account_reload(s->op, s->commit, s->account);
}

static bool content_is_too_old(const struct commit_change *change)
{
	return !is_planted(BUG_LATE_COMMIT) && change->content_put_ns &&
	       clock_boottime_ns() - change->content_put_ns >
		       commit_settings.content_age_ms * NS_PER_MS;
}

/* Is the content of any unsettled change too old to commit? Checked just before each CAS, because
 * planning may have taken long. */
static bool group_is_too_old(const struct group_commit *s)
{
	for (const struct commit_change *change = s->group; change; change = change->next)
		if (!change->is_settled && content_is_too_old(change))
			return true;
	return false;
}

/* The change has produced no log row. Returns true if it must be replanned on a reloaded head. On a
 * shared engine, a no-op or a refusal stands only if the head was read for this group. ERR_CONFLICT
 * means that stored rows disagreed with the head; if that keeps happening, they are damaged. */
static bool needs_fresh_head(const struct group_commit *s, struct commit_change *change)
{
	if (change->err && change->err->kind == ERR_CONFLICT) {
		if (++change->stale_retries < STALE_RETRIES_MAX)
			return true;
		error_reclassify(change->err, ERR_CORRUPT);
		return false;
	}
	return s->commit->engine->is_shared && !s->head_is_fresh;
}

/* The change has produced no log row: it was a no-op, or was refused. Returns true if that result
 * must wait for the group's CAS. Either earlier changes of the group may have caused it, and their
 * CAS can still fail; or the client will be told that the no-op succeeded, and on a shared engine
 * only a commit proves that our head was current. ERR_CONFLICT never waits: the caller reloads the
 * head. */
static bool waits_for_group(const struct group_commit *s, const struct commit_change *change)
{
	if (change->err && change->err->kind == ERR_CONFLICT)
		return false;
	return s->plan.log_count ||
	       (change->commits_if_noop && !change->err && s->commit->engine->is_shared);
}

/* Plans all unsettled changes. Returns false if that settled them all, so that nothing is left to
 * send. */
static bool plan_group(struct group_commit *s)
{
	bool any = false;
	struct commit_change *idle = NULL;
	s->head_is_behind = false;
	plan_begin(&s->plan, s->op, s->commit, s->account);
	s->expected_modseq = s->plan.head->exists ? s->plan.head->state.modseq : 0;
	for (struct commit_change *change = s->group; change; change = change->next) {
		if (change->is_settled)
			continue;
		change->is_idle = false;
		if (content_is_too_old(change)) {
			change->err = op_fail(change->op, ERR_TIMEOUT,
				"the content was stored too long before the commit");
			change->is_settled = true;
		} else if (plan_one(&s->plan, change)) {
			any = true;
		} else if (waits_for_group(s, change)) {
			change->is_idle = true;
			idle = change;
		} else if (needs_fresh_head(s, change)) {
			s->head_is_behind = true;
		} else {
			change->is_settled = true;
		}
	}
	if (idle && !any)
		plan_empty(&s->plan, idle);
	return any || idle || s->head_is_behind;
}

/* Computes the projection rows for the group's log rows. */
static struct error *derive_rows(struct group_commit *s, struct mutations *out)
{
	struct row_changes changes;
	row_changes_init(&changes, &s->op->arena);
	for (size_t i = 0; i < s->plan.log_count; i++)
		TRY(s->commit->rules.derive(s->op, s->account->owner, &s->plan.logs[i], &changes));
	return projection_rows(s->op, s->commit->engine, &changes, out);
}

/* Is the change unsettled, with a log row in the CAS? Finding that row later proves that the CAS
 * was applied. */
static bool has_row(const struct commit_change *change)
{
	return !change->is_settled && change->modseq;
}

/* On an atomic engine, adds the content and the projections to the CAS, which leaves nothing for
 * the applier. If earlier log rows are still unapplied, the projections are left to the applier. */
static struct error *add_plain_rows(struct group_commit *s)
{
	bool is_all_applied =
		!s->plan.head->exists || s->plan.head->state.applied == s->plan.head->state.modseq;
	for (struct commit_change *change = s->group; change; change = change->next)
		if (has_row(change) && change->content)
			for (size_t i = 0; i < change->content->count; i++) {
				const struct mutation *row = &change->content->items[i];
				mutations_put(&s->plain, row->table, row->partition, row->key,
					row->value, row->version);
			}
	if (!is_all_applied)
		return NULL;
	TRY(derive_rows(s, &s->plain));
	s->plan.state.applied = s->plan.state.modseq;
	return NULL;
}

static bool has_intents(const struct commit_plan *plan)
{
	bool has = plan->head->intents.count > 0;
	for (size_t i = 0; i < plan->extras.count; i++)
		has |= AT(plan->extras.items[i].key, 0) == ACCOUNT_INTENT;
	return has;
}

static void put_dirty_marker(struct group_commit *s, struct mutations *out, unsigned shard,
	uint32_t slice, uint64_t now_us)
{
	struct arena *arena = &s->op->arena;
	struct dirty row = {0};
	mutations_put(out, &dirty_table, key_shard(arena, (uint8_t)shard, slice),
		key_id_row(arena, 0, s->account->owner.uuid),
		row_encode_in(arena, &dirty_row, &row), now_us);
}

/* Writes the account's dirty marker before the CAS, or with it on an atomic engine. If this node
 * dies, the marker lets another node's sweep write the projections, and lets the indexer and the
 * consumers find changes whose notification was lost. */
static struct error *write_dirty_marker(struct group_commit *s)
{
	uint64_t now_us = clock_realtime_us();
	uint32_t slice = (uint32_t)(now_us / DIRTY_BUCKET_US);
	unsigned shard = dirty_shard(s->account->owner);
	bool is_atomic = engine_is_atomic(s->commit->engine);
	/* An atomic engine writes projections with the CAS, so only intents leave work for the
	 * sweep. */
	bool has_pending_work = !is_atomic || has_intents(&s->plan);
	s->marked_bucket = 0;
	if (s->account->dirty_bucket == slice && !(is_atomic && has_pending_work))
		return NULL;
	if (is_atomic) {
		put_dirty_marker(s, &s->plain, has_pending_work ? shard : shard + DIRTY_FOLLOWED,
			slice, now_us);
		s->marked_bucket = slice;
		return NULL;
	}
	struct mutations note = {.arena = &s->op->arena};
	put_dirty_marker(s, &note, shard, slice, now_us);
	/* The marker is written in this data centre, whose sweep finishes what this node leaves,
	 * wherever the account's home is. */
	struct error *err =
		engine_write(s->commit->engine, s->op, note.items, note.count, DURABLE_HERE);
	if (err) {
		/* The change has certainly failed, since no CAS was sent. A stray marker is
		 * harmless. */
		error_reclassify(err, ERR_UNAVAILABLE);
		return op_wrap(s->op, err, "write the dirty marker");
	}
	s->account->dirty_bucket = slice;
	return NULL;
}

static struct error *build_cas(struct group_commit *s)
{
	struct arena *arena = &s->op->arena;
	const struct head *head = s->plan.head;
	struct slice partition = key_epoch(arena, s->account->owner, head->epoch);
	/* Every CAS adds a log row and raises the MODSEQ (README.md, invariant 1). */
	INVARIANT(s->plan.log_count && s->plan.state.modseq > s->expected_modseq);
	s->epoch = head->epoch;
	s->plan.state.orders = sites_digest(s->commit->engine->sites);
	s->account_rows = (struct mutations){.arena = arena};
	s->plain = (struct mutations){.arena = arena};
	if (head->exists) {
		mutex_lock(&s->account->lock);
		s->plan.state.applied = MAX_OF(s->plan.state.applied, s->account->applied_pending);
		s->plan.state.mapped = MAX_OF(s->plan.state.mapped, s->account->mapped_pending);
		s->plan.state.checkpoint =
			MAX_OF(s->plan.state.checkpoint, s->account->head_copy_pending);
		mutex_unlock(&s->account->lock);
	}
	/* A home move is refused while the trimmed log has unapplied rows. The next home needs
	 * every trimmed row, and only the applied ones are sure to have reached it. */
	if (s->plan.state.moved_to && s->plan.state.trimmed > s->plan.state.applied)
		return op_fail(s->op, ERR_UNAVAILABLE, "the account is too busy to be moved now");
	if (head->exists && !s->plan.state.moved_to)
		TRY(trim_if_full(s->op, s->commit, &s->plan, &s->account_rows, &s->plain));
	TRY(write_dirty_marker(s));
	if (engine_is_atomic(s->commit->engine))
		TRY(add_plain_rows(s));
	plan_mutations(&s->plan, partition, &s->account_rows);
	mutations_put(&s->account_rows, &account_table, partition, SLICE_NONE,
		row_encode_in(arena, &account_static_row, &s->plan.state), 0);
	s->cas = (struct cas){.table = &account_table,
		.partition = partition,
		.expected = head->exists ? row_encode_in(arena, &account_static_row, &head->state)
					 : SLICE_NONE,
		.mutations = s->account_rows.items,
		.mutation_count = s->account_rows.count,
		.also = s->plain.items,
		.also_count = s->plain.count};
	if (head->exists && s->plan.state.trimmed > head->state.trimmed) {
		s->cas.cleared_from = key_account_log(arena, 0);
		s->cas.cleared_to = key_account_log(arena, s->plan.state.trimmed + 1);
	}
	if (!engine_is_atomic(s->commit->engine))
		gaps_find(arena, head, &s->cas);
	return NULL;
}

static struct error *send_cas(struct group_commit *s)
{
	struct slice current = SLICE_NONE;
	ROUTE_HOME(s->op, s->commit->engine, s->epoch);
	return engine_cas(s->commit->engine, s->op, &s->cas, &current);
}

static void finish_committed(struct group_commit *s)
{
	int64_t count = 0;
	for (struct commit_change *change = s->group; change; change = change->next)
		if (!change->is_settled) {
			/* A no-op or refused change keeps its result, which the commit has now
			 * confirmed. */
			if (!change->is_idle)
				change->err = NULL;
			change->is_settled = true;
			count++;
		}
	metric_add(&changes_done, count);
	if (s->marked_bucket)
		s->account->dirty_bucket = s->marked_bucket;
	mutex_lock(&s->account->lock);
	s->account->unmapped += (uint64_t)count;
	s->account->last_commit_ns = clock_monotonic_ns();
	mutex_unlock(&s->account->lock);
	if (s->account->is_pinned)
		return;

	if (!engine_is_atomic(s->commit->engine) || s->plan.state.applied != s->plan.state.modseq)
		schedule_projections(s->commit, s->account->id);
	if (has_intents(&s->plan))
		schedule_intents(s->commit, s->account->id);
}

/* Sends the committed log rows to the other data centres. If that fails, the callers get
 * ERR_UNCERTAIN although the commit stands in the home, and the resolver sends the rows later. */
static struct error *replicate_group(struct group_commit *s)
{
	if (!s->commit->engine->has_remote_datacenters)
		return NULL;
	size_t count = 0;
	for (struct commit_change *change = s->group; change; change = change->next)
		count += has_row(change);
	struct uuid *operations = ARENA_ARRAY(&s->op->arena, struct uuid, count + 1);
	count = 0;
	for (struct commit_change *change = s->group; change; change = change->next)
		if (has_row(change))
			operations[count++] = change->operation.uuid;
	struct error *err = replicate_log(s->op, s->commit, s->account, operations, count);
	return error_reclassify(err, ERR_UNCERTAIN);
}

/* Updates the cached head with the applied CAS. The head is then current as of the time that the
 * CAS was sent. */
static void install(struct group_commit *s, uint64_t sent_ns)
{
	mutex_lock(&s->account->lock);
	/* Only the leader changes the head (README.md, invariant 3). */
	INVARIANT(s->account->is_led);
	s->account->current_as_of_ns = MAX_OF(s->account->current_as_of_ns, sent_ns);
	s->account->confirmed = s->plan.state.modseq;
	s->account->cas_latency_ns = clock_monotonic_ns() - sent_ns;
	if (!engine_is_atomic(s->commit->engine))
		head_keep_recent(&s->account->head, &s->plan.state,
			RECENT_TAILS * commit_settings.tail_entries,
			RECENT_TAILS * commit_settings.tail_bytes);
	struct error *err = head_install(
		s->op, &s->account->head, s->account_rows.items, s->account_rows.count);
	if (err) {
		log_error(s->op, "head-install-failed", FIELD_ERROR(s->op, err));
		head_done(&s->account->head);
		head_init(&s->account->head);
	}
	mutex_unlock(&s->account->lock);
}

static void forget_head(struct group_commit *s)
{
	mutex_lock(&s->account->lock);
	head_done(&s->account->head);
	head_init(&s->account->head);
	mutex_unlock(&s->account->lock);
}

static struct ledger_entry entry_of(
	const struct group_commit *s, const struct commit_change *change)
{
	return (struct ledger_entry){.operation = change->operation,
		.account = s->account->id,
		.expected_modseq = s->expected_modseq,
		.modseq = change->modseq,
		.recorded_us = clock_realtime_us(),
		.once_key = change->once_key,
		.detail = change->ledger_detail};
}

static void record_uncertain(
	struct group_commit *s, const struct ledger_entry *entries, size_t count)
{
	struct error *err = count && !s->account->is_pinned
				    ? ledger_record(s->op, s->commit->ledger, entries, count)
				    : NULL;
	if (!err)
		return;
	log_error(s->op, "ledger-write-failed", FIELD_ERROR(s->op, err));
	health_record(&ledger_fails, s->op, err);
}

/* Records the group's changes in the ledger and fails them with `err`. One write covers them all,
 * so the account's next group waits for only one sync. An empty commit that was made to resolve
 * another is not recorded, because nothing depends on its own outcome. */
static void leave_uncertain(struct group_commit *s, struct error *err)
{
	size_t count = 0;
	for (const struct commit_change *change = s->group; change; change = change->next)
		count++;
	struct ledger_entry *entries = ARENA_ARRAY(&s->op->arena, struct ledger_entry, count + 1);
	count = 0;
	for (const struct commit_change *change = s->group; change; change = change->next)
		if (has_row(change) && !change->is_resolving)
			entries[count++] = entry_of(s, change);
	record_uncertain(s, entries, count);
	/* A change without a log row was not in the CAS, so its failure is certain. */
	struct error *certain = op_error_copy(s->op, err);
	error_reclassify(certain, ERR_UNAVAILABLE);
	for (struct commit_change *change = s->group; change; change = change->next)
		if (!change->is_settled) {
			change->err = op_error_copy(change->op, has_row(change) ? err : certain);
			change->modseq = 0;
			change->is_settled = true;
		}
}

static void acknowledge_group(struct group_commit *s)
{
	struct error *err = replicate_group(s);
	if (err)
		leave_uncertain(s, err);
	else
		finish_committed(s);
}

static struct uuid first_open_operation(const struct group_commit *s)
{
	for (struct commit_change *change = s->group; change; change = change->next)
		if (has_row(change))
			return change->operation.uuid;
	return (struct uuid){0};
}

static void pause_before(int attempt)
{
	uint64_t most = backoff(RETRY_FIRST_NS, RETRY_MAX_NS, (unsigned)attempt + 1);
	clock_sleep_ns(random_below(most) + 1);
}

/* Tries to resolve the CAS just sent. While the account's MODSEQ is still the expected one, the CAS
 * may yet take effect. So the same CAS is sent again, with the same condition: at most one of them
 * can be applied. */
static enum verdict resolve_until(struct group_commit *s, uint64_t until)
{
	metric_add(&uncertain_groups, 1);
	for (int attempt = 0; clock_monotonic_ns() < until; attempt++) {
		enum verdict verdict = VERDICT_UNKNOWN;
		struct error *err = resolve_read(s->op, s->commit, s->account, s->expected_modseq,
			first_open_operation(s), &verdict);
		if (!err && verdict != VERDICT_UNKNOWN)
			return verdict;
		if (is_planted(BUG_GUESSED_OUTCOME))
			return VERDICT_NOT_APPLIED;
		if (!err && group_is_too_old(s))
			break;
		if (!err) {
			err = send_cas(s);
			/* Even after a success, let the next read give the verdict, because it also
			 * updates the head. */
			if (!err || err->kind == ERR_CONFLICT)
				continue;
		}
		pause_before(attempt);
	}
	return VERDICT_UNKNOWN;
}

/* Resolves within resolve_budget_ms. The deadline also ends requests that hang. */
static enum verdict resolve_group(struct group_commit *s)
{
	uint64_t until = clock_monotonic_ns() + commit_settings.resolve_budget_ms * NS_PER_MS;
	s->op->deadline_ns = until;
	enum verdict verdict = resolve_until(s, until);
	s->op->deadline_ns = 0;
	return verdict;
}

/* Records a trace event about this attempt for each unsettled change. */
static void trace_attempt(const struct group_commit *s, const char *step, const char *outcome)
{
	for (const struct commit_change *change = s->group; change; change = change->next)
		if (!change->is_settled)
			steps_record(&(struct step_event){.op = change->op->id,
				.account = s->account->id.uuid,
				.step = step,
				.outcome = outcome,
				.attempt = s->tries,
				.sent = s->op->sent,
				.modseq = change->modseq});
}

/* Handles an uncertain CAS. Returns true if it was not applied, so that the group must be planned
 * and sent again. */
static bool settle_uncertain(struct group_commit *s, const struct error *cause)
{
	switch (resolve_group(s)) {
	case VERDICT_APPLIED:
		trace_attempt(s, "resolve", "applied");
		acknowledge_group(s);
		return false;
	case VERDICT_NOT_APPLIED:
		trace_attempt(s, "resolve", "not applied");
		return true;
	case VERDICT_UNKNOWN:
		break;
	}
	trace_attempt(s, "resolve", "not known yet");
	leave_uncertain(s, op_wrap(s->op, cause, "commit"));
	forget_head(s);
	return false;
}

/* Replicates the row of a change whose earlier attempt turned out to be applied. A failure puts the
 * change in the ledger. */
static struct error *replicate_change(struct group_commit *s, struct commit_change *change)
{
	if (!s->commit->engine->has_remote_datacenters)
		return NULL;
	struct error *err = replicate_log(s->op, s->commit, s->account, &change->operation.uuid, 1);
	if (!err)
		return NULL;
	error_reclassify(err, ERR_UNCERTAIN);
	const struct ledger_entry entry = entry_of(s, change);
	record_uncertain(s, &entry, 1);
	return op_error_copy(change->op, err);
}

/* The head was stale. Reloads it, and settles the changes whose operation ids are in the new tail;
 * the caller replans the rest. The backoff comes before the reload. If it came between the reload
 * and the next CAS, a node that commits back to back would win every time. */
static struct error *settle_conflict(struct group_commit *s)
{
	metric_add(&conflicts, 1);
	if (s->pauses++ >= 4)
		pause_before(s->pauses - 4);
	TRY(account_reload(s->op, s->commit, s->account));
	s->head_is_fresh = true;
	for (struct commit_change *change = s->group; change; change = change->next) {
		const struct log_row *row =
			head_find_operation(&s->account->head, change->operation.uuid);
		if (change->is_settled || !row)
			continue;
		change->err = replicate_change(s, change);
		change->modseq = row->modseq;
		change->is_settled = true;
		if (!s->account->is_pinned)
			schedule_all_work(s->commit, s->account->id);
	}
	return NULL;
}

static bool is_all_done(const struct commit_change *group)
{
	for (; group; group = group->next)
		if (!group->is_settled)
			return false;
	return true;
}

/* Makes one attempt to commit the group. If changes are still unsettled afterwards, the caller
 * tries again. */
static struct error *attempt_group(struct group_commit *s)
{
	TRY(load_head(s));
	if (!plan_group(s))
		return NULL;
	if (s->head_is_behind)
		return settle_conflict(s);
	TRY(build_cas(s));
	/* The next attempt fails the changes that are too old, and replans the rest. */
	if (group_is_too_old(s))
		return NULL;
	metric_add(&groups_sent, 1);
	uint64_t sent_ns = clock_monotonic_ns();
	struct error *err = send_cas(s);
	s->tries++;
	trace_attempt(s, "commit", err ? error_kind_name(err->kind) : "applied");
	if (!err) {
		install(s, sent_ns);
		acknowledge_group(s);
		return NULL;
	}
	if (err->kind == ERR_CONFLICT) {
		s->account->cas_lost_ns = clock_monotonic_ns();
		return settle_conflict(s);
	}
	if (err->kind == ERR_UNCERTAIN) {
		if (settle_uncertain(s, err))
			pause_before(s->pauses++);
		return NULL;
	}
	return op_wrap(s->op, err, "commit");
}

/* Keeps a busy node from starving the others. A node that loses a CAS must reload the head before
 * it retries, and if we commit back to back, its reload is always out of date. So we wait until
 * three CAS latencies (at most 200 ms) have passed since our last commit. We do so before every
 * commit if we lost a CAS in the last 30 s, and otherwise once a second, because we cannot see a
 * competitor that has never won. */
static void yield_to_other_nodes(struct group_commit *s)
{
	struct commit_account *account = s->account;
	uint64_t now = clock_monotonic_ns();
	uint64_t turn_ns = account->last_commit_ns +
			   MIN_OF(3 * account->cas_latency_ns, (uint64_t)RETRY_MAX_NS);
	bool has_rival = account->cas_lost_ns && now - account->cas_lost_ns < CONTENTION_WINDOW_NS;
	if (now < turn_ns && !has_rival && now - account->yielded_ns < YIELD_INTERVAL_NS)
		return;
	account->yielded_ns = MAX_OF(now, turn_ns);
	if (now >= turn_ns || !s->commit->engine->is_shared)
		return;
	clock_sleep_ns(turn_ns - now);
	s->needs_reload = true;
}

static bool may_all_use_reserve(const struct commit_change *group)
{
	for (; group; group = group->next)
		if (!group->is_settled && !group->op->may_use_reserve)
			return false;
	return true;
}

/* A full disk may have refused the group because of its other changes. Those that may use the disk
 * reserve stay unsettled, and are tried again by themselves. */
static void fail_attempt(struct group_commit *s, const struct error *err)
{
	bool may_be_disk = err->kind == ERR_UNAVAILABLE && !s->commit->engine->is_shared &&
			   !s->op->may_use_reserve;
	for (struct commit_change *change = s->group; change; change = change->next)
		if (!change->is_settled && !(may_be_disk && change->op->may_use_reserve))
			fail_change(change, err);
}

static void lead_group(
	struct commit *commit, struct commit_account *account, struct commit_change *group)
{
	AUTO_OP(op, "commit");
	struct group_commit s = {.op = &op, .commit = commit, .account = account, .group = group};
	yield_to_other_nodes(&s);
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		op.may_use_reserve = may_all_use_reserve(group);
		struct error *err = attempt_group(&s);
		if (err)
			fail_attempt(&s, err);
		if (is_all_done(group))
			return;
	}
	fail_group(group, op_fail(&op, ERR_UNAVAILABLE,
				  "the commit conflicted with other changes %d times", ATTEMPTS));
}

static size_t change_bytes(const struct commit_change *change)
{
	size_t bytes = 0;
	for (size_t i = 0; change->content && i < change->content->count; i++)
		bytes += change->content->items[i].value.len;
	return bytes;
}

/* Takes the first changes off the queue, at least one. A change that creates the account goes
 * alone. The caller holds account->lock. */
static struct commit_change *dequeue_group(struct commit_account *account)
{
	struct commit_change *first = account->queue;
	struct commit_change *last = first;
	size_t count = 1;
	size_t bytes = change_bytes(first);
	while (last->next && count < commit_settings.group_changes && !first->makes_account &&
		!last->next->makes_account) {
		bytes += change_bytes(last->next);
		if (bytes > commit_settings.group_bytes)
			break;
		last = last->next;
		count++;
	}
	account->queue = last->next;
	if (!account->queue)
		account->queue_end = &account->queue;
	last->next = NULL;
	account->waiting -= count;
	return first;
}

static struct error *enqueue(struct op *op, struct commit *commit, struct commit_account *account,
	struct commit_change *change)
{
	/* Any commit may become uncertain, so none starts while the ledger is full. */
	if (!change->is_resolving && ledger_length(commit->ledger) >= LEDGER_MAX)
		return op_fail(op, ERR_UNAVAILABLE, "too many commits have an unknown outcome");
	if (account->waiting >= commit_settings.waiting_changes) {
		metric_add(&changes_refused, 1);
		return op_fail(op, ERR_UNAVAILABLE, "too many changes are queued for this account");
	}
	change->next = NULL;
	*account->queue_end = change;
	account->queue_end = &change->next;
	account->waiting++;
	return NULL;
}

/* Wakes every member of the group. This must come last: each change is in its caller's memory,
 * which the leader uses until the whole group has finished, and which the caller may free once
 * is_done is set. The caller holds account->lock. */
static void wake_group(struct commit_change *group)
{
	while (group) {
		struct commit_change *next = group->next;
		/* A change is released only once its group is settled (README.md, invariant 7). */
		INVARIANT(group->is_settled && !group->is_done);
		if (group->is_idle)
			group->modseq = 0;
		group->is_done = true;
		condition_signal(&group->wake);
		group = next;
	}
}

/* Waits until `change` is done, leading groups whenever the account has no leader. The caller holds
 * account->lock, which is released while waiting and while leading. */
static void lead_while_needed(
	struct commit *commit, struct commit_account *account, struct commit_change *change)
{
	while (!change->is_done) {
		if (account->is_led) {
			condition_wait(&change->wake, &account->lock);
			continue;
		}
		account->is_led = true;
		struct commit_change *group = dequeue_group(account);
		mutex_unlock(&account->lock);
		lead_group(commit, account, group);
		mutex_lock(&account->lock);
		wake_group(group);
		account_release_leader(account);
	}
}

static void begin_change(struct op *op, struct commit_change *change)
{
	change->op = op;
	change->stale_retries = 0;
	change->operation.uuid = uuid_random();
	change->err = NULL;
	change->modseq = 0;
	change->is_settled = false;
	change->is_done = false;
	condition_init(&change->wake);
}

struct error *commit_run(
	struct op *op, struct commit *commit, struct account_id id, struct commit_change *change)
{
	/* The memory ceiling must not interrupt this thread, because it may commit other threads'
	 * changes, and resolve an uncertain commit. */
	MEMORY_EXEMPT();
	uint64_t begun = clock_monotonic_ns();
	begin_change(op, change);
	struct commit_account *account = account_get(commit, id);
	bool is_pinned = account->is_pinned;
	struct error *err = NULL;
	if (change->makes_account && !is_pinned && sites_are_several(commit->engine->sites))
		err = homes_choose_first(op, commit->engine, id);
	mutex_lock(&account->lock);
	err = err ? err : enqueue(op, commit, account, change);
	if (!err) {
		lead_while_needed(commit, account, change);
		err = change->err;
	}
	mutex_unlock(&account->lock);
	account_put(commit, account);
	condition_done(&change->wake);
	metric_observe_ns(&commit_time, clock_monotonic_ns() - begun);
	if (err || change->modseq)
		engine_count_write(err);
	if (!err && change->modseq && commit->listener && !is_pinned)
		commit->listener(commit->listener_context, id, change->modseq);
	return err;
}

struct error *commit_run_several(struct op *op, struct commit *commit, struct account_id id,
	struct commit_change *changes, size_t count)
{
	MEMORY_EXEMPT();
	struct commit_account *account = account_get(commit, id);
	const bool is_pinned = account->is_pinned;
	struct error *err = NULL;
	uint64_t modseq = 0;
	mutex_lock(&account->lock);
	for (size_t done = 0; done < count && !err;) {
		/* Only one group's changes are queued at a time, which leaves room in the queue for
		 * other threads. */
		const size_t most = MIN_OF(
			commit_settings.group_changes, commit_settings.waiting_changes / 2 + 1);
		size_t end = done;
		while (end < MIN_OF(count, done + most) && !err) {
			begin_change(op, &changes[end]);
			err = enqueue(op, commit, account, &changes[end]);
			if (err)
				condition_done(&changes[end].wake);
			else
				end++;
		}
		/* The changes are awaited in the order of the queue, because only its first change
		 * is woken to become the leader. */
		for (; done < end; done++) {
			struct commit_change *change = &changes[done];
			lead_while_needed(commit, account, change);
			condition_done(&change->wake);
			engine_count_write(change->err);
			err = err ? err : change->err;
			modseq = change->err ? modseq : MAX_OF(modseq, change->modseq);
		}
	}
	mutex_unlock(&account->lock);
	account_put(commit, account);
	if (modseq && commit->listener && !is_pinned)
		commit->listener(commit->listener_context, id, modseq);
	return err;
}
