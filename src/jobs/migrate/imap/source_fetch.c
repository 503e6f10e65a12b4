/* Reads messages for imports and moves. One bad message can end a command, or with Dovecot the
 * connection, so after a failure each message is asked for alone. */

#include "base/clock.h"
#include "base/sync.h"
#include "jobs/migrate/imap/import_private.h"
#include "jobs/migrate/imap/pool.h"

#define TOO_LARGE "it is larger than import.max_message"
#define NOT_RETURNED "the source does not return it"
#define GONE "it is left out, because it was deleted or moved at the source meanwhile"
#define PLACEHOLDER "Exchange cannot convert it, and sends a notice instead"
/* A connection that is lost once at a message may have been lost by chance. */
#define TRIES 2
/* A message that is unavailable is asked for again after 1, 2 and 4 seconds. */
#define UNAVAILABLE_ROUNDS 3
#define PAUSE_SLICE_NS (100 * NS_PER_MS)

typedef struct error *(*message_reader)(
	struct op *op, struct source *source, struct source_message *messages, size_t count);

/* Throttling applies to the whole account, so it never marks a message as unavailable. */
static bool is_unavailable(const struct source *source, const struct error *err)
{
	return err && err->kind == ERR_UNAVAILABLE && imap_client_was_put_off(source->client) &&
	       !source->throttle.is_hit;
}

/* After a failure that a message may have caused, leaves the connection usable. */
static struct error *recover(struct op *op, struct source *source, struct error *err)
{
	if (!err || err->kind == ERR_NOT_FOUND || is_unavailable(source, err))
		return NULL;
	const bool is_lost =
		err->kind == ERR_UNAVAILABLE && (imap_client_was_ended(source->client) ||
							imap_client_has_timed_out(source->client));
	return is_lost || err->kind == ERR_LIMIT ? source_reconnect(op, source) : err;
}

/* ---- Temporary failures ---- */

struct some_messages {
	struct source_message *items;
	size_t count;
};

static size_t count_unavailable(struct some_messages some, const char **ret_refusal)
{
	size_t count = 0;
	for (size_t i = 0; i < some.count; i++)
		if (some.items[i].is_unavailable && !count++)
			*ret_refusal = some.items[i].refusal;
	return count;
}

static bool is_among_unavailable(struct some_messages some, uint32_t uid)
{
	for (size_t i = 0; i < some.count; i++)
		if (some.items[i].uid == uid)
			return some.items[i].is_unavailable;
	return false;
}

/* Distinguishes bad messages from an outage: does the source serve another one of the mailbox? */
static struct error *find_outage(
	struct op *op, struct source *source, struct some_messages some, bool *ret_is_outage)
{
	uint32_t others[1 + SOURCE_SAMPLES] = {0};
	const char *refusal;
	for (size_t i = 0; i < some.count; i++)
		if (!some.items[i].fault)
			others[0] = some.items[i].uid;
	for (size_t i = 0; i < SOURCE_SAMPLES; i++)
		others[1 + i] = source->samples[i];

	*ret_is_outage = count_unavailable(some, &refusal) > 1;
	for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
		if (!others[i] || is_among_unavailable(some, others[i]))
			continue;
		struct error *err = imap_client_command(op, source->client,
			slice_printf(&op->arena, "UID FETCH %u (UID BODY.PEEK[]<0.1>)", others[i]),
			NULL, NULL);
		*ret_is_outage = err != NULL;
		TRY(recover(op, source, err));
		if (!err)
			break;
	}
	return NULL;
}

/* A timeout counts as the message's fault only if the source still returns other messages. */
static struct error *require_others(
	struct op *op, struct source *source, uint32_t uid, const struct error *timeout)
{
	struct source_message silent = {.uid = uid, .fault = NOT_RETURNED, .is_unavailable = true};
	bool is_outage;
	TRY(find_outage(op, source, (struct some_messages){&silent, 1}, &is_outage));
	if (!is_outage)
		return NULL;
	return op_fail(op, ERR_UNAVAILABLE, SLICE_FMT " UID %u: %s",
		SLICE_ARG(source->selected->name), uid, timeout->message);
}

