#pragma once

/* The state of an attempt for one destination: the mail as it goes on the wire, and the results. */

#include "mta/transport/routes.h"
#include "mta/transport/transport.h"
#include "wire/smtp/data.h"

/* Why a host did not take the mail. */
struct host_failure {
	char status[SMTP_STATUS_SIZE];
	struct slice text;
	bool is_peer_reply;
};

enum recipient_state {
	RECIPIENT_WAITING,   /* waits for a transaction with this host */
	RECIPIENT_ACCEPTED,  /* accepted in the current transaction */
	RECIPIENT_OVERFLOW,  /* waits for the next transaction, because this one is full */
	RECIPIENT_POSTPONED, /* waits for the next host */
	RECIPIENT_SETTLED,
};

struct job_recipient {
	struct transport_recipient *result;
	struct slice path; /* quoted as needed, with the domain in ASCII */
	enum recipient_state state;
	bool was_deferred[2]; /* [0]: over IPv4; [1]: over IPv6 */
};

struct job {
	struct op *op;
	struct transport_attempt *attempt;
	const struct route *route;
	struct slice domain; /* of the first recipient */
	struct slice sender; /* like a recipient's path */
	struct job_recipient *recipients;
	size_t count;

	struct smtp_data_traits header_traits, content_traits;
	bool needs_utf8;   /* the sender or the header requires SMTPUTF8 */
	bool requires_tls; /* REQUIRETLS, unless the mail is a bounce */
	bool waives_tls;   /* TLS-Required: No */

	struct slice peer; /* the host that is being tried */
	bool is_ipv6;      /* that host is tried over IPv6 */
	bool is_abandoned; /* no further host is tried */
};

/* Examines the mail, and fails the recipients that cannot be written in a command. */
void job_prepare(struct job *job);

/* The domain of an address in lower-case ASCII, or its address literal. Empty if it is invalid. */
struct slice job_domain_of(struct arena *arena, struct slice address);

struct host_failure setback_of(struct op *op, const char *status, const char *format, ...)
	PRINTF_LIKE(3, 4);
struct host_failure setback_of_reply(struct op *op, const struct smtp_response *response);

/* Records the result, whose outcome follows from the status. Success and a permanent failure settle
 * the recipient; a temporary failure postpones it. */
void job_record(
	struct job *job, struct job_recipient *recipient, const struct host_failure *result);

/* Like job_record(), for every recipient in `state`. */
void job_record_all(struct job *job, enum recipient_state state, const struct host_failure *result);

/* Returns the number of recipients that were in state `from`. */
size_t job_move(struct job *job, enum recipient_state from, enum recipient_state to);

static inline size_t job_count(struct job *job, enum recipient_state state)
{
	return job_move(job, state, state);
}
