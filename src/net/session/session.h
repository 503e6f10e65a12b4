#pragma once

/* Sessions connect the reactors to the workers; README.md has the invariants, states and races.
 *
 * A protocol supplies a framer, which cuts bytes into commands on the reactor's thread, and
 * handlers, which run a complete command on a worker's thread and may block. A session runs at most
 * one step at a time, in the order of its commands, so a handler needs no lock for the session's
 * state.
 *
 * Pipelined commands wait in a bounded queue, and reading pauses while it is full. A handler with
 * much output checks session_output_is_full between items and returns STEP_MORE. It is called
 * again, with the same command and op, when the client has read enough. */

#include "base/op.h"
#include "net/session/lane.h"
#include "net/session/spool.h"

struct session;
struct net;

/* ---- Framers: they run on the reactor's thread, and do no I/O ---- */

enum frame_kind {
	FRAME_MORE,     /* incomplete; call again when more input has arrived */
	FRAME_TEXT,     /* `bytes` are part of the command's line */
	FRAME_BODY,     /* `bytes` are part of the open body; opens one if needed */
	FRAME_END_BODY, /* the body is complete; it is empty if none was open */
	FRAME_SAY,      /* send `say`, such as "+ OK\r\n", after all earlier responses */
	FRAME_COMMAND,  /* `bytes` end the line, and the command is complete */
};

enum command_flag {
	/* Framing pauses until this command has been answered: STARTTLS, AUTH, IDLE, DATA. */
	COMMAND_ENDS_PIPELINE = 1 << 0,
	/* The line or a body exceeded a limit. The framer skips the rest, and the handler sends the
	 * protocol's error. */
	COMMAND_TOO_BIG = 1 << 1,
	/* The command takes microseconds and needs only memory, so the thread that framed it or ran
	 * the previous command runs it directly. It must not start TLS. If it turns out to need a
	 * store (op->has_to_wait), the handler returns STEP_MORE and is called again in its
	 * lane. */
	COMMAND_IS_SHORT = 1 << 2,
	/* The client is logging out; see session_is_left. Requires COMMAND_ENDS_PIPELINE. */
	COMMAND_LEAVES = 1 << 3,
	/* This and higher bits are the protocol's own, and are passed to the handler. */
	COMMAND_FLAG_FIRST_FREE = 1 << 8,
};

struct frame {
	enum frame_kind kind;
	size_t taken;       /* how many input bytes are consumed */
	struct slice bytes; /* what is kept; points into the input, or is static */
	struct slice say;   /* FRAME_SAY: static text */
	/* FRAME_COMMAND only: */
	enum lane lane;
	unsigned flags;
	const void *row; /* the command's entry in the protocol's dispatch table */
};

/* ---- Commands ---- */

struct command_body {
	size_t line_offset; /* the position of the body's literal in the line */
	struct spool *spool;
};

struct command {
	struct slice line; /* the text that the framer kept */
	struct command_body *bodies;
	size_t body_count;
	enum lane lane;
	unsigned flags;
	unsigned mode; /* the mode in which it was framed */
	const void *row;
	void *cursor; /* the handler's state across STEP_MORE, in op->arena; NULL at first */
};

enum step {
	STEP_DONE, /* answered; the next command may run */
	/* Call again, when the output has drained or, for a short command, on a thread that may
	 * block. If the client disconnects meanwhile, the handler is not called again, so `closed`
	 * must free whatever the cursor holds outside the arena. */
	STEP_MORE,
	STEP_CLOSE,           /* answered; send what was written, then close */
	STEP_COMPRESS,        /* send what was written, then compress both ways */
	STEP_END_COMPRESSION, /* send what was written, then stop compressing */
	STEP_START_TLS,       /* send what was written, discard the input, then start TLS */
};

typedef enum step (*step_handler)(struct op *op, struct session *session, struct command *command);

/* ---- Protocols ---- */

struct protocol {
	const char *name; /* "imap": in logs and metrics */

	/* Sizes of the framer's state and the session's state. Both start zeroed. */
	size_t framer_size;
	size_t state_size;

