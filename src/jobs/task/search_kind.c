/* Searches one account in each step. A repeated step stores the same hits again. */

#include "jobs/task/search_kinds.h"

#include "jobs/recall/scan.h"
#include "jobs/task/task_private.h"
#include "mail/store/account/mover.h"
#include "base/hash_map.h"

enum { ACCOUNTS, HITS, READ, UNREADABLE, FAILED, WITHHELD };
const char *const task_search_counts[] = {
	"accounts", "hits", "read", "unreadable", "failed", "withheld", NULL};

struct error *task_search_user(
	struct op *op, const struct task_run *run, struct search_user *ret_user)
{
	*ret_user = (struct search_user){run->store, run->accounts};
	return search_user_decode(op, run->task->input, ret_user);
}

/* The hits in one account. */
struct searching {
	const struct search_user *user;
	uint64_t room; /* how many more hits may be stored */
	struct arena arena;
	struct hash_map positions; /* message id -> 1 + its index in `hits` */
	struct search_hit *hits;
	size_t count;
	bool is_full;
	uint64_t accounts, unreadable, withheld;
};

/* A message whose header matches is a hit even if its content is damaged. */
static struct error *take_if_matching(struct op *op, struct scan *scan, struct scanned *message)
{
	struct searching *s = scan->context;
	const size_t known = (size_t)hash_map_find(&s->positions, ID_SLICE(message->id));
	struct slice digest = SLICE_NONE;
	bool matches;
	if (known) {
		s->hits[known - 1].row.flags |= message->flags;
		return NULL;
	}
	TRY(scanned_matches(op, scan, message, &s->user->search, &matches));
	if (!matches)
		return NULL;
	s->is_full = s->count == s->room;
	if (s->is_full)
		return op_fail(op, ERR_LIMIT, "more than %d messages match; narrow the search",
			SEARCH_HITS_MAX);

	struct error *err = scanned_digest(op, scan, message, &digest);
	*ARENA_PUSH(&s->arena, s->hits, s->count) = scanned_hit(&s->arena, scan, message, digest);
	hash_map_put(&s->positions, ID_SLICE(message->id), (void *)s->count);
	return err;
}

static struct error *search_account(
	struct op *op, struct task_run *run, struct searching *s, struct task_account *next)
{
	const struct search_record *search = &s->user->search;
	struct reached_account reached;
	struct scan scan = {run->store, next->account, search->row.since_us,
		search->row.includes_deleted, take_if_matching, s, run->pace, run->pace_context};
	next->address = slice_from_cstr(uuid_text(&op->arena, next->account.uuid));
	TRY(search_reach(op, s->user, next->account, &reached));
	s->withheld = reached.reach == REACH_WITHHELD;
	if (reached.reach != REACH_INSIDE)
		return NULL;

	s->accounts = 1;
	next->address = reached.address;
	TRY(account_require_unlocked(op, run->store, next->account));
	TRY(scan_account(op, &scan));
	s->unreadable = scan.unreadable;
	return NULL;
}

static void count_account(struct op *op, struct task_run *run, const struct searching *s,
	const struct task_account *account)
{
	run->counts[ACCOUNTS] += s->accounts;
	run->counts[HITS] += s->count;
	run->counts[UNREADABLE] += s->unreadable;
	run->counts[WITHHELD] += s->withheld;
	for (size_t i = 0; i < s->count; i++)
		run->counts[READ] += (s->hits[i].row.flags & FLAG_SEEN) != 0;
	if (s->unreadable)
		task_add_finding(
			run, slice_printf(&op->arena, SLICE_FMT ": some messages cannot be read",
				     SLICE_ARG(account->address)));
}

/* The hits of an account that fails half-way are kept. */
static struct error *take_account(
	struct op *op, struct task_run *run, struct searching *s, struct task_account *next)
{
	struct error *err = search_account(op, run, s, next);
	if (s->is_full)
		return err;
	TRY(search_hits_put(
		op, mail_store_engine(run->store), s->user->search.id, s->hits, s->count, DURABLE));
	TRY(task_account_failed(op, run, next, err, &run->counts[FAILED]));
	count_account(op, run, s, next);
	task_set_cursor(run, next->key);
	return NULL;
}

static struct error *finish(struct op *op, const struct task_run *run, struct search_record *search)
{
	search->row.is_finished = true;
	search->row.hits = run->counts[HITS];
	search->row.read = run->counts[READ];
	search->row.unreadable = run->counts[UNREADABLE];
	search->row.failed = run->counts[FAILED];
	search->row.withheld = run->counts[WITHHELD];
	return search_record_put(op, mail_store_engine(run->store), search);
}

struct error *task_search_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct search_user user;
	struct task_account next;
	TRY(task_search_user(op, run, &user));
	TRY(task_next_stored_account(op, run, buf_as_slice(&run->cursor), &next));
	*ret_more = next.found;
	if (!next.found)
		return finish(op, run, &user.search);

	struct searching s = {&user, SEARCH_HITS_MAX - run->counts[HITS]};
	struct error *err = take_account(op, run, &s, &next);
	hash_map_done(&s.positions);
	arena_done(&s.arena);
	return err;
}
