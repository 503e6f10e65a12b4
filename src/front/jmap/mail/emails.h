#pragma once

/* Finds and adds the Emails of an account, within the user's rights. */

#include "front/jmap/core/call.h"

struct jmap_email {
	bool is_found;
	/* The data that all copies share, for the readers in mail/store/mailbox.h. The row has no
	 * UID or flags. */
	struct message row;
	json_t *mailbox_ids, *keywords; /* the request owns them */
};

/* Returns one result for each id, all as of *ret_state. `ret_state` may be NULL. An Email that the
 * user may not read is not found. Reads no message from the store. */
MUST_CHECK struct error *jmap_emails_find(struct jmap_call *call, struct account_id account,
	const struct message_id *ids, size_t count, struct jmap_email **ret_emails,
	const char **ret_state);

/* Lists the ids of all Emails, for a call of Email/get without ids. Fails with requestTooLarge if
 * there are too many. */
MUST_CHECK struct error *jmap_emails_list(struct jmap_call *call, json_t **ret_ids);

/* Returns the state of Emails in call->account. This is a `state` function for struct
 * jmap_setter. */
MUST_CHECK struct error *jmap_email_state(
	struct jmap_call *call, void *context, const char **ret_state);

/* Stores a message in call->account in one commit. It checks and uses mailboxIds, keywords and
 * receivedAt of `object`, and puts id, blobId, threadId and size into `report`. Without receivedAt
 * it uses `received_at_us`, where 0 means now. */
MUST_CHECK struct error *jmap_email_add(struct jmap_call *call, json_t *object,
	struct slice content, uint64_t received_at_us, json_t *report);

/* The blob id of a whole message is its id with this first letter. */
#define JMAP_MESSAGE_BLOB 'B'

/* A new object with id, blobId, threadId and size. */
json_t *jmap_email_identity(struct message_id id, struct uuid thread_id, uint64_t size);

struct catalog_message;
json_t *jmap_mailbox_ids_of(const struct catalog_message *message);
