/* A recall visits one account in each step. It recalls the account's hits, and the copies of any
 * hit that have appeared since the search. A user can copy a hit into an account that the recall
 * has already visited, so it goes over the accounts again until a round recalls nothing. The cursor
 * is the number of the round, whether the round has recalled anything, and the last account's key.
 */

#include "jobs/task/search_kinds.h"

#include <stdlib.h>

#include "base/hash_map.h"
#include "jobs/recall/scan.h"
#include "jobs/task/task_private.h"
#include "mail/store/account/mover.h"
#include "mail/vault/recall.h"

#define ROUNDS_MAX 5
#define HITS_PAGE 1000
#define PUT_BACK_PAGE 20

/* The counters from NEWER on start again at 0 in each round. */
enum {
	RECALLED,
	COPIES,
	MISSING,
	NEWER,
	REFUSED,
	UNREADABLE,
	FAILED,
	BUSY,
	UNSEARCHED,
	RECALL_COUNTS
};
const char *const task_recall_counts[] = {"recalled", "copies", "missing", "newer", "refused",
	"unreadable", "failed", "busy", "unsearched", NULL};

struct known_hit {
	struct search_hit hit;
	struct known_hit *next; /* in the same account */
};

struct recall {
	struct op op; /* its arena holds the search and the hits */
	struct search_user user;
	/* The values of all four are struct known_hit. */
	struct hash_map by_account, by_message, sizes, digests;
};

static bool is_pending(const struct search_hit *hit)
{
	return hit->row.state != HIT_RECALLED && hit->row.state != HIT_MISSING;
}

static struct recall_target target_of(const struct search_user *user, const struct search_hit *hit)
{
	return (struct recall_target){{hit->row.account}, {hit->row.message}, user->search.id};
}

/* ---- The hits in memory ---- */

static void remember(struct recall *r, const struct search_hit *hit)
{
	struct known_hit *known = ARENA_NEW(&r->op.arena, struct known_hit);
	known->hit = *hit;
	known->next = hash_map_put(&r->by_account, uuid_as_slice(&hit->row.account), known);
	hash_map_put(&r->by_message, uuid_as_slice(&hit->row.message), known);
	hash_map_put(&r->sizes, slice_of(&hit->row.size, sizeof(hit->row.size)), known);
	if (hit->row.sha256.len)
		hash_map_put(&r->digests, hit->row.sha256, known);
}

static struct error *load(struct task_run *run, struct recall *r)
{
	struct search_hit *hits;
	size_t count = HITS_PAGE;
	TRY(task_search_user(&r->op, run, &r->user));
	for (struct uuid after = {0}; count == HITS_PAGE;) {
		TRY(search_hits_list(&r->op, mail_store_engine(run->store), r->user.search.id,
			after, HITS_PAGE, &hits, &count));
		for (size_t i = 0; i < count; i++) {
			remember(r, &hits[i]);
			after = hits[i].id;
		}
	}
	return NULL;
}

void task_recall_end(struct task_run *run)
{
	struct recall *r = run->own;
	if (!r)
		return;
	hash_map_done(&r->by_account);
	hash_map_done(&r->by_message);
	hash_map_done(&r->sizes);
	hash_map_done(&r->digests);
	op_done(&r->op);
	free(r);
	run->own = NULL;
}

static struct error *begin(struct op *op, struct task_run *run)
{
	struct recall *r = run->own = HEAP_NEW(struct recall);
	op_init(&r->op, "recall");
	struct error *err = load(run, r);
	if (err) {
		err = op_error_copy(op, err);
		task_recall_end(run);
	}
	return err;
}

/* ---- One account ---- */

struct visit {
	struct recall *recall;
	struct reached_account account;
	uint64_t newer, refused, unreadable;
	bool has_recalled;
};

static struct error *take_if_copy(struct op *op, struct scan *scan, struct scanned *message)
{
	struct visit *v = scan->context;
	struct recall *r = v->recall;
	const bool is_inside = v->account.reach == REACH_INSIDE;
	struct slice digest = SLICE_NONE;
	bool matches = false;
	if (hash_map_find(&r->by_message, ID_SLICE(message->id)) ||
		(!is_inside && message->placed_us + SCAN_CLOCK_MARGIN_US <
				       uuid_made_at_us(r->user.search.id)))
		return NULL;
	if (hash_map_find(&r->sizes, slice_of(&message->size, sizeof(message->size))))
		TRY(scanned_digest(op, scan, message, &digest));

	if (!digest.len || !hash_map_find(&r->digests, digest)) {
		if (is_inside && message->live)
			TRY(scanned_matches(op, scan, message, &r->user.search, &matches));
		v->newer += matches;
	} else if (is_inside) {
		struct search_hit copy = scanned_hit(&r->op.arena, scan, message, digest);
		copy.row.is_copy = true;
		remember(r, &copy);
	} else {
		v->refused++;
	}
	return NULL;
}

