#include "mailbox/store_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "mailbox/follow.h"

/* Solve: what is derived is compared with its truth. Message rows, places and the vault's rows are
 * held against the log, as far back as it is kept; below it the rows themselves are the truth. The
 * map and the counts are held against the rows. */

METRIC_COUNTER(holes, "log_holes_total", "Places where rows of an account's log are missing");

/* A message is stored before its commit, and by a clock of its own. */
#define CLOCKS_APART_US (3600 * US_PER_S)

/* The messages that are to be repaired; mailbox nil: all that is held against the log. */
struct repaired {
	struct mailbox_id mailbox;
	const struct uid_set *uids;
	const struct solve_scope *scope; /* may stop it; NULL: nobody does */
	bool is_vault;                   /* of all, only its rows */
	uint64_t *
		ret_told_from; /* the log tells all from there on, 0: from the start; may be NULL */
};

static bool is_repaired(const struct repaired *only, const struct row_change *change)
{
	if (uuid_is_nil(only->mailbox.uuid))
		return !only->is_vault;
	struct reader key = reader_of(slice_from(change->key, 1));
	bool is_place = change->table == &message_table && change->key.ptr[0] == MESSAGE_PLACE;
	if (!is_place && change->table != &mailbox_message_table)
		return false;
	struct slice mailbox =
		is_place ? reader_bytes(&key, sizeof(struct uuid)) : change->partition;
	return slice_starts_with(mailbox, ID_SLICE(only->mailbox)) &&
	       uid_set_contains(only->uids, reader_u32(&key));
}

static bool is_held_against_log(const struct row_change *change)
{
	return change->table == &mailbox_message_table || change->table == &shared_to_table ||
	       (change->table == &message_table && change->key.ptr[0] != MESSAGE_GONE);
}

static struct error *plan_step(struct op *op, struct commit_plan *plan, void *context)
{
	(void)op;
	(void)context;
	plan_log(plan, SLICE(""));
	return NULL;
}

struct error *step_modseq(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_modseq)
{
	struct commit_change step = {.plan = plan_step};
	TRY(commit_run(op, store->commit, account, &step));
	*ret_modseq = step.modseq;
	return NULL;
}

struct error *commit_key(
	struct op *op, struct mail_store *store, struct account_id account, struct slice key)
{
	struct commit_change step = {.plan = plan_step, .once_key = key};
	return commit_run(op, store->commit, account, &step);
}

/* What this node has written counts as written, as it does for whoever reads here. */
static struct error *read_state(struct op *op, const struct head *head, void *context)
{
	(void)op;
	struct account_static *state = context;
	*state = head->state;
	state->applied = head_applied(head);
	return NULL;
}

struct error *read_applied(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_applied)
{
	struct account_static state;
	TRY(commit_read(op, store->commit, account, read_state, &state));
	*ret_applied = state.applied;
	return NULL;
}

/* The MODSEQ behind the last hole, 0 if there is none: what a row of a message comes to is only
 * known from a log that is whole from that message's beginning. */
static uint64_t whole_from(struct op *op, struct account_id account, const struct log_walk *log,
	struct solve_report *report)
{
	uint64_t from = 0;
	for (size_t i = 1; i < log->count; i++) {
		if (log->rows[i].row.previous == log->rows[i - 1].modseq)
			continue;
		from = log->rows[i].modseq;
		report->log_holes++;
		log_error(op, "log-hole", FIELD_ID("account", op, account.uuid),
			FIELD_U64("after", log->rows[i - 1].modseq),
			FIELD_U64("before", log->rows[i].modseq));
	}
	for (size_t i = 0; i < log->damaged_count; i++)
		log_error(op, "log-row-damaged", FIELD_ID("account", op, account.uuid),
			FIELD_U64("modseq", log->damaged[i]));
	report->log_damaged += log->damaged_count;
	return from;
}

/* What is certain across a hole. */
struct crossing {
	struct op *op;
	struct mail_store *store;
	struct account_id account;
	const struct solve_scope *scope;
	uint64_t whole_from;
	struct known_mailbox {
		struct mailbox_id id;
		struct snapshot *snapshot; /* by its map; NULL: that cannot be read */
		struct known_mailbox *next;
	} * known;
};

