/* Tracks what a push connection has been told, for EventSource and WebSocket alike. */

#include "front/jmap/push/stream.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "base/metric.h"
#include "format/text/base64url.h"
#include "front/jmap/core/json.h"
#include "front/jmap/push/delivery.h"
#include "front/jmap/push/states.h"
#include "net/connection.h"
#include "net/session/watch.h"

METRIC_GAUGE(streams, "jmap_push_connections", "Open EventSource and WebSocket connections");
METRIC_COUNTER(events, "jmap_push_events_total", "State changes sent to push connections");

#define RETRY_NS (5 * NS_PER_S)
#define STATE_BYTES 15
/* No commit announces a change of a group or a tenant, so a busy connection reads all states at
 * least this often. */
#define READ_ALL_NS (30 * NS_PER_S)

/* This timeout is never reached, because keepalives count as activity. */
const uint64_t push_idle_timeout_ms = 3600000;

static struct slice copy(struct slice text)
{
	return slice_of(heap_cstr(text), text.len);
}

struct push_stream *push_stream_new(const struct protocol *protocol,
	const struct jmap_service *service, const struct jmap_user *user)
{
	struct push_stream *stream = HEAP_NEW(struct push_stream);
	*stream = (struct push_stream){.protocol = protocol,
		.service = service,
		.user = {.who = user->who,
			.address = copy(user->address),
			.base_url = copy(user->base_url),
			.peer = copy(user->peer),
			.is_tls = user->is_tls,
			.tenant = user->tenant,
			.auth = user->auth,
			.credential_name = copy(user->credential_name),
			.credential = user->credential}};
	metric_add(&streams, 1);
	return stream;
}

void push_stream_free(struct push_stream *stream)
{
	free((char *)stream->user.address.ptr);
	free((char *)stream->user.credential_name.ptr);
	free((char *)stream->user.base_url.ptr);
	free((char *)stream->user.peer.ptr);
	free(stream->head);
	free(stream->resumed);
	free(stream->watched);
	json_decref(stream->types);
	json_decref(stream->known);
	free(stream);
	metric_add(&streams, -1);
}

void push_stream_adopt(void *context, struct connection *connection)
{
	struct push_stream *stream = context;
	if (connection)
		session_adopt(connection, stream->protocol, stream, stream->begun_ns);
	else
		push_stream_free(stream);
}

void push_stream_closed(struct op *op, struct session *session)
{
	push_stream_free(session_context(session));
}

bool push_stream_sign_in(struct session *session)
{
	const struct push_stream *stream = session_context(session);
	session_set_tenant(session, stream->user.tenant);
	if (session_sign_in(session, stream->user.who.account.uuid, stream->user.address,
		    slice_from_cstr(stream->mechanism)))
		return true;
	buf_append(session_output(session),
		SLICE("HTTP/1.1 429 Too Many Requests\r\nContent-Type: application/problem+json\r\n"
		      "Connection: close\r\n\r\n{\"type\":\"about:blank\",\"status\":429,"
		      "\"detail\":\"the user has too many connections\"}"));
	return false;
}

void push_stream_begin(struct session *session)
{
	struct push_stream *stream = session_context(session);
	buf_printf(session_output(session), "%s\r\n", stream->head);
	free(stream->head);
	stream->head = NULL;
	stream->sent_ns = clock_monotonic_ns();
}

static void watch_only(struct session *session, const struct account_id *accounts, size_t count)
{
	struct push_stream *stream = session_context(session);
	for (size_t i = 0; i < stream->watched_count; i++) {
		size_t at = 0;
		while (at < count && !ID_EQUAL(accounts[at], stream->watched[i]))
			at++;
		if (at == count)
			session_unwatch(session, ID_SLICE(stream->watched[i]));
	}
	stream->watched = heap_realloc(stream->watched, (count + 1) * sizeof(*accounts));
	stream->watched_count = count;
	for (size_t i = 0; i < count; i++) {
		stream->watched[i] = accounts[i];
		session_watch(session, ID_SLICE(accounts[i]));
	}
}

static const char *name_of(struct op *op, json_t *states, const json_t *types)
{
	uint8_t digest[SHA256_SIZE];
	json_auto_t *wanted = push_changed_states(NULL, states, types);
	sha256_of(push_json_text(&op->arena, wanted), digest);
	return base64url_encode(&op->arena, slice_of(digest, STATE_BYTES));
}

/* The accounts are watched before they are read, so that no change falls between the two.
 * *ret_name, the push state, does not depend on this connection's history, so another connection
 * can resume from it. */
