#pragma once

/* Reads some parts of a message without the others. */

#include "format/part_map.h"
#include "mail/store/mailbox.h"

/* Returns the message's part map from its summary. If the summary has none, the call reads the
 * content once and adds the map to the summary. */
MUST_CHECK struct error *message_part_map(struct op *op, struct mail_store *store,
	const struct message *message, struct part_map *ret_map);

/* Returns the message without the bodies of those large parts whose enum part_use is below
 * `least`. */
MUST_CHECK struct error *message_abridged(struct op *op, struct mail_store *store,
	const struct message *message, enum part_use least, struct abridged *ret_abridged);

/* Reads exactly this range of the message. ERR_CORRUPT: the content is too short. */
MUST_CHECK struct error *message_range(struct op *op, struct mail_store *store,
	const struct message *message, uint64_t from, uint64_t to, struct slice *ret_bytes);
