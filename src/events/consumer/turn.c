/* One turn of a consumer on an account: delivers the events after its cursor, and handles
 * failures. */

#include "events/consumer/consumer_private.h"

#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/suspects.h"
#include "mail/store/commit_summary.h"

METRIC_COUNTER(events_done, "consumer_events_total", "Events processed successfully");
METRIC_COUNTER(events_failed, "consumer_failures_total", "Failed attempts to process an event");
METRIC_COUNTER(events_dead, "consumer_dead_letters_total", "Events that became dead letters");
METRIC_COUNTER(gaps, "consumer_gaps_total",
	"Accounts where events were missed because the log no longer reached a consumer's cursor");

/* The events per turn, after which other accounts get theirs. */
#define TURN_EVENTS 100
#define RETRY_AFTER_OTHERS_US US_PER_S

uint64_t retry_pause_ms(uint32_t failed_attempts)
{
	return random_jitter(backoff(
		consumer_config.retry_first_ms, consumer_config.retry_most_ms, failed_attempts));
}

struct error *event_take(struct op *op, struct follower *follower,
	const struct consumer_event *event, struct consumer_outcome *ret_outcome)
{
	*ret_outcome = (struct consumer_outcome){0};
	struct error *err =
		follower->consumer.take(op, follower->consumer.context, event, ret_outcome);
	if (err && error_is_outage(err))
		return err;
	if (err)
		*ret_outcome = (struct consumer_outcome){
			.delivery = DELIVERY_FAILED, .reason = error_chain(&op->arena, err)};
	bool has_failed = ret_outcome->delivery == DELIVERY_FAILED ||
			  ret_outcome->delivery == DELIVERY_REFUSED;
	follower->failures += has_failed;
	metric_add(&events_failed, has_failed);
	bool is_done = ret_outcome->delivery == DELIVERY_DONE;
	follower->done += is_done;
	metric_add(&events_done, is_done);
	return NULL;
}

struct at_work {
	struct follower *follower;
	struct account_id account;
	struct position position;
	uint64_t passed; /* events up to this MODSEQ are finished */
};

static struct error *move_cursor(struct op *op, struct at_work *work)
{
	if (work->passed == work->position.modseq)
		return NULL;
	return position_move(
		op, work->follower, work->account, work->passed, false, &work->position);
}

/* Turns the event into a dead letter, which is durable before the cursor moves past it. */
static struct error *give_up(struct op *op, struct at_work *work,
	const struct consumer_event *event, const struct cursor_retry *failed)
{
	const struct letter letter = {.consumer = work->follower->name,
		.account = event->account,
		.modseq = event->modseq,
		.row = {.attempts = failed->attempts,
			.first_failed_us = failed->first_failed_us,
			.failed_us = clock_realtime_us(),
			.last_error = failed->last_error,
			.address = event->address,
			.operation_id = event->operation_id,
			.payload = event->entry}};
	TRY(letter_put(op, work->follower->consumers, &letter));
	metric_add(&events_dead, 1);
	work->follower->dead++;
	log_warn(op, "dead-letter", FIELD_SLICE("consumer", work->follower->name),
		FIELD_ID("account", op, event->account.uuid), FIELD_U64("modseq", event->modseq),
		FIELD_U64("attempts", failed->attempts), FIELD_SLICE("error", failed->last_error));
	work->passed = event->modseq;
	return move_cursor(op, work);
}

/* Sets *ret_until_us to the time of the retry, or to 0 if the event became a dead letter and the
 * next one may proceed. */
static struct error *record_failure(struct op *op, struct at_work *work,
	const struct consumer_event *event, const struct consumer_outcome *outcome,
	uint64_t *ret_until_us)
{
	const struct position *position = &work->position;
	bool is_again = position->has_retry && position->retry.modseq == event->modseq;
	uint64_t now_us = clock_realtime_us();
	struct cursor_retry failed = {.modseq = event->modseq,
		.attempts = is_again ? position->retry.attempts + 1 : 1,
		.first_failed_us = is_again ? position->retry.first_failed_us : now_us,
		.last_error = slice_range(slice_from_cstr(outcome->reason), 0, REASON_MAX)};
	uint64_t pause_ms = MAX_OF(retry_pause_ms(failed.attempts),
		MIN_OF(outcome->retry_after_ms, consumer_config.retry_most_ms));
	failed.next_try_us = now_us + pause_ms * 1000;
	log_debug(op, "event-failed", FIELD_SLICE("consumer", work->follower->name),
		FIELD_ID("account", op, event->account.uuid), FIELD_U64("modseq", event->modseq),
		FIELD_U64("attempts", failed.attempts), FIELD_TEXT("error", outcome->reason));
	*ret_until_us = 0;
	if (outcome->delivery == DELIVERY_REFUSED || failed.attempts >= consumer_config.tries)
		return give_up(op, work, event, &failed);
	*ret_until_us = failed.next_try_us;
	TRY(move_cursor(op, work));
	return position_retry(op, work->follower, work->account, &failed, &work->position);
}

/* An event that keeps crashing the server is refused, and so becomes a dead letter. */
static struct error *take_guarded(struct op *op, struct follower *follower,
	const struct consumer_event *event, struct consumer_outcome *ret_outcome)
{
	struct buf name = buf_in(&op->arena);
	buf_append(&name, ID_SLICE(event->account));
	buf_u64(&name, event->modseq);
	struct suspect_guard guard = {
		SUSPECT_EVENT, suspect_id_of(follower->name, buf_as_slice(&name))};
	if (!suspect_await(&guard)) {
		*ret_outcome = (struct consumer_outcome){.delivery = DELIVERY_REFUSED,
			.reason = "the server crashed on this event three times"};
		return NULL;
	}

	struct error *err = event_take(op, follower, event, ret_outcome);
	suspect_leave(&guard);
	return err;
}

