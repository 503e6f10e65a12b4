/* This file schedules and runs a session's steps. next_work derives the next step from the
 * session's state, under the session's lock, and the `busy` flag keeps a second step from starting.
 * Work for a lane or the reactor is only marked while the lock is held; it is submitted after the
 * unlock, with a reference that keeps the session alive. Quick pipelined commands run in one turn,
 * so that they share a thread switch and a write. */

#include "net/session/session.h"

#include <assert.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/crash.h"
#include "base/log.h"
#include "base/metric.h"
#include "net/session/session_private.h"

/* Logged user names are cut to this length, which is above that of any address. */
#define LOGGED_NAME_MAX 320
/* Limits on what one session runs in one turn on a thread. */
#define TURN_COMMANDS_MAX 64
#define TURN_SHORT_MAX 8 /* on the reactor's thread */
#define TURN_OUTPUT_MAX KIB(16)
#define TURN_NS (NS_PER_MS / 2)

METRIC_GAUGE(sessions_open, "sessions", "Open sessions of all protocols");
METRIC_COUNTER(steps_run, "session_steps_total", "Steps run by workers");
METRIC_COUNTER(failed_logins, "auth_failures_total", "Failed logins");
METRIC_HISTOGRAM(step_time, "session_step_seconds", "Run time of worker steps");

enum work { WORK_NONE, WORK_CLOSED, WORK_MORE, WORK_GREET, WORK_WOKEN, WORK_COMMAND };

void queued_free(struct queued *queued)
{
	if (!queued)
		return;
	for (size_t i = 0; i < queued->command.body_count; i++)
		spool_free(queued->command.bodies[i].spool);
	free(queued->command.bodies);
	if (queued->begun)
		op_done(&queued->op);
	buf_done(&queued->line);
	free(queued);
}

void session_ref(struct session *session)
{
	__atomic_fetch_add(&session->references, 1, __ATOMIC_RELAXED);
}

static void free_chunks(struct session *session)
{
	while (session->chunks) {
		struct chunk *chunk = session->chunks;
		session->chunks = chunk->next;
		free(chunk->bytes);
		free(chunk);
	}
}

void session_unref(struct session *session)
{
	if (__atomic_fetch_sub(&session->references, 1, __ATOMIC_ACQ_REL) != 1)
		return;
	registry_remove(session);
	metric_add(&sessions_open, -1);
	while (session->first) {
		struct queued *queued = session->first;
		session->first = queued->next;
		queued_free(queued);
	}
	queued_free(session->current);
	queued_free(session->framing);
	free_chunks(session);
	proxy_free(session);
	buf_done(&session->output);
	free(session->framer);
	free(session->state);
	free(session->refusal);
	free(session->login);
	free(session->credential_name);
	mutex_done(&session->lock);
	free(session);
}

/* ---- Scheduling; the caller holds session->lock ---- */

static enum work next_work(const struct session *session, enum lane *ret_lane)
{
	*ret_lane = LANE_QUICK;
	if (session->closed || session->busy)
		return WORK_NONE;
	if (session->closing)
		return WORK_CLOSED;
	if (session->held || session->securing || session->compressing)
		return WORK_NONE;
	if (session->current) {
		*ret_lane = session->current->command.lane;
		return session->unsent <= session_config.output_high_bytes / 2 ? WORK_MORE
									       : WORK_NONE;
	}
	if (!session->greeted) {
		const struct protocol *protocol = session->protocol;
		*ret_lane = protocol->choose_greet_lane
				    ? protocol->choose_greet_lane(session_context(session))
				    : protocol->greet_lane;
		return WORK_GREET;
	}
	/* Backpressure: run no more commands for a client that does not read its responses. */
	if (session->unsent > session_config.output_high_bytes)
		return WORK_NONE;
	if (session->woken && session->protocol->woken) {
		*ret_lane = session->protocol->woken_lane;
		return WORK_WOKEN;
	}
	if (!session->first)
		return WORK_NONE;
	*ret_lane = session->expected ? session->expected_lane : session->first->command.lane;
	return WORK_COMMAND;
}

static void say_last_words(struct session *session, struct slice words)
{
	session->last_words = words;
	session->closing = true;
	session_attend(session);
}

void session_schedule(struct session *session)
{
	if (session->draining && !session->busy && !session->current && !session->closing)
		say_last_words(session, session->has_expired ? session->protocol->say_expired
							     : session->protocol->say_shutdown);
	enum lane lane;
	if (next_work(session, &lane) == WORK_NONE)
		return;
	session->busy = session->step_waits = true;
	session->step_lane = lane;
	session_ref(session);
}