/* The hit is stored first, so that a put-back finds it after any interruption. */
static struct error *recall_hit(struct op *op, const struct visit *v, struct search_hit *hit)
{
	const struct search_user *user = &v->recall->user;
	struct engine *engine = mail_store_engine(user->store);
	bool exists = true;
	hit->row.state = HIT_RECALLING;
	TRY(search_hits_put(op, engine, user->search.id, hit, 1, DURABLE));
	TRY(vault_recall(op, user->store, target_of(user, hit), &hit->row.flags, &exists));

	struct search_hit done = *hit;
	done.row.state = exists ? HIT_RECALLED : HIT_MISSING;
	TRY(search_hits_put(op, engine, user->search.id, &done, 1, RELAXED));
	*hit = done;
	return NULL;
}

/* One bad message does not keep the others from being recalled. */
static struct error *recall_pending(
	struct op *op, struct task_run *run, struct visit *v, struct account_id account)
{
	struct error *first = NULL;
	struct known_hit *known = hash_map_find(&v->recall->by_account, ID_SLICE(account));
	for (; known; known = known->next) {
		if (!is_pending(&known->hit))
			continue;
		if (run->pace && !run->pace(run->pace_context, 1))
			return op_fail(op, ERR_CANCELLED, "the task is stopping");
		const struct arena_mark mark = arena_mark(&op->arena);
		struct error *err = op_release(op, mark, recall_hit(op, v, &known->hit));
		if (err && err->kind != ERR_CORRUPT)
			return err;
		first = first ? first : err;
		v->has_recalled |= !err;
		run->counts[RECALLED] += known->hit.row.state == HIT_RECALLED;
	}
	return first;
}

static struct error *visit_account(
	struct op *op, struct task_run *run, struct visit *v, struct task_account *next)
{
	const uint64_t since_us = uuid_made_at_us(v->recall->user.search.id);
	struct scan scan = {run->store, next->account, since_us, true, take_if_copy, v, run->pace,
		run->pace_context};
	next->address = slice_from_cstr(uuid_text(&op->arena, next->account.uuid));
	TRY(search_reach(op, &v->recall->user, next->account, &v->account));
	const bool is_inside = v->account.reach == REACH_INSIDE;
	if (v->account.reach == REACH_FOREIGN)
		return NULL;

	next->address = v->account.address;
	if (is_inside) {
		TRY(account_require_unlocked(op, run->store, next->account));
		TRY(recall_pending(op, run, v, next->account));
	}
	if (v->account.modseq + SCAN_CLOCK_MARGIN_US >= since_us)
		TRY(scan_account(op, &scan));
	v->unreadable = scan.unreadable;
	return is_inside ? recall_pending(op, run, v, next->account) : NULL;
}

static void count_visit(struct op *op, struct task_run *run, const struct visit *v)
{
	run->counts[NEWER] += v->newer;
	run->counts[REFUSED] += v->refused;
	run->counts[UNREADABLE] += v->unreadable;
	if (v->refused)
		task_add_finding(run,
			slice_printf(&op->arena, SLICE_FMT " has a copy, but is outside the search",
				SLICE_ARG(v->account.address)));
}

/* ---- Rounds ---- */

/* Sets the counters from the states of the hits. A hit that is still pending counts as refused: its
 * account has failed, or is no longer within the search's reach. */
static void count_hits(struct task_run *run, const struct recall *r)
{
	struct hash_cursor cursor = {0};
	struct slice key;
	const struct stored_search *search = &r->user.search.row;
	run->counts[UNSEARCHED] = search->unreadable + search->failed + search->withheld;
	run->counts[RECALLED] = run->counts[COPIES] = run->counts[MISSING] = 0;
	for (void *value; hash_map_next(&r->by_message, &cursor, &key, &value);) {
		const struct search_hit *hit = &((const struct known_hit *)value)->hit;
		run->counts[RECALLED] += hit->row.state == HIT_RECALLED;
		run->counts[COPIES] += hit->row.state == HIT_RECALLED && hit->row.is_copy;
		run->counts[MISSING] += hit->row.state == HIT_MISSING;
		run->counts[REFUSED] += is_pending(hit);
	}
}

static void set_cursor(struct task_run *run, uint8_t round, bool has_recalled, struct slice key)
{
	run->cursor.len = 0;
	buf_u8(&run->cursor, round);
	buf_u8(&run->cursor, has_recalled);
	buf_append(&run->cursor, key);
}

/* Begins another round, or returns false after the last. There are always two rounds or more,
 * because a resumed task may have lost the record of what its first round recalled. */
