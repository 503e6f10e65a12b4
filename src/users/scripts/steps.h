#pragma once

/* Translates what a SIEVE_STORE action names into the mail store's terms. Pure. */

#include "mail/store/transaction.h"
#include "format/sieve/sieve.h"

/* Returns the folder's path as IMAP would spell it. The store refuses a path that is not a valid
 * name. */
struct slice sieve_store_path(struct arena *arena, const struct sieve_action *action);

/* Returns false if the action does not create its folder. */
bool sieve_store_folder_step(
	struct arena *arena, const struct sieve_action *action, struct mail_step *ret_step);

/* Sets the request's flags and keywords. */
void sieve_store_flags(
	struct arena *arena, const struct sieve_action *action, struct append_request *request);
