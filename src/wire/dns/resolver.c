/* The validating resolver. libunbound resolves in a confined child. Our dispatcher thread sends it
 * the lookups, wakes the callers with its replies, and probes the upstream resolvers after a
 * failure. */

#include "wire/dns/resolver.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/hash_map.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/sync.h"
#include "wire/dns/child.h"
#include "wire/dns/process.h"
#include "wire/dns/record.h"
#include "wire/dns/reply.h"
#include "wire/dns/system.h"

HEALTH_SIGNAL(resolver_fails, HEALTH_SERVICE, 1,
	"DNS lookups fail, so mail is deferred; check dns.resolvers and dns.trust_anchor",
	.traits = HEALTH_IS_OUTAGE);
HEALTH_SIGNAL(validation_fails, HEALTH_SERVICE, 1,
	"no DNS answer can be validated, so mail is deferred. Most likely the resolver strips "
	"DNSSEC records: name another in dns.resolvers, or set dns.trust_anchor to off, which "
	"disables DANE. Otherwise the trust anchor or the clock is wrong",
	.traits = HEALTH_IS_OUTAGE);
METRIC_COUNTER(lookups, "dns_lookups_total", "DNS lookups, including those answered from cache.");
METRIC_COUNTER(failures, "dns_lookup_failures_total",
	"DNS lookups that failed, timed out or had a bogus answer.");

#define TYPE_DNSKEY 48
/* The pause before a restart keeps a zone that crashes the child from using all CPU time. */
#define RESTART_PAUSE_NS (200 * NS_PER_MS)
#define PING_TIMEOUT_NS (5 * NS_PER_S)
#define PING_LATE_NS NS_PER_S
#define PROBE_INTERVAL_NS (2 * NS_PER_S)
#define QUIET_PROBE_INTERVAL_NS (30 * NS_PER_S)
/* A hit in libunbound's own cache costs four thread switches, so recent answers are kept here. */
#define CACHE_ENTRIES_MAX 4096
#define CACHE_ANSWER_MAX 2048
#define CACHE_SECONDS_MAX 60

struct query {
	struct query *next, **link;
	struct condition finished;
	uint64_t id;
	char *name;
	uint16_t type;
	bool is_sent, is_finished;
	struct buf message; /* the reply, once it is finished */
};

struct cached {
	struct buf message;
	uint64_t expires_ns;
};

struct unbound_resolver {
	struct resolver resolver;
	enum dns_purpose purpose;
	pthread_t dispatcher;
	int wake_fd;

	struct mutex lock;
	struct query *queries; /* the queries that a caller waits for */
	uint64_t last_id;
	struct hash_map cache;
	bool is_cancelled;
	bool needs_probe;
	uint64_t unanswered_ns; /* when a ping was sent that got no answer */
	uint64_t woken_ns;      /* when a caller last woke the dispatcher to check resolv.conf */
	bool has_failed;        /* a caller's lookup has failed since the start */

	/* Only the dispatcher thread uses the members below. */
	struct dns_process process;
	uint64_t started_ns, restart_ns;
	struct query *probe;
	uint64_t probe_deadline_ns, probed_ns;
	uint64_t file_stamp, refused_stamp; /* of resolv.conf */
};

static void wake_dispatcher(struct unbound_resolver *self)
{
	/* The write fails only if the counter is full, and then the dispatcher wakes anyway. */
	(void)eventfd_write(self->wake_fd, 1);
}

/* ---- Queries. All of these are called under the lock. ---- */

static struct query *query_start(struct unbound_resolver *self, struct slice name, uint16_t type)
{
	struct query *query = HEAP_NEW(struct query);
	*query = (struct query){.next = self->queries,
		.link = &self->queries,
		.id = ++self->last_id,
		.name = heap_cstr(name),
		.type = type,
		.message = buf_heap()};
	condition_init(&query->finished);
	if (query->next)
		query->next->link = &query->next;
	self->queries = query;
	wake_dispatcher(self);
	return query;
}

static void query_finish(struct query *query, struct slice message)
{
	buf_append(&query->message, message);
	query->is_finished = true;
	condition_signal(&query->finished);
}

static void query_release(struct query *query)
{
	*query->link = query->next;
	if (query->next)
		query->next->link = query->link;
	buf_done(&query->message);
	condition_done(&query->finished);
	free(query->name);
	free(query);
}

