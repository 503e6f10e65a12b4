#pragma once

/* An authenticated connection to another IMAP server. One thread may use it at a time. */

#include "base/op.h"
#include "wire/imap/response.h"

enum imap_security {
	IMAP_TLS,      /* implicit TLS */
	IMAP_STARTTLS, /* TLS is required before the login */
	IMAP_CLEAR,    /* the password is sent unencrypted */
};

/* What a server has said about an account that is over a limit of commands, bytes or connections.
 */
struct imap_throttle {
	bool is_hit;       /* the client sets it, and its caller clears it */
	uint64_t wait_ms;  /* as the server suggests; 0: it does not */
	bool caller_waits; /* the client returns instead of waiting for more than a moment */
};

struct imap_client_config {
	const char *host;
	uint16_t port;
	enum imap_security security;
	const char *ca_pem; /* certificates to trust; NULL: the system's */
	const char *user;
	const char *act_as; /* authorization identity (RFC 4616); NULL: the user */
	const char *password;
	bool is_oauth;                  /* the password is an access token for XOAUTH2 */
	uint64_t connect_ms;            /* timeout for connecting and logging in */
	uint64_t idle_ms;               /* maximum time without any traffic */
	size_t literal_bytes;           /* limit on the literals of one response */
	struct imap_throttle *throttle; /* not NULL */
	/* Polled during transfers and waits. If it returns false, the call fails with
	 * ERR_CANCELLED. */
	bool (*goes_on)(void *context);
	void *context;
};

struct imap_client;

/* Connects and logs in. `config` must outlive the client. Returns ERR_UNAVAILABLE if the server
 * cannot be reached now; ERR_DENIED for a rejected login, an untrusted certificate or missing
 * STARTTLS; and ERR_INVALID if it is not an IMAP server. */
MUST_CHECK struct error *imap_client_open(
	struct op *op, const struct imap_client_config *config, struct imap_client **ret_client);

/* Accepts NULL. */
void imap_client_close(struct imap_client *client);

/* Called for each untagged response to a command, and for its tagged OK (except in a pipeline). The
 * response is valid only during the call. Returning an error makes the connection unusable. */
typedef struct error *(*imap_visitor)(
	struct op *op, void *context, const struct imap_response *response);

/* Sends one command, given without tag and line end, and reads until its tagged response.
 *
 * The connection stays usable after ERR_NOT_FOUND (NO or BAD), and after ERR_UNAVAILABLE if
 * imap_client_was_put_off() is true. It is unusable after any other error: ERR_UNAVAILABLE for a
 * disconnect or timeout, ERR_INVALID for a malformed response, ERR_LIMIT for an oversized
 * message. */
MUST_CHECK struct error *imap_client_command(struct op *op, struct imap_client *client,
	struct slice command, imap_visitor visit, void *context);

/* Like imap_client_command(), for an APPEND. A message of at most `at_once` bytes is sent as a
 * non-synchronizing literal (RFC 7888). After ERR_UNAVAILABLE the message may have been stored,
 * unless imap_client_was_put_off() is true. */
MUST_CHECK struct error *imap_client_append(struct op *op, struct imap_client *client,
	struct slice command, struct slice message, size_t at_once, imap_visitor visit,
	void *context);

/* Returns true if the server refused the last command with a temporary failure. A server may repeat
 * that failure indefinitely. */
bool imap_client_was_put_off(const struct imap_client *client);

/* Has the server closed the connection, with or without BYE, and not because of a limit? */
bool imap_client_was_ended(const struct imap_client *client);

/* Did the server stop answering? The connection is then unusable. */
bool imap_client_has_timed_out(const struct imap_client *client);

/* Sends the commands at once, and reads to the end of all. They must not depend on each other, and
 * must be few enough to fit the socket's buffers. A refusal is no error, but false in `ret_are_ok`.
 */
MUST_CHECK struct error *imap_client_pipeline(struct op *op, struct imap_client *client,
	const struct slice *commands, size_t count, imap_visitor visit, void *context,
	bool *ret_are_ok);

/* Was the greeting that of a Holdfast server? Accepts NULL. */
bool imap_client_is_at_holdfast(const struct imap_client *client);

/* Was the greeting that of Microsoft Exchange? Accepts NULL. */
bool imap_client_is_at_exchange(const struct imap_client *client);
