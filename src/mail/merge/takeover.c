/* Begins a new generation of an account whose home is lost, from what this data centre has. */

#include "mail/merge/internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/world.h"

METRIC_COUNTER(taken_over, "accounts_taken_over_total",
	"Accounts that this node has taken over from a data centre that is out or removed");

struct takeover {
	struct mail_store *store;
	struct account_id account;
	struct epoch epoch; /* the new generation's first epoch */
	struct source source;
	struct metadata_list metadata;
	struct slice *subscriptions;
	size_t subscription_count;
};

/* A takeover that has begun is finished even if the old home is back. */
static const struct generation *find_begun(struct sites *sites, const struct account_homes *homes)
{
	const struct generation *last = &homes->items[homes->count - 1];
	return last != homes->live && !last->stage && !sites_is_lost(sites, last->last.site) ? last
											     : NULL;
}

struct error *takeover_find_heir(struct op *op, struct engine *engine, struct account_id account,
	const struct account_homes *homes, bool *ret_is_needed, unsigned *ret_heir)
{
	struct sites *sites = engine->sites;
	const struct generation *live = homes->live, *begun = find_begun(sites, homes);
	unsigned keeper;
	TRY(generation_find_required_site(op, engine, account, live, &keeper));
	*ret_is_needed = begun || sites_is_lost(sites, keeper);
	*ret_heir = begun ? begun->last.site : sites_heir(sites, live->last.site);
	return NULL;
}

static void plan_folder(struct op *op, struct commit_plan *plan, struct buf *entry,
	struct mailbox_id id, const struct account_mailbox *from)
{
	struct mailbox_id other;
	/* A folder is skipped if its name is taken. Salvaged rows can be of different ages, so two
	 * may have the same name. */
	if (plan_find_path(plan, from->path, &other))
		return;
	uint32_t uidvalidity =
		plan_take_uidvalidity(plan, (uint32_t)(clock_realtime_us() / US_PER_S));
	*plan_add_mailbox(plan, id) = (struct account_mailbox){.path = from->path,
		.uidvalidity = is_planted(BUG_KEPT_UIDVALIDITY) ? from->uidvalidity : uidvalidity,
		.uidnext = 1,
		.highest_modseq = plan_modseq(plan),
		.special_use = from->special_use,
		.created_modseq = plan_modseq(plan),
		.acl = from->acl};
	log_entry_mailbox(entry, id);
	log_acl(op, entry, id, from->acl, true);
}

static struct error *plan_generation(struct op *op, struct commit_plan *plan, void *context)
{
	const struct takeover *t = context;
	const struct source *source = &t->source;
	struct account_id id = generation_id(t->account, t->epoch.generation);
	struct account_static *state = plan_state(plan);
	struct buf entry = log_entry_begin(&op->arena);
	plan_raise_modseq(plan, source->state.modseq);
	state->address = source->state.address;
	state->data_version = source->state.data_version;
	state->uidvalidity_last = source->state.uidvalidity_last;
	state->kept_uidvalidities = source->state.kept_uidvalidities;
	state->mover = source->state.mover;
	for (size_t i = 0; i < source->folder_count; i++)
		if (!source->folders[i].row.deleted_modseq)
			plan_folder(op, plan, &entry, successor_folder(id, source->folders[i].id),
				&source->folders[i].row);
	for (size_t i = 0; i < t->subscription_count; i++)
		plan_subscribe(plan, t->subscriptions[i], true);
	for (size_t i = 0; i < t->metadata.count; i++) {
		const struct metadata_entry *one = &t->metadata.items[i];
		struct mailbox_id own = successor_folder(id, one->mailbox);
		/* Annotations follow their folder to its new id. Those on the account itself, or on
		 * another account's folder, keep their mailbox id. */
		plan_annotate(
			plan, plan_mailbox(plan, own) ? own : one->mailbox, one->name, one->value);
	}
	plan_outbox_of(plan, source);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static struct error *create_generation(struct op *op, struct takeover *t, struct account_id target)
{
	struct mail_store *store = t->store;
	struct commit_change change = {
		.plan = plan_generation, .context = t, .makes_account = true};
	TRY(mailbox_metadata(op, store, t->source.pin, &t->metadata));
	TRY(mailbox_subscriptions(
		op, store, t->source.pin, &t->subscriptions, &t->subscription_count));
	TRY(homes_record_epoch(op, store->engine, t->account, t->epoch, DURABLE_EVERYWHERE));
	struct error *err = commit_run(op, store->commit, target, &change);
	return err && err->kind == ERR_EXISTS ? NULL : err;
}

static struct error *build_generation(struct op *op, struct takeover *t,
	const struct account_homes *homes, struct account_id target, uint64_t until_ns)
{
	struct engine *engine = t->store->engine;
	struct pass pass = {.kind = PASS_FIRST,
		.source = &t->source,
		.target = target,
		.target_id = generation_id(t->account, t->epoch.generation),
		.until_ns = until_ns};
	const struct home_stage opening = {.at_us = clock_realtime_us(),
		.source = t->source.generation,
		.source_modseq = t->source.state.modseq};
	TRY(create_generation(op, t, target));
	TRY(pass_run(op, t->store, &pass));
	TRY(homes_record_stage(op, engine, t->account, t->epoch.generation, STAGE_OPEN, &opening));
	metric_add(&taken_over, 1);
	log_info(op, "account-taken-over", FIELD_ID("account", op, t->account.uuid),
		FIELD_TEXT("from", sites_get(engine->sites, homes->live->last.site).name),
		FIELD_TEXT("to", sites_get(engine->sites, t->epoch.site).name),
		FIELD_U64("messages", pass.taken));
	return NULL;
}

struct error *takeover_run(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t until_ns)
{
	struct takeover t = {.store = store, .account = account};
	struct account_homes homes;
	bool is_needed = false;
	TRY(homes_read(op, store->engine, account, READ_NORMAL, &homes));
	if (homes.live)
		TRY(takeover_find_heir(
			op, store->engine, account, &homes, &is_needed, &t.epoch.site));
	if (!is_needed)
		return NULL;
	uint32_t highest = homes.items[homes.count - 1].last.generation;
	t.epoch.generation = find_begun(store->engine->sites, &homes)
				     ? highest
				     : generation_after(highest, t.epoch.site);
	TRY(source_pin_local(op, store, account, homes.live, false, &t.source));
	struct account_id target = commit_pin(store->commit, account, t.epoch.generation);
	struct error *err = build_generation(op, &t, &homes, target, until_ns);
	commit_unpin(store->commit, target);
	commit_unpin(store->commit, t.source.pin);
	return err;
}

static struct error *take_over_on_use(
	struct op *op, void *context, struct account_id account, uint64_t until_ns)
{
	struct arena_mark mark = arena_mark(&op->arena);
	return op_release(op, mark, takeover_run(op, context, account, until_ns));
}

void mail_merge_attach(struct mail_store *store)
{
	commit_on_lost_home(store->commit, take_over_on_use, store);
}