/* Decodes a message that the dispatcher has already checked. */
static struct dns_reply reply_of(const struct buf *message)
{
	struct dns_reply reply;
	if (!dns_reply_decode(buf_as_slice(message), &reply))
		abort();
	return reply;
}

static struct error *query_error(struct op *op, const struct query *query)
{
	if (!query->is_finished)
		return op_fail(op, ERR_TIMEOUT, "the resolver did not answer in time");
	const struct dns_reply reply = reply_of(&query->message);
	return dns_reply_error(op, &reply);
}

/* ---- Lookups ---- */

static struct error *decode(struct op *op, const struct buf *message, struct slice name,
	enum dns_type type, struct dns_answer *ret_answer)
{
	const struct dns_reply reply = reply_of(message);
	return dns_reply_answer(op, &reply, name, type, ret_answer);
}

static void cached_free(void *value)
{
	struct cached *cached = value;
	if (cached)
		buf_done(&cached->message);
	free(cached);
}

/* Caches the query's reply, and then takes ownership of its message. The caller holds the lock. */
static void cache_keep(struct hash_map *cache, struct slice key, struct query *query)
{
	const uint32_t ttl = reply_of(&query->message).ttl;
	if (!ttl || query->message.len > CACHE_ANSWER_MAX)
		return;
	if (cache->count >= CACHE_ENTRIES_MAX)
		hash_map_free_values(cache, cached_free);
	struct cached *cached = HEAP_NEW(struct cached);
	cached->message = query->message;
	cached->expires_ns =
		clock_monotonic_ns() + (uint64_t)MIN_OF(ttl, CACHE_SECONDS_MAX) * NS_PER_S;
	query->message = buf_heap();
	cached_free(hash_map_put(cache, key, cached));
}

static bool follows_system(const struct unbound_resolver *self)
{
	return self->purpose == DNS_FOR_MAIL && !slice_from_cstr(dns_config.resolvers).len;
}

static struct error *cancelled(struct op *op)
{
	return op_fail(op, ERR_CANCELLED, "the server is shutting down");
}

/* Waits for the query's reply. The caller holds the lock. */
static struct error *query_await(
	struct op *op, struct unbound_resolver *self, struct query *query, uint64_t deadline_ns)
{
	while (!query->is_finished && !self->is_cancelled &&
		condition_wait_until(&query->finished, &self->lock, deadline_ns))
		continue;
	return self->is_cancelled ? cancelled(op) : query_error(op, query);
}

/* Pings the child after a timeout, to distinguish a child that hangs from a silent upstream
 * resolver. The caller holds the lock. */
static struct error *explain_timeout(
	struct op *op, struct unbound_resolver *self, struct error *err)
{
	const uint64_t now = clock_monotonic_ns();
	struct query *ping = query_start(self, SLICE(""), DNS_PING);
	struct error *failure = query_await(op, self, ping, now + PING_TIMEOUT_NS);
	query_release(ping);
	if (!failure && clock_monotonic_ns() - now > PING_LATE_NS)
		return op_fail(op, ERR_INTERNAL, "the process %s has paused", dns_child.name);
	if (!failure || failure->kind != ERR_TIMEOUT)
		return failure ? failure : err;

	self->unanswered_ns = MAX_OF(self->unanswered_ns, now);
	return op_fail(op, ERR_INTERNAL, "the process %s does not respond", dns_child.name);
}

static struct error *resolve(struct unbound_resolver *self, struct op *op, struct slice name,
	enum dns_type type, struct dns_answer *ret_answer)
{
	struct slice key = slice_printf(&op->arena, "%d " SLICE_FMT, (int)type, SLICE_ARG(name));
	uint64_t now = clock_monotonic_ns();
	{
		AUTO_LOCK(&self->lock);
		if (self->is_cancelled)
			return cancelled(op);
		const struct cached *cached = hash_map_find(&self->cache, key);
		if (cached && cached->expires_ns > now)
			return decode(op, &cached->message, name, type, ret_answer);
		if (follows_system(self) && now > self->woken_ns + NS_PER_S) {
			self->woken_ns = now;
			wake_dispatcher(self);
		}
	}
	TRY(op_wait(op));
	if (self->purpose == DNS_FOR_HOSTS && !dns_config.resolvers)
		return system_lookup(op, name, type, ret_answer);
	uint64_t deadline = now + MIN_OF(dns_config.timeout_ms * NS_PER_MS, op_time_left_ns(op));

