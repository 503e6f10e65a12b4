#pragma once

/* Decides whether an administrator's search extends to an account. Callers check again at every use
 * of a hit, because users are renamed and promoted, and domains change hands. Any thread. */

#include "jobs/recall/records.h"
#include "users/directory/account.h"

/* A search, and the administrator who is using it now. */
struct search_user {
	struct mail_store *store;
	struct accounts *accounts;
	struct search_record search;
	enum search_rank rank;
	struct slice domains; /* the administrator's set of domains; empty for RANK_SERVER */
};

enum reach {
	REACH_FOREIGN, /* the account belongs to another tenant */
	/* The account is in the same tenant, but in a domain outside the search. */
	REACH_OTHER_DOMAIN,
	/* The account is in the search's domains, but its user outranks the administrator or cannot
	 * be found. */
	REACH_WITHHELD,
	REACH_INSIDE,
};

struct reached_account {
	enum reach reach;
	struct slice address;
	uint64_t modseq;
	bool is_removed; /* by `user remove` or `user delete-data`; only its vault has mail */
};

/* An account that no longer exists is REACH_FOREIGN. */
MUST_CHECK struct error *search_reach(struct op *op, const struct search_user *user,
	struct account_id account, struct reached_account *ret_account);

/* The input of a task that acts for the administrator. */
struct slice search_user_encode(struct arena *arena, const struct search_user *user);
/* Decodes a task's input, and reads the stored search. The caller must have set `store` and
 * `accounts`. */
MUST_CHECK struct error *search_user_decode(
	struct op *op, struct slice input, struct search_user *inout_user);
