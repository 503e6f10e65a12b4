/* Reads the stored MODSEQ of accounts without loading their heads. */

#include "storage/commit/commit_private.h"

/* The epoch in which an account is polled. */
struct target {
	struct epoch epoch;
	bool is_direct; /* false: a poll is not enough, and the head must be read */
};

static struct error *find_target(
	struct op *op, struct commit *commit, struct account_id id, struct target *ret_target)
{
	struct engine *engine = commit->engine;
	struct account_homes homes;
	*ret_target = (struct target){.is_direct = true};
	if (!sites_are_several(engine->sites))
		return NULL;
	struct commit_account *account = account_get(commit, id);
	mutex_lock(&account->lock);
	bool may_use_cached = account->head.exists && !account->head.is_copy;
	ret_target->epoch = account->head.epoch;
	mutex_unlock(&account->lock);
	struct error *err =
		may_use_cached ? account_check_epoch(op, commit, account, &may_use_cached) : NULL;
	account_put(commit, account);
	if (err || may_use_cached)
		return err;
	TRY(homes_read(op, engine, id, READ_NORMAL, &homes));
	ret_target->epoch = homes.live ? homes.live->last : (struct epoch){0};
	ret_target->is_direct = homes.live && !epoch_check_home(op, engine, ret_target->epoch);
	return NULL;
}

/* Polls the accounts of one home together. It clears `is_direct` for an account that has left its
 * epoch. */
static struct error *poll_site(struct op *op, struct engine *engine, unsigned site,
	const struct account_id *accounts, struct target *targets, size_t count,
	uint64_t *ret_modseqs)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count + 1);
	size_t *of = ARENA_ARRAY(&op->arena, size_t, count + 1), asked = 0;
	for (size_t i = 0; i < count; i++) {
		if (!targets[i].is_direct || targets[i].epoch.site != site)
			continue;
		of[asked] = i;
		reads[asked++] = (struct engine_read){.table = &account_table,
			.partition = key_epoch(&op->arena, accounts[i], targets[i].epoch)};
	}
	ROUTE_HOME(op, engine, (struct epoch){.site = site});
	TRY(engine_get_many(engine, op, reads, asked, READ_NORMAL));
	for (size_t i = 0; i < asked; i++) {
		struct account_static state = {0};
		struct target *target = &targets[of[i]];
		if (reads[i].found)
			TRY(row_decode(op, &account_static_row, reads[i].row.value, &state));
		ret_modseqs[of[i]] = state.modseq;
		target->is_direct = !state.moved_to && !state.is_closed &&
				    (reads[i].found || !target->epoch.move);
	}
	return NULL;
}

struct error *commit_stored_modseqs(struct op *op, struct commit *commit,
	const struct account_id *accounts, size_t count, uint64_t *ret_modseqs)
{
	struct target *targets = ARENA_ARRAY(&op->arena, struct target, count + 1);
	for (size_t i = 0; i < count; i++)
		TRY(find_target(op, commit, accounts[i], &targets[i]));
	for (unsigned site = 0; site < sites_count(commit->engine->sites); site++)
		TRY(poll_site(op, commit->engine, site, accounts, targets, count, ret_modseqs));
	for (size_t i = 0; i < count; i++) {
		struct account_static state = {0};
		if (targets[i].is_direct)
			continue;
		struct error *err = commit_read_state(op, commit, accounts[i], &state);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		ret_modseqs[i] = state.modseq;
	}
	return NULL;
}

struct error *commit_stored_modseq(
	struct op *op, struct commit *commit, struct account_id account, uint64_t *ret_modseq)
{
	return commit_stored_modseqs(op, commit, &account, 1, ret_modseq);
}