static const struct snapshot *known_of(struct crossing *crossing, struct mailbox_id mailbox)
{
	struct known_mailbox *known = crossing->known;
	for (; known; known = known->next)
		if (ID_EQUAL(known->id, mailbox))
			return known->snapshot;
	known = ARENA_NEW(&crossing->op->arena, struct known_mailbox);
	known->id = mailbox;
	known->next = crossing->known;
	crossing->known = known;
	/* Without one nothing is certain of its messages, and that is no failure. */
	if (snapshot_of_map(
		    crossing->op, crossing->store, crossing->account, mailbox, &known->snapshot))
		known->snapshot = NULL;
	return known->snapshot;
}

static void forget_known(struct crossing *crossing)
{
	for (struct known_mailbox *known = crossing->known; known; known = known->next)
		snapshot_unref(known->snapshot);
}

/* A message that has gone does not come back. One that is there, and that has not changed since its
 * last change that the log tells, is as the log tells. */
static bool is_certain(void *context, const struct made_row *row)
{
	struct crossing *crossing = context;
	struct mailbox_id mailbox;
	struct snapshot_message message;
	uint32_t position;
	bool is_place = row->table == &message_table;
	bool is_row = row->table == &mailbox_message_table;
	if (row->begun >= crossing->whole_from)
		return true;
	if (!is_place && !is_row)
		return false;
	if (!row->exists)
		return true;
	struct reader key = reader_of(slice_from(row->key, 1));
	struct slice id = is_place ? reader_bytes(&key, sizeof(mailbox.uuid.bytes))
				   : slice_range(row->partition, 0, sizeof(mailbox.uuid.bytes));
	uint32_t uid = reader_u32(&key);
	if (!reader_is_complete(&key) || !uuid_from_slice(id, &mailbox.uuid))
		return false;
	const struct snapshot *known = known_of(crossing, mailbox);
	return known && snapshot_find(known, uid, &position, &message) &&
	       (is_place || message.modseq == row->version);
}

static struct error *find_later(
	struct op *op, void *context, uint64_t newest, struct row_changes *out)
{
	const struct crossing *crossing = context;
	op_look_again(op);
	return derive_since(op, crossing->store, crossing->account, newest, out);
}

/* The pace itself is kept afterwards: a log is not to be in memory for longer than it takes. */
static struct error *go_on(struct op *op, void *context)
{
	const struct crossing *crossing = context;
	return crossing->scope ? solve_keep_pace(op, crossing->scope, 0) : NULL;
}

static struct error *hold_against_log(struct op *op, struct mail_store *store,
	struct account_id account, const struct repaired *only, uint64_t version,
	struct solve_report *report)
{
	struct account_static state;
	struct log_walk log;
	TRY(commit_read(op, store->commit, account, read_state, &state));
	TRY(commit_log_walk(
		op, store->commit, account, only->is_vault ? vault_solved_from() : 0, &log));
	struct crossing crossing = {
		.op = op, .store = store, .account = account, .scope = only->scope};
	struct repair_bounds bounds = {.applied = state.applied,
		.newest = version ? version : state.modseq,
		.version = version,
		.find_later = find_later,
		.go_on = go_on,
		.context = &crossing};
	struct row_changes all;
	struct row_changes held;
	row_changes_init(&all, &op->arena);
	row_changes_init(&held, &op->arena);
	crossing.whole_from = whole_from(op, account, &log, report);
	if (only->ret_told_from && !log.is_complete)
		*only->ret_told_from =
			MAX_OF(crossing.whole_from, log.count ? log.rows[0].modseq : state.modseq);
	if (crossing.whole_from)
		bounds.is_certain = is_certain;
	for (size_t i = 0; i < log.count && log.rows[i].modseq <= bounds.newest; i++) {
		TRY(go_on(op, &crossing));
		TRY(derive_projections(op, account, &log.rows[i], &all));
	}
	for (size_t i = 0; i < all.count; i++)
		if (is_held_against_log(&all.items[i]) && is_repaired(only, &all.items[i]))
			row_changes_add(&held, &all.items[i]);
	struct error *err = projection_repair(op, store->engine, &held, &bounds, &report->rows);
	forget_known(&crossing);
	const struct vault_bounds of_vault = {crossing.whole_from, state.applied, version, &log};
	if (err || !uuid_is_nil(only->mailbox.uuid))
		return err;
	TRY(solve_vault(op, store, account, &all, &of_vault, &report->rows));
	return only->is_vault ? NULL : solve_once(op, store->engine, &all, &bounds, &report->rows);
}

