#pragma once

/* Sending: the queue, with the carrier that takes its mail to other servers and to local mailboxes,
 * and that reports to senders. */

#include "mta/local/deliver.h"
#include "mta/mailauth/signer.h"
#include "wire/dns/dns.h"

struct outbound;
struct rules;

struct outbound_options {
	struct mail_store *store;
	struct accounts *accounts;
	struct filters *filters;
	struct resolver *resolver;
	struct dkim_signer *signer;
	struct rules *rules;       /* may be NULL */
	struct sent_counter *sent; /* may be NULL */
	const char *server_name;
	/* Each flag is set if a webhook or a listener subscribes to the event of that name. */
	bool tells_relayed, tells_delayed, tells_bounced;
	bool is_local_only; /* deliver only to local mailboxes, and send no reports */
};

/* Borrows everything in `options`. The queue can be inspected at once, but takes and sends mail
 * only after outbound_start. */
MUST_CHECK struct error *outbound_open(
	struct op *op, const struct outbound_options *options, struct outbound **ret_outbound);
struct queue *outbound_queue(struct outbound *outbound);
struct prober *outbound_prober(struct outbound *outbound);
bool outbound_has_inbound_route(const struct outbound *outbound);
/* Appends the health findings of the inbound routes and the queue, as slices. */
MUST_CHECK struct error *outbound_find_faults(
	struct op *op, struct outbound *outbound, struct buf *findings);
void outbound_start(struct outbound *outbound);

/* Ends the attempts in progress, and cancels the resolver too. No thread may add mail during or
 * after the call. `outbound` may be NULL. */
void outbound_close(struct outbound *outbound);