static bool end_round(struct task_run *run, uint8_t round, bool has_recalled)
{
	if ((has_recalled || !round) && round + 1 < ROUNDS_MAX) {
		for (size_t i = NEWER; i < RECALL_COUNTS; i++)
			run->counts[i] = 0;
		run->findings.len = run->findings_left_out = 0;
		set_cursor(run, round + 1, false, SLICE_NONE);
		return true;
	}
	count_hits(run, run->own);
	run->counts[BUSY] = has_recalled;
	if (has_recalled)
		task_add_finding(run, SLICE("users are still making copies; recall it again"));
	return false;
}

struct error *task_recall_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct reader cursor = reader_of(buf_as_slice(&run->cursor));
	const uint8_t round = run->cursor.len ? reader_u8(&cursor) : 0;
	const bool has_recalled = run->cursor.len && reader_u8(&cursor);
	struct task_account next;
	if (!run->own)
		TRY(begin(op, run));
	TRY(task_next_stored_account(op, run, cursor.rest, &next));
	*ret_more = next.found || end_round(run, round, has_recalled);
	if (!next.found)
		return NULL;

	struct visit v = {run->own};
	TRY(task_account_failed(
		op, run, &next, visit_account(op, run, &v, &next), &run->counts[FAILED]));
	count_visit(op, run, &v);
	set_cursor(run, round, has_recalled || v.has_recalled, next.key);
	return NULL;
}

/* ---- Putting back ---- */

enum { PUT_BACK, LOST, PUT_BACK_REFUSED, PUT_BACK_FAILED };
const char *const task_put_back_counts[] = {"put_back", "lost", "refused", "failed", NULL};

static struct error *put_back_hit(struct op *op, const struct search_user *user,
	struct search_hit *hit, struct task_account *account)
{
	struct reached_account reached;
	struct message_id id = {hit->row.message};
	TRY(search_reach(op, user, account->account, &reached));
	if (reached.reach != REACH_INSIDE)
		return op_fail(op, ERR_EXISTS, "the account is no longer within the search");
	account->address = reached.address;
	TRY(reached.is_removed ? vault_unmark_recalled(op, user->store, target_of(user, hit))
			       : vault_put_back(op, user->store, target_of(user, hit), &id));

	const bool lacks_folder = reached.is_removed && !hit->row.was_deleted;
	hit->row.message = id.uuid;
	hit->row.state = lacks_folder ? HIT_FOUND : HIT_PUT_BACK;
	TRY(search_hits_put(op, mail_store_engine(user->store), user->search.id, hit, 1, DURABLE));
	return lacks_folder
		       ? op_fail(op, ERR_NOT_FOUND,
				 "the account was removed, so the mail stays in the vault of %s",
				 uuid_text(&op->arena, hit->row.account))
		       : NULL;
}

static struct error *put_back_and_count(
	struct op *op, struct task_run *run, const struct search_user *user, struct search_hit *hit)
{
	struct task_account account = {.account = {hit->row.account},
		.address = slice_from_cstr(uuid_text(&op->arena, hit->row.account))};
	struct error *err = put_back_hit(op, user, hit, &account);
	run->counts[PUT_BACK] += !err;
	if (!err || (err->kind != ERR_NOT_FOUND && err->kind != ERR_EXISTS))
		return task_account_failed(op, run, &account, err, &run->counts[PUT_BACK_FAILED]);

	run->counts[err->kind == ERR_EXISTS ? PUT_BACK_REFUSED : LOST]++;
	task_add_finding(run, slice_printf(&op->arena, SLICE_FMT ": %s", SLICE_ARG(account.address),
				      error_chain(&op->arena, err)));
	return NULL;
}

/* The cursor is the id of the last hit. */
struct error *task_put_back_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct search_user user;
	struct search_hit *hits;
	struct uuid after = {0};
	size_t count;
	if (run->cursor.len && !uuid_from_slice(buf_as_slice(&run->cursor), &after))
		return op_fail(op, ERR_CORRUPT, "the task's cursor cannot be decoded");
	TRY(task_search_user(op, run, &user));
	TRY(search_hits_list(op, mail_store_engine(run->store), user.search.id, after,
		PUT_BACK_PAGE, &hits, &count));

	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i++) {
		if (run->pace && !run->pace(run->pace_context, 1))
			return op_fail(op, ERR_CANCELLED, "the task is stopping");
		if (hits[i].row.state == HIT_RECALLING || hits[i].row.state == HIT_RECALLED)
			TRY(op_release(op, mark, put_back_and_count(op, run, &user, &hits[i])));
		task_set_cursor(run, uuid_as_slice(&hits[i].id));
	}
	*ret_more = count == PUT_BACK_PAGE;
	return NULL;
}
