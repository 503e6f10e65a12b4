#pragma once

/* Counts the recipients of each login against its daily limit. Without a limit, nothing is counted.
 * Any thread. */

#include "users/directory/account.h"

struct sent_counter;

/* Strangers can cause notifications and forwards, so those are counted apart and cannot use up the
 * user's own limit. */
enum sent_kind {
	SENT_OWN,       /* what the user submits, and the user's forwards of that */
	SENT_NOTIFIED,  /* by Sieve's notify */
	SENT_FORWARDED, /* other people's mail */
	SENT_KIND_COUNT,
};

struct sent_counter *sent_counter_new(struct accounts *accounts);
void sent_counter_free(struct sent_counter *counter); /* may be NULL */

/* *ret_refusal is an SMTP reply if `recipients` more would exceed the limit, and empty otherwise.
 * sent_counter_charge() also counts the recipients if they fit. */
MUST_CHECK struct error *sent_counter_check(struct op *op, struct sent_counter *counter,
	struct account_id account, uint64_t recipients, struct slice *ret_refusal);
MUST_CHECK struct error *sent_counter_charge(struct op *op, struct sent_counter *counter,
	struct account_id account, enum sent_kind kind, uint64_t recipients,
	struct slice *ret_refusal);

/* Takes back the charge for recipients whose mail was not accepted. */
void sent_counter_refund(struct op *op, struct sent_counter *counter, struct account_id account,
	enum sent_kind kind, uint64_t recipients);

/* What a mail has taken from a tenant's daily limit of outside recipients. */
struct tenant_charge {
	struct account_id id;
	uint64_t recipients;
};

/* Like sent_counter_charge, and adds to *inout_charge. */
MUST_CHECK struct error *sent_counter_charge_tenant(struct op *op, struct sent_counter *counter,
	struct slice tenant, uint64_t recipients, struct tenant_charge *inout_charge,
	struct slice *ret_refusal);
void sent_counter_refund_tenant(
	struct op *op, struct sent_counter *counter, struct tenant_charge charge);
MUST_CHECK struct error *sent_counter_read_tenant(
	struct op *op, struct sent_counter *counter, struct uuid id, uint64_t *ret_recipients);

/* Today's recipients on all nodes. */
MUST_CHECK struct error *sent_counter_read(struct op *op, struct sent_counter *counter,
	struct account_id account, uint64_t ret_recipients[static SENT_KIND_COUNT]);

/* Names the tenant's logins that this node has refused within the last hour; NULL if there are
 * none. The operator is the tenant with the empty name. */
const char *sent_counter_finding(
	struct arena *arena, struct sent_counter *counter, struct slice tenant);
