/* The phases of the periodic scrub: a repair of all accounts that is paced by content.watch_rate
 * and search.watch_rate, and that reports through metrics and the log. A part of a cluster's scrub
 * verifies the maps of all its accounts first, and then the messages of as many as it has time for.
 */

#include "jobs/task/task_private.h"

#include <xxhash.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "mail/repair/repair.h"
#include "storage/schema/homes.h"

METRIC_COUNTER(rows_verified, "watched_rows_total", "Rows that the scrub verified");
METRIC_COUNTER(accounts_verified, "watched_accounts_total", "Accounts that the scrub verified");
METRIC_COUNTER(messages_verified, "index_watched_messages_total",
	"Messages that the scrub verified against the search index");
METRIC_GAUGE(index_round, "index_watch_round_seconds",
	"Time from the start of the last scrub to the end of its index phase");
/* This metric keeps its labels for existing dashboards. All three series have the same value. */
#define ROUND_HELP "Time from the start of the last scrub to the end of its row phase"
METRIC_GAUGE_LABELLED(small_round, "watch_round_seconds", ROUND_HELP, "of=\"small\"");
METRIC_GAUGE_LABELLED(large_round, "watch_round_seconds", ROUND_HELP, "of=\"large\"");
METRIC_GAUGE_LABELLED(sample_round, "watch_round_seconds", ROUND_HELP, "of=\"samples\"");

/* A row that is read over the network costs as much as this many local ones. */
#define SHARED_ROW_COST 10
/* Estimates for the size of a sample: a message has MESSAGE_ROWS rows, and an empty account costs
 * as much as ACCOUNT_MESSAGES messages. */
#define MESSAGE_ROWS 5
#define ACCOUNT_MESSAGES 10
/* A sample is sized to take the scrub interval divided by this number at the configured rate. The
 * rest of the interval is left for the latency of the requests. */
#define SAMPLE_FRACTION 4
#define DEFAULT_INTERVAL_MS UINT64_C(604800000)
/* A step lists at most LISTED_MAX accounts to find one of its share. For pacing, LISTED_AS_ONE
 * listed accounts count as one row. */
#define LISTED_MAX 256
#define LISTED_AS_ONE 16

bool task_scrub_is_enabled(const struct search *search)
{
	return mail_settings.watch_rate || (search && search_scrub_rate());
}

/* Sets the run's rate. Returns false if the rate is 0, which turns the phase off. */
static bool use_rate(struct task_run *run, uint64_t rate)
{
	if (run->rate)
		*run->rate = rate;
	return rate != 0;
}

static uint64_t row_rate(const struct task_run *run)
{
	uint64_t cost = mail_store_engine(run->store)->is_shared ? SHARED_ROW_COST : 1;
	return (mail_settings.watch_rate + cost - 1) / cost;
}

static int64_t seconds_running(const struct task_run *run)
{
	uint64_t now_us = clock_realtime_us();
	return (int64_t)((now_us - MIN_OF(run->task->started_us, now_us)) / US_PER_S);
}

typedef struct error *(*account_scrub)(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *pace,
	struct account_repair_report *inout_repaired, struct fill_report *inout_filled);

static struct error *scrub_and_report(struct op *op, struct task_run *run,
	const struct task_account *account, account_scrub scrub, bool is_first_visit)
{
	struct account_repair_report solved = {0};
	struct fill_report filled = {0};
	const struct repair_scope pace = {.pace = run->pace, .pace_context = run->pace_context};
	struct error *err = scrub(op, run->store, account->account, &pace, &solved, &filled);
	if (solved.rows.fixed || solved.maps_fixed || filled.fixed)
		log_warn(op, "account-mended", FIELD_ID("account", op, account->account.uuid),
			FIELD_U64("rows", solved.rows.fixed), FIELD_U64("maps", solved.maps_fixed),
			FIELD_U64("summaries", filled.fixed));
	if (err && err->kind != ERR_CANCELLED && err->kind != ERR_NOT_FOUND)
		log_info(op, "account-unwatched", FIELD_ID("account", op, account->account.uuid),
			FIELD_ERROR(op, err));

	if (!err && is_first_visit)
		TRY(task_recheck_damage(op, run, account->account));
	TRY(task_record_damage(op, run, account->account, 0, &solved, err));

	solved.rows.checked += filled.checked;
	solved.rows.missing += filled.missing;
	solved.rows.fixed += filled.fixed;
	metric_add(&rows_verified, (int64_t)solved.rows.checked);
	metric_add(&accounts_verified, !err && is_first_visit);
	return task_report_repairs(op, run, account, &solved, err);
}

