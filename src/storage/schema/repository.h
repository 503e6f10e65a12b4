#pragma once

/* Mail repositories: the days on which each has mail, and the mail of each day. */

#include "storage/schema/keys.h"

/* ---- repository_day. One partition. Key: day since 1970 (UTC), repository name. ---- */

struct repository_day {
	uint8_t unused; /* a row needs one column */
};

extern const struct table repository_day_table;
extern const struct row_type repository_day_row;

/* ---- repository_mail. Partition: day, repository name. Key: the id of the mail, which is also
 * the id of its held content and gives the time. ---- */

/* A list of these is stored in the envelope. */
struct repository_recipient {
	struct slice address;    /* as given in RCPT, unless `original` is set */
	struct slice parameters; /* the parameters of the RCPT command, as given */
	uint8_t is_relayed;      /* the recipient was accepted as an address in another domain */
	struct slice route;      /* as in struct delivery_recipient */
	/* If set, this address was given in RCPT, and `address` is one of its final targets. A node
	 * that does not know the column expands `address` again, so the column needs no feature
	 * level. */
	struct slice original;
	/* The tenant of `address` (tenant_ref.h), or of `original` for a refused forward; from
	 * feature level 6. */
	struct uuid tenant;
	/* A time at which `original` was a user's address, or 0. Outside refused forwards, it is
	 * set only for the operator's users. */
	uint64_t user_at_us;
};

struct repository_envelope {
	struct slice sender;     /* empty for <> */
	struct slice parameters; /* the parameters of the MAIL command, as given */
	uint8_t flags;           /* enum queue_mail_flag */
	uint8_t spam_level;      /* as in struct delivery_mail */
	uint8_t virus_level;
	struct slice protocol; /* the listener, or "queue" */
	struct slice client_address;
	struct slice helo;
	struct slice login; /* empty: not authenticated */
	struct slice reason;
	struct uuid sender_tenant; /* as in tenant_ref.h; from feature level 6 */
	/* For mail from the queue or a repository: when it first arrived, from feature level 9.
	 * Otherwise 0. */
	uint64_t arrived_us;
	/* The remaining fields are set by repository_store(), not by its caller. */
	struct slice recipients;
	struct slice subject;
	uint64_t size;
	uint64_t own_length; /* length of our trace fields at the start of the content */
};

extern const struct table repository_mail_table;
extern const struct row_type repository_envelope_row, repository_recipient_row;

/* Keys, each in the arena. */
struct slice key_repository_days(void);
struct slice key_repository_day(struct arena *arena, uint32_t day, struct slice name);
struct slice key_repository_mails(struct arena *arena, uint32_t day, struct slice name);
