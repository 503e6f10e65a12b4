#include "mta/dispatch/probe.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/sync.h"
#include "users/directory/moving/residence.h"

#define PROBE_NS (10 * NS_PER_S)

struct prober {
	struct accounts *accounts;
	struct transport *transport;
	struct mutex lock;
	/* An old server that asks back would otherwise recurse until no thread is left. */
	struct hash_map under_way;
};

struct prober *prober_new(struct accounts *accounts, struct transport *transport)
{
	struct prober *prober = HEAP_NEW(struct prober);
	*prober = (struct prober){.accounts = accounts, .transport = transport};
	mutex_init(&prober->lock);
	hash_map_init(&prober->under_way);
	return prober;
}

void prober_free(struct prober *prober)
{
	hash_map_done(&prober->under_way);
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

static void probe(struct op *op, struct prober *prober, struct transport_recipient *to)
{
	struct transport_attempt attempt = {.sender = SLICE(""),
		.is_probe = true,
		.route = SLICE(OLD_SERVER_ROUTE),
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
	probe(op, prober, &to);
	if (to.outcome == TRANSPORT_DELIVERED || strcmp(to.status + 1, ".2.2") == 0)
		return NULL;
	return op_fail(op, to.is_peer_reply ? ERR_DENIED : ERR_UNAVAILABLE,
		"mail cannot be relayed to move.mail_host: " SLICE_FMT, SLICE_ARG(to.reply));
}

struct error *prober_ask(
	struct op *op, void *context, struct slice address, struct slice *ret_refusal)
{
	struct prober *prober = context;
	struct residence user;
	struct transport_recipient to = {.address = address};
	TRY(residence_get(op, prober->accounts, address, &user));
	if (begin_probe(prober, address)) {
		probe(op, prober, &to);
		end_probe(prober, address);
	}
	/* The old server's own words may name its hosts and paths. */
	if (to.outcome == TRANSPORT_FAILED)
		*ret_refusal = slice_from_cstr(arena_printf(&op->arena,
			"550 %s The recipient's server refuses this address", to.status));
	else if (to.outcome == TRANSPORT_DEFERRED && !user.has_user)
		*ret_refusal = SLICE("451 4.4.1 The recipient cannot be verified now");
	return NULL;
}