void session_attend(struct session *session)
{
	if (session->attention_posted || session->gone)
		return;
	session->attention_posted = session->attention_waits = true;
	session_ref(session);
}

/* session_schedule and session_attend have each taken a reference, which keeps the session alive
 * after the unlock. */
void session_unlock_(struct session **held)
{
	struct session *session = *held;
	struct reactor *reactor = session->attention_waits ? session->reactor : NULL;
	bool has_step = session->step_waits;
	enum lane lane = session->step_lane;
	if (has_step) {
		session->step.account =
			session->signed_in ? session->account : session->beneficiary;
		session->step.tenant = session_tenant(session);
	}
	session->attention_waits = session->step_waits = false;
	mutex_unlock(&session->lock);
	if (reactor)
		reactor_post(reactor, &session->attention);
	if (has_step)
		lane_submit(lane, &session->step);
}

void session_work_for(struct session *session, struct uuid account, uint64_t tenant)
{
	session->beneficiary = account;
	session->beneficiary_tenant = tenant;
}

void session_set_tenant(struct session *session, uint64_t tenant)
{
	session->tenant = tenant;
}

uint64_t session_tenant(const struct session *session)
{
	return session->signed_in ? session->tenant : session->beneficiary_tenant;
}

void session_wake(struct session *session)
{
	AUTO_LOCK_SESSION(session);
	if (session->closing || session->woken)
		return;
	session->woken = true;
	session_schedule(session);
}

void session_wake_at(struct session *session, uint64_t due_ns)
{
	AUTO_LOCK(&session->lock);
	session->wake_ns = due_ns;
}

void session_drain(struct session *session)
{
	AUTO_LOCK_SESSION(session);
	session->draining = true;
	session_schedule(session);
}

/* A step that is running finishes, as after a lost connection. */
void session_revoke(struct session *session)
{
	const struct protocol *protocol = session->protocol;
	AUTO_LOCK_SESSION(session);
	if (session->disconnected)
		return;
	session->draining = session->disconnected = true;
	session->is_cut = session->held || session->is_proxied || !session->greeted ||
			  (session->current && session->current->has_output);
	if (!session->closing)
		say_last_words(session, protocol->say_disconnected.len ? protocol->say_disconnected
								       : protocol->say_shutdown);
	session_attend(session);
	session_schedule(session);
}

/* ---- Steps, on a worker's thread ---- */

/* Detaches the output so far; NULL if there is none. */
static struct chunk *take_output(struct session *session)
{
	if (!session->output.len)
		return NULL;
	struct chunk *chunk = HEAP_NEW(struct chunk);
	*chunk = (struct chunk){.bytes = session->output.ptr, .len = session->output.len};
	session->output = buf_heap();
	return chunk;
}

/* Passes output to the reactor. The caller holds AUTO_LOCK_SESSION. */
static void hand_over(struct session *session, struct chunk *chunk)
{
	if (!chunk)
		return;
	if (session->gone || session->disconnected) {
		free(chunk->bytes);
		free(chunk);
		return;
	}
	if (session->current)
		session->current->has_output = true;
	*session->chunks_last = chunk;
	session->chunks_last = &chunk->next;
	session->unsent += chunk->len;
	session_attend(session);
}

void session_flush(struct session *session)
{
	struct chunk *chunk = take_output(session);
	AUTO_LOCK_SESSION(session);
	hand_over(session, chunk);
}

uint64_t command_deadline_ns(void)
{
	return clock_monotonic_ns() + session_config.command_deadline_ms * NS_PER_MS;
}

/* A client that has not logged in can change an account only by sending it mail. */
static struct actor actor_of(const struct session *session)
{
	struct actor actor = {.kind = ACTOR_DELIVERY,
		.protocol = slice_from_cstr(session->protocol->name),
		.address = slice_from_cstr(session->peer.text)};
	if (session->signed_in) {
		actor.kind = ACTOR_USER;
		actor.name = slice_from_cstr(session->login);
		actor.credential = slice_from_cstr(session->credential_name);
	}
	return actor;
}

static enum step run_command(struct session *session, struct queued *queued)
{
	struct op *op = &queued->op;
	if (!queued->begun) {
		op_init(op, session->protocol->name);
		queued->begun = true;
	}
	op->deadline_ns = command_deadline_ns();
	op->actor = actor_of(session);
	op->may_not_wait = queued->may_not_wait;
	op->has_to_wait = queued->may_not_wait = false;
	crash_context = (struct crash_context){.protocol = session->protocol->name};
	return queued->handler(op, session, &queued->command);
}

