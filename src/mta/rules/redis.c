/* Counts in Redis with one script call, on a small pool of hiredis connections. */

#include "mta/rules/redis.h"

#include <hiredis/hiredis.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/host.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/secret_file.h"
#include "base/periodic.h"
#include "mta/rules/settings.h"

HEALTH_SIGNAL(redis_health, HEALTH_FILTERS, 1,
	"Redis is unavailable, so each node applies the rate limits on its own; check "
	"redis.address");
METRIC_COUNTER(fallbacks, "rate_limit_fallbacks_total",
	"Rate limit checks that used local counters because Redis gave no answer");

#define CONNECTIONS 4
#define PROBE_INTERVAL_NS NS_PER_S

/* ARGV: three amounts, three limits, the period, and 1 to count. Returns enum rate_measure. */
static const char script[] =
	"local used = redis.call('HMGET', KEYS[1], 1, 2, 3) "
	"for i = 1, 3 do "
	"  local amount, limit = tonumber(ARGV[i]), tonumber(ARGV[i + 3]) "
	"  used[i] = math.max((tonumber(used[i]) or 0) + amount, 0) "
	"  if amount > 0 and limit > 0 and used[i] > limit then return i - 1 end "
	"end "
	"if ARGV[8] == '1' then "
	"  redis.call('HSET', KEYS[1], 1, used[1], 2, used[2], 3, used[3]) "
	"  if redis.call('PTTL', KEYS[1]) < 0 then redis.call('PEXPIRE', KEYS[1], ARGV[7]) end "
	"end "
	"return 3";

struct redis_target {
	const char *host; /* a host, or the path of a Unix socket */
	int port;         /* 0 for a Unix socket */
};

struct redis {
	struct op memory;
	struct redis_target target;
	struct periodic job;
	struct mutex lock;
	struct condition has_idle;
	redisContext *idle[CONNECTIONS];
	size_t idle_count, open_count;
	bool is_up, has_warned;
};

static struct error *read_target(
	struct op *op, struct redis_target *ret_target, const char **ret_setting)
{
	const char *address = rules_config.redis_address;
	struct host_port parts;
	*ret_target = (struct redis_target){.host = address};
	*ret_setting = "redis.address";
	if (address[0] != '/') {
		if (!host_port_parse(slice_from_cstr(address), &parts) || !parts.port ||
			(!parts.host.len && !parts.has_brackets) || strpbrk(address, "/@ "))
			return op_fail(op, ERR_INVALID,
				"must be HOST:PORT, [ADDRESS]:PORT or the absolute path of a "
				"socket");
		ret_target->host = arena_cstr(&op->arena, parts.host);
		ret_target->port = parts.port;
	}
	return NULL;
}

struct error *redis_check(struct op *op, const char **ret_setting)
{
	struct redis_target target;
	const char *file = rules_config.redis_password_file, *password;
	if (!rules_config.redis_address)
		return NULL;
	TRY(read_target(op, &target, ret_setting));

	*ret_setting = "redis.user";
	if (rules_config.redis_user && !file)
		return op_fail(op, ERR_INVALID, "requires redis.password_file");
	*ret_setting = "redis.password_file";
	return file ? secret_file_read(op, file, &password) : NULL;
}

/* Frees the reply. *ret_number is -1 if it is not an integer. */
static struct error *take_reply(
	struct op *op, const redisContext *connection, redisReply *reply, long long *ret_number)
{
	struct error *err = NULL;
	if (!reply)
		return op_fail(op, ERR_UNAVAILABLE, "no response: %s", connection->errstr);
	if (reply->type == REDIS_REPLY_ERROR)
		err = op_fail(op, ERR_UNAVAILABLE, "Redis replied: %.200s", reply->str);
	*ret_number = reply->type == REDIS_REPLY_INTEGER ? reply->integer : -1;
	freeReplyObject(reply);
	return err;
}

static struct error *call(struct op *op, redisContext *connection, const struct rate_charge *charge,
	bool is_dry_run, enum rate_measure *ret_exceeded)
{
	const int64_t *amounts = charge->amounts;
	const uint64_t *max = charge->limit.max;
	struct uuid key;
	long long result = -1;
	memcpy(&key, charge->key, sizeof(key));
	TRY(take_reply(op, connection,
		redisCommand(connection,
			"EVAL %s 1 %srate:%s %lld %lld %lld %llu %llu %llu %llu %d", script,
			rules_config.redis_prefix ? rules_config.redis_prefix : "",
			uuid_text(&op->arena, key), (long long)amounts[0], (long long)amounts[1],
			(long long)amounts[2], (unsigned long long)max[0],
			(unsigned long long)max[1], (unsigned long long)max[2],
			(unsigned long long)charge->limit.period_ms, !is_dry_run),
		&result));
	if (result < 0 || result > RATE_MEASURES)
		return op_fail(op, ERR_UNAVAILABLE, "Redis gave an unexpected reply");
	*ret_exceeded = (enum rate_measure)result;
	return NULL;
}

/* The probe is a real write, because a replica or a full server answers PING but cannot count. */
static struct error *probe(struct op *op, redisContext *connection)
{
	enum rate_measure exceeded;
	return call(op, connection, &(struct rate_charge){.limit.period_ms = 1}, false, &exceeded);
}

struct opening {
	const struct redis_target *target;
	redisContext **connection;
};

