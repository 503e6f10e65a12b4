#pragma once

/* The stored message of a listener's event, and the changes to it. Private to events/extension. */

#include "events/consumer/consumer.h"
#include "events/extension/message.h"
#include "format/part_map.h"
#include "mail/model/log_entry.h"

#define CHANGED_FLAGS_MAX 32

/* The changes that one call of a listener has asked for. */
struct message_changes {
	struct {
		struct slice name;
		bool is_set;
	} flags[CHANGED_FLAGS_MAX];
	size_t flag_count;
	struct slice folder; /* the folder to move the message to; empty: it stays */
};

/* Records a request to change a flag; the last request for each flag counts. Returns NULL, or a
 * text that says why the request is refused. */
const char *message_changes_flag(
	struct arena *arena, struct message_changes *changes, struct slice name, bool is_set);

struct stored_message {
	struct extension_message base;
	struct mail_store *store;
	struct mailbox_id mailbox;
	struct message message;
	struct message_changes changes;
	struct abridged abridged;
	struct message_view view;
	struct op last_read; /* holds what was read last, so memory does not grow with the reads */
};

/* `item` is the LOG_APPEND that brought the message. Reads fail with ERR_NOT_FOUND once it has been
 * purged. After a success, call stored_message_close(). */
MUST_CHECK struct error *stored_message_open(struct op *op, struct mail_store *store,
	const struct log_item *item, struct stored_message *ret_stored);
void stored_message_close(struct stored_message *stored);

/* Makes the changes in one commit, and only once however often the event is repeated. It does
 * nothing if the message has left its mailbox. */
MUST_CHECK struct error *stored_message_commit(struct op *op, struct stored_message *stored,
	const struct consumer_event *event, const char *listener);

/* Did stored_message_commit() make the change that has this actor? */
bool actor_is_listener(const struct actor *actor);
