#pragma once

/* Gives each client connection to a library that does its own I/O, as one end of a socket pair. The
 * relay applies TLS and the connection limits, so the library sees plain bytes. */

#include "base/hash_map.h"
#include "base/sync.h"
#include "net/net.h"
#include "net/peer.h"

struct relay {
	/* Takes ownership of the descriptor for a new client. If it returns false, the client is
	 * closed. Called on a reactor's thread. */
	bool (*take)(void *context, int fd, const struct peer_address *peer);
	void *context;
	bool is_behind_proxies; /* net.proxies applies */

	struct mutex lock;
	struct hash_map streams; /* under lock: by the descriptor that `take` was given */
	size_t unfinished;       /* under lock: streams that may have more to send */
	struct condition finished;
};

void relay_init(struct relay *relay);

/* Call it only after the relay's struct net has been freed. */
void relay_done(struct relay *relay);

/* As net_listen; `relay` outlives the net. */
MUST_CHECK struct error *relay_listen(struct op *op, struct net *net, const char *addresses,
	bool implicit_tls, struct relay *relay);

/* After all descriptors are closed: waits until what was written to them has been sent, or until
 * the deadline. Not on a reactor's thread. */
void relay_drain(struct relay *relay, uint64_t deadline_ns);

/* Takes over a client's connection from the relay. */
struct relay_successor {
	/* Called once, on the reactor's thread. `connection` is NULL if the client has gone;
	 * otherwise the callee must call connection_set_events. */
	void (*take)(void *context, struct connection *connection);
	void *context;
};

/* The next two functions are for the owner of a descriptor from `take`, while it is open. Any
 * thread may call them. */

/* False also if the client has gone. */
bool relay_is_tls(struct relay *relay, int fd);

/* When the descriptor is closed, the connection goes to the successor instead of being closed.
 * False: the client has gone, and the successor is not called. */
MUST_CHECK bool relay_hand_over(struct relay *relay, int fd, struct relay_successor successor);