static enum step run_plain(
	struct session *session, enum step (*handler)(struct op *, struct session *))
{
	AUTO_OP(op, session->protocol->name);
	op.deadline_ns = command_deadline_ns();
	crash_context = (struct crash_context){.protocol = session->protocol->name};
	return handler(&op, session);
}

static void run_closed(struct session *session)
{
	session_unwatch_all(session);
	if (session->protocol->closed) {
		AUTO_OP(op, session->protocol->name);
		session->protocol->closed(&op, session);
	}
	if (session->signed_in)
		registry_sign_out(session);
}

/* Makes the first queued command the current one. The caller holds session->lock. */
static void take_command(struct session *session)
{
	struct queued *queued = session->first;
	session->first = queued->next;
	if (!session->first)
		session->last = &session->first;
	session->queued_count--;
	session->queued_bytes -= queued->bytes;
	queued->next = NULL;
	session->current = queued;
	queued->handler = session->protocol->execute;
	if (session->expected) {
		queued->handler = session->expected;
		queued->command.lane = session->expected_lane;
		session->expected = NULL;
		session->mode = 0;
	}
}

/* Chooses the step to run. The choice is made again here, because the state may have changed since
 * the step was submitted. This thread owns the step's state until finish_step. */
static enum work begin_step(struct session *session)
{
	AUTO_LOCK(&session->lock);
	enum lane lane;
	session->busy = false;
	enum work work = next_work(session, &lane);
	session->busy = true;
	if (work == WORK_WOKEN)
		session->woken = false;
	if (work == WORK_COMMAND)
		take_command(session);
	return work;
}

static enum step run_work(struct session *session, enum work work, uint64_t *inout_now_ns)
{
	metric_add(&steps_run, 1);
	uint64_t began_ns = *inout_now_ns;
	enum step step = STEP_DONE;
	switch (work) {
	case WORK_CLOSED:
		run_closed(session);
		break;
	case WORK_GREET:
		step = run_plain(session, session->greets_again ? session->protocol->greet_after_tls
								: session->protocol->greet);
		break;
	case WORK_WOKEN:
		step = run_plain(session, session->protocol->woken);
		break;
	case WORK_MORE:
	case WORK_COMMAND:
		step = run_command(session, session->current);
		break;
	case WORK_NONE:
		break;
	}
	*inout_now_ns = clock_monotonic_ns();
	metric_observe_ns(&step_time, *inout_now_ns - began_ns);
	return step;
}

/* Records the step's result, and returns the command that it finished, or NULL. The caller holds
 * session->lock. */
static struct queued *settle(struct session *session, enum work work, enum step step)
{
	session->busy = false;
	session->closed |= work == WORK_CLOSED;
	session->greeted |= work == WORK_GREET;
	session->closing |= step == STEP_CLOSE;
	session->securing |= step == STEP_START_TLS;
	session->compressing |= step == STEP_COMPRESS;
	session->ending_compression |= step == STEP_END_COMPRESSION;
	session->is_compressed =
		(session->is_compressed || step == STEP_COMPRESS) && step != STEP_END_COMPRESSION;
	session->idle_is_known = session->signed_in;
	session->is_proxied = session->signed_in && session->proxy;
	if ((work != WORK_COMMAND && work != WORK_MORE) || step == STEP_MORE)
		return NULL;
	struct queued *ended = session->current;
	session->current = NULL;
	if (ended->command.flags & COMMAND_ENDS_PIPELINE || ended->command.mode)
		session->pipeline_ended = false;
	return ended;
}

static void hold_answer(struct session *session)
{
	if (!session->hold_ms)
		return;
	AUTO_LOCK(&session->lock);
	session->held = !session->gone;
	session->held_ms = session->hold_ms;
	session->hold_ms = 0;
}

static void finish_step(struct session *session, enum work work, enum step step)
{
	hold_answer(session);
	struct chunk *chunk = take_output(session);
	struct queued *ended;
	{
		AUTO_LOCK_SESSION(session);
		hand_over(session, chunk);
		ended = settle(session, work, step);
		session_schedule(session);
		session_attend(session);
	}
	queued_free(ended);
}

/* The caller holds session->lock. */
static bool is_next_short(const struct session *session)
{
	return session->first->command.flags & COMMAND_IS_SHORT;
}