static struct error *read_alone(
	struct op *op, struct source *source, message_reader read, struct source_message *message)
{
	struct error *err = NULL;
	for (int tries = 0; tries < TRIES; tries++) {
		message->has_content = false;
		err = read(op, source, message, 1);
		message->is_unavailable = is_unavailable(source, err);
		const bool has_timed_out = err && imap_client_has_timed_out(source->client);
		TRY(recover(op, source, err));
		if (has_timed_out)
			TRY(require_others(op, source, message->uid, err));
		if (!err || err->kind != ERR_UNAVAILABLE || message->is_unavailable)
			break;
	}
	message->is_refused = err && err->kind == ERR_NOT_FOUND;
	message->fault = !err ? NULL : err->kind == ERR_LIMIT ? TOO_LARGE : NOT_RETURNED;
	message->refusal = err && err->kind != ERR_LIMIT ? err->message : NULL;
	return NULL;
}

static struct error *pause_for(struct op *op, const struct source *source, uint64_t ms)
{
	const uint64_t until_ns = clock_monotonic_ns() + ms * NS_PER_MS;
	while (clock_monotonic_ns() < until_ns) {
		if (!source->config.goes_on(source->config.context))
			return op_fail(op, ERR_CANCELLED, "cancelled while waiting");
		clock_sleep_ns(PAUSE_SLICE_NS);
	}
	return NULL;
}

static struct error *confirm_refusals(
	struct op *op, struct source *source, message_reader read, struct some_messages some)
{
	bool has_asked = false;
	for (struct source_message *one = some.items;
		source->is_import && one < some.items + some.count; one++) {
		if (!one->is_refused)
			continue;
		if (!has_asked)
			TRY(source_rule_out_outage(op, source, REFUSED_MESSAGE, one->refusal));
		has_asked = true;
		TRY(read_alone(op, source, read, one));
	}
	return NULL;
}

/* A message keeps its fault if it stays unavailable while others are served. */
static struct error *wait_for_unavailable(
	struct op *op, struct source *source, message_reader read, struct some_messages some)
{
	const char *refusal = NULL;
	TRY(confirm_refusals(op, source, read, some));
	for (unsigned round = 0; count_unavailable(some, &refusal); round++) {
		bool is_outage;
		TRY(find_outage(op, source, some, &is_outage));
		if (is_outage && !source->gives_up)
			return op_fail(op, ERR_UNAVAILABLE, "%s", refusal);
		source->has_given_up |= is_outage;
		if (is_outage || round == UNAVAILABLE_ROUNDS)
			break;

		TRY(pause_for(op, source, backoff(1000, import_limits.give_up_ms, round + 1)));
		for (size_t i = 0; i < some.count; i++)
			if (some.items[i].is_unavailable)
				TRY(read_alone(op, source, read, &some.items[i]));
	}
	return NULL;
}

/* ---- Facts and content ---- */

/* Servers answer for an expunged message with nothing, with NO, or with empty content. */
static struct error *explain_absence(
	struct op *op, struct source *source, struct source_message *message, const char *fault)
{
	if (!message->is_unavailable)
		TRY(source_has_lost(op, source, message->uid, &message->is_gone));
	if (message->is_gone)
		message->refusal = NULL;
	if (message->is_gone || !message->fault)
		message->fault = message->is_gone ? GONE : fault;
	return NULL;
}

struct error *source_fetch_facts(
	struct op *op, struct source *source, struct source_message *messages, size_t count)
{
	TRY(recover(op, source, source_read_facts(op, source, messages, count)));
	for (struct source_message *one = messages; one < messages + count; one++)
		if (!one->has_facts)
			TRY(read_alone(op, source, source_read_facts, one));
	TRY(wait_for_unavailable(
		op, source, source_read_facts, (struct some_messages){messages, count}));

	for (struct source_message *one = messages; one < messages + count; one++)
		if (!one->has_facts)
			TRY(explain_absence(op, source, one, NOT_RETURNED));
	return NULL;
}

static struct error *read_content(
	struct op *op, struct source *source, struct source_message *messages, size_t count)
{
	return source_read_content(op, source, messages, count, BATCH_BYTES);
}

