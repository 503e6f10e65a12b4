/* Turns the old server's messages into appends, and those that cannot be read into differences. */

#include "jobs/migrate/move/private.h"

static void miss(struct op *op, struct fetching *fetching, uint32_t uid, const char *why)
{
	uid_set_add(fetching->missed, uid);
	DIFFERS(op, fetching->mover, SLICE_FMT ": UID %u is not copied: %s",
		SLICE_ARG(fetching->from->name), uid, why);
}

void fetch_miss_folder(
	struct op *op, struct mover *mover, const struct source_mailbox *from, const char *why)
{
	DIFFERS(op, mover, SLICE_FMT ": the folder is not copied: %s", SLICE_ARG(from->name),
		why ? why : "the old server does not open it");
}

struct error *fetch_uids(struct op *op, struct mover *mover, uint32_t **ret_uids, size_t *ret_count)
{
	struct source *source = &mover->source;
	TRY(source_uids(op, source, ret_uids, ret_count));
	if (source->shortfall)
		DIFFERS(op, mover, SLICE_FMT ": %s", SLICE_ARG(source->selected->name),
			source_shortfall_text(&op->arena, source->shortfall));
	return NULL;
}

struct flag_change fetch_flags(struct op *op, struct arena *arena, const struct fetching *fetching,
	const struct slice *names, size_t count)
{
	struct slice *keywords = ARENA_ARRAY(arena, struct slice, count + 1);
	struct flag_change change = {.mode = FLAGS_REPLACE, .keywords = keywords};
	for (size_t i = 0; i < count; i++)
		if (message_flag_named(names[i]))
			change.flags |= message_flag_named(names[i]);
		else if (keyword_is_valid(names[i]))
			keywords[change.keyword_count++] = arena_dup(arena, names[i]);
		else if (!slice_equal_nocase(names[i], SLICE("\\Recent")))
			DIFFERS(op, fetching->mover,
				SLICE_FMT ": the flag " SLICE_FMT " cannot be stored",
				SLICE_ARG(fetching->from->name),
				SLICE_ARG(slice_range(names[i], 0, KEYWORD_LENGTH_MAX)));
	return change;
}

struct error *fetch_append(struct op *op, struct fetching *fetching, struct append_request message)
{
	struct mover *mover = fetching->mover;
	struct append_result result;
	uint32_t uid = message.uid;
	/* Only mail that is added after the switch has an idempotency key. Such mail gets a UID of
	 * our own. */
	if (message.once_key.len)
		message.uid = 0;
	struct error *err = mailbox_append(op, mover->config.store, &message, &result);
	if (is_refusal(err) && message.keyword_count) {
		message.keyword_count = 0;
		err = mailbox_append(op, mover->config.store, &message, &result);
	}
	if (is_refusal(err)) {
		miss(op, fetching, uid, err->message);
		return NULL;
	}
	TRY(err);
	mover->report.counts[IMPORT_ADDED] += !result.was_done_before;
	mover->report.counts[IMPORT_BYTES] += result.was_done_before ? 0 : message.content.len;
	return NULL;
}

static struct error *take_contents(
	struct op *op, void *context, const struct source_message *messages, size_t count)
{
	struct fetching *fetching = context;
	struct append_request *requests = ARENA_ARRAY(&op->arena, struct append_request, count);
	if (messages->is_gone) {
		uid_set_add(fetching->missed, messages->uid);
		return NULL;
	}
	/* The difference uses our fixed text. The old server's text may include a time, so it would
	 * change in each pass and could never be accepted. */
	if (messages->fault) {
		miss(op, fetching, messages->uid, messages->fault);
		return NULL;
	}
	for (size_t i = 0; i < count; i++) {
		const struct source_message *one = &messages[i];
		const struct flag_change flags =
			fetch_flags(op, &op->arena, fetching, one->flags, one->flag_count);
		requests[i] = (struct append_request){.account = fetching->mover->config.account,
			.mailbox = fetching->to,
			.content = one->content,
			.flags = flags.flags,
			.keywords = flags.keywords,
			.keyword_count = flags.keyword_count,
			.internal_date_us = one->date_us,
			.ignores_quota = true,
			.uid = one->uid};
	}
	return fetching->take(op, fetching, requests, count);
}

struct error *fetch_messages(
	struct op *op, struct fetching *fetching, const uint32_t *uids, size_t count)
{
	const struct import_config *config = &fetching->mover->config;
	struct source_taker taker = {.take = take_contents, .context = fetching};
	for (size_t at = 0; at < count; at += APPEND_BATCH_MAX) {
		struct arena_mark mark = arena_mark(&op->arena);
		size_t some = MIN_OF(count - at, APPEND_BATCH_MAX);
		if (!config->pace(config->context, some))
			return op_fail(op, ERR_CANCELLED, "the move was stopped");
		TRY(op_release(op, mark,
			source_fetch(op, &fetching->mover->source, uids + at, some, &taker)));
	}
	return NULL;
}