	AUTO_LOCK(&self->lock);
	struct query *query = query_start(self, name, (uint16_t)type);
	struct error *err = query_await(op, self, query, deadline);
	if (err && err->kind == ERR_TIMEOUT)
		err = explain_timeout(op, self, err);
	if (err) {
		self->needs_probe = self->has_failed = self->purpose == DNS_FOR_MAIL;
		wake_dispatcher(self);
	} else {
		err = decode(op, &query->message, name, type, ret_answer);
		cache_keep(&self->cache, key, query);
	}
	query_release(query);
	return err;
}

static const char *type_name(enum dns_type type)
{
	static const char *const names[] = {[DNS_A] = "A",
		[DNS_CNAME] = "CNAME",
		[DNS_PTR] = "PTR",
		[DNS_MX] = "MX",
		[DNS_TXT] = "TXT",
		[DNS_AAAA] = "AAAA",
		[DNS_SRV] = "SRV",
		[DNS_TLSA] = "TLSA"};
	return names[type];
}

static struct error *lookup(struct resolver *resolver, struct op *op, struct slice name,
	enum dns_type type, struct dns_answer *ret_answer)
{
	if (!dns_name_is_valid(name))
		return op_fail(op, ERR_INVALID, "not a valid DNS name");
	metric_add(&lookups, 1);
	struct error *err =
		resolve((struct unbound_resolver *)resolver, op, name, type, ret_answer);
	if (!err)
		return NULL;
	metric_add(&failures, err->kind != ERR_CANCELLED);
	return op_wrap(op, err, "DNS lookup of %s for " SLICE_FMT " failed", type_name(type),
		SLICE_ARG(name));
}

/* ---- The dispatcher ---- */

/* A failed lookup may be one domain's fault. A random name below the root is in no cache and
 * depends on no domain, so it fails only if the resolver or the trust anchor is broken. The probe
 * repeats until it succeeds. A silent resolver is reported only once a caller has needed it.
 * Returns the milliseconds until it has more to do, or -1. */
static int advance_probe(struct unbound_resolver *self)
{
	uint64_t now = clock_monotonic_ns();
	AUTO_LOCK(&self->lock);
	if (self->probe && (self->probe->is_finished || now >= self->probe_deadline_ns)) {
		AUTO_OP(op, "dns probe");
		struct error *err = query_error(&op, self->probe);
		bool is_bogus = self->probe->is_finished &&
				reply_of(&self->probe->message).outcome == DNS_IS_BOGUS;
		health_record(&validation_fails, &op, is_bogus ? err : NULL);
		health_record(&resolver_fails, &op, self->has_failed && !is_bogus ? err : NULL);
		query_release(self->probe);
		self->probe = NULL;
		self->needs_probe |= err != NULL;
		self->probed_ns = now;
	}
	bool is_needed = self->needs_probe;
	uint64_t interval_ns = self->has_failed ? PROBE_INTERVAL_NS : QUIET_PROBE_INTERVAL_NS;
	uint64_t next_ns = self->probed_ns ? self->probed_ns + interval_ns : now;
	bool starts = is_needed && !self->probe && now >= next_ns;
	if (starts) {
		self->needs_probe = false;
		char name[40];
		(void)snprintf(
			name, sizeof(name), "probe-%016llx.", (unsigned long long)random_u64());
		self->probe = query_start(self, slice_from_cstr(name), DNS_A);
		self->probe_deadline_ns = now + dns_config.timeout_ms * NS_PER_MS;
	}
	if (!self->probe && !is_needed)
		return -1;
	return (int)(((self->probe ? self->probe_deadline_ns : next_ns) - now) / NS_PER_MS) + 1;
}

static uint64_t stamp_of_resolv_conf(void)
{
	struct stat file;
	if (stat(RESOLV_CONF, &file) != 0)
		return 1;
	return (uint64_t)file.st_ctim.tv_sec * NS_PER_S + (uint64_t)file.st_ctim.tv_nsec +
	       file.st_ino + (uint64_t)file.st_size;
}

