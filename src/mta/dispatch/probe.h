#pragma once

/* Asks the old server or an inner one at RCPT whether it takes mail for an address, so that unknown
 * recipients are refused and not bounced. Any thread. */

#include "users/directory/account.h"
#include "mta/transport/transport.h"

struct prober;

struct prober *prober_new(struct accounts *accounts, struct transport *transport);
void prober_free(struct prober *prober);

/* Probes an address for the checks of a move. ERR_UNAVAILABLE: move.mail_host does not answer.
 * ERR_DENIED: that host refuses the address for a reason other than a full mailbox. */
MUST_CHECK struct error *prober_check(struct op *op, void *prober, struct slice address);

/* Implements delivery_service.ask_old_server. If the old server does not answer, mail for a user
 * who is known here is accepted, and other mail is deferred. */
MUST_CHECK struct error *prober_ask(
	struct op *op, void *prober, struct slice address, struct slice *ret_refusal);

/* Implements delivery_service.ask_inner_server. ERR_UNAVAILABLE: the inner server does not answer,
 * or refuses this server. */
MUST_CHECK struct error *prober_ask_inner(
	struct op *op, void *prober, struct slice address, struct slice *ret_refusal);
