/* Tries the hosts and addresses of a destination until every recipient has a result. The hosts are
 * the route's relays, or else the domain's MX hosts. Each host gets its own TLS policy, and each
 * address is tried with an idle session from the pool before a new session is opened. Recipients
 * that one host postpones go on to the next. If no host can be used, the recipients fail only when
 * every host has a permanent fault, and are deferred otherwise. */

#include "mta/transport/transport.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "mta/transport/pool.h"
#include "mta/transport/settings.h"
#include "mta/transport/transaction.h"
#include "wire/dns/resolver.h"

/* These limits apply to the MX hosts of one attempt. Every relay of a route is tried. */
#define TRIED_ADDRESSES_MAX 6
#define SESSIONS_MAX 2

struct transport {
	struct op memory; /* holds the routes and the host name */
	struct routes routes;
	const char *host_name;
	struct resolver *resolver;
	struct resolver *relay_resolver; /* NULL: no route has a relay */
	struct relay_logins *logins;
	struct sts_cache *sts;
	struct peer_pool pool;
	int cancel_fd;
	atomic_bool is_cancelled;
};

/* The walk over the hosts of one destination. */
struct walk {
	struct transport *transport;
	struct job *job;
	struct domain_policy domain;
	const struct mail_host *host;
	size_t addresses, sessions;
	bool was_greeted;
	bool has_reached_fault; /* a host that was reached had a temporary fault */
	bool was_admitted;      /* may_connect has allowed the attempt */
	bool has_lost_tls;      /* the last session used TLS, and its connection failed */
	/* Recipients fail only if every host that was tried has a permanent fault. */
	bool has_temporary_fault, has_permanent_fault;
	struct host_failure permanent_fault;
	struct slice permanent_peer;
};

struct error *transport_check(struct op *op, bool *ret_has_inbound, const char **ret_setting)
{
	struct routes routes;
	TRY(routes_load(op, &routes, ret_setting));
	*ret_has_inbound = routes_have_inbound(&routes);
	if (!transport_config.ca_file)
		return NULL;
	*ret_setting = "outbound.ca_file";
	struct error *err = authorities_check_file(op, transport_config.ca_file);
	return err ? op_fail(op, err->kind, "outbound.ca_file: %s", err->message) : NULL;
}

static bool has_relays(const struct routes *routes)
{
	for (size_t i = 0; i < routes->count; i++)
		if (routes->items[i].relay_count)
			return true;
	return routes->fallback.relay_count || routes->old_server.relay_count;
}

struct error *transport_open(struct op *op, struct resolver *resolver, struct engine *engine,
	const char *host_name, struct transport **ret_transport)
{
	struct transport *self = HEAP_NEW(struct transport);
	op_init(&self->memory, "transport");
	mutex_init(&self->pool.lock);
	self->host_name = arena_cstr(&self->memory.arena, slice_from_cstr(host_name));
	self->resolver = resolver;
	self->sts = sts_cache_new(engine);
	self->logins = relay_logins_new(&self->is_cancelled);
	self->cancel_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	const char *setting;
	struct error *err =
		self->cancel_fd < 0
			? op_fail(&self->memory, ERR_UNAVAILABLE, "eventfd: %s", strerror(errno))
			: routes_load(&self->memory, &self->routes, &setting);
	err = err ? op_error_copy(op, err) : NULL;
	if (!err && has_relays(&self->routes))
		err = resolver_open_for_hosts(op, &self->relay_resolver);
	if (err)
		transport_close(self);
	else
		*ret_transport = self;
	return err;
}

void transport_close_idle(struct transport *transport)
{
	pool_close_idle(&transport->pool, transport_config.idle_timeout_ms * NS_PER_MS);
}

void transport_cancel(struct transport *transport)
{
	if (!atomic_exchange(&transport->is_cancelled, true) &&
		eventfd_write(transport->cancel_fd, 1))
		abort();
	if (transport->relay_resolver)
		resolver_cancel(transport->relay_resolver);
}

void transport_close(struct transport *transport)
{
	if (!transport)
		return;
	pool_close_idle(&transport->pool, 0);
	mutex_done(&transport->pool.lock);
	sts_cache_free(transport->sts);
	relay_logins_free(transport->logins);
	resolver_close(transport->relay_resolver);
	if (transport->cancel_fd >= 0)
		close(transport->cancel_fd);
	op_done(&transport->memory);
	free(transport);
}

