#pragma once

/* A scripted CQL server for tests. It listens on one port of 127.0.0.1 and the following addresses,
 * with one thread. It handles connection startup, cluster membership queries and PREPARE itself. A
 * script decides what happens to each other request, in order of arrival. */

#include "base/buf.h"
#include "base/sync.h"

#define FAKE_HOSTS_MAX 3

enum fake_action {
	FAKE_VOID,         /* a result without rows; the default after the script ends */
	FAKE_ECHO,         /* a row with the request's first value, or its text */
	FAKE_ERROR,        /* an error with the step's body */
	FAKE_UNPREPARED,   /* an Unprepared error */
	FAKE_SILENCE,      /* never responds */
	FAKE_LATE,         /* the echo, after late_ms */
	FAKE_CLOSE,        /* closes the connection without responding */
	FAKE_HALF_FRAME,   /* sends half a frame and closes */
	FAKE_WRONG_STREAM, /* responds on the wrong stream */
	FAKE_GARBAGE,      /* sends bytes that are not a frame */
	FAKE_LYING_ROWS,   /* a result that breaks the protocol */
	FAKE_STOP_READING, /* does not respond, and stops reading the connection */
	FAKE_WARNING,      /* the answer without rows, with the step's body as a warning */
};

struct fake_step {
	enum fake_action action;
	struct slice body; /* the body for FAKE_ERROR and FAKE_WARNING */
};

struct fake_options {
	size_t hosts;
	uint8_t version; /* the highest protocol version; 0: 5 */
	bool compression;
	const char *user, *password; /* NULL: no authentication */
	bool late_login;             /* after late_ms */
	uint32_t late_ms;            /* 0: 300 */
	const char *datacenter;      /* NULL: "here" */
	bool refuse_keyspace;
	const char *login_error; /* every login fails with this message and the code for a wrong
				    password */
	bool requires_tls;       /* closes a connection at its first request */
};

struct fake_counts {
	unsigned connections, prepares, requests, learned; /* learned: reads of system.local */
	unsigned by_host[FAKE_HOSTS_MAX];                  /* requests */
	unsigned open;                                     /* connections */
};

struct fake_server;

struct fake_server *fake_server_start(const struct fake_options *options);
void fake_server_stop(struct fake_server *server);
uint16_t fake_server_port(const struct fake_server *server);

/* Sets the actions for the next requests, replacing the previous script. */
void fake_server_script(struct fake_server *server, const struct fake_step *steps, size_t count);

/* Sets the action for requests after the end of the script. */
void fake_server_always(struct fake_server *server, enum fake_action action);

/* Takes a host down by closing its listener and connections, or brings it up again. */
void fake_server_set_host(struct fake_server *server, size_t host, bool up);

/* Puts another machine at a host's address: it has a new host ID, and is a peer of the hosts with
 * the same `cluster` number (0 at the start). Connections that are open stay open. */
void fake_server_replace_host(struct fake_server *server, size_t host, unsigned cluster);

/* Stops responding to all requests, including heartbeats. */
void fake_server_set_deaf(struct fake_server *server, bool deaf);

/* Closes those connections that registered for events. */
void fake_server_close_control(struct fake_server *server);

/* Sends an event to every connection that registered for events. */
void fake_server_send_event(struct fake_server *server, struct slice body);

struct fake_counts fake_server_counts(struct fake_server *server);
