#pragma once

/* Asks the old server or an inner one at RCPT whether it takes mail for an address, so that unknown
 * recipients are refused and not bounced. Any thread. */

#include "users/directory/account.h"
#include "mta/transport/transport.h"

struct prober;

struct prober *prober_new(struct accounts *accounts, struct transport *transport);
void prober_free(struct prober *prober);

/* For the checks of a move. ERR_UNAVAILABLE: move.mail_host does not answer. ERR_DENIED: it refuses
 * this address for another reason than a full mailbox. */
MUST_CHECK struct error *prober_check(struct op *op, void *prober, struct slice address);

/* For delivery_service.ask_old_server. Without an answer, mail for a user who is known here is
 * accepted, and any other is deferred. */
MUST_CHECK struct error *prober_ask(
	struct op *op, void *prober, struct slice address, struct slice *ret_refusal);

/* For delivery_service.ask_inner_server. ERR_UNAVAILABLE: it does not answer, or refuses this
 * server. */
MUST_CHECK struct error *prober_ask_inner(
	struct op *op, void *prober, struct slice address, struct slice *ret_refusal);
