#pragma once

/* Searches across mailboxes, and the marks of recalled mail. Both are from feature level 9. */

#include "storage/schema/keys.h"

#define MAIL_SEARCH_DAYS 90

/* ---- mail_search. The searches are in the nil partition, and the hits of each are in the
 * partition of its id. ---- */

enum mail_search_row_kind { MAIL_SEARCH_HEAD, MAIL_SEARCH_HIT };

/* The scope of a searching administrator; a higher rank may read more. These numbers are stored, so
 * they must not change. */
enum search_rank { RANK_DOMAIN, RANK_TENANT, RANK_SERVER };

/* Row key: the id of the search, which gives its time. */
struct stored_search {
	struct slice scope;   /* the scope as the caller gave it */
	struct slice domains; /* a set, as in base/domain_set.h; empty: the whole server */
	struct uuid tenant;   /* the owner of those domains, as in tenant_ref.h */
	uint8_t rank;         /* enum search_rank, of the caller */
	struct slice caller;
	struct slice terms; /* the search terms, one on each line */
	uint64_t since_us;
	uint8_t includes_deleted;
	/* The task sets the rest when it has visited every account. */
	uint8_t is_finished;
	uint64_t hits, read, unreadable, failed, withheld;
};

/* These numbers are stored, so they must not change. */
enum hit_state { HIT_FOUND, HIT_RECALLING, HIT_RECALLED, HIT_MISSING, HIT_PUT_BACK };

/* Row key: the id that the message had when it was found. */
struct mail_search_hit {
	struct uuid account;
	struct uuid message; /* the message's current id, which changes when it is put back */
	struct slice path;   /* the folder in which it was found */
	uint16_t flags;
	uint64_t received_us, size;
	struct slice sha256; /* the content's checksum; empty if it was unreadable */
	uint8_t was_deleted; /* it was found in the vault */
	uint8_t is_copy;     /* a recall has found it, as a copy of another hit */
	uint8_t state;       /* enum hit_state */
};

extern const struct table mail_search_table;
extern const struct row_type mail_search_row, mail_search_hit_row;

/* ---- recalled. Partition: the account; row key: the message. ---- */

struct recalled {
	struct uuid search;
	/* The ids of the folders that the recall took the message from. Empty: the user had deleted
	 * it. */
	struct slice folders;
};

extern const struct table recalled_table;
extern const struct row_type recalled_row;