struct transport_route transport_route(struct op *op, struct transport *transport,
	struct slice sender, struct slice recipient, struct slice name)
{
	struct slice domain = job_domain_of(&op->arena, recipient);
	const struct route *route = name.len ? routes_named(&transport->routes, name)
					     : routes_find(&transport->routes,
						       job_domain_of(&op->arena, sender), domain);
	if (!route)
		return (struct transport_route){.destination = SLICE("invalid")};
	if (route->relay_count)
		domain = slice_printf(&op->arena, "relay:%s", route->name);
	else if (domain.len && route != &transport->routes.fallback)
		domain = slice_printf(&op->arena, SLICE_FMT " %s", SLICE_ARG(domain), route->name);
	return (struct transport_route){.destination = domain.len ? domain : SLICE("invalid"),
		.signs = route->signs,
		.is_inbound = route->is_inbound,
		.concurrency = route->concurrency,
		.mails_per_minute = route->mails_per_minute};
}

struct slice transport_inbound_route(
	struct op *op, struct transport *transport, struct slice address)
{
	const struct route *route =
		routes_find_inbound(&transport->routes, job_domain_of(&op->arena, address));
	return route ? slice_from_cstr(route->name) : SLICE_NONE;
}

bool transport_has_inbound(const struct transport *transport)
{
	return routes_have_inbound(&transport->routes);
}

size_t transport_inbound_domains(
	struct arena *arena, const struct transport *transport, struct inbound_domain **ret_domains)
{
	const struct routes *routes = &transport->routes;
	struct inbound_domain *domains = NULL;
	size_t count = 0;
	for (size_t i = 0; i < routes->count; i++) {
		const struct route *route = &routes->items[i];
		for (size_t k = 0; route->is_inbound && k < route->recipients.count; k++) {
			const struct slice name = route->recipients.items[k];
			*ARENA_PUSH(arena, domains, count) = (struct inbound_domain){
				name, route->name, routes_find_inbound(routes, name)->name};
		}
	}
	*ret_domains = domains;
	return count;
}

static bool is_stopped(const struct walk *walk)
{
	return atomic_load(&walk->transport->is_cancelled) || !op_time_left_ns(walk->job->op);
}

/* Must another host or address be tried? The recipients that the last host postponed are set to
 * waiting again. */
static bool goes_on(struct walk *walk)
{
	struct job *job = walk->job;
	job_move(job, RECIPIENT_POSTPONED, RECIPIENT_WAITING);
	return job_count(job, RECIPIENT_WAITING) && !job->is_abandoned && !is_stopped(walk) &&
	       (job->route->relay_count ||
		       (walk->addresses < TRIED_ADDRESSES_MAX && walk->sessions < SESSIONS_MAX));
}

/* Records that the host cannot take the mail. */
static void note_fault(struct walk *walk, const struct host_failure *fault)
{
	if (fault->status[0] == '5') {
		walk->has_permanent_fault = true;
		walk->permanent_fault = *fault;
		walk->permanent_peer = walk->job->peer;
		return;
	}
	walk->has_temporary_fault = true;
	/* If a server has replied to the mail, its reply is kept, because it explains more than a
	 * failure to reach the next server. */
	if (!walk->sessions)
		job_record_all(walk->job, RECIPIENT_WAITING, fault);
}

/* Makes this address the job's peer, and returns its key in the pool. The route determines the
 * credentials, the source address and the EHLO name. */
static struct slice select_peer(struct walk *walk, const struct tls_policy *policy,
	const union smtp_socket_address *address)
{
	struct job *job = walk->job;
	struct arena *arena = &job->op->arena;
	job->peer = slice_printf(arena, SLICE_FMT "[%s]:%u", SLICE_ARG(walk->host->name),
		ip_text(arena, address), walk->host->port);
	job->is_ipv6 = address->any.sa_family == AF_INET6;
	struct buf key = buf_in(arena);
	buf_slice(&key, job->peer);
	buf_slice(&key, slice_from_cstr(job->route->name));
	policy_append_key(policy, &key);
	return buf_as_slice(&key);
}

