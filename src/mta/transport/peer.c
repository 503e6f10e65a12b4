/* Opens an SMTP session: the greeting, EHLO, TLS and AUTH. */

#include "mta/transport/peer.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "mta/transport/settings.h"

METRIC_COUNTER(connections, "outbound_connections_total", "Outbound SMTP connections opened.");
METRIC_COUNTER(fallbacks, "outbound_tls_fallbacks_total",
	"Outbound connections repeated without TLS because opportunistic TLS failed.");

/* The functions that take this struct return false after setting request->setback. */
struct opening {
	struct op *op;
	struct job *job;
	struct peer_request *request;
	struct smtp_peer *peer;
	struct smtp_response response; /* the last response */
	bool skips_tls;
	bool tls_failed;
	bool is_own_fault; /* the child for TLS has failed, which says nothing about the peer */
};

static bool fail(struct opening *self, const char *status, const char *what, const char *why)
{
	self->request->setback = setback_of(self->op, status, "%s: %s", what, why);
	return false;
}

static bool fail_on(struct opening *self, const char *status, const char *what, struct error *err)
{
	self->peer->is_broken = true;
	self->is_own_fault = err->kind == ERR_INTERNAL;
	return fail(self, status, what, error_chain(&self->op->arena, err));
}

/* Before MAIL, even a 5xx reply says nothing about the mail, so the mail is only deferred. */
static bool refused(struct opening *self)
{
	self->request->setback = setback_of_reply(self->op, &self->response);
	self->request->setback.status[0] = '4';
	return false;
}

/* If only the mail's REQUIRETLS demands the missing TLS, the failure is permanent, because the host
 * will not have it later either. */
static bool tls_is_missing(struct opening *self, const char *why)
{
	const struct tls_policy *policy = self->request->policy;
	if (policy->is_for_mail)
		return fail(self, "5.7.10", "The mail requires verified TLS (REQUIRETLS)", why);
	return fail(self, "4.7.5",
		policy->level == TLS_DANE || policy->level == TLS_ENCRYPTED ? "DANE requires TLS"
		: policy->is_from_sts ? "MTA-STS requires verified TLS"
				      : "The route requires verified TLS",
		why);
}

static bool ask(struct opening *self, const char *what, const char *line)
{
	struct smtp_link *link = self->peer->link;
	struct error *err = smtp_link_write(self->op, link, slice_from_cstr(line));
	if (!err)
		err = smtp_link_read(self->op, link, &self->response);
	return !err || fail_on(self, "4.4.2", what, err);
}

static bool say_hello(struct opening *self)
{
	struct arena *arena = &self->op->arena;
	const struct route *route = self->job->route;
	const char *name = route->helo ? route->helo : self->request->host_name;
	self->peer->offer = (struct smtp_offer){0};
	const char *verb = route->protocol == ROUTE_LMTP ? "LHLO" : "EHLO";
	if (!ask(self, "No reply to EHLO", arena_printf(arena, "%s %s\r\n", verb, name)))
		return false;
	if (self->response.code / 100 == 2)
		self->peer->offer = smtp_response_offer(&self->response);
	else if (self->response.code / 100 == 5 &&
		 !ask(self, "No reply to HELO", arena_printf(arena, "HELO %s\r\n", name)))
		return false;
	if (self->response.code / 100 != 2)
		return refused(self);
	if (route->relay_count || !slice_equal_nocase(smtp_response_name(&self->response),
					  slice_from_cstr(self->request->host_name)))
		return true;
	self->request->is_ourselves = true;
	return fail(self, "5.4.6", "Mail loop", "the MX host has this server's own name");
}

static bool shake_hands(struct opening *self)
{
	const struct tls_policy *policy = self->request->policy;
	struct slice *tlsa = ARENA_ARRAY(&self->op->arena, struct slice, policy->tlsa_count);
	for (size_t i = 0; i < policy->tlsa_count; i++)
		tlsa[i] = policy->tlsa[i].data;
	const struct tunnel_peer peer = {.ca_file = transport_config.ca_file,
		.names = policy->names,
		.name_count = policy->name_count,
		.uses_dane = policy->level == TLS_DANE,
		.tlsa = tlsa,
		.tlsa_count = policy->tlsa_count};

	const char *fault;
	struct error *err = smtp_link_start_tunnel(self->op, self->peer->link, &peer, &fault);
	if (err)
		return fail_on(self, "4.7.5", "The TLS handshake failed", err);

	self->peer->is_verified = !fault;
	if (fault && policy->level >= TLS_VERIFIED)
		return tls_is_missing(self, fault);
	self->peer->tls = policy->level == TLS_DANE      ? "dane"
			  : policy->level < TLS_VERIFIED ? "opportunistic"
			  : policy->is_from_sts          ? "mta-sts"
							 : "verified";
	return true;
}