static struct error *pass_event(struct op *op, struct at_work *work, const struct log_row *row,
	struct slice address, uint64_t *ret_until_us)
{
	struct consumer_outcome outcome;
	const struct consumer_event event = {.account = work->account,
		.address = address,
		.modseq = row->modseq,
		.operation_id = row->row.operation_id,
		.entry = row->row.entry};
	*ret_until_us = 0;
	struct error *err = take_guarded(op, work->follower, &event, &outcome);
	if (err)
		return err;
	if (outcome.delivery == DELIVERY_FAILED || outcome.delivery == DELIVERY_REFUSED)
		return record_failure(op, work, &event, &outcome, ret_until_us);
	work->passed = row->modseq;
	/* An irrelevant event is harmless to repeat, so its cursor write waits for the end of the
	 * turn. */
	return outcome.delivery == DELIVERY_DONE ? move_cursor(op, work) : NULL;
}

static struct error *pass_rows(
	struct op *op, struct at_work *work, const struct account_log_part *part, struct turn *turn)
{
	size_t events = 0;
	for (size_t i = 0; i < part->count; i++) {
		const struct log_row *row = &part->rows[i];
		if (!row->row.entry.len) {
			work->passed = row->modseq;
			continue;
		}
		if (events++ == TURN_EVENTS || backlog_is_stopping(&work->follower->backlog)) {
			turn->end = TURN_MORE;
			return NULL;
		}
		uint64_t until_us;
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(pass_event(op, work, row, part->facts.address, &until_us));
		if (until_us) {
			*turn = (struct turn){TURN_RETRIES, until_us};
			return NULL;
		}
		arena_release(&op->arena, mark);
	}
	return NULL;
}

/* Logs a gap, which nothing else would reveal, and resets the cursor to the start of the retained
 * log. */
static struct error *report_gap(
	struct op *op, struct at_work *work, const struct account_log_part *part)
{
	struct follower *follower = work->follower;
	bool sets_back = part->count && part->rows[0].modseq <= work->position.modseq;
	log_error(op, "consumer-gap", FIELD_SLICE("consumer", follower->name),
		FIELD_ID("account", op, work->account.uuid),
		FIELD_U64("cursor", work->position.modseq),
		FIELD_U64("oldest", part->count ? part->rows[0].modseq : 0),
		FIELD_TEXT("because", sets_back ? "the cursor is not in the account's log"
						: "the log entries have expired"));
	metric_add(&gaps, 1);
	follower->gaps++;
	if (!part->count)
		return op_fail(op, ERR_CORRUPT, "the account has no log");
	work->passed = part->rows[0].row.previous;
	return position_move(op, follower, work->account, work->passed, true, &work->position);
}

/* Returns true if the event after the cursor is not yet due for its retry. The jitter lets the node
 * that recorded the failure go first. A retry time beyond consumer.retry_most came from a wrong
 * clock, and is ignored. */
static bool is_to_wait(const struct position *position, struct turn *turn)
{
	uint64_t now_us = clock_realtime_us();
	uint64_t next_us = position->retry.next_try_us;
	if (!position->has_retry || next_us <= now_us ||
		next_us > now_us + consumer_config.retry_most_ms * 1000)
		return false;
	*turn = (struct turn){TURN_RETRIES, next_us + random_below(RETRY_AFTER_OTHERS_US)};
	return true;
}

static struct error *run_turn_without_cursor(
	struct op *op, struct follower *follower, struct account_id account)
{
	const struct commit_range commits = backlog_commits(&follower->backlog, account);
	struct commit_summary summary;
	struct error *err = account_summarise_commits(
		op, follower->consumers->store, account, commits.first, commits.last, 0, &summary);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	if (!summary.added && !summary.removed && !summary.has_other)
		return NULL;

	struct consumer_outcome outcome;
	TRY(event_take(op, follower, &(struct consumer_event){.account = account}, &outcome));
	return outcome.delivery == DELIVERY_DONE ? NULL
						 : op_fail(op, ERR_INTERNAL, "%s", outcome.reason);
}

struct error *turn_run(
	struct op *op, struct follower *follower, struct account_id account, struct turn *ret_turn)
{
	struct at_work work = {.follower = follower, .account = account};
	struct account_log_part part;
	*ret_turn = (struct turn){TURN_DONE, 0};
	if (follower->consumer.is_current)
		return run_turn_without_cursor(op, follower, account);
	TRY(position_read(op, follower, account, &work.position));
	if (is_to_wait(&work.position, ret_turn))
		return NULL;
	work.passed = work.position.modseq;
	struct error *err = account_log_since(op, follower->consumers->store, account,
		work.position.modseq, work.position.is_stored, &part);
	if (err && err->kind == ERR_NOT_FOUND)
		return NULL;
	TRY(err);
	if (!part.facts.is_here)
		return NULL;
	if (!part.is_complete)
		TRY(report_gap(op, &work, &part));
	TRY(pass_rows(op, &work, &part, ret_turn));
	if (part.has_more && ret_turn->end == TURN_DONE)
		ret_turn->end = TURN_MORE;
	return move_cursor(op, &work);
}