/* Returns false if the session was stale, and a new one should be tried. */
static bool use_session(struct walk *walk, struct slice key, struct smtp_peer *peer)
{
	struct job *job = walk->job;
	bool is_done = true;
	if (job->requires_tls && !(peer->offer.extensions & SMTP_OFFERS_REQUIRETLS)) {
		struct host_failure fault = setback_of(job->op, "5.7.30",
			"The mail requires TLS on every hop, but the server does not offer "
			"REQUIRETLS");
		note_fault(walk, &fault);
	} else if ((is_done = transaction_run(job, peer))) {
		job->attempt->tls = slice_from_cstr(peer->tls);
		/* Any recipients that remain were only deferred. */
		walk->has_temporary_fault = true;
		walk->sessions++;
	}
	walk->was_greeted |= is_done;
	walk->has_lost_tls = is_done && peer->is_lost && strcmp(peer->tls, "none") != 0;
	/* Close the IPv6 session. The next mail would otherwise reuse it, and never be tried over
	 * IPv4. */
	peer->is_lost |= job->is_ipv6 && job_count(job, RECIPIENT_POSTPONED);
	pool_give(&walk->transport->pool, key, peer);
	return is_done;
}

static void try_address(struct walk *walk, const struct tls_policy *policy,
	const union smtp_socket_address *address)
{
	struct transport *transport = walk->transport;
	struct slice key = select_peer(walk, policy, address);
	struct peer_request request = {.policy = policy,
		.address = *address,
		.logins = transport->logins,
		.host_name = transport->host_name,
		.cancel_fd = transport->cancel_fd};
	/* This loop ends, because a new session goes stale only after a transaction that took some
	 * recipients. */
	struct smtp_peer *peer;
	while ((peer = peer_open(walk->job, &request)))
		if (use_session(walk, key, peer))
			return;
	walk->was_greeted |= request.was_greeted;
	walk->job->is_abandoned |= request.is_ourselves;

	/* A wrong certificate or a refused login explains more than a failure to reach the next
	 * address. */
	const bool was_reached = strcmp(request.setback.status, "4.4.1") != 0;
	if (was_reached || !walk->has_reached_fault)
		note_fault(walk, &request.setback);
	walk->has_reached_fault |= was_reached && request.setback.status[0] == '4';
}

/* Some servers break TLS only during the data. One lost connection may be an accident, so only a
 * retry goes on in clear text. */
static void fall_back(struct walk *walk, const struct tls_policy *policy,
	const union smtp_socket_address *address)
{
	struct job *job = walk->job;
	struct tls_policy plain = *policy;
	struct slice reason = SLICE_NONE;
	bool has_lost_tls = walk->has_lost_tls;
	walk->has_lost_tls = false;
	if (!has_lost_tls || !job->attempt->is_retry || policy->level != TLS_OPPORTUNISTIC ||
		job->route->user || job->is_abandoned || is_stopped(walk))
		return;
	for (size_t i = 0; i < job->count; i++) {
		const struct transport_recipient *result = job->recipients[i].result;
		if (result->outcome == TRANSPORT_DEFERRED && !result->is_peer_reply) {
			job->recipients[i].state = RECIPIENT_WAITING;
			reason = result->reply;
		}
	}
	if (!reason.len)
		return;
	peer_count_fallback(job, reason);
	plain.level = TLS_NONE;
	try_address(walk, &plain, address);
}

static void try_addresses(
	struct walk *walk, const struct tls_policy *policy, struct host_addresses *addresses)
{
	size_t used = SIZE_MAX;
	for (size_t i = 0; i < addresses->count; i++) {
		struct slice key = select_peer(walk, policy, &addresses->items[i]);
		struct smtp_peer *peer = pool_take(&walk->transport->pool, key);
		if (peer) {
			used = use_session(walk, key, peer) ? i : SIZE_MAX;
			fall_back(walk, policy, &addresses->items[i]);
			break;
		}
	}
	/* After a reply to the mail, another MX host is more promising than another address. */
	size_t sessions = used == SIZE_MAX ? walk->sessions : SIZE_MAX;
	bool is_last = walk->host == &walk->domain.hosts.items[walk->domain.hosts.count - 1];
	for (size_t i = 0; i < addresses->count && goes_on(walk); i++) {
		if (i == used || (walk->sessions != sessions && !is_last))
			continue;
		walk->addresses++;
		try_address(walk, policy, &addresses->items[i]);
		fall_back(walk, policy, &addresses->items[i]);
	}
}

