/* Calls a listener for each change in the body that a webhook would get. */

#include "events/extension/listener.h"

#include "events/consumer/webhook.h"
#include "events/extension/stored.h"
#include "mail/model/log_journal.h"

unsigned extension_listened_events(void)
{
	unsigned events = 0;
	for (size_t i = 0; extension_name_at(EXTENSION_LISTENER, i); i++)
		events |= webhook_event_named(
			slice_from_cstr(extension_name_at(EXTENSION_LISTENER, i)));
	return events;
}

struct passing {
	struct mail_store *store;
	const struct consumer_event *event;
	struct actor actor;
	struct log_item *appends;
	size_t append_count;
	size_t next; /* the next of `appends` to match; the changes have the same order */
};

static struct error *read_entry(struct op *op, struct passing *p)
{
	struct log_reader log = log_entry_read(op, p->event->entry);
	struct log_item item;
	struct log_journal journal;
	log.wants_journal = true;
	while (log_reader_next(&log, &item)) {
		if (item.kind == LOG_APPEND)
			*ARENA_PUSH(&op->arena, p->appends, p->append_count) = item;
		if (item.kind != LOG_JOURNAL)
			continue;
		TRY(log_journal_read(op, item.journal, &journal));
		if (journal.kind == LOG_JOURNAL_ACTOR)
			p->actor = journal.actor;
	}
	return log.err;
}

/* Returns the LOG_APPEND of the message that the change is about, or NULL if it is not about one
 * message. */
static const struct log_item *append_of(struct op *op, struct passing *p, json_t *change)
{
	const char *id = json_string_value(json_object_get(change, "message"));
	json_t *uid = json_object_get(change, "uid");
	for (; id && p->next < p->append_count; p->next++) {
		const struct log_item *item = &p->appends[p->next];
		if (strcmp(id, uuid_text(&op->arena, item->row.message_id)) == 0 &&
			(!uid || (json_integer_value(uid) == item->uid &&
					 json_integer_value(json_object_get(
						 change, "uidvalidity")) == item->uidvalidity)))
			return item;
	}
	return NULL;
}

static struct error *call_listener(
	struct op *op, struct passing *p, const char *name, json_t *change)
{
	const struct log_item *item = append_of(op, p, change);
	struct stored_message stored;
	json_t *result;
	if (!item)
		return extension_call(op, EXTENSION_LISTENER, name, json_incref(change), &result);
	/* Imports, moves and restores run as tasks, or add mail through the admin API. */
	json_object_set_new(change, "imported",
		json_boolean(p->actor.kind == ACTOR_TASK || p->actor.kind == ACTOR_ADMIN));
	TRY(stored_message_open(op, p->store, item, &stored));
	struct error *err = extension_call_about(
		op, EXTENSION_LISTENER, name, json_incref(change), &stored.base, &result);
	/* A listener's changes are dropped if the event comes from an undo, because they would
	 * repeat what was undone. */
	if (!err && p->actor.kind != ACTOR_UNDO)
		err = stored_message_commit(op, &stored, p->event, name);
	stored_message_close(&stored);
	/* ERR_NOT_FOUND is not retried, because it means that the message or its account has been
	 * purged. */
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static struct error *pass_changes(struct op *op, struct passing *p, json_t *body)
{
	json_t *changes = json_object_get(body, "changes");
	for (size_t i = 0; i < json_array_size(changes); i++) {
		json_t *change = json_array_get(changes, i);
		struct slice event =
			slice_from_cstr(json_string_value(json_object_get(change, "event")));
		/* The listener is named by the event's first word, so "mailbox-created" goes to
		 * "mailbox". */
		const char *name = extension_find(
			EXTENSION_LISTENER, slice_range(event, 0, slice_find_char(event, '-')));
		json_object_set(change, "id", json_object_get(body, "id"));
		json_object_set(change, "account", json_object_get(body, "account"));
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, call_listener(op, p, name, change)));
	}
	return NULL;
}

static struct error *take(struct op *op, void *store, const struct consumer_event *event,
	struct consumer_outcome *ret_outcome)
{
	struct passing passing = {.store = store, .event = event};
	struct slice text = SLICE_NONE;
	TRY(read_entry(op, &passing));
	/* A change that a listener has made is passed to no listener, or two could trigger each
	 * other for ever. */
	if (!actor_is_listener(&passing.actor))
		TRY(webhook_body(op, store, event, extension_listened_events(), &text));
	*ret_outcome =
		(struct consumer_outcome){.delivery = text.len ? DELIVERY_DONE : DELIVERY_NOTHING};
	if (!text.len)
		return NULL;
	json_t *body = json_loadb(text.ptr, text.len, JSON_ALLOW_NUL, NULL);
	struct error *err = body ? pass_changes(op, &passing, body)
				 : op_fail(op, ERR_INTERNAL, "the event is not valid JSON");
	json_decref(body);
	return err;
}

void extension_consumer(struct mail_store *store, struct consumer *ret_consumer)
{
	*ret_consumer =
		(struct consumer){.name = "lua", .workers = 2, .take = take, .context = store};
}
