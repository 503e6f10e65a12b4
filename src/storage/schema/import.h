#pragma once

/* Records of mail that was imported from other servers. */

#include "storage/schema/keys.h"

/* ---- imported. Partition: the account and the source mailbox. The partition of the nil source
 * lists the source mailboxes. ---- */

enum imported_row_kind { IMPORTED_SOURCE = 0, IMPORTED_MESSAGE = 1 };

struct imported_source {
	struct slice host;
	struct slice user;      /* the user at the source */
	struct slice mailbox;   /* the name at the source, in UTF-8 */
	uint32_t uidvalidity;   /* of the source */
	struct uuid mailbox_id; /* the destination mailbox */
};

/* An imported message as it arrived. Key: its UIDVALIDITY and UID at the source. */
struct imported_message {
	struct uuid mailbox_id; /* the destination mailbox */
	uint32_t uidvalidity;
	uint32_t uid;
	struct slice sha256;
	uint64_t size;
	struct slice flags; /* names, separated by spaces */
	uint64_t received_us;
};

extern const struct table imported_table;
extern const struct row_type imported_source_row, imported_message_row;

/* Keys, each in the arena. */
struct slice key_imported(struct arena *arena, struct account_id account, struct uuid source);
struct slice key_imported_message(struct arena *arena, uint32_t uidvalidity, uint32_t uid);