static struct error *open_socket(struct op *op, void *context, const char *address, size_t left)
{
	const struct opening *opening = context;
	const struct redis_target *target = opening->target;
	uint64_t ms = rules_config.redis_timeout_ms;
	struct timeval timeout = {(time_t)(ms / 1000), (suseconds_t)(ms % 1000 * 1000)};
	redisFree(*opening->connection);
	redisContext *connection = *opening->connection =
		target->port ? redisConnectWithTimeout(
				       address ? address : target->host, target->port, timeout)
			     : redisConnectUnixWithTimeout(target->host, timeout);
	if (!connection || connection->err || redisSetTimeout(connection, timeout) != REDIS_OK)
		return op_fail(op, ERR_UNAVAILABLE, "cannot connect to %s: %s",
			rules_config.redis_address,
			connection ? connection->errstr : "out of memory");
	return NULL;
}

/* *ret_connection may be set after an error too. */
static struct error *connect_to(
	struct op *op, const struct redis_target *target, redisContext **ret_connection)
{
	*ret_connection = NULL;
	TRY(host_try_each(op, target->port ? target->host : "", open_socket,
		&(struct opening){target, ret_connection}));
	redisContext *connection = *ret_connection;
	long long unused;
	const char *password = secret_file_last(&op->arena, rules_config.redis_password_file, NULL);
	if (password)
		TRY(take_reply(op, connection,
			rules_config.redis_user ? redisCommand(connection, "AUTH %s %s",
							  rules_config.redis_user, password)
						: redisCommand(connection, "AUTH %s", password),
			&unused));
	return probe(op, connection);
}

struct error *redis_probe(struct op *op)
{
	struct redis_target target;
	const char *setting;
	redisContext *connection;
	if (health_signal_finding(&redis_health, &op->arena))
		return NULL;
	TRY(read_target(op, &target, &setting));
	struct error *err = connect_to(op, &target, &connection);
	redisFree(connection);
	return err;
}

/* Returns a connection to the pool. After a failure, the connection is closed, and so are all idle
 * connections. */
static void give_back(
	struct op *op, struct redis *redis, redisContext *connection, const struct error *err)
{
	AUTO_LOCK(&redis->lock);
	redis->idle[redis->idle_count++] = connection;
	while (err && redis->idle_count) {
		redisFree(redis->idle[--redis->idle_count]);
		redis->open_count--;
	}
	if (err && !redis->has_warned)
		log_warn(op, "redis-unavailable", FIELD_ERROR(op, err));
	if (!err && redis->has_warned)
		log_info(op, "redis-available");
	redis->is_up = !err;
	redis->has_warned = err;
	health_record(&redis_health, op, err);
	condition_broadcast(&redis->has_idle);
}

static redisContext *borrow(struct redis *redis, uint64_t wait_ns)
{
	uint64_t until_ns = clock_monotonic_ns() + wait_ns;
	AUTO_LOCK(&redis->lock);
	while (redis->is_up && !redis->idle_count &&
		condition_wait_until(&redis->has_idle, &redis->lock, until_ns))
		;
	return redis->is_up && redis->idle_count ? redis->idle[--redis->idle_count] : NULL;
}

bool redis_charge(struct redis *redis, const struct rate_charge *charge, bool is_dry_run,
	enum rate_measure *ret_exceeded)
{
	AUTO_OP(op, "redis");
	redisContext *connection = borrow(redis, rules_config.redis_timeout_ms * NS_PER_MS);
	struct error *err =
		connection ? call(&op, connection, charge, is_dry_run, ret_exceeded) : NULL;
	if (connection)
		give_back(&op, redis, connection, err);
	metric_add(&fallbacks, !connection || err);
	return connection && !err;
}

static bool reserve_connection(struct redis *redis)
{
	AUTO_LOCK(&redis->lock);
	bool has_room = redis->open_count < CONNECTIONS;
	redis->open_count += has_room;
	return has_room;
}

/* Probing every idle connection also keeps the server and firewalls from closing it. */
static struct error *maintain(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct redis *redis = context;
	redisContext *taken[CONNECTIONS];
	struct error *err = NULL;
	size_t count = 0;
	while (count < CONNECTIONS && (taken[count] = borrow(redis, 0)))
		count++;
	for (size_t i = 0; i < count; i++) {
		err = err ? err : probe(op, taken[i]);
		give_back(op, redis, taken[i], err);
	}
	while (!err && reserve_connection(redis)) {
		redisContext *connection;
		err = connect_to(op, &redis->target, &connection);
		give_back(op, redis, connection, err);
	}
	*ret_pause_ns = PROBE_INTERVAL_NS;
	/* give_back() has already reported any failure, as it does for requests. */
	return NULL;
}

struct error *redis_open(struct op *op, struct redis **ret_redis)
{
	const char *setting;
	*ret_redis = NULL;
	if (!rules_config.redis_address)
		return NULL;
	struct redis *redis = HEAP_NEW(struct redis);
	op_init(&redis->memory, "redis");
	struct error *err = redis_check(op, &setting);
	err = err ? err : read_target(&redis->memory, &redis->target, &setting);
	if (err) {
		err = op_wrap(op, op_error_copy(op, err), "%s", setting);
		op_done(&redis->memory);
		free(redis);
		return err;
	}
	mutex_init(&redis->lock);
	condition_init(&redis->has_idle);
	(void)maintain(op, redis, &(uint64_t){0});
	periodic_start(&redis->job, "redis", PROBE_INTERVAL_NS, maintain, redis);
	*ret_redis = redis;
	return NULL;
}

void redis_close(struct redis *redis)
{
	if (!redis)
		return;
	periodic_stop(&redis->job);
	while (redis->idle_count)
		redisFree(redis->idle[--redis->idle_count]);
	condition_done(&redis->has_idle);
	mutex_done(&redis->lock);
	op_done(&redis->memory);
	free(redis);
}
