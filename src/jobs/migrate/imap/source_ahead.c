/* Pipelines the commands about all folders, so that an unchanged folder costs no round trip. A
 * command that is refused, or whose response cannot be matched, is sent again when its result is
 * needed. */

#include "jobs/migrate/imap/import_private.h"

#define WINDOW 64

struct question {
	struct slice command, response, mailbox;
	struct slice *strings;
	size_t count;
};

struct window {
	struct arena *arena;
	struct question *questions;
	size_t count;
	bool is_unclear;
};

bool source_knows_answer(struct source *source, const char *command, const char *response,
	struct slice **ret_strings, size_t *ret_count)
{
	struct asking_ahead *ahead = &source->ahead;
	const struct question *known = hash_map_find(&ahead->answered, slice_from_cstr(command));
	*ret_strings = known ? known->strings : NULL;
	*ret_count = known ? known->count : 0;
	if (ahead->about)
		*ARENA_PUSH(&source->arena, ahead->questions, ahead->count) =
			(struct question){arena_dup(&source->arena, slice_from_cstr(command)),
				slice_from_cstr(response), ahead->about->raw};
	return known || ahead->about;
}

static struct error *note_answer(struct op *op, void *context, const struct imap_response *response)
{
	struct window *window = context;
	struct slice *strings;
	size_t count;
	bool is_matched = false;
	if (response->status != IMAP_STATUS_NONE || response->has_number)
		return NULL;
	if (!imap_strings_parse(
		    window->arena, arena_dup(window->arena, response->rest), &strings, &count))
		count = 0;
	for (size_t i = 0; count && i < window->count; i++) {
		struct question *one = &window->questions[i];
		if (!slice_equal_nocase(one->response, response->name) ||
			!slice_equal(one->mailbox, strings[0]))
			continue;
		if (one->count > IMAP_STRINGS_MAX)
			return op_fail(op, ERR_INVALID, "the source sent too many responses");
		for (size_t k = 1; k < count; k++)
			*ARENA_PUSH(window->arena, one->strings, one->count) = strings[k];
		is_matched = true;
	}
	window->is_unclear |= !is_matched;
	return NULL;
}

static struct error *ask_window(struct op *op, struct source *source, struct window window)
{
	struct slice commands[WINDOW];
	bool are_ok[WINDOW];
	for (size_t i = 0; i < window.count; i++)
		commands[i] = window.questions[i].command;
	TRY(imap_client_pipeline(
		op, source->client, commands, window.count, note_answer, &window, are_ok));
	for (size_t i = 0; i < window.count && !window.is_unclear; i++)
		if (are_ok[i])
			hash_map_put(&source->ahead.answered, commands[i], &window.questions[i]);
	return NULL;
}

static const char *status_command(struct op *op, const struct source_mailbox *mailbox)
{
	return arena_printf(&op->arena, "STATUS %s (UIDVALIDITY UIDNEXT MESSAGES HIGHESTMODSEQ)",
		remote_quote(&op->arena, mailbox->raw));
}

/* A collected command returns an empty result, so details_read() has nothing to report. */
static struct error *collect(
	struct op *op, struct source *source, const struct source_mailbox *mailbox)
{
	struct folder_details details;
	struct slice *strings;
	size_t count;
	source->ahead.about = mailbox;
	if (source_offers(source, "CONDSTORE") || source_offers(source, "QRESYNC"))
		source_knows_answer(
			source, status_command(op, mailbox), "STATUS", &strings, &count);
	struct error *err = details_read(op, source, mailbox, NULL, &details);
	source->ahead.about = NULL;
	return err;
}

struct error *source_ask_ahead(struct op *op, struct source *source)
{
	struct asking_ahead *ahead = &source->ahead;
	for (size_t i = 0; i < source->count; i++) {
		const struct source_mailbox *mailbox = &source->mailboxes[i];
		if (mailbox->is_selectable && mailbox->is_chosen && !mailbox->fault)
			TRY(collect(op, source, mailbox));
	}
	for (size_t at = 0; at < ahead->count; at += WINDOW)
		TRY(ask_window(op, source,
			(struct window){&source->arena, ahead->questions + at,
				MIN_OF(ahead->count - at, WINDOW)}));
	return NULL;
}

static struct error *add_status(struct op *op, void *context, const struct imap_response *response)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct slice *strings;
	size_t count;
	uint32_t messages;
	if (slice_equal_nocase(response->name, SLICE("STATUS")) &&
		imap_strings_parse(&op->arena, response->rest, &strings, &count) && count == 3 &&
		slice_parse_u32(strings[2], &messages))
		*(uint64_t *)context += messages;
	arena_release(&op->arena, mark);
	return NULL;
}

struct error *source_count_messages(struct op *op, struct source *source, uint64_t *ret_count)
{
	struct slice commands[WINDOW];
	bool are_ok[WINDOW];
	size_t count = 0;
	*ret_count = 0;
	for (size_t i = 0; i < source->count; i++) {
		const struct source_mailbox *one = &source->mailboxes[i];
		if (one->is_selectable && (one->is_chosen || one->holds_no_mail) && !one->fault)
			commands[count++] = slice_printf(&op->arena, "STATUS %s (MESSAGES)",
				remote_quote(&op->arena, one->raw));
		if (count == WINDOW || (count && i + 1 == source->count)) {
			TRY(imap_client_pipeline(op, source->client, commands, count, add_status,
				ret_count, are_ok));
			count = 0;
		}
	}
	return NULL;
}

static bool shows(const struct question *status, struct slice item, uint64_t value)
{
	uint64_t shown;
	for (size_t i = 0; i + 1 < status->count; i += 2)
		if (slice_equal_nocase(status->strings[i], item))
			return slice_parse_u64(status->strings[i + 1], &shown) && shown == value;
	return false;
}

bool source_is_unchanged(struct op *op, struct source *source, const struct source_mailbox *mailbox,
	struct source_status before)
{
	const struct question *status = hash_map_find(
		&source->ahead.answered, slice_from_cstr(status_command(op, mailbox)));
	return status && before.numbers.uidnext && before.numbers.highest_modseq &&
	       shows(status, SLICE("UIDVALIDITY"), before.numbers.uidvalidity) &&
	       shows(status, SLICE("UIDNEXT"), before.numbers.uidnext) &&
	       shows(status, SLICE("MESSAGES"), before.exists) &&
	       shows(status, SLICE("HIGHESTMODSEQ"), before.numbers.highest_modseq);
}
