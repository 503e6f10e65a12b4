/* The validating resolver. libunbound resolves on a thread of its own; our dispatcher thread takes
 * its results, wakes the callers and probes the upstream resolvers after a failure. */

#include "wire/dns/resolver.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unbound.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/hash_map.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/sync.h"
#include "wire/dns/context.h"
#include "wire/dns/record.h"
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

#define RESOLV_CONF "/etc/resolv.conf"
#define CLASS_IN 1
#define TYPE_DNSKEY 48
#define RCODE_NXDOMAIN 3
#define PROBE_INTERVAL_NS (2 * NS_PER_S)
#define QUIET_PROBE_INTERVAL_NS (30 * NS_PER_S)
/* A hit in libunbound's own cache costs four thread switches, so recent answers are kept here. */
#define CACHE_ENTRIES_MAX 4096
#define CACHE_ANSWER_MAX 2048
#define CACHE_SECONDS_MAX 60

struct query {
	struct unbound_resolver *owner;
	struct query *next, **link;
	struct condition finished;
	bool is_finished;
	bool is_abandoned; /* the callback frees it */
	int failure;
	struct ub_result *result;
	char *name;
	int type;
};

struct cached {
	struct ub_result *result;
	uint64_t expires_ns;
};

struct unbound_resolver {
	struct resolver resolver;
	enum dns_purpose purpose;
	struct mutex context_lock; /* taken before `lock`; the dispatcher reads without it */
	struct ub_ctx *context;
	pthread_t dispatcher;
	int wake_fd;

	struct mutex lock;
	struct query *queries; /* those whose callback has not run */
	struct hash_map cache;
	bool is_cancelled;
	bool needs_probe;
	uint64_t woken_ns; /* to look at resolv.conf */
	bool has_failed;   /* a caller's lookup, at any time */

	/* The dispatcher's. */
	struct query *probe;
	uint64_t probe_deadline_ns, probed_ns;
	uint64_t file_stamp, refused_stamp; /* of resolv.conf */
};

static void query_free(struct query *query)
{
	ub_resolve_free(query->result);
	condition_done(&query->finished);
	free(query->name);
	free(query);
}

/* Under the lock. */
static void query_finish(struct query *query, int failure, struct ub_result *result)
{
	*query->link = query->next;
	if (query->next)
		query->next->link = query->link;
	query->failure = failure;
	query->result = result;
	query->is_finished = true;
}

/* Under the lock. */
static void query_end(struct query *query, int failure, struct ub_result *result)
{
	query_finish(query, failure, result);
	if (query->is_abandoned)
		query_free(query);
	else
		condition_signal(&query->finished);
}

static void on_result(void *argument, int failure, struct ub_result *result)
{
	struct query *query = argument;
	AUTO_LOCK(&query->owner->lock);
	query_end(query, failure, result);
}

static struct query *query_start(struct unbound_resolver *self, const char *name, int type)
{
	struct query *query = HEAP_NEW(struct query);
	*query = (struct query){.owner = self,
		.link = &self->queries,
		.name = heap_cstr(slice_from_cstr(name)),
		.type = type};
	condition_init(&query->finished);
	mutex_lock(&self->context_lock);
	mutex_lock(&self->lock);
	query->next = self->queries;
	if (query->next)
		query->next->link = &query->next;
	self->queries = query;
	mutex_unlock(&self->lock);
	int failure = ub_resolve_async(self->context, name, type, CLASS_IN, query, on_result, NULL);
	if (failure) {
		AUTO_LOCK(&self->lock);
		query_finish(query, failure, NULL);
	}
	mutex_unlock(&self->context_lock);
	return query;
}

/* Under the lock. */
static void query_release(struct query *query)
{
	if (query->is_finished)
		query_free(query);
	else
		query->is_abandoned = true;
}

/* Under the lock. */
static struct error *query_error(struct op *op, const struct query *query)
{
	const struct ub_result *result = query->result;
	if (!query->is_finished)
		return op_fail(op, ERR_TIMEOUT, "the resolver did not answer in time");
	if (query->failure || !result)
		return op_fail(op, ERR_UNAVAILABLE, "%s", ub_strerror(query->failure));
	if (result->bogus)
		return op_fail(op, ERR_UNAVAILABLE, "the answer is bogus (%s)",
			result->why_bogus ? result->why_bogus : "DNSSEC validation failed");
	if (result->rcode && result->rcode != RCODE_NXDOMAIN)
		return op_fail(op, ERR_UNAVAILABLE, "server failure (rcode %d)", result->rcode);
	return NULL;
}

