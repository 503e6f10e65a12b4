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
	uint32_t uidvalidity;   /* the UIDVALIDITY at the source */
	struct uuid mailbox_id; /* the destination mailbox */
	/* From feature level 7: the source's ACL as it was last applied, with the source's names.
	 */
	uint8_t has_rights;
	struct slice rights;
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

/* ---- import_progress. Partition: the account. The progress and the findings of the last import of
 * the account's domain, for this account. ---- */

enum import_progress_row_kind { IMPORT_PROGRESS_STATE = 0, IMPORT_PROGRESS_FINDING = 1 };

struct import_progress {
	struct uuid run;       /* the id of the import; nil: the user is in no import */
	struct slice old_name; /* the user at the source */
	uint8_t state;         /* enum user_import_state */
	uint64_t total;        /* messages at the source */
	struct slice counts;   /* varints, by enum import_count */
	struct slice cursor;
	uint32_t finding_count; /* rows with higher numbers are left from an earlier import */
	/* `trouble` says why the user's import is waiting. It has made no progress since
	 * `troubled_since_us`, and waits until `retry_us`. */
	struct slice trouble;
	uint8_t is_throttled;
	uint64_t troubled_since_us, retry_us;
	struct slice host;  /* the source server on which old_name is valid */
	uint8_t is_partial; /* the patterns chose only some of the folders */
};

/* Key: the finding's number, from 0. The columns are those of struct import_finding. */
struct import_progress_finding {
	uint8_t what;
	struct slice folder;
	uint32_t uid;
	uint64_t date_us;
	struct slice reason;
};

extern const struct table import_progress_table;
extern const struct row_type import_progress_row, import_progress_finding_row;

extern const struct table imported_table;
extern const struct row_type imported_source_row, imported_message_row;

/* Keys, each in the arena. */
struct slice key_imported(struct arena *arena, struct account_id account, struct uuid source);
struct slice key_imported_message(struct arena *arena, uint32_t uidvalidity, uint32_t uid);
