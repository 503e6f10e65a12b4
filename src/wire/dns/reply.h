#pragma once

/* Encodes and decodes the DNS child's reply to one lookup. Pure functions. */

#include "base/buf.h"
#include "wire/dns/dns.h"

enum dns_outcome {
	DNS_NAME_EXISTS,
	DNS_NO_SUCH_NAME,
	DNS_IS_BOGUS,
	DNS_HAS_FAILED,
	DNS_CHILD_HAS_FAILED, /* the server makes this reply itself when the child has failed */
};

struct dns_reply {
	uint64_t id;
	enum dns_outcome outcome;
	bool is_secure;
	bool has_signatures; /* in the answer section */
	uint32_t ttl;
	/* After a failure, the reason. Otherwise the last CNAME's data, if there is one. */
	struct slice detail;
	struct slice records; /* each one's data, written by buf_slice() */
};

struct slice dns_reply_encode(struct arena *arena, const struct dns_reply *reply);

/* False if it is malformed. The reply points into the message. */
bool dns_reply_decode(struct slice message, struct dns_reply *ret_reply);

/* Returns ERR_UNAVAILABLE if the lookup has failed or its answer is bogus, and ERR_INTERNAL if the
 * child has failed. */
MUST_CHECK struct error *dns_reply_error(struct op *op, const struct dns_reply *reply);

/* Copies the answer of a reply that has no error. ERR_UNAVAILABLE: a record is malformed. */
MUST_CHECK struct error *dns_reply_answer(struct op *op, const struct dns_reply *reply,
	struct slice name, enum dns_type type, struct dns_answer *ret_answer);