static bool start_tls(struct opening *self)
{
	enum tls_level level = self->request->policy->level;
	if (level == TLS_NONE || self->skips_tls)
		return true;
	if (!(self->peer->offer.extensions & SMTP_OFFERS_STARTTLS))
		return level == TLS_OPPORTUNISTIC ||
		       tls_is_missing(self, "the peer does not offer STARTTLS");
	self->tls_failed = true;
	if (!ask(self, "No reply to STARTTLS", "STARTTLS\r\n"))
		return false;
	if (self->response.code != 220)
		return refused(self);
	if (!shake_hands(self))
		return false;
	/* With TLS 1.3, a failed handshake may show only at the first read. */
	bool is_ready = say_hello(self);
	self->tls_failed = self->peer->is_broken;
	return is_ready;
}

/* A refused login counts as an unreachable relay, so that the queue pauses. */
static bool authenticate(struct opening *self)
{
	struct peer_request *request = self->request;
	const struct route *route = self->job->route;
	const char *lines[RELAY_LOGIN_LINES];
	struct error *err =
		relay_login_begin(self->op, request->logins, route, &self->peer->offer, lines);
	request->was_greeted = false;
	for (size_t i = 0; !err && i < ARRAY_SIZE(lines) && lines[i]; i++) {
		if (!ask(self, "No reply to AUTH", lines[i]))
			return false;
		if (self->response.code != 334)
			break;
	}
	request->was_greeted =
		err ? fail(self, "4.7.0", "Cannot authenticate", error_chain(&self->op->arena, err))
		    : self->response.code == 235 || refused(self);
	if (!request->was_greeted)
		relay_login_failed(request->logins, route);
	return request->was_greeted;
}

static bool negotiate(struct opening *self)
{
	const struct route *route = self->job->route;
	struct peer_request *request = self->request;
	struct smtp_link_options options = {
		.address = request->address,
		.source = request->address.any.sa_family == AF_INET ? route->source_v4
								    : route->source_v6,
		.connect_timeout_ns = transport_config.connect_timeout_ms * NS_PER_MS,
		.timeout_ns = transport_config.command_timeout_ms * NS_PER_MS,
		.cancel_fd = request->cancel_fd,
	};
	struct error *err = smtp_link_open(self->op, &options, &self->peer->link);
	if (err)
		return fail_on(self, "4.4.1", "Cannot connect", err);
	metric_add(&connections, 1);
	if ((request->policy->is_implicit && !shake_hands(self)) || !ask(self, "No greeting", ""))
		return false;
	if (self->response.code / 100 != 2)
		return refused(self);
	if (!say_hello(self))
		return false;
	request->was_greeted = true;
	return (request->policy->is_implicit || start_tls(self)) &&
	       (!route->user || authenticate(self));
}

static struct smtp_peer *open_once(struct opening *self)
{
	self->peer = HEAP_NEW(struct smtp_peer);
	self->peer->tls = "none";
	self->peer->opened_ns = clock_monotonic_ns();
	if (negotiate(self))
		return self->peer;
	peer_close(self->peer);
	return NULL;
}

void peer_count_fallback(const struct job *job, struct slice reason)
{
	log_info(job->op, "outbound-tls-fallback", FIELD_SLICE("peer", job->peer),
		FIELD_SLICE("error", reason));
	metric_add(&fallbacks, 1);
}

struct smtp_peer *peer_open(struct job *job, struct peer_request *request)
{
	struct opening opening = {.op = job->op, .job = job, .request = request};
	struct smtp_peer *peer = open_once(&opening);
	if (!peer && opening.tls_failed && !opening.is_own_fault &&
		request->policy->level == TLS_OPPORTUNISTIC) {
		peer_count_fallback(job, request->setback.text);
		opening.skips_tls = true;
		peer = open_once(&opening);
	}
	if (peer && request->policy->is_from_sts && !peer->is_verified)
		log_info(job->op, "mta-sts-testing-failed", FIELD_SLICE("domain", job->domain),
			FIELD_SLICE("peer", job->peer),
			FIELD_TEXT("error", "the host has no valid certificate"));
	return peer;
}

void peer_close(struct smtp_peer *peer)
{
	smtp_link_close(peer->link, !peer->is_broken);
	free(peer->key);
	free(peer);
}