static struct error *read_states(
	struct op *op, struct session *session, json_t **ret_states, const char **ret_name)
{
	const struct push_stream *stream = session_context(session);
	struct account_id *accounts;
	size_t count;
	json_auto_t *all = NULL;
	TRY(jmap_accounts(op, &stream->user, &accounts, &count));
	watch_only(session, accounts, count);
	op_require_fresh_reads(op);
	TRY(push_read_states(op, stream->service, &stream->user, accounts, count, &all));
	*ret_name = name_of(op, all, stream->types);
	TRY(push_keep_delivery_states(op, &stream->user, stream->known, all));
	*ret_states = json_incref(all);
	return NULL;
}

static bool has_same_states(const json_t *before, json_t *now)
{
	const char *type;
	json_t *state;
	json_object_foreach (now, type, state)
		if (strcmp(type, EMAIL_DELIVERY) != 0 &&
			!json_equal(state, json_object_get(before, type)))
			return false;
	return before && now;
}

/* Most commits of a colleague's account concern folders that are not shared. If only such accounts
 * have woken the connection, and their states are unchanged, the others need not be read. */
static struct error *is_unchanged(struct op *op, struct session *session, bool *ret_is)
{
	const struct push_stream *stream = session_context(session);
	struct slice *keys;
	const size_t count = session_take_woken(&op->arena, session, &keys);
	*ret_is = count && stream->known && !stream->has_failed &&
		  clock_monotonic_ns() - stream->read_ns < READ_ALL_NS;
	op_require_fresh_reads(op);
	for (size_t i = 0; i < count && *ret_is; i++) {
		json_auto_t *now = NULL;
		struct account_id account;
		LOAD(&account, keys[i], 0);
		const struct jmap_id id = jmap_id_of(JMAP_ACCOUNT, account.uuid);
		if (!principal_owns(stream->user.who, account))
			TRY(push_read_states(
				op, stream->service, &stream->user, &account, 1, &now));
		*ret_is = has_same_states(
			json_object_get(stream->known, id.text), json_object_get(now, id.text));
	}
	return NULL;
}

/* A client that resumes from any other push state than the current one gets all states. So does a
 * client whose first read of the states failed, because it may have missed a change meanwhile. */
static bool starts_from(const struct push_stream *stream, const char *state)
{
	if (stream->known)
		return false;
	return stream->resumed ? strcmp(stream->resumed, state) == 0 : !stream->has_failed;
}

json_t *push_stream_poll(struct op *op, struct session *session, const char **ret_state)
{
	struct push_stream *stream = session_context(session);
	json_t *now = NULL;
	bool is_same;
	struct error *err = is_unchanged(op, session, &is_same);
	if (!err && is_same)
		return NULL;
	if (!err)
		err = read_states(op, session, &now, ret_state);
	if (err) {
		if (!stream->has_failed)
			log_info(op, "jmap-push-delayed", FIELD_ERROR(op, err));
		stream->has_failed = true;
		return NULL;
	}
	json_auto_t *changed = push_changed_states(
		starts_from(stream, *ret_state) ? now : stream->known, now, stream->types);
	json_decref(stream->known);
	stream->known = now;
	stream->read_ns = clock_monotonic_ns();
	stream->has_failed = false;
	if (!json_object_size(changed))
		return NULL;
	stream->sent_ns = clock_monotonic_ns();
	metric_add(&events, 1);
	return push_state_change(changed);
}

void push_stream_reset(struct session *session)
{
	struct push_stream *stream = session_context(session);
	watch_only(session, NULL, 0);
	json_decref(stream->types);
	json_decref(stream->known);
	free(stream->resumed);
	stream->types = stream->known = NULL;
	stream->resumed = NULL;
	stream->has_failed = false;
}

bool push_stream_is_quiet(const struct push_stream *stream, uint64_t seconds)
{
	return clock_monotonic_ns() - stream->sent_ns >= seconds * NS_PER_S;
}

void push_stream_sleep(struct session *session, uint64_t seconds)
{
	const struct push_stream *stream = session_context(session);
	uint64_t now_ns = clock_monotonic_ns();
	uint64_t due_ns = stream->sent_ns + seconds * NS_PER_S;
	if (stream->has_failed)
		due_ns = MIN_OF(due_ns, now_ns + RETRY_NS);
	if (stream->expires_us) {
		uint64_t now_us = clock_realtime_us();
		uint64_t left_us = MAX_OF(stream->expires_us, now_us) - now_us;
		due_ns = MIN_OF(due_ns, now_ns + MIN_OF(left_us, seconds * US_PER_S) * 1000);
	}
	session_wake_at(session, due_ns);
}

bool push_stream_has_expired(const struct push_stream *stream)
{
	return stream->expires_us && clock_realtime_us() >= stream->expires_us;
}
