#include "storage/commit/commit_private.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/random.h"
#include "base/world.h"
#include "base/memory.h"

/* Resolves uncertain commits. A commit was applied if its operation id is in the log. If it is not,
 * and the account has moved past the MODSEQ that the CAS expected, it never will be, because a
 * MODSEQ never recurs. While the account is still at that MODSEQ, the outcome is open. See
 * README.md. */

#define RESOLVE_ATTEMPTS 8
/* After this many consecutive failures the engine is presumed down, and the round ends. */
#define FAILURES_MAX 4

static struct error *find_verdict(struct op *op, struct commit *commit,
	struct commit_account *account, uint64_t expected, struct uuid operation,
	enum verdict *ret_verdict)
{
	TRY(account_reload(op, commit, account));
	const struct head *head = &account->head;
	*ret_verdict = VERDICT_UNKNOWN;
	if ((head->exists ? head->state.modseq : 0) == expected) {
		if (is_planted(BUG_HASTY_VERDICT))
			*ret_verdict = VERDICT_NOT_APPLIED;
		return NULL;
	}
	if (head_find_operation(head, operation)) {
		*ret_verdict = VERDICT_APPLIED;
		return NULL;
	}
	if (head->state.trimmed > expected) {
		struct log_walk walk;
		const struct log_source place = log_source_of(commit, account->owner, head);
		TRY(log_read_trimmed(op, commit, &place, &head->state, expected, &walk));
		const struct log_row *rows = walk.rows;
		size_t count = walk.count;
		for (size_t i = 0; i < count; i++)
			if (uuid_equal(rows[i].row.operation_id, operation)) {
				*ret_verdict = VERDICT_APPLIED;
				return NULL;
			}
		/* Only an unbroken chain from `expected` to `trimmed` proves that the operation is
		 * absent. */
		if (!count || rows[0].row.previous > expected || !log_is_unbroken(rows, count) ||
			rows[count - 1].modseq != head->state.trimmed)
			return op_fail(op, ERR_UNCERTAIN, "the log after %llu is incomplete",
				(unsigned long long)expected);
	}
	*ret_verdict = VERDICT_NOT_APPLIED;
	return NULL;
}

/* A serial read can return a commit that is decided but has reached only one replica, because its
 * coordinator is still distributing it. Other nodes read from a quorum and could miss it. A second
 * serial read, begun after the first, brings a quorum up to date. Only then may the commit be
 * acknowledged. */
static struct error *ensure_quorum_has_commit(
	struct op *op, struct commit *commit, struct account_id account, struct epoch epoch)
{
	bool found;
	struct engine_row row;
	TRY(epoch_check_home(op, commit->engine, epoch));
	ROUTE_HOME(op, commit->engine, epoch);
	return engine_get(commit->engine, op, &account_table, key_epoch(&op->arena, account, epoch),
		SLICE_NONE, READ_SERIAL, &found, &row);
}

struct error *resolve_read(struct op *op, struct commit *commit, struct commit_account *account,
	uint64_t expected, struct uuid operation, enum verdict *ret_verdict)
{
	TRY(find_verdict(op, commit, account, expected, operation, ret_verdict));
	return *ret_verdict == VERDICT_APPLIED && commit->engine->is_shared
		       ? ensure_quorum_has_commit(op, commit, account->owner, account->head.epoch)
		       : NULL;
}

/* Plans an empty commit. Either it or the uncertain CAS moves the account past the expected MODSEQ,
 * which decides the outcome. */
static struct error *plan_nothing(struct op *op, struct commit_plan *plan, void *context)
{
	plan_log(plan, SLICE(""));
	return NULL;
}

static struct error *read_as_leader(struct op *op, struct commit *commit,
	struct commit_account *account, const struct ledger_entry *entry, enum verdict *ret_verdict,
	bool *ret_exists)
{
	mutex_lock(&account->lock);
	account_lead(account);
	mutex_unlock(&account->lock);
	struct error *err = resolve_read(
		op, commit, account, entry->expected_modseq, entry->operation.uuid, ret_verdict);
	mutex_lock(&account->lock);
	*ret_exists = account->head.exists;
	account_release_leader(account);
	mutex_unlock(&account->lock);
	return err;
}

