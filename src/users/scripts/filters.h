#pragma once

/* Runs the administrator's and the user's Sieve scripts on a message, from a cache of compiled
 * scripts. It changes no mail. Any thread. */

#include "mail/store/documents/documents.h"
#include "format/sieve/sieve.h"

struct accounts;
struct filters;

/* Reads the administrator's scripts. ERR_INVALID: *ret_setting names the one at fault. */
MUST_CHECK struct error *filters_check(struct op *op, const char **ret_setting);

/* Borrows the store. */
MUST_CHECK struct error *filters_open(
	struct op *op, struct mail_store *store, struct filters **ret_filters);
/* After an error the earlier scripts stay in use. */
MUST_CHECK struct error *filters_reload(struct op *op, struct filters *filters);
void filters_close(struct filters *filters); /* NULL is fine */

/* Are there scripts to run for a user whose own have this version? */
bool filters_apply(struct filters *filters, struct blob_id version);

struct filter_run {
	struct account_id account;
	struct blob_id version; /* of the user's scripts; nil: none */
	/* Not NULL: only this runs, on mail that was delivered earlier and so is no duplicate. */
	const struct sieve_program *only;
	bool only_replies;         /* only the out-of-office reply runs */
	bool is_junk;              /* it gets no automatic reply */
	struct accounts *accounts; /* NULL: the envelope recipient counts as the user's own */
	struct sieve_input input; /* the scripts, the host, the time and the limits are filled in */
};

/* Scripts that cannot be read for good are a runtime error, so that mail still arrives. */
MUST_CHECK struct error *filters_run(struct op *op, struct filters *filters,
	const struct filter_run *run, struct sieve_result *ret_result);