static struct error *decode(struct op *op, const struct ub_result *result, struct slice name,
	enum dns_type type, struct dns_answer *ret_answer)
{
	size_t count = 0;
	while (result->havedata && result->data[count])
		count++;
	if (result->canonname)
		name = slice_from_cstr(result->canonname);
	if (slice_ends_with(name, SLICE(".")))
		name.len--;
	*ret_answer = (struct dns_answer){
		.records = ARENA_ARRAY(&op->arena, struct dns_record, count),
		.count = count,
		.name_exists = !result->nxdomain,
		.is_secure = result->secure,
		.canonical_name = arena_dup(&op->arena, name),
	};
	for (size_t i = 0; i < count; i++)
		if (!dns_record_parse(&op->arena, type,
			    slice_of(result->data[i], (size_t)result->len[i]),
			    &ret_answer->records[i]))
			return op_fail(op, ERR_UNAVAILABLE, "the answer has a malformed record");
	return NULL;
}

static void cached_free(struct cached *cached)
{
	if (cached)
		ub_resolve_free(cached->result);
	free(cached);
}

static void cache_clear(struct hash_map *cache)
{
	struct hash_cursor cursor = {0};
	struct slice key;
	void *cached;
	while (hash_map_next(cache, &cursor, &key, &cached))
		cached_free(cached);
	hash_map_done(cache);
	hash_map_init(cache);
}

/* Under the lock. May take the query's result. */
static void cache_keep(struct hash_map *cache, struct slice key, struct query *query)
{
	if (!query->result || query->result->ttl <= 0 ||
		query->result->answer_len > CACHE_ANSWER_MAX)
		return;
	if (cache->count >= CACHE_ENTRIES_MAX)
		cache_clear(cache);
	struct cached *cached = HEAP_NEW(struct cached);
	cached->result = query->result;
	cached->expires_ns = clock_monotonic_ns() +
			     (uint64_t)MIN_OF(query->result->ttl, CACHE_SECONDS_MAX) * NS_PER_S;
	query->result = NULL;
	cached_free(hash_map_put(cache, key, cached));
}

static void wake_dispatcher(struct unbound_resolver *self)
{
	/* It fails only if the counter is full, and then the dispatcher wakes anyway. */
	(void)eventfd_write(self->wake_fd, 1);
}

static bool follows_system(const struct unbound_resolver *self)
{
	return self->purpose == DNS_FOR_MAIL && !slice_from_cstr(dns_config.resolvers).len;
}

static struct error *cancelled(struct op *op)
{
	return op_fail(op, ERR_CANCELLED, "the server is shutting down");
}

/* Under the lock. */
static struct error *query_await(struct op *op, struct query *query, uint64_t deadline_ns)
{
	struct unbound_resolver *self = query->owner;
	while (!query->is_finished && !self->is_cancelled &&
		condition_wait_until(&query->finished, &self->lock, deadline_ns))
		continue;
	return self->is_cancelled ? cancelled(op) : query_error(op, query);
}

static struct error *resolve(struct unbound_resolver *self, struct op *op, struct slice name,
	enum dns_type type, struct dns_answer *ret_answer)
{
	struct slice key = slice_from_cstr(
		arena_printf(&op->arena, "%d " SLICE_FMT, (int)type, SLICE_ARG(name)));
	uint64_t now = clock_monotonic_ns();
	{
		AUTO_LOCK(&self->lock);
		if (self->is_cancelled)
			return cancelled(op);
		const struct cached *cached = hash_map_find(&self->cache, key);
		if (cached && cached->expires_ns > now)
			return decode(op, cached->result, name, type, ret_answer);
		if (follows_system(self) && now > self->woken_ns + NS_PER_S) {
			self->woken_ns = now;
			wake_dispatcher(self);
		}
	}
	TRY(op_wait(op));
	if (self->purpose == DNS_FOR_HOSTS && !dns_config.resolvers)
		return system_lookup(op, name, type, ret_answer);
	uint64_t deadline = now + MIN_OF(dns_config.timeout_ms * NS_PER_MS, op_time_left_ns(op));
	struct query *query = query_start(self, arena_cstr(&op->arena, name), (int)type);

