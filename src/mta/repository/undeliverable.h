#pragma once

/* The repository for failed mail that cannot be returned. Strangers can fill it, so it is limited
 * in age and size, and health reports only mail that does not fit. Any thread. */

#include "base/setting.h"
#include "mta/repository/repository.h"

#define REPOSITORY_UNDELIVERABLE "undeliverable"

extern const struct setting undeliverable_settings[];
extern uint64_t undeliverable_retention_ms;

/* As repository_store. *ret_is_kept is false if today's room is used up. */
MUST_CHECK struct error *repository_keep_undeliverable(struct op *op, struct mail_store *store,
	const struct repository_mail *mail, bool *ret_is_kept);