/* Asks may_connect about the host. A provider's hosts have many names, so a host is identified by
 * its lowest address. The attempt stays counted at that host while it tries further hosts. */
static bool is_admitted(struct walk *walk, const struct host_addresses *addresses)
{
	struct job *job = walk->job;
	const char *lowest = NULL;
	if (walk->was_admitted || job->route->relay_count || !job->attempt->may_connect)
		return true;
	for (size_t i = 0; i < addresses->count; i++) {
		const char *text = ip_text(&job->op->arena, &addresses->items[i]);
		if (!lowest || strcmp(text, lowest) < 0)
			lowest = text;
	}
	/* A named route has its own limit at the host, because what a host says to one source
	 * address does not apply to another. */
	if (job->route != &walk->transport->routes.fallback)
		lowest = arena_printf(&job->op->arena, "%s %s", lowest, job->route->name);
	walk->was_admitted =
		job->attempt->may_connect(job->attempt->context, slice_from_cstr(lowest));
	return walk->was_admitted;
}

static void try_host(struct walk *walk)
{
	struct job *job = walk->job;
	struct op *op = job->op;
	struct resolver *resolver = job->route->relay_count ? walk->transport->relay_resolver
							    : walk->transport->resolver;
	struct host_addresses addresses;
	struct tls_policy policy;
	struct host_failure fault;
	job->peer = SLICE("");
	struct error *err = host_find_addresses(op, resolver, job->route, walk->host, &addresses);
	bool has_all_families = route_allows_family(job->route, AF_INET) &&
				route_allows_family(job->route, AF_INET6);
	if (err) {
		fault = setback_of(op, "4.4.3", "%s", error_chain(&op->arena, err));
	} else if (!addresses.count && walk->domain.hosts.is_implicit && has_all_families) {
		fault = setback_of(
			op, "5.1.2", "The recipient's domain has no MX or address record");
	} else if (!addresses.count) {
		fault = setback_of(op, "4.4.4", "The host " SLICE_FMT " has no address%s",
			SLICE_ARG(walk->host->name),
			has_all_families ? "" : " of the configured family");
	} else if (!is_admitted(walk, &addresses)) {
		fault = setback_of(op, "4.4.5", "Waiting for the MX host's connection limit");
		walk->was_greeted = job->is_abandoned = true;
	} else if (policy_choose(
			   job, resolver, &walk->domain, walk->host, &addresses, &policy, &fault)) {
		try_addresses(walk, &policy, &addresses);
		return;
	} else {
		/* The TLS policy may rule the host out only for this mail. So the destination does
		 * not count as down, which would delay other mail. */
		walk->was_greeted = true;
	}
	note_fault(walk, &fault);
}

static void find_hosts(struct walk *walk)
{
	struct transport *transport = walk->transport;
	struct job *job = walk->job;
	struct op *op = job->op;
	struct host_list *hosts = &walk->domain.hosts;
	if (job->route->relay_count) {
		*hosts = (struct host_list){
			.items = job->route->relays, .count = job->route->relay_count};
		return;
	}
	struct error *err = hosts_find(
		op, transport->resolver, job->domain, slice_from_cstr(transport->host_name), hosts);
	if (err || !hosts->count) {
		struct host_failure fault =
			err ? setback_of(op, "4.4.3", "%s", error_chain(&op->arena, err))
			    : setback_of(op, hosts->status, "%s", hosts->reason);
		note_fault(walk, &fault);
	} else if (transport_config.uses_sts && policy_follows_domain(job) &&
		   AT(job->domain, 0) != '[') {
		walk->domain.sts_failure = sts_find(op, transport->sts, transport->resolver,
			&transport->is_cancelled, job->domain, &walk->domain.sts);
		if (walk->domain.sts.is_unreadable) {
			const struct error *cause = walk->domain.sts_failure;
			struct host_failure fault =
				cause && cause->kind == ERR_INTERNAL
					? setback_of(op, "4.3.0",
						  "The domain's MTA-STS policy "
						  "cannot be fetched: %s",
						  error_chain(&op->arena, cause))
					: setback_of(op, "4.3.0",
						  "The domain's stored MTA-STS "
						  "policy cannot be read");
			walk->was_greeted = job->is_abandoned = true;
			note_fault(walk, &fault);
		}
	}
}

