#pragma once

/* Makes an account usable again after a part of its log or of its documents was lost, for example
 * by a restore of tables from different moments. Unlike all other repair, it gives up what is
 * missing, so only an administrator starts it. */

#include "mail/repair/repair.h"

struct loss_report {
	uint64_t messages;        /* messages found in the account's folders */
	uint64_t missing;         /* messages that the folders counted but did not have */
	uint64_t recovered;       /* messages found without a folder */
	uint64_t without_content; /* messages whose content is lost; they stay listed */
	uint64_t documents_reset;
	const char **findings; /* in the arena */
	size_t finding_count;
};

/* Call this in the account's home. A temporary error means that not every replica has responded. Of
 * `pace`, only the pacing callback is used. The report is valid after an error too. */
MUST_CHECK struct error *account_accept_loss(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *pace, struct loss_report *ret_report);

/* ---- rebuild.c ---- */

#define ADD_FINDING(op, report, ...)                                              \
	(*ARENA_PUSH(&(op)->arena, (report)->findings, (report)->finding_count) = \
			arena_printf(&(op)->arena, __VA_ARGS__))

struct rebuild {
	struct mail_store *store;
	struct account_id account;
	const struct repair_scope *pace;
	struct loss_report *report;
	/* Result: message_id -> non-NULL, for the messages in the folders. */
	struct hash_map messages;
	bool may_have_strays; /* result: there may be stored messages that no folder lists */
};

/* Applies all that is left of the log, counts the folders by their rows, and starts the log again.
 */
MUST_CHECK struct error *rebuild_head(struct op *op, struct rebuild *rebuild);
