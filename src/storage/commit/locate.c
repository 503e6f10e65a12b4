/* Finds an account's live epoch and reads its head in its home. On the way it finishes a planned
 * move, and starts the takeover of an account whose home is lost. */

#include "storage/commit/commit_private.h"

#include "base/clock.h"
#include "base/world.h"
#include "storage/engine/site_orders.h"

#define LOAD_AGAIN_MAX 4
/* The limit on attempts to find the live epoch. Each step of a move or a takeover uses one. */
#define TURNS_MAX 10
/* A client waits this long for a takeover. After a timeout the node pauses for the same time, and
 * then the next client continues the takeover. */
#define TAKEOVER_NS (5 * NS_PER_S)
#define REMOTE_NS (5 * NS_PER_S)

const char *epoch_home(const struct engine *engine, struct epoch epoch)
{
	return sites_are_several(engine->sites) ? sites_get(engine->sites, epoch.site).name : NULL;
}

struct home_route home_route_begin(struct op *op, const struct engine *engine, struct epoch epoch)
{
	const struct home_route before = {op, op->via, op->deadline_ns};
	op->via = epoch_home(engine, epoch);
	/* A remote home gets a short deadline, because a broken link drops packets and the
	 * connection's own timeout is long. */
	if (epoch.site != sites_local(engine->sites))
		op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), REMOTE_NS);
	return before;
}

void home_route_end(const struct home_route *before)
{
	before->op->via = before->via;
	before->op->deadline_ns = before->deadline_ns;
}

struct error *epoch_check_home(struct op *op, const struct engine *engine, struct epoch epoch)
{
	if (epoch.site == sites_local(engine->sites))
		return NULL;
	const struct site home = sites_get(engine->sites, epoch.site);
	if (home.answers && !sites_is_lost(engine->sites, epoch.site))
		return NULL;
	return op_fail(op, ERR_UNAVAILABLE, "the account's home, data centre %s, does not answer",
		home.name);
}

static struct error *load_epoch(struct op *op, struct engine *engine, struct account_id account,
	struct epoch epoch, struct head *head)
{
	struct slice partition = key_epoch(&op->arena, account, epoch);
	TRY(epoch_check_home(op, engine, epoch));
	ROUTE_HOME(op, engine, epoch);
	struct error *err = head_load(
		op, engine, partition, is_planted(BUG_TORN_HEAD) ? READ_NORMAL : READ_SERIAL, head);
	/* Replicas are read at different moments while other nodes commit, so an inconsistent
	 * result is read again before it counts as damage. */
	for (int again = 0;
		err && err->kind == ERR_CORRUPT && engine->is_shared && again < LOAD_AGAIN_MAX;
		again++)
		err = head_load(op, engine, partition, READ_SERIAL, head);
	head->epoch = epoch;
	return err;
}

/* Creates the epoch that follows a closed one, as a copy of the closed epoch's rows. Any number of
 * nodes may try at once. */
static struct error *open_successor(struct op *op, struct engine *engine, struct account_id account,
	const struct generation *generation, struct head *scratch)
{
	const struct epoch next = generation->last;
	const struct epoch closed = {next.generation, next.move - 1, generation->previous_site};
	struct slice current;
	TRY(load_epoch(op, engine, account, closed, scratch));
	if (!scratch->exists || scratch->state.moved_to != next.site + 1)
		return op_fail(op, ERR_CORRUPT, "the account's move has no closed epoch before it");
	/* The row in account_home that named this epoch may have reached only some replicas, so it
	 * is written again. */
	TRY(homes_record_epoch(op, engine, account, next, DURABLE_EVERYWHERE));
	struct account_static state = scratch->state;
	state.epoch = next.move;
	state.moved_to = 0;
	state.home = slice_from_cstr(epoch_home(engine, next));
	const struct engine_rows image = head_rows(&op->arena, scratch, &state);
	struct slice partition = key_epoch(&op->arena, account, next);
	struct mutations rows = {.arena = &op->arena};
	for (size_t i = 0; i < image.count; i++)
		mutations_put(&rows, &account_table, partition, image.rows[i].key,
			image.rows[i].value, 0);
	const struct cas cas = {.table = &account_table,
		.partition = partition,
		.mutations = rows.items,
		.mutation_count = rows.count};
	ROUTE_HOME(op, engine, next);
	struct error *err = engine_cas(engine, op, &cas, &current);
	/* The next read shows whether the epoch was created. */
	return err && (err->kind == ERR_CONFLICT || err->kind == ERR_UNCERTAIN) ? NULL : err;
}