static void run(struct transport *transport, struct job *job)
{
	struct walk walk = {.transport = transport, .job = job};
	job_prepare(job);

	pool_begin_attempt(&transport->pool);
	if (goes_on(&walk))
		find_hosts(&walk);
	for (size_t i = 0; i < walk.domain.hosts.count && goes_on(&walk); i++) {
		walk.host = &walk.domain.hosts.items[i];
		try_host(&walk);
	}
	pool_end_attempt(&transport->pool);

	job_move(job, RECIPIENT_POSTPONED, RECIPIENT_WAITING);
	if (is_stopped(&walk))
		return;
	if (walk.has_permanent_fault && !walk.has_temporary_fault) {
		job->peer = walk.permanent_peer;
		job_record_all(job, RECIPIENT_WAITING, &walk.permanent_fault);
	}
	job->attempt->is_destination_down |= walk.has_temporary_fault && !walk.was_greeted;
}

static bool is_throttled(const struct transport_attempt *attempt)
{
	bool is_asked = false;
	for (size_t i = 0; i < attempt->recipient_count; i++) {
		const struct transport_recipient *to = &attempt->recipients[i];
		if (to->outcome == TRANSPORT_DELIVERED)
			return false;
		is_asked |= to->is_peer_reply &&
			    (slice_starts_with(to->reply, SLICE("421")) ||
				    slice_starts_with(to->reply, SLICE("432 4.3.2")) ||
				    strncmp(to->status, "4.7.", 4) == 0);
	}
	return is_asked;
}

void transport_send(struct op *op, struct transport *transport, struct transport_attempt *attempt)
{
	size_t count = attempt->recipient_count;
	struct job_recipient *recipients = ARENA_ARRAY(&op->arena, struct job_recipient, count);
	attempt->is_destination_down = false;
	attempt->tls = SLICE("none");
	for (size_t i = 0; i < count; i++) {
		struct transport_recipient *to = &attempt->recipients[i];
		*to = (struct transport_recipient){.address = to->address,
			.notify = to->notify,
			.orcpt = to->orcpt,
			.outcome = TRANSPORT_DEFERRED,
			.status = "4.3.2",
			.reply = SLICE("The attempt was stopped before it reached a server"),
			.peer = SLICE("")};
		recipients[i].result = to;
	}
	/* Mail that a rule has routed must never leave another way. */
	const struct route *named = routes_named(&transport->routes, attempt->route);
	if (attempt->route.len && !named) {
		for (size_t i = 0; i < count; i++) {
			memcpy(attempt->recipients[i].status, "4.3.5", sizeof("4.3.5"));
			attempt->recipients[i].reply = slice_printf(&op->arena,
				"The route " SLICE_FMT " is not in outbound.routes_file",
				SLICE_ARG(attempt->route));
		}
		return;
	}
	/* Recipients normally share a destination, but the routes may have changed since they were
	 * grouped. Each run of recipients with one destination is a job. */
	struct slice sender_domain =
		job_domain_of(&op->arena, attempt->sender.len ? attempt->sender : attempt->origin);
	struct job job = {0};
	for (size_t i = 0; i < count; i++) {
		struct slice domain = job_domain_of(&op->arena, attempt->recipients[i].address);
		const struct route *route =
			named ? named : routes_find(&transport->routes, sender_domain, domain);
		if (!job.route || route != job.route ||
			(!route->relay_count && !slice_equal(domain, job.domain))) {
			if (job.count)
				run(transport, &job);
			job = (struct job){.op = op,
				.attempt = attempt,
				.route = route,
				.domain = domain,
				.recipients = &recipients[i],
				.peer = SLICE("")};
		}
		job.count++;
	}
	if (job.count)
		run(transport, &job);
	attempt->is_throttled = is_throttled(attempt);
}