/* The lookups that are under way start again in a new child. */
static void replace_setup(struct unbound_resolver *self, const struct dns_setup *setup)
{
	dns_process_stop(&self->process);
	self->process.setup = *setup;

	AUTO_LOCK(&self->lock);
	hash_map_free_values(&self->cache, cached_free);
	for (struct query *query = self->queries; query; query = query->next)
		query->is_sent = false;
}

/* DHCP or an administrator may rewrite the file at any time. */
static void follow_resolv_conf(struct unbound_resolver *self)
{
	const uint64_t stamp = stamp_of_resolv_conf();
	if (stamp == self->file_stamp)
		return;
	AUTO_OP(op, "dns");
	struct dns_setup setup;
	const char *setting;
	struct error *err = dns_setup_read(&op, self->purpose, &setup, &setting);
	if (!err) {
		replace_setup(self, &setup);
		self->file_stamp = stamp;
		log_info(&op, "resolvers-changed");
	} else if (stamp != self->refused_stamp) {
		self->refused_stamp = stamp;
		log_warn(&op, "resolvers-not-changed", FIELD_ERROR(&op, err));
	}
}

static bool is_cancelled(struct unbound_resolver *self)
{
	AUTO_LOCK(&self->lock);
	return self->is_cancelled;
}

/* Ends the lookups of a child that has failed. They get a temporary failure, and never "no such
 * record". */
static void fail_queries(
	struct op *op, struct unbound_resolver *self, const struct error *err, bool fails_unsent)
{
	const struct dns_reply reply = {
		.outcome = DNS_CHILD_HAS_FAILED, .detail = slice_from_cstr(err->message)};
	const struct slice message = dns_reply_encode(&op->arena, &reply);
	self->restart_ns = clock_monotonic_ns() + RESTART_PAUSE_NS;

	AUTO_LOCK(&self->lock);
	for (struct query *query = self->queries; query; query = query->next)
		if (!query->is_finished && (query->is_sent || fails_unsent))
			query_finish(query, message);
}

static void stop_hanging_child(struct op *op, struct unbound_resolver *self)
{
	mutex_lock(&self->lock);
	const bool hangs = self->unanswered_ns > self->started_ns;
	mutex_unlock(&self->lock);
	if (!hangs || !dns_process_is_running(&self->process))
		return;

	fail_queries(op, self, child_blame(op, &self->process.child, "does not respond"), false);
	dns_process_stop(&self->process);
}

static bool has_unsent(struct unbound_resolver *self)
{
	AUTO_LOCK(&self->lock);
	const struct query *query = self->queries;
	while (query && (query->is_sent || query->is_finished))
		query = query->next;
	return query != NULL;
}

/* Starts the child if it is needed. Returns the milliseconds until it has more to do, or -1. */
static int send_queries(struct op *op, struct unbound_resolver *self)
{
	struct dns_process *process = &self->process;
	if (!dns_process_is_running(process) && has_unsent(self)) {
		const uint64_t now = clock_monotonic_ns();
		if (now < self->restart_ns)
			return (int)((self->restart_ns - now) / NS_PER_MS) + 1;
		struct error *err = dns_process_start(op, process);
		if (err) {
			fail_queries(op, self, err, true);
			return 0;
		}
		self->started_ns = clock_monotonic_ns();
	}

	AUTO_LOCK(&self->lock);
	for (struct query *query = self->queries;
		query && dns_process_is_running(process) && !process->is_full; query = query->next)
		if (!query->is_sent && !query->is_finished)
			query->is_sent = dns_process_ask(
				op, process, query->id, slice_from_cstr(query->name), query->type);
	return -1;
}

/* Passes a reply to its query. A reply whose query has timed out is discarded. */
static void take_reply(struct unbound_resolver *self, struct slice message)
{
	struct reader reader = reader_of(message);
	const uint64_t id = reader_u64(&reader);
	AUTO_LOCK(&self->lock);
	for (struct query *query = self->queries; query; query = query->next)
		if (query->id == id && query->is_sent && !query->is_finished)
			query_finish(query, message);
}