/* Works on a takeover for a limited time. Returns NULL if the takeover is finished. */
static struct error *take_over(
	struct op *op, struct commit *commit, struct commit_account *account, struct epoch lost)
{
	uint64_t now_ns = clock_monotonic_ns();
	if (account->is_pinned || !commit->take_over || op->defers_takeover ||
		now_ns < account->next_takeover_ns)
		return epoch_check_home(op, commit->engine, lost);
	OP_MODE(op, allows_stale_read, false);
	OP_MODE(op, accepts_cached_head, false);
	struct error *err = commit->take_over(
		op, commit->take_over_context, account->owner, now_ns + TAKEOVER_NS);
	if (!err)
		return NULL;
	if (err->kind == ERR_TIMEOUT)
		account->next_takeover_ns = clock_monotonic_ns() + TAKEOVER_NS;
	err = op_wrap(op, err, "take the account over");
	/* Whatever the takeover has written, the caller's own change was not sent. */
	return err->kind == ERR_NOT_FOUND ? err : error_reclassify(err, ERR_UNAVAILABLE);
}

/* Loads the head while only one data centre is known. The account may still name another as its
 * home, if an earlier release created it there. That data centre is then registered, and
 * *ret_is_done is false. */
static struct error *load_only_epoch(struct op *op, struct engine *engine,
	struct account_id account, struct head *head, bool *ret_is_done)
{
	struct error *err = load_epoch(op, engine, account, (struct epoch){0}, head);
	struct account_static state = head->state;
	unsigned site;
	bool found;
	*ret_is_done = true;
	if (!engine->sites || (err && err->kind != ERR_CORRUPT))
		return err;
	if (err)
		TRY(epoch_read_state(op, engine, account, (struct epoch){0}, &found, &state));
	if (!state.home.len || slice_equal(state.home, engine->datacenter))
		return err;
	*ret_is_done = false;
	return sites_discover(op, engine, state.home, &site);
}

static const struct generation *wanted_generation(
	const struct commit_account *account, const struct account_homes *homes)
{
	return account->is_pinned ? homes_find(homes, account->generation) : homes->live;
}

/* Makes one attempt to load the live epoch. *ret_is_done is false if the account's homes have
 * changed, and the caller must try again. */
static struct error *load_live_epoch(struct op *op, struct commit *commit,
	struct commit_account *account, struct head *head, bool *ret_is_done)
{
	struct engine *engine = commit->engine;
	struct account_homes homes;
	uint64_t orders = sites_digest(engine->sites);
	*ret_is_done = false;
	TRY(homes_read(op, engine, account->owner, READ_NORMAL, &homes));
	const struct generation *generation = wanted_generation(account, &homes);
	if (!generation) {
		TRY(head_build(op, &(struct engine_rows){0}, head));
		head->epoch.site = sites_local(engine->sites);
		*ret_is_done = true;
		return NULL;
	}
	const struct epoch epoch = generation->last;
	if (sites_is_lost(engine->sites, epoch.site))
		return take_over(op, commit, account, epoch);
	TRY(load_epoch(op, engine, account->owner, epoch, head));
	if (!head->exists && epoch.move) {
		if (sites_is_lost(engine->sites, generation->previous_site))
			return take_over(op, commit, account,
				(struct epoch){.site = generation->previous_site});
		return open_successor(op, engine, account->owner, generation, head);
	}
	if (head->state.moved_to)
		return homes_record_epoch(op, engine, account->owner,
			(struct epoch){epoch.generation, epoch.move + 1, head->state.moved_to - 1u},
			DURABLE_EVERYWHERE);
	TRY(sites_catch_up(op, engine, head->state.orders, epoch.site));
	head->orders = orders;
	*ret_is_done = orders == sites_digest(engine->sites) &&
		       (!head->state.is_closed || account->is_pinned);
	return NULL;
}