	/* Examines the start of `input`, which may be empty, and returns the next frame. `mode` is
	 * 0 for commands, or the value given to session_expect.
	 *
	 * It must make progress: FRAME_TEXT, FRAME_BODY and FRAME_COMMAND consume at least one
	 * byte. FRAME_END_BODY and FRAME_SAY may consume none, but must change the framer's state.
	 * FRAME_MORE with `max_input` bytes unconsumed closes the session.
	 *
	 * A failed bounds check jumps out of it, so it must not lock or allocate. */
	struct frame (*feed)(void *framer, unsigned mode, struct slice input);
	size_t max_input;           /* limit on unconsumed input; a little above the longest line */
	bool spools_when_signed_in; /* bodies are discarded before the login */

	/* A session's first step, before any framing: it writes the greeting. */
	enum step (*greet)(struct op *op, struct session *session);
	enum lane greet_lane;
	/* First step after STEP_START_TLS, in the same lane; NULL: none. */
	enum step (*greet_after_tls)(struct op *op, struct session *session);
	enum lane (*choose_greet_lane)(const void *context); /* NULL: greet_lane. Must not block. */

	/* Runs one complete command. */
	step_handler execute;

	/* Runs after a subscribed key was woken (watch.h). NULL if the protocol subscribes to
	 * none. */
	enum step (*woken)(struct op *op, struct session *session);
	enum lane woken_lane;

	/* The last step, which frees what the state owns. It writes no output. May be NULL. */
	void (*closed)(struct op *op, struct session *session);

	/* Complete lines that the session itself sends before it closes. */
	struct slice say_busy;         /* a connection limit is reached */
	struct slice say_idle;         /* the idle timeout has passed */
	struct slice say_shutdown;     /* the server is stopping */
	struct slice say_disconnected; /* an administrator ended the session; empty: say_shutdown */
	struct slice say_expired;      /* the credential of the login has expired */
	struct slice say_too_big;      /* FRAME_MORE with max_input bytes unconsumed */

	const uint64_t *idle_timeout_ms;         /* after the login */
	const uint64_t *unknown_idle_timeout_ms; /* before the login; NULL: as after it */
};

/* Binds comma-separated `addresses`, such as "127.0.0.1:2143, [::1]:2143", for a protocol. NULL or
 * empty binds nothing. Accepting begins with net_start. session_context returns `context`. */
MUST_CHECK struct error *session_listen(struct op *op, struct net *net,
	const struct protocol *protocol, const char *addresses, bool implicit_tls, void *context);

/* Asks every session to end, and waits until all have or the grace period is over. A session sends
 * say_shutdown and closes once it has no command in progress.
 *
 * The order of a shutdown is net_stop_accepting, sessions_stop, net_stop, lanes_stop: the sessions
 * that net_stop closes still need workers for their last step. */
void sessions_stop(void);

/* ---- For administration; thread-safe ---- */

struct session_info {
	uint64_t number;      /* ascending, unique in this process */
	const char *protocol; /* static */
	const char *peer;     /* in the arena */
	uint64_t begun_us;    /* since 1970 */
	bool is_tls;
	bool is_signed_in;
	struct uuid account, actor; /* valid if is_signed_in */
};

/* Lists the open sessions by number, in the operation's arena. */
void session_list(struct op *op, struct session_info **ret_sessions, size_t *ret_count);

/* Closes a session's connection. A step that is running finishes, but nothing more is sent except
 * say_disconnected. False: there is no such session. */
MUST_CHECK bool session_disconnect(uint64_t number);

/* The same for the account's sessions that began before `before_ns` (monotonic). That includes
 * connections which log in to it only later, because they may be using a credential that was
 * checked before its revocation. True: one is still running a command. */
bool session_disconnect_account(struct uuid account, uint64_t before_ns);

/* For requests that have no session: would session_disconnect_account have ended one that began at
 * this time? */
bool session_account_is_ended(struct uuid account, uint64_t begun_ns);

/* ---- For handlers: call these only from the session's own steps, unless noted ---- */

void *session_state(struct session *session);
void *session_context(const struct session *session);
const struct protocol *session_protocol(const struct session *session);

