/* Brings one account in line with the states of the data centres, and merges its old generations.
 */

#include "mail/merge/internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/world.h"

METRIC_COUNTER(messages_merged, "merged_messages_total",
	"Messages that were merged from a data centre that had been out");
METRIC_COUNTER(changes_dropped, "merge_dropped_changes_total",
	"Changes other than new mail that a data centre made while it was out, and that were "
	"dropped");

struct merge {
	struct mail_store *store;
	struct account_id account;
	const struct account_homes *homes;
	const struct generation *old;
	struct source source;
	bool is_salvage; /* the old generation's home data centre has been removed */
	bool is_settled; /* every data centre was in service before the pass began */
	struct reconcile_report *report;
};

/* Returns the MODSEQ up to which a later generation has taken over this generation's state. */
static uint64_t taken_up_to(const struct merge *m)
{
	uint64_t modseq = 0;
	for (const struct generation *later = m->old + 1; later <= m->homes->live; later++)
		if (later->is_open && later->opening.source == m->source.generation)
			modseq = later->opening.source_modseq;
	return modseq;
}

/* ---- One old generation ---- */

static struct error *record(struct op *op, const struct merge *m, enum generation_stage stage,
	struct home_stage details)
{
	details.at_us = clock_realtime_us();
	return homes_record_stage(
		op, m->store->engine, m->account, m->old->last.generation, stage, &details);
}

static struct error *report_merge(struct op *op, const struct merge *m, const struct pass *pass)
{
	struct dropped dropped = {0};
	uint64_t counted = m->source.state.used_count;
	/* Missing rows do not count as unreadable after a salvage, because the salvage has deleted
	 * them. */
	bool has_all_rows = !m->is_salvage && m->old->stage < STAGE_SALVAGED;
	uint64_t unreadable = has_all_rows ? counted - MIN_OF(pass->seen, counted) : 0;
	if (!m->old->is_reported)
		TRY(late_changes_merge(
			op, m->store, m->account, m->homes, &m->source, taken_up_to(m), &dropped));
	uint64_t changes = dropped.flags + dropped.removals + dropped.copies + dropped.folders;
	TRY(record(op, m, STAGE_REPORTED,
		(struct home_stage){.messages = pass->taken, .dropped_changes = changes}));
	m->report->merged_messages += pass->taken;
	m->report->dropped_changes += changes;
	m->report->unreadable_messages += unreadable;
	metric_add(&messages_merged, (int64_t)pass->taken);
	metric_add(&changes_dropped, (int64_t)changes);
	if (pass->taken || changes || unreadable)
		log_warn(op, "account-merged", FIELD_ID("account", op, m->account.uuid),
			FIELD_SLICE("address", m->source.state.address),
			FIELD_TEXT(
				"from", sites_get(m->store->engine->sites, m->old->last.site).name),
			FIELD_U64("messages", pass->taken), FIELD_U64("unreadable", unreadable),
			FIELD_U64("dropped_flag_changes", dropped.flags),
			FIELD_U64("dropped_expunges", dropped.removals),
			FIELD_U64("dropped_copies_and_moves", dropped.copies),
			FIELD_U64("dropped_folder_changes", dropped.folders),
			FIELD_U64("revoked_acl_entries", dropped.revoked));
	return NULL;
}

static struct error *merge_messages(struct op *op, struct merge *m)
{
	struct commit *commit = m->store->commit;
	uint32_t live = m->homes->live->last.generation;
	struct pass pass = {.kind = m->is_salvage ? PASS_SALVAGE : PASS_CLOSED,
		.source = &m->source,
		.target = commit_pin(commit, m->account, live),
		.target_id = generation_id(m->account, live)};
	struct error *err = pass_run(op, m->store, &pass);
	commit_unpin(commit, pass.target);
	TRY(err);
	TRY(commit_adopt(op, commit, m->account));
	return !m->old->is_reported || (pass.has_committed && pass.taken)
		       ? report_merge(op, m, &pass)
		       : NULL;
}

/* `has_source` is false if the generation was recorded, but never created. */
static struct error *merge_and_delete(struct op *op, struct merge *m, bool has_source)
{
	static const struct home_stage nothing;
	enum generation_stage merged = m->is_salvage ? STAGE_SALVAGED : STAGE_MERGED;
	/* A generation whose takeover never finished needs no pass, because it has only what it
	 * copied from the live generation. */
	bool needs_pass = has_source && m->old->stage < merged && m->old < m->homes->live;
	if (needs_pass)
		TRY(merge_messages(op, m));
	/* The old generation is not deleted yet. Until a data centre that has come back is
	 * repaired, it has no other copy of the account. */
	if (!m->is_settled) {
		m->report->is_waiting = true;
		return NULL;
	}
	if (needs_pass)
		TRY(record(op, m, merged, nothing));
	if (has_source)
		TRY(delete_leftovers(op, m->store, m->account, &m->source));
	/* The old generation's data centre may have been removed after a complete merge. */
	bool is_complete = !m->is_salvage || m->old->stage >= STAGE_MERGED;
	return record(op, m, is_complete ? STAGE_DELETED : STAGE_SALVAGE_DELETED, nothing);
}

