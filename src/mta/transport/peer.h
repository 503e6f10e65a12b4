#pragma once

/* An SMTP session that is ready for MAIL: greeted, protected and authenticated as required. */

#include "mta/transport/policy.h"

struct smtp_peer {
	struct smtp_link *link;
	struct smtp_offer offer;
	const char *tls; /* static text for transport_attempt.tls */
	bool is_verified;
	bool is_broken; /* it is in no state for another command */
	bool is_reused;
	uint64_t opened_ns;

	/* The pool's. */
	char *key;
	size_t key_length;
	uint64_t idle_since_ns;
	struct smtp_peer *next;
};

struct peer_request {
	const struct tls_policy *policy;
	union smtp_socket_address address;
	SSL_CTX *tls_context;
	const char *host_name;
	int cancel_fd;

	/* Results. */
	bool was_greeted;
	bool is_ourselves;
	struct setback setback; /* if there is no session */
};

MUST_CHECK struct error *peer_tls_context_new(struct op *op, SSL_CTX **ret_context);

/* NULL on failure. */
struct smtp_peer *peer_open(struct job *job, struct peer_request *request);

/* Never blocks. */
void peer_close(struct smtp_peer *peer);
