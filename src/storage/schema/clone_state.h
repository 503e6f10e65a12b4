#pragma once

/* The clone state says whether a store is the current one. Only storage/copies/clone_state.c reads
 * and writes the row, and it defines the terms. The table and its columns have stored names, which
 * differ from those terms and must not change. */

#include "storage/schema/keys.h"

enum copy_certainty { COPY_NONE, COPY_SUSPECTED, COPY_KNOWN };
enum clone_evidence { EVIDENCE_NONE, EVIDENCE_FOREIGN_TOKEN, EVIDENCE_CONFLICT_MARKER };
enum counter_jump { JUMP_NONE, JUMP_AFTER_LOSS, JUMP_AFTER_TAKE_OVER };

enum recovery_step {
	RECOVERY_RENEW_UIDVALIDITY = 1, /* done before a node serves */
	RECOVERY_HOLD_QUEUE = 2,        /* done before a node serves */
	RECOVERY_REPORT_HELD = 4,       /* pending until the held mail is released */
	RECOVERY_HOLD_INHERITED = 8, /* a known copy holds the original's queue before it serves */
	RECOVERY_RELEASE_INHERITED =
		16, /* due after a take-over, unless a restore has also held the queue */
};

struct clone_state {
	uint64_t revision;
	uint8_t pending_steps; /* a set of enum recovery_step */
	struct slice name;     /* the last explicit server.name of an embedded store */

	uint8_t copy;              /* enum copy_certainty */
	struct slice reason;       /* why the store counts as a copy */
	struct slice destinations; /* varint-counted: the backup destinations that the copy owns */

	uint8_t evidence; /* enum clone_evidence */
	/* The version of the backup's state row when a later run was found. */
	uint64_t behind_version;

	uint64_t count, nonce;  /* the token; 0: there is none yet */
	uint8_t pending_jump;   /* enum counter_jump: why a jump is pending */
	uint64_t jumped_to;     /* the counter after the last jump */
	uint64_t markers_from;  /* conflict markers with a lower counter are ignored */
	uint64_t site_since_us; /* the data centre's last change of state that caused a jump */

	/* When every UIDVALIDITY was last renewed, and the token's count then. Feature level 8. */
	uint64_t renewed_us, renewed_count;

	/* These two are stored in the row BACKUP_RESTORED, where earlier releases read them. */
	struct slice import_stops_backups, import_stops_removals; /* the reason; empty: no stop */
};

/* Partition: a number, and the data centre. No CAS can replace a damaged row, so the record then
 * continues under the next number. */
extern const struct table standing_table;
extern const struct row_type standing_row;