struct error *account_load(
	struct op *op, struct commit *commit, struct commit_account *account, struct head *head)
{
	struct engine *engine = commit->engine;
	bool is_done = false;
	for (int turn = 0; turn < TURNS_MAX && !is_done; turn++)
		TRY(sites_are_several(engine->sites)
				? load_live_epoch(op, commit, account, head, &is_done)
				: load_only_epoch(op, engine, account->owner, head, &is_done));
	return is_done ? NULL : op_fail(op, ERR_UNAVAILABLE, "the account is changing its home");
}

/* Loads the head with a relaxed read, for when the only data centre has lost its quorum. It does
 * nothing unless the operation allows stale reads. */
static struct error *load_relaxed(struct op *op, struct engine *engine, struct account_id account,
	struct epoch epoch, struct head *head)
{
	if (!op->allows_stale_read)
		return NULL;
	return head_load(op, engine, key_epoch(&op->arena, account, epoch), READ_RELAXED, head);
}

struct error *account_load_copy(
	struct op *op, struct commit *commit, struct commit_account *account, struct head *head)
{
	struct engine *engine = commit->engine;
	struct account_homes homes = {0};
	struct engine_rows rows;
	bool has_copy;
	if (sites_are_several(engine->sites))
		TRY(homes_read(op, engine, account->owner, READ_NORMAL, &homes));
	const struct epoch epoch = homes.live ? homes.live->last : (struct epoch){0};
	bool is_local = epoch.site == sites_local(engine->sites);
	/* During a network partition a move may be unfinished. The account's last head is then
	 * still in the previous data centre. */
	bool is_away = !is_local && (sites_is_lost(engine->sites, epoch.site) ||
					    !sites_probe(op, engine, epoch.site));
	is_away |= epoch.move && sites_are_cut(engine->sites);
	if (is_local && !engine->has_remote_datacenters) {
		TRY(load_relaxed(op, engine, account->owner, epoch, head));
	} else if (is_away ||
		   (is_local && op->allows_stale_read && !sites_probe(op, engine, epoch.site))) {
		TRY(commit_read_copy(
			op, commit, account->owner, epoch.generation, &rows, &has_copy));
		TRY(head_build(op, &rows, head));
	}
	head->epoch = epoch;
	head->is_copy = true;
	head->orders = sites_digest(engine->sites);
	return NULL;
}

struct error *account_check_epoch(
	struct op *op, struct commit *commit, struct commit_account *account, bool *ret_is_live)
{
	struct sites *sites = commit->engine->sites;
	struct account_homes homes;
	*ret_is_live = true;
	if (!sites_are_several(sites))
		return NULL;
	mutex_lock(&account->lock);
	const struct epoch epoch = account->head.epoch;
	*ret_is_live = account->head.orders == sites_digest(sites) && !account->head.state.moved_to;
	mutex_unlock(&account->lock);
	*ret_is_live &= !epoch_check_home(op, commit->engine, epoch);
	if (!*ret_is_live || sites_get(sites, epoch.site).state == SITE_IN)
		return NULL;
	/* The homes are read again, because a takeover that began while the home was out of service
	 * may finish at any time. */
	TRY(homes_read(op, commit->engine, account->owner, READ_NORMAL, &homes));
	const struct generation *generation = wanted_generation(account, &homes);
	*ret_is_live = generation && epoch_equal(generation->last, epoch);
	return NULL;
}
