/* The webhook events mailbox, acl, sent and quota, and the results of sending. */

#include "events/consumer/webhook_private.h"
#include "mail/model/acl.h"

/* These letters are in the order of enum right. */
static const char right_letters[] = "lrswipkxtea";

static json_t *mailbox_event(struct op *op, const char *event, const struct log_item *item)
{
	return json_pack("{s:s, s:o, s:s?}", "event", event, "mailbox",
		webhook_text(item->notice.path), "mailbox_id",
		ID_IS_NIL(item->mailbox) ? NULL
					 : arena_printf(&op->arena, "F%s",
						   uuid_text(&op->arena, item->mailbox.uuid)));
}

static struct error *add_acl(struct op *op, const struct log_item *item, json_t *changes)
{
	struct acl acl;
	TRY(acl_read(op, item->notice.detail, &acl));
	json_t *change = mailbox_event(op, "acl", item), *entries = json_array();
	for (size_t i = 0; i < acl.count; i++) {
		const struct acl_entry *entry = &acl.entries[i];
		struct buf rights = buf_in(&op->arena);
		for (size_t bit = 0; right_letters[bit]; bit++)
			if (entry->rights >> bit & 1)
				buf_append_char(&rights, right_letters[bit]);
		json_array_append_new(entries,
			json_pack("{s:o, s:b, s:o}", "name",
				webhook_text(
					ID_IS_NIL(entry->account) ? SLICE("anyone") : entry->name),
				"negative", entry->is_negative, "rights",
				webhook_text(buf_as_slice(&rights))));
	}
	json_object_set_new(change, "acl", entries);
	json_array_append_new(changes, change);
	return NULL;
}

static struct error *add_sent(struct op *op, const struct log_item *item, json_t *changes)
{
	struct reader reader = reader_of(item->notice.detail);
	json_t *recipients = json_array();
	while (reader.rest.len && !reader.failed) {
		struct slice address = reader_slice(&reader), name = reader_slice(&reader);
		json_array_append_new(
			recipients, json_pack("{s:o, s:o}", "address", webhook_text(address),
					    "name", name.len ? webhook_text(name) : json_null()));
	}
	json_array_append_new(
		changes, json_pack("{s:s, s:o}", "event", "sent", "recipients", recipients));
	return reader.failed ? op_fail(op, ERR_CORRUPT, "the recipients in the log are damaged")
			     : NULL;
}

static struct error *add_result(
	struct op *op, const struct log_item *item, unsigned wanted, json_t *changes)
{
	static const char *const events[] = {"relayed", "delayed", "bounced"};
	static const char *const fields[] = {"mail", "message_id", "envelope_id", "sender",
		"recipient", "final_recipient", "status", "reply", "peer"};
	const char *event = events[item->notice.kind - NOTICE_RELAYED];
	struct reader reader = reader_of(item->notice.detail);
	if (!(wanted & webhook_event_named(slice_from_cstr(event))))
		return NULL;
	json_t *change = json_pack("{s:s}", "event", event);
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
		struct slice text = reader_slice(&reader);
		json_object_set_new(change, fields[i], text.len ? webhook_text(text) : json_null());
	}
	json_array_append_new(changes, change);
	return reader.failed ? op_fail(op, ERR_CORRUPT, "the result in the log is damaged") : NULL;
}

struct error *webhook_add_notice(
	struct op *op, const struct log_item *item, unsigned wanted, json_t *changes)
{
	static const char *const names[] = {[NOTICE_CREATED] = "mailbox-created",
		[NOTICE_RENAMED] = "mailbox-renamed",
		[NOTICE_DELETED] = "mailbox-deleted"};
	uint8_t kind = item->notice.kind;
	if (kind == NOTICE_ACL && wanted & WEBHOOK_ACL)
		return add_acl(op, item, changes);
	if (kind == NOTICE_SENT && wanted & WEBHOOK_SENT)
		return add_sent(op, item, changes);
	if (kind >= NOTICE_RELAYED && kind <= NOTICE_BOUNCED)
		return add_result(op, item, wanted, changes);
	if (!kind || kind >= ARRAY_SIZE(names) || !(wanted & WEBHOOK_MAILBOX))
		return NULL;
	json_t *change = mailbox_event(op, names[kind], item);
	if (kind == NOTICE_RENAMED)
		json_object_set_new(change, "from", webhook_text(item->notice.detail));
	json_array_append_new(changes, change);
	return NULL;
}

struct error *webhook_add_quota(
	struct op *op, struct mail_store *store, struct account_id account, json_t *changes)
{
	struct quota quota;
	struct error *err = mailbox_quota(op, store, account, &quota);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	json_array_append_new(changes,
		json_pack("{s:s, s:I, s:I, s:I, s:I}", "event", "quota", "bytes",
			(json_int_t)quota.used_bytes, "bytes_limit", (json_int_t)quota.limit_bytes,
			"messages", (json_int_t)quota.used_count, "messages_limit",
			(json_int_t)quota.limit_count));
	return NULL;
}
