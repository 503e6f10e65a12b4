#pragma once

/* A connection that receives changes. After the HTTP server has authenticated its request, it
 * becomes a session like one in IMAP's IDLE: it watches accounts, and it ends when the user's
 * sessions are ended. */

#include "front/jmap/jmap.h"
#include "net/session/handover.h"

/* An idle connection gets a keepalive this often, so that a dead client is noticed. */
#define PUSH_KEEPALIVE_S 240

/* The context of the session, on the heap. */
struct push_stream {
	const struct protocol *protocol;
	const struct jmap_service *service;
	struct jmap_user user;
	uint64_t begun_ns;   /* before the login was checked */
	uint64_t expires_us; /* when the login expires; 0: never */
	const char *mechanism;
	char *head; /* the HTTP response's status line and headers, without the empty line */

	json_t *types; /* NULL: all */
	json_t *known; /* the states that the client has; NULL: not read yet */
	char *resumed; /* the push state that the client gave; NULL: none */
	struct account_id *watched;
	size_t watched_count;
	uint64_t read_ns; /* when the states of all accounts were last read */
	bool has_failed;  /* the last read of the states failed */
	uint64_t sent_ns; /* when the last event or keepalive was written */

	/* The following members are for EventSource. */
	uint64_t ping_s; /* 0: no pings */
	bool closes_after_state;
};

/* Copies the user. */
struct push_stream *push_stream_new(const struct protocol *protocol,
	const struct jmap_service *service, const struct jmap_user *user);
void push_stream_free(struct push_stream *stream);

/* The callback for struct relay_successor. It takes over `context`, which is the stream. */
void push_stream_adopt(void *context, struct connection *connection);

extern const struct protocol push_events_protocol;          /* with chunked framing */
extern const struct protocol push_events_http_1_0_protocol; /* ends with the connection */
extern const struct protocol push_websocket_protocol;

/* ---- For the steps of these protocols ---- */

extern const uint64_t push_idle_timeout_ms;

/* Returns false, after writing the response, if the user has too many connections. */
MUST_CHECK bool push_stream_sign_in(struct session *session);

/* Writes the head of the response. */
void push_stream_begin(struct session *session);

/* Watches the user's accounts. Returns the StateChange that the client lacks, or NULL; the caller
 * must release it. *ret_state names all states that the client has afterwards. */
json_t *push_stream_poll(struct op *op, struct session *session, const char **ret_state);

/* Stops watching, and forgets the states. */
void push_stream_reset(struct session *session);

/* Has nothing been sent for `seconds`? */
bool push_stream_is_quiet(const struct push_stream *stream, uint64_t seconds);

/* Sets the next wake-up to at most `seconds` after the last write. */
void push_stream_sleep(struct session *session, uint64_t seconds);

bool push_stream_has_expired(const struct push_stream *stream);

/* The last step of a session. */
void push_stream_closed(struct op *op, struct session *session);
