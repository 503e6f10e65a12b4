#include "mail/store/internal.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "cluster/nodes.h"
#include "mail/store/follow.h"
#include "mail/repair/in_use.h"
#include "mail/repair/internal.h"

/* What is derived of accounts in use is held against its truth before anybody needs it, by the code
 * of the tasks `solve` and `summaries`. Large accounts have a thread of their own, so that they do
 * not hold up the others. A third takes samples, so that damage is met long before a round comes to
 * it. */

METRIC_COUNTER(watched_rows, "watched_rows_total",
	"Rows of accounts in use that were held against their truth");
METRIC_COUNTER(watched_accounts, "watched_accounts_total",
	"Times that all of an account in use was held against its truth");
#define ROUND_HELP "From when an account in use was due to the end of its check, the last time"
METRIC_GAUGE_LABELLED(small_round, "watch_round_seconds", ROUND_HELP, "of=\"small\"");
METRIC_GAUGE_LABELLED(large_round, "watch_round_seconds", ROUND_HELP, "of=\"large\"");
METRIC_GAUGE_LABELLED(sample_round, "watch_round_seconds", ROUND_HELP, "of=\"samples\"");

/* The threads yield to those that serve clients (nice(1)). */
#define NICENESS 10
/* Asked for over the network, one by one, a row costs more than one that is here. */
#define SHARED_ROW_COUNTS 10
/* Messages of an account that is large. */
#define LARGE 10000
/* Of an account with fewer messages no samples are taken; when it is asked again how many it has.
 */
#define SAMPLED 1000
#define UNSAMPLED_FOR_NS (600 * NS_PER_S)
/* What cannot be put right is not told anew before. */
#define VAIN_FOR_NS (3600 * NS_PER_S)
/* Nodes that wait for the same account do not come back to it at the same moment. */
#define APART_NS (2 * NS_PER_S)

enum { SMALL_ACCOUNTS, LARGE_ACCOUNTS, SAMPLES, LANES };

struct watched {
	struct used_account used;
	bool is_vain;     /* it had damage that nothing puts right */
	uint64_t took_ns; /* the last time that it was looked at */
};

static const struct in_use_terms terms = {
	.size = sizeof(struct watched), .most = 10000, .rate = &mail_settings.watch_rate};

struct lane {
	struct mail_watch *watch;
	struct in_use_terms terms;
	struct in_use in_use; /* of struct watched */
	pthread_t thread;
};

struct mail_watch {
	struct mail_store *store;
	struct lane lanes[LANES];
};

static void note(struct lane *lane, struct account_id account)
{
	AUTO_LOCK(&lane->in_use.lock);
	in_use_note(&lane->in_use, account);
}

void mailbox_used(struct mail_store *store, struct account_id account)
{
	note(&store->watch->lanes[SMALL_ACCOUNTS], account);
	note(&store->watch->lanes[SAMPLES], account);
}

static void hurry(struct lane *lane, struct account_id account)
{
	AUTO_LOCK(&lane->in_use.lock);
	in_use_hurry(&lane->in_use, account);
}

void mail_watch_damaged(struct mail_watch *watch, struct account_id account)
{
	hurry(&watch->lanes[SMALL_ACCOUNTS], account);
	hurry(&watch->lanes[LARGE_ACCOUNTS], account);
}

static bool keep_pace(void *context, size_t rows)
{
	struct lane *lane = context;
	metric_add(&watched_rows, (int64_t)rows);
	return in_use_pace(&lane->in_use,
		lane->watch->store->engine->is_shared ? rows * SHARED_ROW_COUNTS : rows);
}

struct error *mail_store_tend(struct op *op, struct mail_store *store, struct account_id account,
	const struct solve_scope *pace, bool *ret_is_vain)
{
	struct solve_report solved = {0};
	struct fill_report filled = {0};
	struct solve_scope scope = *pace;
	scope.parts = SOLVE_ROWS | SOLVE_MAPS | SOLVE_PLACES;
	if (!store->engine->is_shared)
		scope.parts |= SOLVE_STRAYS;
	scope.keeps_old = scope.leaves_pending = true;
	struct error *err = mail_store_solve_parts(op, store, account, &scope, &solved);
	if (!err)
		err = mail_store_fill_summaries(op, store, account, &scope, &filled);
	if (solved.rows.fixed || solved.maps_fixed || filled.fixed) {
		mail_watch_damaged(store->watch, account);
		log_warn(op, "account-mended", FIELD_ID("account", op, account.uuid),
			FIELD_U64("rows", solved.rows.fixed), FIELD_U64("maps", solved.maps_fixed),
			FIELD_U64("summaries", filled.fixed));
	}
	*ret_is_vain = solved.rows_lost || solved.log_holes || solved.log_damaged ||
		       filled.unreadable || (err && err->kind == ERR_CORRUPT);
	return err;
}

/* One node at a time is enough, but only this one may know of damage. *ret_until_ns 0: it is this
 * one's turn. */