static struct error *repair(struct op *op, struct mail_store *store, struct account_id account,
	const struct repaired *only, struct solve_report *inout_report)
{
	struct solve_report found = {0};
	struct solve_report mended = {0};
	uint64_t version;
	TRY(hold_against_log(op, store, account, only, 0, &found));
	metric_add(&holes, (int64_t)found.log_holes);
	inout_report->log_holes += found.log_holes;
	inout_report->log_damaged += found.log_damaged;
	if (!(found.rows.missing + found.rows.stale + found.rows.orphaned)) {
		inout_report->rows.checked += found.rows.checked;
		return NULL;
	}
	TRY(step_modseq(op, store, account, &version));
	struct error *err = hold_against_log(op, store, account, only, version, &mended);
	repair_report_add(&inout_report->rows, &mended.rows);
	return err;
}

struct error *repair_by_log(struct op *op, struct mail_store *store, struct account_id account,
	const struct solve_scope *scope, struct solve_report *inout_report)
{
	const struct repaired all = {.scope = scope};
	return repair(op, store, account, &all, inout_report);
}

struct error *repair_messages_by_log(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	struct solve_report *inout_report)
{
	const struct repaired only = {.mailbox = mailbox, .uids = uids};
	return repair(op, store, account, &only, inout_report);
}

struct error *repair_vault_by_log(
	struct op *op, struct mail_store *store, struct account_id account)
{
	const struct repaired only = {.is_vault = true};
	struct solve_report report = {0};
	return repair(op, store, account, &only, &report);
}

/* Before there is another data centre again, the account must say that this one is its home. */
static struct error *take_home(struct op *op, struct mail_store *store, struct account_id account)
{
	struct account_facts facts = {0};
	uint64_t modseq;
	TRY(account_facts_get(op, store, account, &facts));
	return facts.was_away ? step_modseq(op, store, account, &modseq) : NULL;
}

struct error *solve_keep_pace(struct op *op, const struct solve_scope *scope, size_t rows)
{
	if (!scope->pace || scope->pace(scope->pace_context, rows))
		return NULL;
	return op_fail(op, ERR_CANCELLED, "solving was stopped");
}

struct error *mail_store_solve_parts(struct op *op, struct mail_store *store,
	struct account_id account, const struct solve_scope *scope,
	struct solve_report *inout_report)
{
	struct mailbox_list list;
	uint64_t told_from = 0;
	const struct repaired all = {.scope = scope, .ret_told_from = &told_from};
	uint64_t checked = inout_report->rows.checked;
	if (scope->parts & SOLVE_ROWS) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(take_home(op, store, account));
		TRY(repair(op, store, account, &all, inout_report));
		TRY(solve_grants(op, store, account, inout_report));
		/* The log of all its days is not kept while others have their turn. */
		arena_release(&op->arena, mark);
		TRY(solve_keep_pace(op, scope, inout_report->rows.checked - checked));
	}
	if (!(scope->parts & ~(unsigned)SOLVE_ROWS))
		return NULL;
	TRY(mailbox_list(op, store, account, &list));
	for (size_t i = 0; i < list.count; i++) {
		struct error *err =
			solve_mailbox(op, store, account, list.items[i].path, scope, inout_report);
		if (!err && told_from && scope->parts & SOLVE_PLACES)
			err = solve_places(op, store, account, &list.items[i],
				told_from + CLOCKS_APART_US, scope, &inout_report->rows);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

struct error *mail_store_solve(struct op *op, struct mail_store *store, struct account_id account,
	bool with_content, struct solve_report *ret_report)
{
	struct solve_scope scope = {
		.parts = SOLVE_ROWS | SOLVE_MAPS | SOLVE_COUNTS | SOLVE_PLACES | SOLVE_STRAYS};
	if (with_content)
		scope.parts |= SOLVE_CONTENT;
	*ret_report = (struct solve_report){0};
	return mail_store_solve_parts(op, store, account, &scope, ret_report);
}
