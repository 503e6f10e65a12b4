#pragma once

/* The server's parts for mail to and from other servers: the resolver, the DKIM signer, the
 * queue with its carrier, and delivery with its Sieve scripts. */

#include "mta/limits/counter.h"
#include "mta/local/deliver.h"
#include "mta/dispatch/outbound.h"
#include "mta/rules/rules.h"
#include "programs/runtime/storage.h"

struct sending {
	struct resolver *resolver;
	struct dkim_signer *signer;
	struct scanners *scanners;
	struct rules *rules;
	struct outbound *outbound;
	struct filters *filters;          /* NULL with the pop3-multi-dc preset */
	struct delivery_service delivery; /* for the front ends and the outbox */
	bool keeps_local_mail; /* the queue takes mail for accounts whose home is unreachable */
};

/* ERR_INVALID: *ret_setting is the one at fault. */
MUST_CHECK struct error *sending_check(struct op *op, const char **ret_setting);

/* Opens the components, and puts a restored queue on hold. Call sending_close() after a failure
 * too. */
MUST_CHECK struct error *sending_open(struct op *op, const struct storage *storage,
	const char *server_name, struct sending *sending);

/* Reads the administrator's Sieve scripts again. */
MUST_CHECK struct error *sending_reload(struct op *op, struct sending *sending);

/* Does nothing unless outbound.enabled or `keeps_local_mail` is set. */
void sending_start(struct sending *sending);

/* Returns a health finding if port 25 is public and smtp.mx_checks is off, or NULL. */
const char *sending_find_exposure(struct op *op);

/* Appends the health findings about sending to `findings`, which is an array of slices. */
void sending_find_faults(struct op *op, struct sending *sending, struct buf *findings);

/* Call this after the front ends have stopped, and before the storage closes. */
void sending_close(struct sending *sending);

/* A note if port 25 is public, and has neither a filter nor a gateway; otherwise NULL. It is no
 * finding, because rules may be all that the operator wants. */
const char *sending_describe_filtering(struct op *op, const struct rules *rules);