/* Is `next` likely to be quick, so that the response to `done` can wait for it? It is if it needs
 * only memory, or is the same command as the one that has just been quick. */
static bool is_quick_next(const struct command *done, const struct command *next)
{
	return next->lane == done->lane &&
	       (next->lane == LANE_QUICK || (next->row && next->row == done->row));
}

/* May this turn continue with the next queued command? The caller holds session->lock. */
static bool goes_on(const struct session *session, enum work work, enum step step, bool has_time)
{
	return work == WORK_COMMAND && step == STEP_DONE && !session->hold_ms &&
	       session->output.len < TURN_OUTPUT_MAX && !session->closing && !session->draining &&
	       !session->woken && !session->expected && session->first &&
	       (is_next_short(session) || (has_time && is_quick_next(&session->current->command,
							       &session->first->command)));
}

/* Starts the next command in the same turn, so that pipelined commands such as NOOP or STATUS share
 * one thread switch and one write. False: the caller must finish the step. */
static bool take_next(struct session *session, enum work work, enum step step, bool has_time)
{
	struct queued *ended;
	{
		AUTO_LOCK(&session->lock);
		if (!goes_on(session, work, step, has_time))
			return false;
		bool may_wait = has_time &&
				is_quick_next(&session->current->command, &session->first->command);
		ended = settle(session, work, step);
		session->busy = true;
		take_command(session);
		session->current->may_not_wait = !may_wait;
	}
	queued_free(ended);
	return true;
}

static void session_run(struct lane_task *task)
{
	struct session *session = (struct session *)((char *)task - offsetof(struct session, step));
	enum work work = begin_step(session);
	uint64_t now_ns = clock_monotonic_ns();
	uint64_t until_ns = now_ns + TURN_NS;
	enum step step = run_work(session, work, &now_ns);
	for (unsigned i = 1;
		i < TURN_COMMANDS_MAX && take_next(session, work, step, now_ns < until_ns); i++)
		step = run_work(session, work, &now_ns);
	finish_step(session, work, step);
	session_unref(session);
}

/* ---- Steps that the reactor's thread runs itself ---- */

static bool begin_short(struct session *session)
{
	AUTO_LOCK(&session->lock);
	enum lane lane;
	/* The caller will pass `attention` to session_attended itself, which it cannot do while
	 * that task is in the reactor's queue. */
	if (session->attention_posted || session->draining || session->expected ||
		next_work(session, &lane) != WORK_COMMAND || !is_next_short(session))
		return false;
	session->busy = session->attention_posted = true;
	take_command(session);
	session->current->may_not_wait = true;
	return true;
}

bool session_run_short(struct session *session)
{
	if (!begin_short(session))
		return false;
	uint64_t now_ns = clock_monotonic_ns();
	enum step step = run_work(session, WORK_COMMAND, &now_ns);
	for (unsigned i = 1; i < TURN_SHORT_MAX && take_next(session, WORK_COMMAND, step, false);
		i++)
		step = run_work(session, WORK_COMMAND, &now_ns);
	finish_step(session, WORK_COMMAND, step);
	return true;
}

struct session *session_new(struct connection *connection, const struct protocol *protocol,
	void *context, uint64_t begun_ns)
{
	struct session *session = HEAP_NEW(struct session);
	*session = (struct session){.protocol = protocol,
		.context = context,
		.connection = connection,
		.reactor = connection_reactor(connection),
		.net = connection_net(connection),
		.peer = *connection_peer(connection),
		.local = *connection_local(connection),
		.references = 1,
		.begun_us = clock_realtime_us(),
		.begun_ns = begun_ns,
		.descriptor = connection_descriptor(connection),
		.step.run = session_run,
		.attention.run = session_attended};
	mutex_init(&session->lock);
	session->last = &session->first;
	session->chunks_last = &session->chunks;
	session->framer = calloc(1, protocol->framer_size + 1);
	session->state = calloc(1, protocol->state_size + 1);
	assert(session->framer && session->state);
	metric_add(&sessions_open, 1);
	registry_add(session);
	return session;
}

/* ---- For handlers ---- */

void *session_state(struct session *session)
{
	return session->state;
}

void *session_context(const struct session *session)
{
	return session->context;
}

const struct protocol *session_protocol(const struct session *session)
{
	return session->protocol;
}

struct buf *session_output(struct session *session)
{
	return &session->output;
}

bool session_output_is_full(struct session *session)
{
	AUTO_LOCK(&session->lock);
	return session->unsent + session->output.len > session_config.output_high_bytes;
}