static struct error *claim(
	struct op *op, struct mail_store *store, const struct watched *turn, uint64_t *ret_until_ns)
{
	uint64_t wait_us = 0;
	if (store->engine->is_shared && !turn->used.is_damaged)
		TRY(node_claim(op, store->engine, turn->used.account.uuid,
			(IN_USE_ROUND_NS + turn->took_ns) / 1000, &wait_us));
	*ret_until_ns =
		wait_us ? clock_monotonic_ns() + wait_us * 1000 + random_below(APART_NS) : 0;
	return NULL;
}

/* *ret_later_ns: not before then; 0: it was looked at. */
static struct error *look(
	struct op *op, struct lane *lane, struct watched *turn, uint64_t *ret_later_ns)
{
	struct mail_watch *watch = lane->watch;
	struct account_facts facts = {0};
	const struct solve_scope scope = {.pace = keep_pace, .pace_context = lane};
	TRY(account_facts_get(op, watch->store, turn->used.account, &facts));
	if (facts.used_count > LARGE && lane == &watch->lanes[SMALL_ACCOUNTS]) {
		note(&watch->lanes[LARGE_ACCOUNTS], turn->used.account);
		if (turn->used.is_damaged)
			hurry(&watch->lanes[LARGE_ACCOUNTS], turn->used.account);
		return NULL;
	}
	if (!facts.is_here)
		return NULL;
	TRY(claim(op, watch->store, turn, ret_later_ns));
	if (*ret_later_ns)
		return NULL;
	uint64_t begun_ns = clock_monotonic_ns();
	struct error *err =
		mail_store_tend(op, watch->store, turn->used.account, &scope, &turn->is_vain);
	turn->took_ns = clock_monotonic_ns() - begun_ns;
	if (turn->is_vain)
		*ret_later_ns = clock_monotonic_ns() + VAIN_FOR_NS;
	metric_add(&watched_accounts, !err);
	return err;
}

static struct error *sample(
	struct op *op, struct lane *lane, struct account_id account, uint64_t *ret_later_ns)
{
	struct account_facts facts = {0};
	bool is_damaged = false;
	const struct solve_scope scope = {.pace = keep_pace, .pace_context = lane};
	TRY(account_facts_get(op, lane->watch->store, account, &facts));
	if (facts.is_here && facts.used_count >= SAMPLED)
		TRY(sample_account(op, lane->watch->store, account, &scope, &is_damaged));
	else
		*ret_later_ns = clock_monotonic_ns() + UNSAMPLED_FOR_NS;
	if (is_damaged)
		mail_watch_damaged(lane->watch, account);
	return NULL;
}

static void take_turn(struct lane *lane, struct watched *turn)
{
	AUTO_OP(op, "account-watch");
	uint64_t later_ns = 0;
	struct error *err = lane == &lane->watch->lanes[SAMPLES]
				    ? sample(&op, lane, turn->used.account, &later_ns)
				    : look(&op, lane, turn, &later_ns);
	if (err && err->kind != ERR_CANCELLED && err->kind != ERR_NOT_FOUND)
		log_info(&op, "account-unwatched",
			FIELD_ID("account", &op, turn->used.account.uuid), FIELD_ERROR(&op, err));
	AUTO_LOCK(&lane->in_use.lock);
	struct watched *watched = in_use_give_back(&lane->in_use, turn->used.account, true);
	watched->took_ns = turn->took_ns;
	if (turn->is_vain)
		watched->used.urgent_until_ns = clock_monotonic_ns();
	if (turn->is_vain || !watched->used.is_damaged)
		watched->used.due_ns = MAX_OF(watched->used.due_ns, later_ns);
}

static void *run(void *argument)
{
	struct lane *lane = argument;
	struct watched turn;
	thread_be_nice(NICENESS);
	while (in_use_take(&lane->in_use, &turn))
		take_turn(lane, &turn);
	return NULL;
}

struct mail_watch *mail_watch_new(struct mail_store *store)
{
	struct metric *const rounds[LANES] = {&small_round, &large_round, &sample_round};
	struct mail_watch *watch = HEAP_NEW(struct mail_watch);
	watch->store = store;
	for (size_t i = 0; i < LANES; i++) {
		watch->lanes[i].watch = watch;
		watch->lanes[i].terms = terms;
		watch->lanes[i].terms.round = rounds[i];
		in_use_init(&watch->lanes[i].in_use, &watch->lanes[i].terms);
	}
	return watch;
}

void mail_watch_free(struct mail_watch *watch)
{
	for (size_t i = 0; i < LANES; i++)
		in_use_done(&watch->lanes[i].in_use);
	free(watch);
}

void mail_store_start_watch(struct mail_store *store)
{
	static const char *const names[LANES] = {"watch", "watch-large", "watch-samples"};
	struct lane *lanes = store->watch->lanes;
	for (size_t i = 0; i < LANES; i++)
		thread_start(&lanes[i].thread, names[i], run, &lanes[i]);
}

void mail_store_end_watch(struct mail_store *store)
{
	struct lane *lanes = store->watch->lanes;
	for (size_t i = 0; i < LANES; i++)
		in_use_stop(&lanes[i].in_use);
	for (size_t i = 0; i < LANES; i++)
		thread_join(lanes[i].thread);
}