	AUTO_LOCK(&self->lock);
	struct error *err = query_await(op, query, deadline);
	if (err) {
		self->needs_probe = self->has_failed = self->purpose == DNS_FOR_MAIL;
		wake_dispatcher(self);
	} else {
		err = decode(op, query->result, name, type, ret_answer);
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

/* A failed lookup may be one domain's fault. A random name below the root is in no cache and
 * depends on no domain, so it fails only if the resolver or the trust anchor is broken. The probe
 * repeats until it succeeds. A silent resolver is reported only once a caller has needed it.
 * Returns the milliseconds until it has more to do, or -1. */
static int advance_probe(struct unbound_resolver *self)
{
	uint64_t now = clock_monotonic_ns();
	mutex_lock(&self->lock);
	if (self->probe && (self->probe->is_finished || now >= self->probe_deadline_ns)) {
		AUTO_OP(op, "dns probe");
		struct error *err = query_error(&op, self->probe);
		bool is_bogus = self->probe->result && self->probe->result->bogus;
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
	if (starts)
		self->needs_probe = false;
	mutex_unlock(&self->lock);

	if (starts) {
		char name[40];
		(void)snprintf(
			name, sizeof(name), "probe-%016llx.", (unsigned long long)random_u64());
		self->probe = query_start(self, name, DNS_A);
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

/* The lookups that are under way start again in the new context. */
static void replace_context(struct unbound_resolver *self, struct ub_ctx *context)
{
	mutex_lock(&self->context_lock);
	ub_ctx_delete(self->context);
	self->context = context;
	mutex_lock(&self->lock);
	cache_clear(&self->cache);
	for (struct query *query = self->queries, *next; query; query = next) {
		next = query->next;
		const int failure = ub_resolve_async(
			context, query->name, query->type, CLASS_IN, query, on_result, NULL);
		if (failure)
			query_end(query, failure, NULL);
	}
	mutex_unlock(&self->lock);
	mutex_unlock(&self->context_lock);
}

/* libunbound reads the file only once, and DHCP or an administrator may rewrite it at any time. */
static void follow_resolv_conf(struct unbound_resolver *self)
{
	const uint64_t stamp = stamp_of_resolv_conf();
	if (stamp == self->file_stamp)
		return;
	AUTO_OP(op, "dns");
	struct ub_ctx *context;
	const char *setting;
	struct error *err = dns_context_open(&op, self->purpose, &context, &setting);
	if (!err) {
		replace_context(self, context);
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

static void *dispatch(void *argument)
{
	struct unbound_resolver *self = argument;
	while (!is_cancelled(self)) {
		if (follows_system(self))
			follow_resolv_conf(self);
		struct pollfd fds[] = {{.fd = ub_fd(self->context), .events = POLLIN},
			{.fd = self->wake_fd, .events = POLLIN}};
		if (poll(fds, ARRAY_SIZE(fds), advance_probe(self)) <= 0)
			continue;
		eventfd_t count;
		if (fds[1].revents)
			(void)eventfd_read(self->wake_fd, &count);
		int failure = fds[0].revents ? ub_process(self->context) : 0;
		if (failure) {
			health_raise(&resolver_fails, ub_strerror(failure));
			clock_sleep_ns(100 * NS_PER_MS);
		}
	}
	return NULL;
}

static struct error *open_for(
	struct op *op, enum dns_purpose purpose, struct resolver **ret_resolver)
{
	struct ub_ctx *context;
	const char *setting;
	const uint64_t stamp = stamp_of_resolv_conf();
	TRY(dns_context_open(op, purpose, &context, &setting));
	int wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (wake_fd < 0) {
		struct error *err = op_fail(op, ERR_UNAVAILABLE, "eventfd: %s", strerror(errno));
		ub_ctx_delete(context);
		return err;
	}
	struct unbound_resolver *self = HEAP_NEW(struct unbound_resolver);
	*self = (struct unbound_resolver){.resolver.lookup = lookup,
		.purpose = purpose,
		.context = context,
		.file_stamp = stamp,
		.wake_fd = wake_fd};
	mutex_init(&self->context_lock);
	mutex_init(&self->lock);
	hash_map_init(&self->cache);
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

/* The answer section has the signatures in addition to the records that were asked for. */
static bool has_signatures(const struct ub_result *result)
{
	struct reader header =
		reader_of(slice_of(result->answer_packet, (size_t)result->answer_len));
	size_t count = 0;
	while (result->havedata && result->data[count])
		count++;
	(void)reader_bytes(&header, 6); /* the id, the flags and QDCOUNT */
	return reader_u16(&header) > count;
}

struct error *resolver_strips_dnssec(struct op *op, bool *ret_strips)
{
	struct resolver *resolver;
	TRY(resolver_open_for_hosts(op, &resolver));
	struct unbound_resolver *self = (struct unbound_resolver *)resolver;
	struct query *query = query_start(self, ".", TYPE_DNSKEY);
	mutex_lock(&self->lock);
	struct error *err =
		query_await(op, query, clock_monotonic_ns() + dns_config.timeout_ms * NS_PER_MS);
	*ret_strips = !err && !has_signatures(query->result);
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
	ub_ctx_delete(self->context);
	if (self->probe)
		query_release(self->probe);
	for (struct query *query = self->queries, *next; query; query = next) {
		next = query->next;
		query_free(query);
	}
	cache_clear(&self->cache);
	hash_map_done(&self->cache);
	health_clear(&resolver_fails);
	health_clear(&validation_fails);
	close(self->wake_fd);
	mutex_done(&self->lock);
	mutex_done(&self->context_lock);
	free(self);
}
