#include "mta/dispatch/probe.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/sync.h"
#include "users/directory/moving/residence.h"

#define PROBE_NS (10 * NS_PER_S)
/* Limits the probes of one route, so that an inner server that hangs or probes us in turn cannot
 * occupy all delivery threads. */
#define ROUTE_PROBES_MAX 16

struct prober {
	struct accounts *accounts;
	struct transport *transport;
	struct mutex lock;
	/* The probes in progress. Without this record, an old server that probes us in turn would
	 * cause a recursion until no thread is left. */
	struct hash_map under_way;
	/* Maps an inbound route to the number of its running probes, a size_t in `arena`. */
	struct hash_map counts;
	struct arena arena;
};

struct prober *prober_new(struct accounts *accounts, struct transport *transport)
{
	struct prober *prober = HEAP_NEW(struct prober);
	*prober = (struct prober){.accounts = accounts, .transport = transport};
	mutex_init(&prober->lock);
	return prober;
}

void prober_free(struct prober *prober)
{
	hash_map_done(&prober->under_way);
	hash_map_done(&prober->counts);
	arena_done(&prober->arena);
	mutex_done(&prober->lock);
	free(prober);
}

static bool begin_probe(struct prober *prober, struct slice address)
{
	AUTO_LOCK(&prober->lock);
	return !hash_map_put(&prober->under_way, address, prober);
}

static void end_probe(struct prober *prober, struct slice address)
{
	AUTO_LOCK(&prober->lock);
	hash_map_remove(&prober->under_way, address);
}

static void probe(
	struct op *op, struct prober *prober, struct slice route, struct transport_recipient *to)
{
	struct transport_attempt attempt = {.sender = SLICE(""),
		.is_probe = true,
		.route = route,
		.content = SLICE(""),
		.recipients = to,
		.recipient_count = 1};
	uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op) / 2, PROBE_NS);
	transport_send(op, prober->transport, &attempt);
	op->deadline_ns = deadline_ns;
}

struct error *prober_check(struct op *op, void *prober, struct slice address)
{
	struct transport_recipient to = {.address = address};
	probe(op, prober, SLICE(OLD_SERVER_ROUTE), &to);
	if (to.outcome == TRANSPORT_DELIVERED || strcmp(to.status + 1, ".2.2") == 0)
		return NULL;
	return op_fail(op, to.is_peer_reply ? ERR_DENIED : ERR_UNAVAILABLE,
		"mail cannot be relayed to move.mail_host: " SLICE_FMT, SLICE_ARG(to.reply));
}

/* The refusal omits the other server's text, which may name that server's hosts and paths. */
static struct slice refusal_of(struct op *op, const struct transport_recipient *to)
{
	return slice_printf(
		&op->arena, "550 %s The recipient's server refuses this address", to->status);
}

struct error *prober_ask(
	struct op *op, void *context, struct slice address, struct slice *ret_refusal)
{
	struct prober *prober = context;
	struct residence user;
	struct transport_recipient to = {.address = address};
	TRY(residence_get(op, prober->accounts, address, &user));
	if (begin_probe(prober, address)) {
		probe(op, prober, SLICE(OLD_SERVER_ROUTE), &to);
		end_probe(prober, address);
	}
	if (to.outcome == TRANSPORT_FAILED)
		*ret_refusal = refusal_of(op, &to);
	else if (to.outcome == TRANSPORT_DEFERRED && !user.has_user)
		*ret_refusal = SLICE("451 4.4.1 The recipient cannot be verified now");
	return NULL;
}

static bool begin_route_probe(struct prober *prober, struct slice route)
{
	AUTO_LOCK(&prober->lock);
	size_t *count = hash_map_find(&prober->counts, route);
	if (!count) {
		count = ARENA_NEW(&prober->arena, size_t);
		hash_map_put(&prober->counts, route, count);
	}
	if (*count == ROUTE_PROBES_MAX)
		return false;
	++*count;
	return true;
}

static void end_route_probe(struct prober *prober, struct slice route)
{
	AUTO_LOCK(&prober->lock);
	size_t *count = hash_map_find(&prober->counts, route);
	--*count;
}

/* Only some refusals say that the address is wrong. The others, such as those by policy (5.7.x),
 * may concern this server or the probe's null sender. */
static bool refuses_address(struct arena *arena, const struct transport_recipient *to)
{
	const struct slice status = slice_from_cstr(to->status);
	if (to->outcome != TRANSPORT_FAILED)
		return false;
	if (!to->is_peer_reply)
		return slice_equal(status, SLICE("5.1.3")) ||
		       slice_starts_with(status, SLICE("5.6."));

	/* Mailman and Exim send no enhanced status code, and Exim also refuses a client with 550.
	 */
	if (slice_equal(status, SLICE("5.0.0")))
		return slice_starts_with(to->reply, SLICE("550")) &&
		       !strcasestr(arena_cstr(arena, to->reply), "relay");
	if (slice_starts_with(status, SLICE("5.1.")))
		return !slice_equal(status, SLICE("5.1.7")) && !slice_equal(status, SLICE("5.1.8"));
	/* Exchange Online refuses an unknown address with 5.4.1. */
	return slice_starts_with(status, SLICE("5.2.")) || slice_equal(status, SLICE("5.4.1"));
}

struct error *prober_ask_inner(
	struct op *op, void *context, struct slice address, struct slice *ret_refusal)
{
	struct prober *prober = context;
	const struct slice route = transport_inbound_route(op, prober->transport, address);
	struct transport_recipient to = {
		.address = address, .reply = SLICE("too many of its replies are outstanding")};
	TRY(op_wait(op));
	if (begin_route_probe(prober, route)) {
		probe(op, prober, route, &to);
		end_route_probe(prober, route);
	}
	if (to.outcome == TRANSPORT_DELIVERED)
		return NULL;
	if (!refuses_address(&op->arena, &to))
		return op_fail(op, ERR_UNAVAILABLE,
			"the server of the route " SLICE_FMT
			" cannot verify the recipient: " SLICE_FMT,
			SLICE_ARG(route), SLICE_ARG(to.reply));
	if (strcmp(to.status, "5.1.1") == 0 || strcmp(to.status, "5.0.0") == 0)
		return op_fail(op, ERR_NOT_FOUND, "Unknown recipient");
	*ret_refusal = refusal_of(op, &to);
	return NULL;
}
