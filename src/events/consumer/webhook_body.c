#include <jansson.h>
#include <stdlib.h>

#include "events/consumer/webhook_private.h"

/* Builds the JSON body that describes one commit to a webhook. */

struct telling {
	struct op *op;
	struct mail_store *store;
	struct account_id account;
	const struct mailbox_list *mailboxes;
	unsigned wanted;
	bool has_moved; /* the entry takes messages out of a mailbox without deleting them */
	json_t *changes;
};

json_t *webhook_text(struct slice text)
{
	json_t *json = json_stringn(text.ptr ? text.ptr : "", text.len);
	return json ? json : json_null();
}

/* Returns the mailbox's current path, or JSON null if it was deleted. */
static json_t *path_of(const struct telling *telling, struct mailbox_id mailbox)
{
	for (size_t i = 0; i < telling->mailboxes->count; i++)
		if (ID_EQUAL(telling->mailboxes->items[i].id, mailbox))
			return webhook_text(telling->mailboxes->items[i].path);
	return json_null();
}

static void tell(struct telling *telling, enum webhook_event event, json_t *change)
{
	if (telling->wanted & event)
		json_array_append_new(telling->changes, change);
	else
		json_decref(change);
}

static void add_append(struct telling *telling, const struct log_item *item)
{
	bool is_moved = telling->has_moved;
	tell(telling, is_moved ? WEBHOOK_MOVED : WEBHOOK_DELIVERED,
		json_pack("{s:s, s:o, s:I, s:I, s:s, s:I}", "event",
			is_moved ? "moved" : "delivered", "mailbox",
			path_of(telling, item->mailbox), "uidvalidity",
			(json_int_t)item->uidvalidity, "uid", (json_int_t)item->uid, "message",
			uuid_text(&telling->op->arena, item->row.message_id), "size",
			(json_int_t)item->row.size));
}

/* Formats an IMAP sequence set, such as 1:3,7. */
static json_t *uids_text(const struct telling *telling, const struct uid_set *uids)
{
	struct buf out = buf_in(&telling->op->arena);
	uid_set_print(uids, &out);
	return webhook_text(buf_as_slice(&out));
}

static void add_flags(struct telling *telling, const struct log_item *item)
{
	tell(telling, WEBHOOK_FLAGGED,
		json_pack("{s:s, s:o, s:o}", "event", "flagged", "mailbox",
			path_of(telling, item->mailbox), "uids", uids_text(telling, &item->uids)));
}

static void add_expunge(struct telling *telling, const struct log_item *item)
{
	struct uid_set uids;
	if (!item->is_deletion)
		return;
	uid_set_init(&uids, &telling->op->arena);
	for (size_t i = 0; i < item->expunged_count; i++)
		uid_set_add(&uids, item->expunged[i].uid);
	tell(telling, WEBHOOK_EXPUNGED,
		json_pack("{s:s, s:o, s:o}", "event", "expunged", "mailbox",
			webhook_text(item->path), "uids", uids_text(telling, &uids)));
}

static struct error *add_calendars(struct telling *telling, const struct log_item *item)
{
	json_t *mailbox = path_of(telling, item->mailbox);
	struct error *err = webhook_add_calendars(
		telling->op, telling->store, telling->account, item, mailbox, telling->changes);
	json_decref(mailbox);
	return err;
}

static struct error *look_for_moves(struct telling *telling, struct slice entry)
{
	struct log_item item;
	struct log_reader log = log_entry_read(telling->op, entry);
	while (log_reader_next(&log, &item))
		telling->has_moved |= item.kind == LOG_EXPUNGE && !item.is_deletion;
	return log.err;
}

static struct error *add_changes(struct telling *telling, struct slice entry)
{
	struct log_item item;
	struct log_reader log = log_entry_read(telling->op, entry);
	bool changes_usage = false;
	log.wants_notices = true;
	while (log_reader_next(&log, &item)) {
		bool is_arrival = item.kind == LOG_APPEND && !telling->has_moved;
		changes_usage |=
			is_arrival || item.is_deletion || item.notice.kind == NOTICE_DELETED;
		if (item.kind == LOG_APPEND)
			add_append(telling, &item);
		else if (item.kind == LOG_FLAGS)
			add_flags(telling, &item);
		else if (item.kind == LOG_EXPUNGE)
			add_expunge(telling, &item);
		else if (item.kind == LOG_NOTICE)
			TRY(webhook_add_notice(
				telling->op, &item, telling->wanted, telling->changes));
		if (is_arrival && telling->wanted & WEBHOOK_CALENDAR)
			TRY(add_calendars(telling, &item));
	}
	TRY(log.err);
	return changes_usage && telling->wanted & WEBHOOK_QUOTA
		       ? webhook_add_quota(
				 telling->op, telling->store, telling->account, telling->changes)
		       : NULL;
}

static struct slice print(
	struct op *op, const struct consumer_event *event, const struct telling *telling)
{
	const char *account = uuid_text(&op->arena, event->account.uuid);
	json_t *body = json_pack("{s:s, s:o, s:I, s:s, s:O}", "id",
		arena_printf(&op->arena, "%s-%llu", account, (unsigned long long)event->modseq),
		"account", webhook_text(event->address), "modseq", (json_int_t)event->modseq,
		"operation", uuid_text(&op->arena, event->operation_id), "changes",
		telling->changes);
	char *printed = json_dumps(body, JSON_COMPACT);
	struct slice copy = arena_dup(&op->arena, slice_from_cstr(printed));
	free(printed);
	json_decref(body);
	return copy;
}

struct error *webhook_body(struct op *op, struct mail_store *store,
	const struct consumer_event *event, unsigned wanted, struct slice *ret_body)
{
	struct mailbox_list mailboxes = {0};
	struct telling telling = {.op = op,
		.store = store,
		.account = event->account,
		.mailboxes = &mailboxes,
		.wanted = wanted};
	*ret_body = SLICE_NONE;
	/* A missing account is no error, because it may have been removed before a dead letter is
	 * redelivered. */
	struct error *err = mailbox_list(op, store, event->account, &mailboxes);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	TRY(look_for_moves(&telling, event->entry));
	telling.changes = json_array();
	err = add_changes(&telling, event->entry);
	if (!err && json_array_size(telling.changes))
		*ret_body = print(op, event, &telling);
	json_decref(telling.changes);
	return err;
}