/* Returns the output buffer. Its contents are sent in order, by the end of the step. */
struct buf *session_output(struct session *session);

/* Sends the output so far, for steps that take long. */
void session_flush(struct session *session);

/* True if the unsent output is above the high-water mark. The handler should then return
 * STEP_MORE. */
bool session_output_is_full(struct session *session);

/* Makes the next command be framed in `mode` (> 0), and run by `handler` on `lane` instead of
 * `execute`. It is for SASL responses, IDLE's DONE and the mail after DATA, and applies to one
 * command. The caller must be a command with COMMAND_ENDS_PIPELINE, or itself an expected one. */
void session_expect(struct session *session, unsigned mode, enum lane lane, step_handler handler);

/* True if the session is ending, because the client has gone or the server is stopping. New work
 * need not be started. Thread-safe. */
bool session_is_gone(struct session *session);

/* True if the client has closed its sending side; that is noticed within about a second. Only
 * writing reveals whether it still reads. If it does not, session_is_gone soon becomes true.
 * Thread-safe. */
bool session_has_hung_up(struct session *session);

enum client_presence {
	CLIENT_PRESENT,
	CLIENT_CLOSED,            /* it closed its sending side after the running command */
	CLIENT_CLOSED_AFTER_MORE, /* it sent further commands before closing, as a script does */
};

/* Asks the socket, so it is current but costs a system call. Thread-safe. */
enum client_presence session_presence(struct session *session);

/* True if the client has sent its logout at least a second after its previous command. It has then
 * stopped waiting for that command. A logout that was pipelined with it still expects the response.
 * Thread-safe. */
bool session_is_left(struct session *session);

/* The server's host name. */
const char *session_server_name(void);

/* The client's address, such as "192.0.2.1". The string lives as long as the session. */
const char *session_peer(const struct session *session);
/* As peer_follow_web_server. It does nothing after a login. */
void session_follow_web_server(struct session *session, struct slice client, struct slice secret);
bool session_is_loopback(const struct session *session);
bool session_is_tls(const struct session *session);
bool session_is_compressed(const struct session *session);

/* True if STARTTLS can be offered: there is a certificate, and neither TLS nor compression is
 * active. */
bool session_can_start_tls(const struct session *session);

/* "TLSv1.3", "TLS_AES_256_GCM_SHA384"; NULL without TLS. */
const char *session_tls_version(const struct session *session);
const char *session_tls_cipher(const struct session *session);

/* tls-exporter channel binding (RFC 9266): 32 bytes, or empty when there is none. */
struct slice session_channel_binding(const struct session *session);

/* Marks the session as logged in. False: the account has too many connections, and the session
 * stays logged out. The name, as the client gave it, and the mechanism are logged. */
MUST_CHECK bool session_sign_in(struct session *session, struct uuid account,
	struct slice user_name, struct slice mechanism);
/* Before session_sign_in: the account that has authenticated, which may act for another user.
 * session_disconnect_account ends the session for either account. The journal records the two
 * names with each change that the session makes. The session ends between two commands once its
 * credential has expired; an `expires_us` of 0 means never. */
void session_set_actor(struct session *session, struct uuid actor, struct slice login,
	struct slice credential_name, uint64_t expires_us);
/* Logs the session out, so that it can log in again. */
void session_sign_out(struct session *session);
bool session_is_signed_in(const struct session *session);

/* Logs a failed login, and delays this step's response. The delay grows with the failures of the
 * session and of its address. False: there were too many, so return STEP_CLOSE. */
MUST_CHECK bool session_auth_failed(struct session *session, struct slice user_name);
void session_auth_succeeded(struct session *session);

/* Charges the next steps of a session without a login to the lane shares of this account and
 * tenant. A nil account and tenant 0 end that. */
void session_work_for(struct session *session, struct uuid account, uint64_t tenant);

/* Before session_sign_in: the account's tenant, as a key of base/fair_share.h. */
void session_set_tenant(struct session *session, uint64_t tenant);
/* The tenant of the login, or else the one that the session works for. */
uint64_t session_tenant(const struct session *session);
