#pragma once

/* One attempt to hand a mail to another server: routes, MX lookup, TLS policy and the SMTP
 * dialogue. This module knows nothing of the queue. An attempt blocks its thread; many threads may
 * make one at once. */

#include "base/setting.h"
#include "wire/dns/dns.h"

struct engine;
struct transport;

/* Where mail from one sender to one recipient goes. */
struct transport_route {
	/* Recipients with equal destinations can share an attempt, and share the concurrency and
	 * rate limits. It is the recipient's domain in lower-case ASCII, followed by a space and
	 * the route unless that is the default; or it names a relay. */
	struct slice destination;
	bool signs;                /* the mail is signed with DKIM */
	bool is_inbound;           /* the route leads to an inner server */
	uint64_t concurrency;      /* 0: the default */
	uint64_t mails_per_minute; /* 0: the default */
};

enum transport_outcome {
	TRANSPORT_DEFERRED,
	TRANSPORT_DELIVERED,
	TRANSPORT_FAILED,
};

struct transport_recipient {
	struct slice address;
	struct slice notify, orcpt; /* the values of the DSN parameters as given; empty: none */

	/* Results, in the operation's arena. Texts are valid UTF-8 without control characters. */
	enum transport_outcome outcome;
	char status[12]; /* RFC 3463, such as "5.1.1" */
	struct slice
		reply; /* the peer's reply with its code, or our explanation; at most 900 bytes */
	bool is_peer_reply;    /* `reply` came from the peer */
	struct slice peer;     /* "mx.example.net[192.0.2.1]:25"; empty if none was tried */
	bool peer_takes_dsn;   /* delivered to a peer that offers DSN, which now sends any report */
	bool may_have_arrived; /* deferred, but the end of the data was sent and no reply was read
				*/
};

struct transport_attempt {
	struct slice sender;       /* empty for <> */
	struct slice ret, envid;   /* the values of the DSN parameters as given; empty: none */
	bool is_utf8;              /* accepted with SMTPUTF8 */
	bool is_binary;            /* accepted with BODY=BINARYMIME */
	bool requires_tls;         /* accepted with REQUIRETLS */
	bool is_retry;             /* an earlier attempt has failed */
	bool is_probe;             /* ends after RCPT; accepted recipients count as delivered */
	int priority;              /* MT-PRIORITY, -9 to 9 */
	struct slice route;        /* a route's name; empty: chosen by the domains */
	struct slice origin;       /* chooses the route if `sender` is empty */
	struct slice added_header; /* whole fields, sent before the content; may be empty */
	struct slice content;
	struct transport_recipient *recipients; /* all with the same destination */
	size_t recipient_count;

	/* Called before the end of the data is sent. If it returns false, the attempt is abandoned,
	 * so that the peer discards the mail, and its recipients are deferred. */
	bool (*may_finish)(void *context);
	/* Called with a name for the first MX host, before it is contacted. If it returns false,
	 * the recipients are deferred without a connection. May be NULL. */
	bool (*may_connect)(void *context, struct slice host);
	void *context;

	/* The following members are results. */
	bool is_destination_down; /* no server completed a greeting, which is not this mail's fault
				   */
	bool is_throttled;        /* a server has answered 421 or 4.7.x, and none took the mail */
	struct slice tls;         /* "none", "opportunistic", "verified", "mta-sts" or "dane" */
};

extern const struct setting transport_settings[];
extern const struct setting old_route_settings[];

/* The route to move.mail_host. */
#define OLD_SERVER_ROUTE "old server"

/* Checks the settings and the files that they name. *ret_setting names the one at fault. */
MUST_CHECK struct error *transport_check(
	struct op *op, bool *ret_has_inbound, const char **ret_setting);

/* `host_name` is sent in EHLO, and identifies this server among a domain's MX hosts. `engine`
 * keeps MTA-STS policies; NULL: only memory does. */
MUST_CHECK struct error *transport_open(struct op *op, struct resolver *resolver,
	struct engine *engine, const char *host_name, struct transport **ret_transport);

/* Makes no lookup and never blocks. `name` is as `route` in an attempt. */
struct transport_route transport_route(struct op *op, struct transport *transport,
	struct slice sender, struct slice recipient, struct slice name);

/* The name of the inbound route for the address's domain, or empty. It lives as long as the
 * transport. */
struct slice transport_inbound_route(
	struct op *op, struct transport *transport, struct slice address);
bool transport_has_inbound(const struct transport *transport);

struct inbound_domain {
	struct slice name;
	const char *route; /* the name of a route that lists the domain */
	/* The name of the route that gets the domain's mail. It is the same pointer as `route` if
	 * both name the same route. */
	const char *first_route;
};

/* Lists the domains of each inbound route, and returns their number. */
size_t transport_inbound_domains(struct arena *arena, const struct transport *transport,
	struct inbound_domain **ret_domains);

/* Every recipient has a result when this returns. */
void transport_send(struct op *op, struct transport *transport, struct transport_attempt *attempt);

/* Closes the cached connections that have been idle for too long. Call it about once a second. */
void transport_close_idle(struct transport *transport);

/* Defers attempts in progress, and later ones, at once. An attempt that has sent the end of its
 * data still waits a few seconds for the reply. */
void transport_cancel(struct transport *transport);

/* No attempt may be in progress. `transport` may be NULL. */
void transport_close(struct transport *transport);
