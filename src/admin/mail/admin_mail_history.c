/* Adds the later history of filed messages to the events of the mail log. Each account's journal is
 * read once. */

#include "admin/mail/admin_mail_history.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/time_text.h"
#include "mail/undo/journal.h"

/* The journal is read from this long before the mail log's entry, because the commit precedes that
 * entry, and may have been timed by another node's clock. */
#define MARGIN_US (60 * US_PER_S)
#define READING_TIME_NS (3 * NS_PER_S)
#define EVENTS_MAX 10000
#define STEPS_MAX 4

static int by_account_and_time(const void *left, const void *right)
{
	const struct filed_mail *a = left, *b = right;
	int order = uuid_compare(a->account.uuid, b->account.uuid);
	return order ? order : (a->at_us > b->at_us) - (a->at_us < b->at_us);
}

/* Returns the words for the event's action, or NULL if the event is part of the delivery or is not
 * shown. */
static const char *words_of(const struct journal_event *event)
{
	static const char *const words[][2] = {{"move", "Moved to"}, {"copy", "Copied to"},
		{"delete", "Deleted from"}, {"delete-folder", "Deleted with the folder"},
		{"restore", "Restored to"}};
	enum actor_kind kind = event->actor.kind;
	if (kind == ACTOR_DELIVERY || kind == ACTOR_SCRIPT || kind == ACTOR_RULE)
		return NULL;
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		if (strcmp(event->action, words[i][0]) == 0)
			return words[i][1];
	return NULL;
}

static bool is_about(const struct journal_event *event, struct message_id message)
{
	for (size_t i = 0; i < event->id_count; i++)
		if (ID_EQUAL(event->ids[i], message))
			return true;
	return false;
}

static void put_step(struct buf *out, const struct journal_event *event)
{
	const char *when = time_text_utc(
		out->arena, "%Y-%m-%d at %H:%M UTC", (int64_t)(event->at_us / US_PER_S));
	buf_printf(out, ". %s " SLICE_FMT " on %s by %s", words_of(event),
		SLICE_ARG(event->target.len ? event->target : event->folder), when,
		actor_text(out->arena, &event->actor));
}

/* Appends the message's latest steps to the event's text, in chronological order. */
static void tell(struct arena *arena, const struct journal_page *page, struct filed_mail *mail)
{
	const struct journal_event *steps[STEPS_MAX];
	size_t count = 0;
	struct buf text = buf_in(arena);
	for (size_t i = 0; i < page->count && count < STEPS_MAX; i++)
		if (is_about(&page->events[i], mail->message) && words_of(&page->events[i]))
			steps[count++] = &page->events[i];
	buf_printf(&text, "%s", json_string_value(json_object_get(mail->event, "text")));
	while (count)
		put_step(&text, steps[--count]);
	json_object_set_new(mail->event, "text", admin_json_text(buf_as_slice(&text)));
}

/* Adds the history of the mails of one account, which are sorted oldest first. Returns false if the
 * history may be incomplete. */
static bool tell_account(struct admin_request *request, struct filed_mail *mails, size_t count)
{
	struct op *op = &request->op;
	struct journal_page page;
	struct hash_map ids = {0};
	for (size_t i = 0; i < count; i++)
		hash_map_put(&ids, ID_SLICE(mails[i].message), &mails[i]);
	const struct journal_filter filter = {
		.since_us = mails->at_us - MARGIN_US, .messages = &ids, .limit = EVENTS_MAX};
	struct error *err =
		account_journal(op, request->context->store, mails->account, &filter, &page);
	hash_map_done(&ids);
	if (err && err->kind != ERR_NOT_FOUND)
		log_error(op, "admin-failed", FIELD_ERROR(op, err));
	for (size_t i = 0; !err && i < count; i++)
		tell(&op->arena, &page, &mails[i]);
	return err ? err->kind == ERR_NOT_FOUND : !page.has_more;
}

void admin_add_mail_history(struct admin_request *request, struct filed_mail *mails, size_t count)
{
	uint64_t end_ns = clock_monotonic_ns() + READING_TIME_NS;
	if (count)
		qsort(mails, count, sizeof(*mails), by_account_and_time);
	for (size_t first = 0, end = 0; first < count; first = end) {
		while (end < count && ID_EQUAL(mails[end].account, mails[first].account))
			end++;
		if (clock_monotonic_ns() > end_ns ||
			!tell_account(request, &mails[first], end - first))
			request->warning =
				"some journals were not read, so later moves and deletions "
				"may be missing; narrow the search";
	}
}

bool received_names_operation(struct slice received, struct uuid *ret_operation)
{
	struct slice word;
	while (slice_split(&received, ' ', &word))
		if (word.len >= UUID_TEXT_LENGTH &&
			uuid_parse(slice_range(word, 0, UUID_TEXT_LENGTH), ret_operation))
			return true;
	return false;
}
