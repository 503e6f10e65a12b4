#pragma once

/* Runs the administrator's and the user's Sieve scripts on a message, from a cache of compiled
 * scripts. Running them changes no mail. Any thread. */

#include "mail/store/documents/documents.h"
#include "format/sieve/sieve.h"

struct accounts;
struct filters;

/* Reads the administrator's scripts. With ERR_INVALID, *ret_setting names the setting whose script
 * is at fault. */
MUST_CHECK struct error *filters_check(struct op *op, const char **ret_setting);

/* Borrows the store. */
MUST_CHECK struct error *filters_open(
	struct op *op, struct mail_store *store, struct filters **ret_filters);
/* After an error the earlier scripts stay in use. */
MUST_CHECK struct error *filters_reload(struct op *op, struct filters *filters);
void filters_close(struct filters *filters); /* accepts NULL */

/* Returns whether any script must run for a user whose own scripts have this version. */
bool filters_apply(struct filters *filters, struct blob_id version);

struct filter_run {
	struct account_id account;
	struct blob_id version; /* of the user's scripts; nil: none */
	/* If set, only this program runs, on mail that was delivered earlier. Sieve's duplicate
	 * test then does not count the mail as a duplicate. */
	const struct sieve_program *only;
	bool only_replies; /* only the out-of-office reply runs */
	bool is_junk;      /* junk gets no automatic reply */
	/* NULL: any envelope recipient counts as the user's own address. */
	struct accounts *accounts;
	struct sieve_input input; /* filters_run() sets the scripts, host, time and limits */
};

/* Scripts that are permanently unreadable count as a runtime error, so that the mail is still
 * delivered. */
MUST_CHECK struct error *filters_run(struct op *op, struct filters *filters,
	const struct filter_run *run, struct sieve_result *ret_result);