static struct error *scrub_rows(
	struct op *op, struct task_run *run, const struct task_account *account)
{
	return scrub_and_report(op, run, account, mail_store_scrub, !run->share);
}

/* Verifies the account's maps, and counts its messages. They are counted even if row verification
 * is off, because the index phase sizes its sample by them. */
static struct error *scrub_maps(
	struct op *op, struct task_run *run, const struct task_account *account)
{
	struct mailbox_list list;
	struct error *err = mailbox_list(op, run->store, account->account, &list);
	if (row_rate(run) && !(err && error_is_outage(err)))
		TRY(scrub_and_report(op, run, account, mail_store_scrub_maps, true));
	else
		TRY(task_account_failed(op, run, account, err,
			&run->counts[task_count_index(run->kind, "failed")]));
	run->share->messages += ACCOUNT_MESSAGES;
	for (size_t i = 0; !err && i < list.count; i++)
		run->share->messages += list.items[i].messages;
	return NULL;
}

static struct error *scrub_index(
	struct op *op, struct task_run *run, const struct task_account *account)
{
	TRY(task_verify_account(op, run, account, true));
	metric_add(
		&messages_verified, (int64_t)run->counts[task_count_index(run->kind, "checked")]);
	return NULL;
}

struct arc {
	uint32_t start;
	uint64_t length;
};

/* Returns the largest sample of accounts that this part can verify at `rate` in one scrub. */
static struct arc choose_arc(const struct task_run *run, enum scrub_sample sample, uint64_t rate)
{
	struct scrub_share *share = run->share;
	if (!share || !rate)
		return (struct arc){0, SCRUB_CIRCLE};
	const uint64_t interval_ms =
		task_intervals.scrub_ms ? task_intervals.scrub_ms : DEFAULT_INTERVAL_MS;
	const double affordable = (double)(run->task->rate ? run->task->rate : rate) *
				  (double)interval_ms / 1000 / SAMPLE_FRACTION;
	const double needed = (double)share->messages * (sample == SAMPLE_ROWS ? MESSAGE_ROWS : 1);
	struct arc arc = {share->starts[sample], SCRUB_CIRCLE};
	if (affordable < needed)
		arc.length = (uint64_t)(affordable / needed * (double)SCRUB_CIRCLE);
	share->arcs[sample] = MIN_OF(share->arcs[sample], arc.length);
	return arc;
}

static bool is_in_share(const struct scrub_share *share, struct arc arc, struct account_id account)
{
	const uint64_t hash = XXH3_64bits(account.uuid.bytes, sizeof(account.uuid.bytes));
	return (hash >> 32) % share->count == share->number &&
	       (uint32_t)((uint32_t)hash - arc.start) < arc.length;
}

/* Finds the next account that is in this part's share and in `arc`. It lists about as many accounts
 * as lie between two such accounts. If none of those qualifies, the last one is returned with
 * is_here false. */