static struct error *decide(struct op *op, struct commit *commit, struct commit_account *account,
	const struct ledger_entry *entry, enum verdict *ret_verdict)
{
	for (int attempt = 0; attempt < RESOLVE_ATTEMPTS; attempt++) {
		bool exists;
		TRY(read_as_leader(op, commit, account, entry, ret_verdict, &exists));
		if (*ret_verdict != VERDICT_UNKNOWN)
			return NULL;
		struct commit_change nothing = {
			.plan = plan_nothing, .makes_account = !exists, .is_resolving = true};
		struct error *err = commit_run(op, commit, entry->account, &nothing);
		if (err && err->kind != ERR_EXISTS && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return op_fail(op, ERR_UNCERTAIN, "the outcome cannot be resolved now");
}

static struct error *replicate_resolved(struct op *op, struct commit *commit,
	struct commit_account *account, const struct ledger_entry *entry)
{
	mutex_lock(&account->lock);
	account_lead(account);
	mutex_unlock(&account->lock);
	/* If the head was discarded meanwhile, the operation's row cannot be found in it. */
	struct error *err = account->head.is_loaded
				    ? replicate_log(op, commit, account, &entry->operation.uuid, 1)
				    : op_fail(op, ERR_UNCERTAIN, "the account is being reloaded");
	mutex_lock(&account->lock);
	account_release_leader(account);
	mutex_unlock(&account->lock);
	return err;
}

/* Acts on the verdict, then removes the entry from the ledger. After a failure the entry stays, and
 * is resolved again. */
static struct error *settle(
	struct op *op, struct commit *commit, const struct ledger_entry *entry, bool is_applied)
{
	const char *verdict = is_applied ? "applied" : "not_applied";
	if (is_applied && commit->engine->has_remote_datacenters) {
		struct commit_account *account = account_get(commit, entry->account);
		struct error *err = replicate_resolved(op, commit, account, entry);
		account_put(commit, account);
		TRY(err);
	}
	if (is_applied) {
		schedule_all_work(commit, entry->account);
		if (commit->listener)
			commit->listener(commit->listener_context, entry->account, entry->modseq);
	}
	if (!is_applied && entry->detail.len && commit->rules.undo)
		TRY(commit->rules.undo(op, commit->engine, entry->detail));
	TRY(ledger_settle(op, commit->ledger, entry->operation, verdict));
	log_info(op, "uncertain-commit-resolved", FIELD_ID("operation", op, entry->operation.uuid),
		FIELD_ID("account", op, entry->account.uuid), FIELD_TEXT("verdict", verdict));
	return NULL;
}

struct error *commit_resolve(
	struct op *op, struct commit *commit, const struct ledger_entry *entry, bool *ret_applied)
{
	MEMORY_EXEMPT();
	struct commit_account *account = account_get(commit, entry->account);
	enum verdict verdict = VERDICT_UNKNOWN;
	struct error *err = decide(op, commit, account, entry, &verdict);
	if (!err) {
		/* An uncertain commit is settled only by a verdict (README.md, invariant 8). */
		INVARIANT(verdict != VERDICT_UNKNOWN);
		*ret_applied = verdict == VERDICT_APPLIED;
		err = settle(op, commit, entry, *ret_applied);
	}
	account_put(commit, account);
	return err;
}

/* ---- The whole ledger ---- */

struct round {
	struct commit *commit;
	size_t failures; /* the number of consecutive failures */
	struct error *first;
};

static bool may_continue(const struct round *round)
{
	return round->failures < FAILURES_MAX && !round->commit->is_stopping;
}

static void count_outcome(struct round *round, struct error *err)
{
	round->failures = err ? round->failures + 1 : 0;
	if (!round->first)
		round->first = err;
}

/* The operations in an account's log since its oldest ledger entry. One read of the log decides
 * every entry whose expected MODSEQ the account has passed. Resolving them one by one would read
 * most of it again each time. */
struct history {
	struct hash_map operations;
	uint64_t up_to; /* the last MODSEQ; 0 if the log is incomplete */
};

static struct error *copy_epoch(struct op *op, const struct head *head, void *context)
{
	*(struct epoch *)context = head->epoch;
	return NULL;
}

static struct error *read_history(struct op *op, struct commit *commit,
	const struct ledger_entry *oldest, struct history *history)
{
	struct log_walk walk;
	TRY(commit_log_walk(op, commit, oldest->account, oldest->expected_modseq, &walk));
	if (!walk.is_complete || !walk.count)
		return NULL;
	struct epoch epoch;
	TRY(commit_read_cached(op, commit, oldest->account, copy_epoch, &epoch));
	if (commit->engine->is_shared)
		TRY(ensure_quorum_has_commit(op, commit, oldest->account, epoch));
	for (size_t i = 0; i < walk.count; i++)
		hash_map_put(&history->operations, uuid_as_slice(&walk.rows[i].row.operation_id),
			&walk.rows[i]);
	history->up_to = walk.rows[walk.count - 1].modseq;
	return NULL;
}

static struct error *resolve_by(struct op *op, struct commit *commit, const struct history *history,
	const struct ledger_entry *entry)
{
	bool is_applied;
	if (entry->expected_modseq >= history->up_to)
		return commit_resolve(op, commit, entry, &is_applied);
	is_applied = hash_map_find(&history->operations, ID_SLICE(entry->operation)) != NULL;
	return settle(op, commit, entry, is_applied);
}

/* Resolves one account's entries, which are sorted oldest first. It starts with the newest, because
 * a gap in the log leaves the entries before it unresolvable, and their failures would end the
 * round. */
static void resolve_account(
	struct op *op, struct round *round, const struct ledger_entry *entries, size_t count)
{
	struct history history = {0};
	struct error *err = count > 1 ? read_history(op, round->commit, entries, &history) : NULL;
	if (err && err->kind != ERR_NOT_FOUND)
		count_outcome(round, err);
	for (size_t i = count; i-- > 0 && may_continue(round);) {
		struct arena_mark mark = arena_mark(&op->arena);
		count_outcome(round,
			op_release(op, mark, resolve_by(op, round->commit, &history, &entries[i])));
	}
	hash_map_done(&history.operations);
}

static int by_account_and_age(const void *one, const void *other)
{
	const struct ledger_entry *a = one, *b = other;
	int order = memcmp(&a->account, &b->account, sizeof(a->account));
	if (order || a->expected_modseq == b->expected_modseq)
		return order ? order : memcmp(&a->operation, &b->operation, sizeof(a->operation));
	return a->expected_modseq < b->expected_modseq ? -1 : 1;
}

static bool belongs_to_part(const struct ledger_entry *entry, unsigned part, unsigned parts)
{
	/* The ledger is split by account, because two threads in one account would wait for each
	 * other. */
	return entry->account.uuid.bytes[15] % parts == part;
}

struct error *commit_resolve_pending(
	struct op *op, struct commit *commit, unsigned part, unsigned parts)
{
	MEMORY_EXEMPT();
	struct round round = {.commit = commit};
	struct ledger_entry *entries;
	size_t count, accounts = 0;
	ledger_list(op, commit->ledger, &entries, &count);
	if (!count)
		return NULL;
	qsort(entries, count, sizeof(*entries), by_account_and_age);
	size_t *starts = ARENA_ARRAY(&op->arena, size_t, count + 1);
	starts[accounts++] = 0;
	for (size_t i = 1; i < count; i++)
		if (!ID_EQUAL(entries[i].account, entries[i - 1].account))
			starts[accounts++] = i;
	starts[accounts] = count;
	/* Start at a random account, so that unresolvable entries cannot always block the rest. */
	size_t first_at = random_below(accounts);
	for (size_t i = 0; i < accounts && may_continue(&round); i++) {
		const size_t *start = &starts[(first_at + i) % accounts];
		const struct error *before = round.first;
		struct arena_mark mark = arena_mark(&op->arena);
		if (belongs_to_part(&entries[*start], part, parts))
			resolve_account(op, &round, &entries[*start], start[1] - start[0]);
		if (round.first == before)
			arena_release(&op->arena, mark);
	}
	return round.first;
}
