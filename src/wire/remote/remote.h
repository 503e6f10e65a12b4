#pragma once

/* A logged-in connection to another server. Calls block until a timeout or the operation's
 * deadline. One thread at a time. */

#include <openssl/ssl.h>

#include "wire/remote/parse.h"

struct remote;

/* What a server has said against a login. */
struct remote_refusal {
	const char *reason; /* as login_reason gives it; NULL: the server has not refused */
	bool is_outage;     /* the server cannot check any login at present */
};

struct remote_login {
	struct remote_address address;
	SSL_CTX *trust; /* from remote_trust_new; unused without TLS */
	struct slice user, password;
	struct slice act_as;            /* empty: the user's own mail */
	const char *client_address;     /* told to a server that asks for it; may be NULL */
	uint64_t timeout_ms;            /* for connecting, and for each read */
	struct remote_refusal *refusal; /* result; may be NULL */
};

/* Creates a TLS context that trusts the CAs in `ca_pem`, or the system's if that is empty. The
 * caller frees it with SSL_CTX_free. */
MUST_CHECK struct error *remote_trust_new(struct op *op, struct slice ca_pem, SSL_CTX **ret_trust);

/* Connects and logs in. Returns ERR_DENIED if the server rejects the credentials, and
 * ERR_UNAVAILABLE for any other failure, including an untrusted certificate. */
MUST_CHECK struct error *remote_open(
	struct op *op, const struct remote_login *login, struct remote **ret_remote);

/* Sends no QUIT, so a POP3 server changes nothing. Accepts NULL. */
void remote_close(struct remote *remote);

/* Returns the capabilities that an IMAP server has after the login. */
struct slice remote_capabilities(const struct remote *remote);

/* Frees `remote`, and leaves its socket and TLS state to the caller. *ret_unread, in the arena, has
 * been received after the login's reply. */
int remote_detach(
	struct arena *arena, struct remote *remote, SSL **ret_ssl, struct slice *ret_unread);

/* Sends a line, and adds its line end. The line may be buffered until the next read. */
MUST_CHECK struct error *remote_send(struct op *op, struct remote *remote, const char *format, ...)
	PRINTF_LIKE(3, 4);

/* Reads a line without its line end. The line is valid until the next read. */
MUST_CHECK struct error *remote_read_line(
	struct op *op, struct remote *remote, struct slice *ret_line);

/* Reads a ManageSieve line and its literal into the operation's arena. */
MUST_CHECK struct error *remote_read_sieve(
	struct op *op, struct remote *remote, struct sieve_line *ret_line);

/* The text as a quoted string of IMAP and ManageSieve. */
const char *remote_quote(struct arena *arena, struct slice text);