static struct error *next_of_share(
	struct op *op, struct task_run *run, struct arc arc, struct task_account *ret_next)
{
	const uint64_t stride = run->share->count * SCRUB_CIRCLE / MAX_OF(arc.length, UINT64_C(1));
	struct slice *keys;
	size_t count;
	TRY(engine_partitions(mail_store_engine(run->store), op, &account_table,
		buf_as_slice(&run->cursor), MIN_OF(stride, (uint64_t)LISTED_MAX), &keys, &count));
	if (run->pace)
		(void)run->pace(run->pace_context, count / LISTED_AS_ONE);
	for (size_t i = 0; i < count; i++) {
		*ret_next = (struct task_account){.found = true, .key = keys[i]};
		if (account_of_partition(keys[i], &ret_next->account) &&
			is_in_share(run->share, arc, ret_next->account))
			return task_locate_account(op, run, ret_next);
	}
	return NULL;
}

static struct error *scrub_next(struct op *op, struct task_run *run, uint64_t rate, struct arc arc,
	struct error *(*scrub)(struct op *, struct task_run *, const struct task_account *),
	bool *ret_more)
{
	struct task_account next = {0};
	if (use_rate(run, rate))
		TRY(run->share ? next_of_share(op, run, arc, &next)
			       : task_next_account(op, run, buf_as_slice(&run->cursor), &next));
	*ret_more = next.found && !run->task->subject.len;
	if (!next.found)
		return NULL;
	if (next.is_here)
		TRY(scrub(op, run, &next));
	task_set_cursor(run, next.key);
	/* Each account counts as one row for pacing, because an empty account has a cost too. The
	 * result is ignored, because the runner checks for cancellation after the step. */
	if (run->pace)
		(void)run->pace(run->pace_context, 1);
	return NULL;
}

static struct error *maps_step(struct op *op, struct task_run *run, bool *ret_more)
{
	uint64_t rate = row_rate(run);
	if (!rate && run->search)
		rate = search_scrub_rate();
	return scrub_next(op, run, rate, (struct arc){0, SCRUB_CIRCLE}, scrub_maps, ret_more);
}

static struct error *rows_step(struct op *op, struct task_run *run, bool *ret_more)
{
	const uint64_t rate = row_rate(run);
	TRY(scrub_next(op, run, rate, choose_arc(run, SAMPLE_ROWS, rate), scrub_rows, ret_more));
	struct metric *const rounds[] = {&small_round, &large_round, &sample_round};
	for (size_t i = 0; !*ret_more && i < ARRAY_SIZE(rounds); i++)
		metric_set(rounds[i], seconds_running(run));
	return NULL;
}

static struct error *index_step(struct op *op, struct task_run *run, bool *ret_more)
{
	const uint64_t rate = search_scrub_rate();
	TRY(scrub_next(op, run, rate, choose_arc(run, SAMPLE_INDEX, rate), scrub_index, ret_more));
	if (!*ret_more)
		metric_set(&index_round, seconds_running(run));
	return NULL;
}

static struct error *names_step(struct op *op, struct task_run *run, bool *ret_more)
{
	*ret_more = false;
	if (run->share && run->share->number)
		return NULL;
	struct error *err =
		use_rate(run, row_rate(run)) ? run->kind->step(op, run, ret_more) : NULL;
	uint64_t missing = run->counts[task_count_index(run->kind, "missing")];
	uint64_t damaged = run->counts[task_count_index(run->kind, "stale")];
	if (missing || damaged)
		log_warn(op, "names-listed-again", FIELD_U64("missing", missing),
			FIELD_U64("damaged", damaged));
	if (err)
		log_info(op, "names-not-held", FIELD_ERROR(op, err));
	return err;
}

/* The index is last, so that an unavailable index server does not hold up the rest. */
const struct task_phase task_scrub_phases[] = {{"solve", rows_step}, {"directory", names_step},
	{"reindex-stale", index_step, .needs_index = true}, {0}};
const struct task_phase task_scrub_part_phases[] = {{"solve", maps_step}, {"solve", rows_step},
	{"directory", names_step}, {"reindex-stale", index_step, .needs_index = true}, {0}};
