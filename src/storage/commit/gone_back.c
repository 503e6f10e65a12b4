#include "storage/commit/gone_back.h"

#include "base/log.h"
#include "storage/commit/commit_private.h"

#define NAMED_MAX 3
#define RECHECKED_MAX 256

struct error *account_check_progress(struct op *op, struct commit *commit,
	struct commit_account *account, const struct head *fresh)
{
	/* Only Cassandra has sites. PostgreSQL's terms deal with the commits that it loses. */
	const bool has_gone_back = commit->engine->sites && !account->is_pinned &&
				   epoch_equal(account->marked, fresh->epoch) &&
				   fresh->state.modseq < account->confirmed;
	const bool had_gone_back = atomic_exchange(&account->has_gone_back, has_gone_back);
	if (had_gone_back && !has_gone_back)
		commit->gone_back_count--;
	if (!has_gone_back)
		return NULL;

	if (!had_gone_back) {
		commit->gone_back_count++;
		log_error(op, "account-went-back", FIELD_ID("account", op, account->id.uuid),
			FIELD_U64("confirmed", account->confirmed),
			FIELD_U64("stored", fresh->state.modseq));
	}
	return op_fail(op, ERR_UNAVAILABLE,
		"Cassandra has an older state of the account than it has confirmed; see "
		"holdfastctl health");
}

bool commit_has_gone_back(struct commit *commit, struct account_id id)
{
	struct commit_account *account = account_get(commit, id);
	const bool has_gone_back = account->has_gone_back;
	account_put(commit, account);
	return has_gone_back;
}

static struct error *read_state(struct op *op, struct engine *engine, struct account_id id,
	struct account_static *ret_state)
{
	struct account_homes homes = {0};
	bool found;
	if (sites_are_several(engine->sites))
		TRY(homes_read(op, engine, id, READ_NORMAL, &homes));
	return epoch_read_state(op, engine, id, homes.live ? homes.live->last : (struct epoch){0},
		&found, ret_state);
}

struct slice commit_name_account(struct op *op, struct commit *commit, struct account_id id)
{
	struct account_static state = {0};
	if (read_state(op, commit->engine, id, &state) || !state.address.len)
		return slice_from_cstr(uuid_text(&op->arena, id.uuid));
	return state.address;
}

/* Those that were used longest ago come first, so that repeated calls reach each of them. */
static size_t list_gone_back(struct commit *commit, struct account_id ret_ids[static RECHECKED_MAX])
{
	size_t count = 0;
	for (size_t i = 0; i < ACCOUNT_SHARDS && commit->gone_back_count; i++) {
		const size_t end = count + RECHECKED_MAX / ACCOUNT_SHARDS;
		AUTO_LOCK(&commit->shards[i].lock);
		for (const struct commit_account *account = commit->shards[i].oldest;
			account && count < end; account = account->newer)
			if (account->has_gone_back)
				ret_ids[count++] = account->id;
	}
	return count;
}

const char *commit_recheck_gone_back(struct op *op, struct commit *commit)
{
	struct account_id ids[RECHECKED_MAX];
	struct buf names = buf_in(&op->arena);
	const size_t count = list_gone_back(commit, ids);
	for (size_t i = 0, named = 0; i < count && op_time_left_ns(op); i++) {
		if (!commit_read_serial(op, commit, ids[i]) || named == NAMED_MAX)
			continue;
		buf_append(&names, named++ ? SLICE(", ") : SLICE(", such as "));
		buf_append(&names, commit_name_account(op, commit, ids[i]));
	}

	const size_t left = commit->gone_back_count;
	return left ? arena_printf(&op->arena, "%zu in all%s", left,
			      arena_cstr(&op->arena, buf_as_slice(&names)))
		    : NULL;
}