void session_expect(struct session *session, unsigned mode, enum lane lane, step_handler handler)
{
	AUTO_LOCK(&session->lock);
	assert(mode > 0 && session->pipeline_ended);
	session->mode = mode;
	session->expected = handler;
	session->expected_lane = lane;
}

bool session_is_gone(struct session *session)
{
	AUTO_LOCK(&session->lock);
	return session->closing || session->draining;
}

bool session_has_hung_up(struct session *session)
{
	AUTO_LOCK(&session->lock);
	return session->hung_up;
}

enum client_presence session_presence(struct session *session)
{
	AUTO_LOCK(&session->lock);
	if (session->gone)
		return CLIENT_CLOSED;
	if (!socket_has_hung_up(session->descriptor))
		return CLIENT_PRESENT;
	return session->first || session->has_input || socket_has_input(session->descriptor)
		       ? CLIENT_CLOSED_AFTER_MORE
		       : CLIENT_CLOSED;
}

bool session_is_left(struct session *session)
{
	AUTO_LOCK(&session->lock);
	return session->is_left;
}

const char *session_server_name(void)
{
	return net_server_name();
}

const char *session_peer(const struct session *session)
{
	return session->peer.text;
}

void session_follow_web_server(struct session *session, struct slice client, struct slice secret)
{
	AUTO_LOCK(&session->lock);
	bool is_loopback = session->peer.is_loopback;
	if (!session->idle_is_known)
		peer_follow_web_server(&session->peer, client, secret);
	/* Keep the connection's own is_loopback, which decides whether a password may be sent
	 * without TLS. */
	session->peer.is_loopback = is_loopback;
}

bool session_is_loopback(const struct session *session)
{
	return session->peer.is_loopback;
}

bool session_is_tls(const struct session *session)
{
	return session->tls_version != NULL;
}

bool session_is_compressed(const struct session *session)
{
	return session->is_compressed;
}

bool session_can_start_tls(const struct session *session)
{
	return !session->tls_version && !session->is_compressed &&
	       net_has_certificate(session->net);
}

const char *session_tls_version(const struct session *session)
{
	return session->tls_version;
}

const char *session_tls_cipher(const struct session *session)
{
	return session->tls_cipher;
}

struct slice session_channel_binding(const struct session *session)
{
	return slice_of(session->binding, session->binding_size);
}

static void log_sign_in(
	const struct session *session, struct slice user_name, struct slice mechanism)
{
	if (!log_is_on(LOG_LEVEL_INFO))
		return;
	char account[UUID_TEXT_LENGTH + 1];
	uuid_format(&session->account, account);
	log_info(NULL, "signed-in", FIELD_TEXT("protocol", session->protocol->name),
		FIELD_TEXT("peer", session->peer.text),
		FIELD_SLICE("user", slice_range(user_name, 0, LOGGED_NAME_MAX)),
		FIELD_TEXT("account", account), FIELD_SLICE("mechanism", mechanism));
}

bool session_sign_in(struct session *session, struct uuid account, struct slice user_name,
	struct slice mechanism)
{
	assert(!session->signed_in);
	if (!registry_sign_in(session, account)) {
		proxy_free(session);
		return false;
	}
	session->signed_in = true;
	log_sign_in(session, user_name, mechanism);
	return true;
}

void session_sign_out(struct session *session)
{
	assert(session->signed_in);
	registry_sign_out(session);
	session->signed_in = false;
}

bool session_is_signed_in(const struct session *session)
{
	return session->signed_in;
}

uint64_t login_failed(const char *protocol, const struct peer_address *peer, struct slice user_name,
	uint64_t failures)
{
	metric_add(&failed_logins, 1);
	log_info(NULL, "login-failed", FIELD_TEXT("protocol", protocol),
		FIELD_TEXT("peer", peer->text),
		FIELD_SLICE("user", slice_range(user_name, 0, LOGGED_NAME_MAX)));
	uint64_t of_peer = peer_failed(peer);
	failures = MAX_OF(failures, of_peer);
	uint64_t delay_ms = session_config.auth_delay_ms << MIN_OF(failures - 1, 16);
	return MIN_OF(delay_ms, session_config.auth_delay_max_ms);
}

bool session_auth_failed(struct session *session, struct slice user_name)
{
	session->auth_failures++;
	session->hold_ms = login_failed(
		session->protocol->name, &session->peer, user_name, session->auth_failures);
	return session->auth_failures < session_config.auth_failures;
}

void session_auth_succeeded(struct session *session)
{
	session->auth_failures = 0;
}
