#pragma once

/* Private to net/session. The members of struct session are grouped by their owner. README.md has
 * the rules and the lock order. */

#include "base/buf.h"
#include "base/setting.h"
#include "base/sync.h"
#include "net/connection.h"
#include "net/session/handover.h"
#include "net/session/session.h"

struct session_config {
	uint64_t lane_threads[LANE_COUNT];
	const char *spool_directory;
	uint64_t pipeline_commands, pipeline_bytes;
	uint64_t output_high_bytes;
	uint64_t commands_per_second;
	uint64_t command_deadline_ms, shutdown_grace_ms;
	uint64_t connections_per_account;
	uint64_t auth_delay_ms, auth_delay_max_ms, auth_failures;
};
extern struct session_config session_config;

/* A command that is being framed, is queued, or is running. */
struct queued {
	struct queued *next;
	struct command command;
	struct buf line;
	struct spool *open_body;
	size_t bytes; /* counted against the pipeline's limit */
	step_handler handler;
	struct op op;
	bool begun;        /* op is initialised */
	bool has_output;   /* under the session's lock: a part of its response was handed over */
	bool may_not_wait; /* its next step runs on a thread that must not block */
};

struct chunk {
	struct chunk *next;
	char *bytes;
	size_t len;
};

struct watch;

struct session {
	const struct protocol *protocol;
	void *context;
	struct reactor *reactor;
	struct net *net;
	struct peer_address peer, local;
	unsigned references;
	uint64_t number;
	uint64_t begun_us; /* for display */
	uint64_t begun_ns; /* monotonic, for revocations */
	int descriptor;    /* valid until `gone` is set */

	/* Owned by the reactor's thread. */
	struct connection *connection; /* NULL once closed */
	void *framer;
	struct queued *framing;
	struct slice say; /* sent once all earlier commands are answered */
	bool input_ended;
	bool knows_revocation;
	uint64_t last_active_ns;
	uint64_t second_began_ns;
	uint64_t commands_this_second;
	uint64_t last_command_ns; /* when the last command was complete */
	/* Framing has paused since last_command_ns, so the next command may have arrived together
	 * with the last one. */
	bool was_barred;
	struct reactor_task hold_over;

	/* Owned by the running step. */
	void *state;
	struct buf output;
	struct watch *watches;
	uint64_t hold_ms; /* the delay for this step's response */
	uint64_t auth_failures;
	const char *tls_version, *tls_cipher; /* set by the reactor, between steps */
	uint8_t binding[CHANNEL_BINDING_SIZE];
	size_t binding_size;
	bool signed_in;
	bool is_compressed;
	struct proxy *proxy; /* owned by the reactor once `is_proxied` is set */
	char *refusal;       /* heap; see proxy.h */
	bool has_refusal;
	struct uuid account;
	struct uuid beneficiary; /* see session_work_for */
	uint64_t tenant, beneficiary_tenant;
	uint64_t counted_tenant;       /* under the registry's lock */
	char *login, *credential_name; /* of the actor */
	struct uuid actor;             /* under the registry's lock; nil: none */

	struct mutex lock;
	/* Guarded by `lock`. */
	struct lane_task step;
	enum lane step_lane;
	bool step_waits; /* submit `step` when the lock is released */
	struct reactor_task attention;
	bool attention_posted;
	bool attention_waits; /* post `attention` when the lock is released */
	bool busy;            /* a step is queued on a lane or running */
	bool greeted;
	bool greets_again;
	bool woken;
	bool closing;   /* no more commands run; only the last step is left */
	bool closed;    /* the last step has run */
	bool gone;      /* the connection is closed */
	bool hung_up;   /* the client has closed its sending side */
	bool is_left;   /* see session_is_left */
	bool has_input; /* more input followed the last framed command */
	bool draining;
	bool has_expired;  /* it is draining because of login_expires_us */
	bool disconnected; /* its access was revoked, so the output of its steps is discarded */
	bool is_cut;       /* revoked in the middle of a response: reset the connection */
	/* Framing waits for the response to a command that ends the pipeline. */
	bool pipeline_ended;
	bool held;               /* the output is delayed by held_ms */
	bool securing;           /* send the output, then start TLS */
	bool compressing;        /* send the output, then start compression */
	bool ending_compression; /* send the output, then end compression */
	bool idle_is_known;      /* the reactor's copy of `signed_in` */
	bool is_proxied;         /* output goes out, then the proxy takes over */
	uint64_t held_ms;
	uint64_t login_expires_us; /* since 1970; 0: never */
	uint64_t wake_ns;          /* set by session_wake_at; 0: never */
	unsigned mode;
	step_handler expected;
	enum lane expected_lane;
	struct queued *first, **last;
	size_t queued_count, queued_bytes;
	struct queued *current;
	struct chunk *chunks, **chunks_last;
	size_t unsent; /* bytes written by steps and not yet sent */
	struct slice last_words;

	/* Guarded by the registry's lock. */
	struct session *next, **link;
	bool is_counted; /* among the connections of `account` */
};

/* registry.c: the list of sessions, and each account's connection count. */
void registry_add(struct session *session);
void registry_remove(struct session *session);
bool registry_sign_in(struct session *session, struct uuid account);
void registry_sign_out(struct session *session);

void session_ref(struct session *session);
void session_unref(struct session *session);
void session_wake(struct session *session);
void session_unwatch_all(struct session *session);
void session_drain(struct session *session);
void session_revoke(struct session *session);
void queued_free(struct queued *queued);

/* Holds session->lock until the end of the scope. What session_schedule and session_attend have
 * requested is submitted only after the unlock, since the woken thread would otherwise just block
 * on the lock. */
#define AUTO_LOCK_SESSION(session)                                                              \
	__attribute__((cleanup(session_unlock_))) struct session *SYNC_JOIN_(held_, __LINE__) = \
		(session);                                                                      \
	mutex_lock(&SYNC_JOIN_(held_, __LINE__)->lock)
void session_unlock_(struct session **held);

/* Requests the next step, if one can run. The caller holds AUTO_LOCK_SESSION. */
void session_schedule(struct session *session);

/* Requests the reactor's attention, to send output or resume framing. The caller holds
 * AUTO_LOCK_SESSION. */
void session_attend(struct session *session);

/* Runs the next command on the reactor's thread if it is a short one, which saves two thread
 * switches. True: it has run, and the caller must now attend to the session, for which nothing was
 * posted. */
bool session_run_short(struct session *session);

struct session *session_new(struct connection *connection, const struct protocol *protocol,
	void *context, uint64_t begun_ns);

/* session_reactor.c; these run on the reactor's thread. */
void session_attended(struct reactor_task *task);
void session_on_closed(struct connection *connection);

/* proxy.c: starts the proxy, or continues it after a check. On the reactor's thread. */
void proxy_attend(struct session *session);
/* Frees the session's proxy, if it has one. The proxy must not be running. */
void proxy_free(struct session *session);