static struct error *fetch_content(
	struct op *op, struct source *source, struct source_message *messages, size_t count)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = read_content(op, source, messages, count);
	bool has_failed = err != NULL;
	TRY(recover(op, source, err));
	/* Content that arrived before the failure may be truncated. */
	if (has_failed)
		arena_release(&op->arena, mark);
	for (struct source_message *one = messages; one < messages + count; one++)
		if (has_failed || !one->has_content)
			TRY(read_alone(op, source, read_content, one));
	TRY(wait_for_unavailable(
		op, source, read_content, (struct some_messages){messages, count}));

	for (struct source_message *one = messages; one < messages + count; one++) {
		if (one->fault || !one->has_content || !one->content.len)
			TRY(explain_absence(
				op, source, one, one->has_content ? "it is empty" : NOT_RETURNED));
		else if (!source_date(one, &one->date_us))
			one->fault = "its date cannot be read";
		else if (exchange_is_placeholder(&op->arena, one->content))
			one->fault = PLACEHOLDER;
	}
	return NULL;
}

static struct error *hand_over(struct op *op, struct source_taker *taker,
	const struct source_message *messages, size_t count)
{
	for (size_t from = 0, to = 0; from < count; from = to) {
		do
			to++;
		while (to < count && !messages[from].fault && !messages[to].fault);
		struct error *err = taker->take(op, taker->context, messages + from, to - from);
		taker->has_failed = err != NULL;
		TRY(err);
	}
	return NULL;
}

static bool is_new(const struct source_taker *taker, const struct source_message *message)
{
	return !message->fault && !(taker->known && uid_set_contains(taker->known, message->uid));
}

static struct error *find_originals(
	struct op *op, struct source_taker *taker, struct source_message *messages, size_t count)
{
	for (size_t i = 0; taker->find_original && i < count; i++) {
		if (!is_new(taker, &messages[i]))
			continue;
		struct error *err = taker->find_original(op, taker->context, &messages[i]);
		taker->has_failed = err != NULL;
		TRY(err);
	}
	return NULL;
}

static bool needs_content(const struct source_taker *taker, struct source_message *message)
{
	if (!is_new(taker, message) || message->original)
		return false;
	if (message->size > import_limits.message_bytes)
		message->fault = TOO_LARGE;
	return !message->fault;
}

static struct error *fetch_and_hand_over(struct op *op, struct source *source,
	struct source_taker *taker, struct some_messages some, uint64_t bytes)
{
	const bool is_pooled = source->is_import && bytes > BATCH_BYTES;
	struct arena_mark mark = arena_mark(&op->arena);
	if (is_pooled &&
		!import_pool_reserve(bytes, source->config.goes_on, source->config.context))
		return op_fail(op, ERR_CANCELLED, "cancelled while waiting");

	struct error *err = fetch_content(op, source, some.items, some.count);
	if (!err)
		err = hand_over(op, taker, some.items, some.count);
	err = op_release(op, mark, err);
	if (is_pooled)
		import_pool_release(bytes);
	return err;
}

struct error *source_fetch(struct op *op, struct source *source, const uint32_t *uids, size_t count,
	struct source_taker *taker)
{
	struct source_message *messages = ARENA_ARRAY(&op->arena, struct source_message, count + 1);
	for (size_t i = 0; i < count; i++)
		messages[i].uid = uids[i];
	TRY(source_fetch_facts(op, source, messages, count));
	TRY(find_originals(op, taker, messages, count));

	for (size_t from = 0, to = 0; from < count; from = to) {
		struct arena_mark mark = arena_mark(&op->arena);
		bool is_needed = needs_content(taker, &messages[from]);
		uint64_t bytes = messages[to++].size;
		while (is_needed && to < count && needs_content(taker, &messages[to]) &&
			bytes + messages[to].size <= BATCH_BYTES)
			bytes += messages[to++].size;
		struct mutex *turn =
			is_needed && bytes > BATCH_BYTES ? source->large_messages : NULL;
		if (turn)
			mutex_lock(turn);
		struct error *err =
			is_needed
				? fetch_and_hand_over(op, source, taker,
					  (struct some_messages){messages + from, to - from}, bytes)
				: hand_over(op, taker, messages + from, to - from);
		err = op_release(op, mark, err);
		if (turn)
			mutex_unlock(turn);
		TRY(err);
	}
	return NULL;
}
