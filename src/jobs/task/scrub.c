/* The phases of the periodic scrub: a repair of all accounts that is paced by content.watch_rate
 * and search.watch_rate, and that reports through metrics and the log. */

#include "jobs/task/task_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "mail/repair/repair.h"

METRIC_COUNTER(rows_verified, "watched_rows_total", "Rows that the scrub verified");
METRIC_COUNTER(accounts_verified, "watched_accounts_total", "Accounts that the scrub verified");
METRIC_COUNTER(messages_verified, "index_watched_messages_total",
	"Messages that the scrub verified against the search index");
METRIC_GAUGE(index_round, "index_watch_round_seconds",
	"Time from the start of the last scrub to the end of its index phase");
/* The labels remain for existing dashboards. All three have the same value. */
#define ROUND_HELP "Time from the start of the last scrub to the end of its row phase"
METRIC_GAUGE_LABELLED(small_round, "watch_round_seconds", ROUND_HELP, "of=\"small\"");
METRIC_GAUGE_LABELLED(large_round, "watch_round_seconds", ROUND_HELP, "of=\"large\"");
METRIC_GAUGE_LABELLED(sample_round, "watch_round_seconds", ROUND_HELP, "of=\"samples\"");

/* A row that is read over the network costs as much as this many local ones. */
#define SHARED_ROW_COST 10

bool task_scrub_is_enabled(const struct search *search)
{
	return mail_settings.watch_rate || (search && search_scrub_rate());
}

/* False: the rate is 0, which turns the phase off. */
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

static struct error *scrub_rows(
	struct op *op, struct task_run *run, const struct task_account *account)
{
	struct account_repair_report solved = {0};
	struct fill_report filled = {0};
	const struct repair_scope pace = {.pace = run->pace, .pace_context = run->pace_context};
	struct error *err =
		mail_store_scrub(op, run->store, account->account, &pace, &solved, &filled);
	if (solved.rows.fixed || solved.maps_fixed || filled.fixed)
		log_warn(op, "account-mended", FIELD_ID("account", op, account->account.uuid),
			FIELD_U64("rows", solved.rows.fixed), FIELD_U64("maps", solved.maps_fixed),
			FIELD_U64("summaries", filled.fixed));
	if (err && err->kind != ERR_CANCELLED && err->kind != ERR_NOT_FOUND)
		log_info(op, "account-unwatched", FIELD_ID("account", op, account->account.uuid),
			FIELD_ERROR(op, err));
	solved.rows.checked += filled.checked;
	solved.rows.missing += filled.missing;
	solved.rows.fixed += filled.fixed;
	metric_add(&rows_verified, (int64_t)solved.rows.checked);
	metric_add(&accounts_verified, !err);
	return task_report_repairs(op, run, account, &solved, err);
}

static struct error *scrub_index(
	struct op *op, struct task_run *run, const struct task_account *account)
{
	TRY(task_verify_account(op, run, account, true));
	metric_add(
		&messages_verified, (int64_t)run->counts[task_count_index(run->kind, "checked")]);
	return NULL;
}

static struct error *scrub_next(struct op *op, struct task_run *run, uint64_t rate,
	struct error *(*scrub)(struct op *, struct task_run *, const struct task_account *),
	bool *ret_more)
{
	struct task_account next = {0};
	if (use_rate(run, rate))
		TRY(task_next_account(op, run, buf_as_slice(&run->cursor), &next));
	*ret_more = next.found && !run->task->subject.len;
	if (!next.found)
		return NULL;
	if (next.is_here)
		TRY(scrub(op, run, &next));
	task_set_cursor(run, next.key);
	/* An empty account has a cost too. The runner notices a stop after the step. */
	if (run->pace)
		(void)run->pace(run->pace_context, 1);
	return NULL;
}

static struct error *rows_step(struct op *op, struct task_run *run, bool *ret_more)
{
	TRY(scrub_next(op, run, row_rate(run), scrub_rows, ret_more));
	struct metric *const rounds[] = {&small_round, &large_round, &sample_round};
	for (size_t i = 0; !*ret_more && i < ARRAY_SIZE(rounds); i++)
		metric_set(rounds[i], seconds_running(run));
	return NULL;
}

static struct error *index_step(struct op *op, struct task_run *run, bool *ret_more)
{
	TRY(scrub_next(op, run, search_scrub_rate(), scrub_index, ret_more));
	if (!*ret_more)
		metric_set(&index_round, seconds_running(run));
	return NULL;
}

static struct error *names_step(struct op *op, struct task_run *run, bool *ret_more)
{
	*ret_more = false;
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
