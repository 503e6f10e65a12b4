#pragma once

/* Appends the messages of an import or a restore with few requests to the stores. Any thread. */

#include "mail/store/mailbox.h"

/* Has the effect of calling mailbox_append() for each request until one fails. Each message has its
 * own MODSEQ, log row and idempotency key, but many share their reads and one CAS. All requests
 * must name the same account, and none may share content.
 *
 * The first *ret_done messages are durable and have their results, also after an error, which
 * belongs to the next one. No later message is appended, except that it shares the outcome of
 * ERR_UNCERTAIN. A caller that goes on after an error should send the rest singly, because the
 * content of a whole batch is stored before the commit can refuse it. */
MUST_CHECK struct error *mailbox_append_several(struct op *op, struct mail_store *store,
	const struct append_request *requests, size_t count, struct append_result *ret_results,
	size_t *ret_done);
