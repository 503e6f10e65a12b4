#pragma once

/* An SMTP session that is ready for MAIL: greeted, protected and authenticated as required. */

#include "mta/transport/policy.h"
#include "mta/transport/relay_login.h"

struct smtp_peer {
	struct smtp_link *link;
	struct smtp_offer offer;
	const char *tls; /* static text for transport_attempt.tls */
	bool is_verified;
	bool is_broken; /* the session cannot take another command */
	bool is_lost;   /* the connection failed during a transaction */
	bool is_reused;
	uint64_t opened_ns;

	/* The following members belong to the pool. */
	char *key;
	size_t key_length;
	uint64_t idle_since_ns;
	struct smtp_peer *next;
};

struct peer_request {
	const struct tls_policy *policy;
	union smtp_socket_address address;
	struct relay_logins *logins;
	const char *host_name;
	int cancel_fd;

	/* The following members are results. */
	bool was_greeted; /* the host has greeted us, and has not refused the login */
	bool is_ourselves;
	struct host_failure setback; /* set if no session was opened */
};

/* Returns NULL on failure. */
struct smtp_peer *peer_open(struct job *job, struct peer_request *request);

/* Logs and counts that the job's peer is tried again without TLS. */
void peer_count_fallback(const struct job *job, struct slice reason);

/* Never blocks. */
void peer_close(struct smtp_peer *peer);
