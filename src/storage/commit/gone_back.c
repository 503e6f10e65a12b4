#include "storage/commit/gone_back.h"

#include "base/log.h"
#include "storage/commit/commit_private.h"

#define NAMED_MAX 3
#define RECHECKED_MAX 256

/* How a head relates to the confirmed commit. */
enum descent { DESCENT_UNKNOWN, DESCENT_FOLLOWS, DESCENT_FORKS, DESCENT_REBUILT };

/* Follows the `previous` links back from `row`, through the rows above `floor`. */
static const struct log_row *follow_back(
	const struct log_row *row, const struct log_row *rows, size_t count, uint64_t floor)
{
	for (size_t i = count; i-- > 0 && rows[i].modseq > floor;)
		if (rows[i].modseq == row->row.previous)
			row = &rows[i];
	return row;
}

/* Finds out whether `fresh` descends from the confirmed commit. A higher MODSEQ does not prove it:
 * MODSEQs follow the clock, so a commit on an older head has one too. Only the log can tell. Its
 * trimmed part is read only for an account that is already refused. */
static struct error *find_descent(struct op *op, struct commit *commit,
	const struct commit_account *account, const struct head *fresh, enum descent *ret_descent)
{
	const uint64_t confirmed = account->confirmed;
	*ret_descent = fresh->state.modseq < confirmed ? DESCENT_UNKNOWN : DESCENT_FOLLOWS;
	if (fresh->state.modseq <= confirmed || !fresh->tail_count ||
		(fresh->state.trimmed > confirmed && !account->has_gone_back))
		return NULL;

	const struct log_row *first = follow_back(
		&fresh->tail[fresh->tail_count - 1], fresh->tail, fresh->tail_count, confirmed);
	if (first->row.previous > confirmed) {
		const struct log_source place = log_source_of(commit, account->owner, fresh);
		struct log_walk trimmed;
		OP_MODE(op, allows_stale_read, false);
		TRY(log_read_trimmed(op, commit, &place, &fresh->state, confirmed, &trimmed));
		first = follow_back(first, trimmed.rows, trimmed.count, confirmed);
	}

	/* A rebuilt log begins with an empty row, whose `previous` is one below its own MODSEQ and
	 * never existed. */
	if (first->row.previous > confirmed)
		*ret_descent = first->row.previous == first->modseq - 1 && !first->row.entry.len
				       ? DESCENT_REBUILT
				       : DESCENT_UNKNOWN;
	else if (first->row.previous < confirmed)
		*ret_descent = DESCENT_FORKS;
	return NULL;
}

struct error *account_check_progress(struct op *op, struct commit *commit,
	struct commit_account *account, const struct head *fresh)
{
	/* Only Cassandra needs this check. PostgreSQL detects lost commits by the primary's term
	 * number (postgresql/terms.c). */
	const uint64_t confirmed = account->confirmed;
	enum descent descent = DESCENT_REBUILT;
	if (commit->engine->sites && !account->is_pinned &&
		epoch_equal(account->marked, fresh->epoch))
		TRY(find_descent(op, commit, account, fresh, &descent));

	/* A fork is remembered, because no repair of the replicas can join two histories.
	 * `confirmed` advances all the same, which keeps the next walk through the log short. */
	if (descent == DESCENT_FORKS || descent == DESCENT_REBUILT)
		account->has_forked = descent == DESCENT_FORKS;
	if (account->has_forked && descent != DESCENT_UNKNOWN) {
		AUTO_LOCK(&account->lock);
		account->confirmed = fresh->state.modseq;
	}

	const bool has_gone_back = account->has_forked || descent == DESCENT_UNKNOWN;
	const bool had_gone_back = atomic_exchange(&account->has_gone_back, has_gone_back);
	if (had_gone_back && !has_gone_back)
		commit->gone_back_count--;
	if (!has_gone_back)
		return NULL;

	if (!had_gone_back) {
		commit->gone_back_count++;
		log_error(op, "account-went-back", FIELD_ID("account", op, account->id.uuid),
			FIELD_U64("confirmed", confirmed),
			FIELD_U64("stored", fresh->state.modseq));
	}
	return op_fail(op, ERR_UNAVAILABLE,
		"Cassandra lacks changes of the account that it has confirmed; see "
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

/* Lists accounts whose head has gone back. The least recently used come first, so that repeated
 * calls reach all of them. */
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
