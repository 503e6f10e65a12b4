#pragma once

/* A message in a mailbox, and its stored row. */

#include "base/op.h"
#include "mail/model/flags.h"
#include "storage/schema/ids.h"
#include "storage/schema/message.h"

struct mailbox_message;

struct message {
	uint32_t uid;
	uint64_t modseq;
	uint16_t flags;
	struct keyword_set keywords;
	struct message_id id; /* the OBJECTID, which all copies of the message share */
	struct blob_id blob_id;
	/* THREADID: copies share it. Nil until the upgrade task has reached an old message. It may
	 * have the bytes of a message id, so print it with a prefix of its own. */
	struct uuid thread_id;
	uint64_t internal_date_us;
	uint64_t save_date_us;
	uint64_t size; /* octets */
	uint32_t header_length;
	/* With first_uid, the original location of a copied or moved message; else 0. */
	uint32_t first_uidvalidity;
	uint32_t first_uid;
	bool is_expunged; /* the message was looked up after it had been expunged */
};

struct slice message_row_encode(struct arena *arena, const struct message *message);
MUST_CHECK struct error *message_row_decode(
	struct op *op, uint32_t uid, struct slice value, struct message *ret_message);
void message_to_row(
	struct arena *arena, const struct message *message, struct mailbox_message *ret_row);