static struct error *plan_closing(struct op *op, struct commit_plan *plan, void *context)
{
	plan_state(plan)->is_closed = true;
	plan_log(plan, SLICE(""));
	return NULL;
}

/* Closes the old generation to further commits, and applies its remaining log. */
static struct error *close_generation(struct op *op, struct merge *m)
{
	struct commit *commit = m->store->commit;
	struct commit_change change = {.plan = plan_closing};
	/* The account_home rows are replicated again first, so that a node that finds this
	 * generation closed also finds the live one. */
	TRY(homes_resend(op, m->store->engine, m->account, m->homes));
	TRY(source_read(op, m->store, &m->source));
	if (!m->source.state.is_closed)
		TRY(commit_run(op, commit, m->source.pin, &change));
	TRY(commit_apply_now(op, commit, m->source.pin));
	return source_read(op, m->store, &m->source);
}

static struct error *merge_generation(struct op *op, struct merge *m)
{
	struct commit *commit = m->store->commit;
	uint32_t generation = m->old->last.generation;
	struct error *err;
	if (m->is_salvage || is_planted(BUG_MERGED_OPEN)) {
		err = source_pin_local(op, m->store, m->account, m->old, m->is_salvage, &m->source);
		if (err)
			return err->kind == ERR_NOT_FOUND ? merge_and_delete(op, m, false) : err;
	} else {
		m->source = (struct source){.pin = commit_pin(commit, m->account, generation),
			.generation = generation};
		err = close_generation(op, m);
	}
	if (!err || err->kind == ERR_NOT_FOUND)
		err = merge_and_delete(op, m, !err);
	commit_unpin(commit, m->source.pin);
	return err;
}

/* ---- The account ---- */

static struct error *merge_all(struct op *op, struct mail_store *store, struct account_id account,
	const struct account_homes *homes, struct reconcile_report *report)
{
	struct sites *sites = store->engine->sites;
	for (size_t i = 0; i < homes->count; i++) {
		const struct generation *old = &homes->items[i];
		unsigned keeper;
		if (!generation_is_pending(sites, homes, old))
			continue;
		TRY(generation_find_required_site(op, store->engine, account, old, &keeper));
		struct merge merge = {.store = store,
			.account = account,
			.homes = homes,
			.old = old,
			.is_salvage = sites_get(sites, keeper).state == SITE_REMOVED,
			.is_settled = sites_are_settled(sites),
			.report = report};
		/* A takeover in another data centre may still complete, and then merges this
		 * generation itself. */
		bool may_open = old > homes->live && !merge.is_salvage;
		if (may_open || (sites_is_lost(sites, keeper) && !merge.is_salvage)) {
			report->is_waiting = true;
			continue;
		}
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, merge_generation(op, &merge)));
	}
	return NULL;
}

struct error *account_reconcile(struct op *op, struct mail_store *store, struct account_id account,
	struct reconcile_report *ret_report)
{
	struct engine *engine = store->engine;
	struct sites *sites = engine->sites;
	struct account_homes homes = {0};
	unsigned heir;
	bool needs_takeover;
	*ret_report = (struct reconcile_report){0};
	if (sites_are_several(sites))
		TRY(homes_read(op, engine, account, READ_NORMAL, &homes));
	if (!homes.live)
		return NULL;
	TRY(takeover_find_heir(op, engine, account, &homes, &needs_takeover, &heir));
	bool is_at_home = homes.live->last.site == sites_local(sites) && !needs_takeover;
	ret_report->is_ours = is_at_home || heir == sites_local(sites);
	if (!ret_report->is_ours)
		return NULL;
	if (needs_takeover) {
		TRY(takeover_run(op, store, account, 0));
		TRY(commit_adopt(op, store->commit, account));
		TRY(homes_read(op, engine, account, READ_NORMAL, &homes));
		ret_report->was_taken_over = true;
	}
	if (!homes.live)
		return op_fail(op, ERR_UNAVAILABLE, "the account's homes cannot be read now");
	TRY(merge_all(op, store, account, &homes, ret_report));
	if (is_at_home || needs_takeover)
		return commit_apply_now(op, store->commit, account);
	/* The account's home is being drained. If it cannot move yet, it is examined again after
	 * the next order about a data centre. */
	ret_report->is_waiting |= !sites_are_settled(sites);
	ret_report->was_moved = !ret_report->is_waiting;
	return ret_report->was_moved ? account_move(op, store, account, heir) : NULL;
}