static int sooner(int one_ms, int other_ms)
{
	return one_ms < 0 || other_ms < 0 ? MAX_OF(one_ms, other_ms) : MIN_OF(one_ms, other_ms);
}

static void *dispatch(void *argument)
{
	struct unbound_resolver *self = argument;
	while (!is_cancelled(self)) {
		AUTO_OP(op, "dns");
		if (follows_system(self))
			follow_resolv_conf(self);
		stop_hanging_child(&op, self);
		int timeout_ms = advance_probe(self);
		timeout_ms = sooner(timeout_ms, send_queries(&op, self));

		struct pollfd fds[1 + DNS_PROCESS_FDS] = {{.fd = self->wake_fd, .events = POLLIN}};
		dns_process_poll(&self->process, fds + 1);
		if (poll(fds, ARRAY_SIZE(fds), timeout_ms) < 0)
			continue;
		eventfd_t count;
		if (fds[0].revents)
			(void)eventfd_read(self->wake_fd, &count);

		struct slice message;
		struct error *err = dns_process_serve(&op, &self->process, fds + 1, &message);
		if (err)
			fail_queries(&op, self, err, false);
		else if (message.len)
			take_reply(self, message);
	}
	return NULL;
}

/* ---- Opening and closing ---- */

static struct error *open_for(
	struct op *op, enum dns_purpose purpose, struct resolver **ret_resolver)
{
	struct dns_setup setup;
	const char *setting;
	const uint64_t stamp = stamp_of_resolv_conf();
	TRY(dns_setup_read(op, purpose, &setup, &setting));
	int wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (wake_fd < 0)
		return op_fail(op, ERR_UNAVAILABLE, "eventfd: %s", strerror(errno));

	struct unbound_resolver *self = HEAP_NEW(struct unbound_resolver);
	*self = (struct unbound_resolver){.resolver.lookup = lookup,
		.purpose = purpose,
		.process.setup = setup,
		.file_stamp = stamp,
		.wake_fd = wake_fd};
	mutex_init(&self->lock);
	thread_start(&self->dispatcher, "dns", dispatch, self);
	*ret_resolver = &self->resolver;
	return NULL;
}

struct error *resolver_open(struct op *op, struct resolver **ret_resolver)
{
	return open_for(op, DNS_FOR_MAIL, ret_resolver);
}

struct error *resolver_open_for_hosts(struct op *op, struct resolver **ret_resolver)
{
	return open_for(op, DNS_FOR_HOSTS, ret_resolver);
}

void resolver_probe(struct resolver *resolver)
{
	struct unbound_resolver *self = (struct unbound_resolver *)resolver;
	AUTO_LOCK(&self->lock);
	self->needs_probe |= dns_validates();
	wake_dispatcher(self);
}

struct error *resolver_strips_dnssec(struct op *op, bool *ret_strips)
{
	struct resolver *resolver;
	TRY(resolver_open_for_hosts(op, &resolver));
	struct unbound_resolver *self = (struct unbound_resolver *)resolver;
	mutex_lock(&self->lock);
	struct query *query = query_start(self, SLICE("."), TYPE_DNSKEY);
	struct error *err = query_await(
		op, self, query, clock_monotonic_ns() + dns_config.timeout_ms * NS_PER_MS);
	*ret_strips = !err && !reply_of(&query->message).has_signatures;
	query_release(query);
	mutex_unlock(&self->lock);
	resolver_close(resolver);
	return err;
}

void resolver_cancel(struct resolver *resolver)
{
	struct unbound_resolver *self = (struct unbound_resolver *)resolver;
	AUTO_LOCK(&self->lock);
	self->is_cancelled = true;
	for (struct query *query = self->queries; query; query = query->next)
		condition_signal(&query->finished);
	wake_dispatcher(self);
}

void resolver_close(struct resolver *resolver)
{
	struct unbound_resolver *self = (struct unbound_resolver *)resolver;
	if (!self)
		return;
	resolver_cancel(resolver);
	thread_join(self->dispatcher);
	dns_process_stop(&self->process);
	if (self->probe)
		query_release(self->probe);
	hash_map_free_values(&self->cache, cached_free);
	hash_map_done(&self->cache);
	health_clear(&resolver_fails);
	health_clear(&validation_fails);
	close(self->wake_fd);
	mutex_done(&self->lock);
	free(self);
}
