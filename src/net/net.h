#pragma once

/* Client connections: listeners, reactors, TLS and connection limits. The layer above supplies
 * callbacks that handle the bytes. */

#include "base/op.h"
#include "base/setting.h"

struct net;
struct connection;

/* All callbacks run on the connection's reactor thread. After `closed`, the connection must not be
 * used. */
struct net_events {
	void (*opened)(struct connection *connection, void *argument);
	void (*secured)(struct connection *connection);  /* the TLS handshake is complete */
	void (*readable)(struct connection *connection); /* new input is in the buffer */
	/* The output has drained to the low-water mark. */
	void (*written)(struct connection *connection);
	void (*ended)(struct connection *connection);                 /* no more input will come */
	void (*tick)(struct connection *connection, uint64_t now_ns); /* about once a second */
	void (*closed)(struct connection *connection);
	struct slice say_busy;    /* sent to a client over a limit, unless it expects TLS */
	bool is_web;              /* the server starts even if its port is taken */
	bool is_asked_by_proxies; /* load balancers may connect without a PROXY header */
};

extern const struct setting net_settings[];

/* The server's name in greetings and trace fields. */
const char *net_server_name(void);
uint64_t net_max_connections(void);

/* Loads the certificates. It binds and starts nothing. */
MUST_CHECK struct error *net_new(struct op *op, struct net **ret_net);

/* Checks that the configured certificates can be served, without creating any, and otherwise fails
 * with ERR_INVALID. *ret_end_us is as from net_certificate_end_us(). */
MUST_CHECK struct error *net_check_certificates(struct op *op, uint64_t *ret_end_us);

/* Checks the cipher and client certificate settings. The message begins with "setting: ". */
MUST_CHECK struct error *net_check_tls_policy(struct op *op);

/* Returns the files that tls.self_sign has created in this process. */
size_t net_made_files(const char *ret_files[static 2]);

/* Binds "127.0.0.1:2525, [::1]:2525, unix:/run/lmtp". NULL or empty binds nothing. Before
 * net_start. `events` and `argument` outlive the net. */
MUST_CHECK struct error *net_listen(struct op *op, struct net *net, const char *addresses,
	bool implicit_tls, const struct net_events *events, void *argument);

/* The owner and mode of Unix sockets that net_listen creates from now on. */
struct unix_access;
void net_set_unix_access(struct net *net, const struct unix_access *access);

/* Whether the listeners that net_listen creates from now on obey net_refuse_logins. */
void net_set_for_logins(struct net *net, bool is_for_logins);

/* Makes those listeners refuse connections, or accept them again. They keep their ports, which
 * could not be bound again without root. Between net_start and net_stop_accepting; after a failure,
 * repeat the call. */
MUST_CHECK struct error *net_refuse_logins(struct op *op, struct net *net, bool refuses);

/* Validates a value of net.proxies; fails with ERR_INVALID. */
MUST_CHECK struct error *net_check_proxies(struct op *op, const char *proxies);

/* Can other machines reach any of these listen addresses? */
bool net_reaches_out(struct op *op, const char *addresses);

/* Returns the port of the last bound listener, for callers that bound port 0. */
uint16_t net_last_port(const struct net *net);

/* Starts the reactors, and with them accepting. */
void net_start(struct net *net);

/* Reloads the certificates, and keeps the old ones on failure. Thread-safe. */
MUST_CHECK struct error *net_reload_certificates(struct op *op, struct net *net);
bool net_has_certificate(struct net *net);

/* Returns the earliest expiry among the certificates that should have been renewed by now, in
 * microseconds since 1970, or 0 without one. Thread-safe. */
uint64_t net_certificate_end_us(struct net *net);

/* Closes the listeners, and returns once no further connection can open. */
void net_stop_accepting(struct net *net);

/* Closes the remaining connections, and joins the reactors. */
void net_stop(struct net *net);
void net_free(struct net *net);
