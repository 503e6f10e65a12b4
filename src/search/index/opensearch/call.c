/* Sends requests to OpenSearch with retries and failover, and manages the index and its aliases. */

#include "search/index/opensearch/opensearch_private.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/random.h"

METRIC_COUNTER(
	requests, "opensearch_requests_total", "Requests sent to OpenSearch, including retries");
METRIC_COUNTER(pushed_back, "opensearch_pushed_back_total",
	"Requests retried with backoff because OpenSearch was busy (429, 503)");
METRIC_COUNTER(failures, "opensearch_failures_total",
	"Requests to OpenSearch that failed after all attempts");
METRIC_HISTOGRAM(
	seconds, "opensearch_request_seconds", "Latency of one OpenSearch request attempt");

/* The size limit of a successful response. */
#define ANSWER_MAX MIB(32)
/* A search retries little, because it can scan the messages instead. */
#define SEARCH_TRIES 2
#define WRITE_TRIES 5
#define BACKOFF_FIRST_NS (50 * NS_PER_MS)
#define BACKOFF_MAX_NS (1600 * NS_PER_MS)
/* A circuit breaker: after a request has failed all its attempts, others fail at once for this
 * long. */
#define SILENCE_FIRST_NS (250 * NS_PER_MS)
#define SILENCE_MAX_NS (4 * NS_PER_S)

static void note_answer(struct opensearch *shared, bool is_good)
{
	if (is_good) {
		shared->failures = 0;
		shared->silent_until_ns = 0;
		return;
	}
	metric_add(&failures, 1);
	/* Requests that fail together count as one. */
	if (clock_monotonic_ns() < shared->silent_until_ns)
		return;
	shared->failures++;
	shared->silent_until_ns =
		clock_monotonic_ns() + backoff(SILENCE_FIRST_NS, SILENCE_MAX_NS, shared->failures);
}

static bool is_passing(int status)
{
	return status == 0 || status == 429 || status >= 500;
}

/* Sleeps for the backoff. Returns false if the deadline leaves no time for it. */
static bool wait_before(struct op *op, unsigned tries)
{
	uint64_t pause_ns = random_jitter(backoff(BACKOFF_FIRST_NS, BACKOFF_MAX_NS, tries + 1));
	if (pause_ns >= op_time_left_ns(op))
		return false;
	clock_sleep_ns(pause_ns);
	return true;
}

static void send_once(struct op *op, struct opensearch *shared, size_t host,
	struct http_request *request, const struct opensearch_call *call)
{
	uint64_t begun_ns = clock_monotonic_ns();
	request->url = arena_printf(&op->arena, "%s%s", shared->hosts[host], call->path);
	metric_add(&requests, 1);
	http_send(op, shared->http, request);
	metric_observe_ns(&seconds, clock_monotonic_ns() - begun_ns);
	if (request->status == 429 || request->status == 503)
		metric_add(&pushed_back, 1);
}

static struct error *fail(
	struct op *op, const struct http_request *request, const struct opensearch_call *call)
{
	struct slice said = slice_range(request->answer, 0, MIN_OF(request->answer.len, 300));
	if (request->status)
		return op_fail(op, ERR_UNAVAILABLE, "OpenSearch, %s %s: %d " SLICE_FMT,
			call->method, call->path, request->status, SLICE_ARG(said));
	return op_fail(op, request->is_late ? ERR_TIMEOUT : ERR_UNAVAILABLE,
		"OpenSearch, %s %s: %s", call->method, call->path, request->problem);
}

struct error *opensearch_send(
	struct op *op, struct opensearch *shared, struct opensearch_call *call)
{
	static const char *const json[] = {"Content-Type: application/json"};
	static const char *const lines[] = {"Content-Type: application/x-ndjson"};
	struct http_request request = {.method = call->method,
		.headers = call->is_bulk ? lines : json,
		.header_count = call->body.ptr ? 1 : 0,
		.body = call->body,
		.answer_max = ANSWER_MAX,
		.timeout_ms = call->is_write ? shared->write_ms : shared->search_ms};
	unsigned most = call->is_write ? WRITE_TRIES : SEARCH_TRIES;
	if (clock_monotonic_ns() < shared->silent_until_ns)
		return op_fail(op, ERR_UNAVAILABLE, "OpenSearch timed out recently");
	size_t first = shared->host;
	for (unsigned tries = 0; tries < most; tries++) {
		size_t host = (first + tries) % shared->host_count;
		/* Try each host once before backing off. */
		if (tries >= shared->host_count &&
			!wait_before(op, tries - (unsigned)shared->host_count))
			break;
		send_once(op, shared, host, &request, call);
		if (!is_passing(request.status)) {
			shared->host = host;
			note_answer(shared, true);
			call->status = request.status;
			call->answer = request.answer;
			return NULL;
		}
		if (request.is_too_large)
			break;
		/* Later requests start at the next host, unless another thread has chosen one. */
		atomic_compare_exchange_strong(
			&shared->host, &(size_t){host}, (host + 1) % shared->host_count);
		/* A search has no time to wait for the same host twice. */
		if (request.is_late && !call->is_write && shared->host_count == 1)
			break;
	}
	note_answer(shared, false);
	return fail(op, &request, call);
}

struct error *opensearch_refused(
	struct op *op, const struct opensearch_call *call, const char *what)
{
	struct slice said = slice_range(call->answer, 0, MIN_OF(call->answer.len, 500));
	return op_fail(op, ERR_UNAVAILABLE, "OpenSearch, to %s: %d " SLICE_FMT, what, call->status,
		SLICE_ARG(said));
}

/* ---- The index itself ---- */

/* The number of shards of an index is fixed, so another number needs another index. */
static struct error *choose_index(struct op *op, struct opensearch *shared)
{
	uint64_t plain, resharded;
	struct opensearch_call call = {.method = "GET",
		.path = arena_printf(&op->arena,
			"/%s,%s/_settings/"
			"index.number_of_shards?flat_settings=true&ignore_unavailable=true",
			shared->plain_name, shared->resharded_name)};
	TRY(opensearch_send(op, shared, &call));
	if (call.status != 200)
		return opensearch_refused(op, &call, "read the settings of the index");
	TRY(opensearch_parse_shards(op, call.answer, shared->plain_name, &plain));
	TRY(opensearch_parse_shards(op, call.answer, shared->resharded_name, &resharded));
	bool is_plain = !resharded && (!plain || plain == shared->shards);
	shared->index_name = is_plain ? shared->plain_name : shared->resharded_name;
	return NULL;
}

static struct error *make_index(struct op *op, struct opensearch *shared)
{
	struct opensearch_call call = {.method = "PUT",
		.path = arena_printf(&op->arena, "/%s", shared->index_name),
		.body = slice_from_cstr(shared->definition),
		.is_write = true};
	TRY(opensearch_send(op, shared, &call));
	struct slice exists = SLICE("resource_already_exists_exception");
	if (call.status < 300 || slice_find(call.answer, exists) < call.answer.len)
		return NULL;
	return opensearch_refused(op, &call, "create the index");
}

/* OpenSearch creates an index when something writes to the alias's name while the alias is gone.
 * If the name has become an alias meanwhile, OpenSearch refuses the DELETE with 400. */
static struct error *remove_impostor(struct op *op, struct opensearch *shared)
{
	struct opensearch_call call = {.method = "DELETE",
		.path = arena_printf(&op->arena, "/%s", shared->write_alias),
		.is_write = true};
	TRY(opensearch_send(op, shared, &call));
	if (call.status < 300)
		log_warn(
			op, "opensearch-alias-was-index", FIELD_TEXT("index", shared->write_alias));
	else if (call.status != 400 && call.status != 404)
		return opensearch_refused(
			op, &call, "remove the index that has the write alias's name");
	return NULL;
}

static struct error *set_aliases(struct op *op, struct opensearch *shared, bool sets_read)
{
	struct buf body = buf_in(&op->arena);
	const char *const names[] = {shared->write_alias, shared->read_alias};
	buf_append(&body, SLICE("{\"actions\":["));
	for (size_t i = 0; i < (sets_read ? 2 : 1); i++)
		buf_printf(&body,
			"%s{\"remove\":{\"index\":\"%s-*\",\"alias\":\"%s\",\"must_exist\":false}},"
			"{\"add\":{\"index\":\"%s\",\"alias\":\"%s\"}}",
			i ? "," : "", shared->prefix, names[i], shared->index_name, names[i]);
	buf_append(&body, SLICE("]}"));
	struct opensearch_call call = {.method = "POST",
		.path = "/_aliases",
		.body = buf_as_slice(&body),
		.is_write = true};
	TRY(opensearch_send(op, shared, &call));
	if (call.status == 400 &&
		slice_find(call.answer, SLICE("invalid_alias_name_exception")) < call.answer.len) {
		TRY(remove_impostor(op, shared));
		TRY(opensearch_send(op, shared, &call));
	}
	return call.status < 300 ? NULL : opensearch_refused(op, &call, "set the aliases");
}

struct error *opensearch_prepare(struct op *op, struct opensearch *shared)
{
	struct opensearch_call call = {.method = "GET",
		.path = arena_printf(&op->arena, "/_alias/%s", shared->read_alias)};
	AUTO_LOCK(&shared->preparing);
	if (shared->is_prepared)
		return NULL;
	TRY(choose_index(op, shared));
	TRY(make_index(op, shared));
	TRY(opensearch_send(op, shared, &call));
	/* An existing read alias stays on the outdated index until opensearch_settle(). */
	TRY(set_aliases(op, shared, call.status == 404));
	struct slice name = slice_from_cstr(shared->index_name);
	shared->may_have_old =
		call.status == 200 && slice_find(call.answer, name) == call.answer.len;
	log_info(op, "opensearch-prepared", FIELD_TEXT("index", shared->index_name),
		FIELD_TEXT("old", shared->may_have_old ? "is read" : "none"));
	shared->is_prepared = true;
	return NULL;
}

/* Distinguishes a 404 for a missing index or alias from one for a missing document. */
static bool is_index_missing(const struct opensearch_call *call)
{
	struct slice said = SLICE("index_not_found_exception");
	struct slice alias = SLICE("require_alias");
	return call->status == 404 && (slice_find(call->answer, said) < call->answer.len ||
					      slice_find(call->answer, alias) < call->answer.len);
}

struct error *opensearch_write(
	struct op *op, struct opensearch *shared, struct opensearch_call *call)
{
	call->is_write = true;
	for (int tries = 0; tries < 2; tries++) {
		TRY(opensearch_prepare(op, shared));
		TRY(opensearch_send(op, shared, call));
		if (!is_index_missing(call))
			return NULL;
		shared->is_prepared = false;
	}
	return opensearch_refused(op, call, "write");
}

/* Returns true for one of our indexes other than the current one. */
static bool is_old(const struct opensearch *shared, struct slice name)
{
	struct slice prefix = slice_from_cstr(shared->prefix);
	struct slice rest = slice_from(name, MIN_OF(prefix.len, name.len));
	bool is_ours = slice_starts_with(name, prefix) && rest.len == 9 && AT(rest, 0) == '-';
	for (size_t i = 1; i < rest.len && is_ours; i++)
		is_ours = ascii_is_digit(AT(rest, i)) || (AT(rest, i) >= 'a' && AT(rest, i) <= 'f');
	return is_ours && !slice_equal(name, slice_from_cstr(shared->index_name));
}

static struct error *remove_index(struct op *op, struct opensearch *shared, struct slice name)
{
	struct opensearch_call call = {.method = "DELETE",
		.path = arena_printf(&op->arena, "/" SLICE_FMT, SLICE_ARG(name)),
		.is_write = true};
	log_info(op, "opensearch-index-removed", FIELD_SLICE("index", name));
	TRY(opensearch_send(op, shared, &call));
	return call.status < 300 || call.status == 404
		       ? NULL
		       : opensearch_refused(op, &call, "remove an old index");
}

struct error *opensearch_settle(struct index *index, struct op *op)
{
	struct opensearch *shared = ((struct opensearch_view *)index)->shared;
	struct opensearch_call call = {.method = "GET",
		.path = arena_printf(&op->arena, "/_cat/indices/%s-*?h=index", shared->prefix)};
	TRY(opensearch_prepare(op, shared));
	TRY(set_aliases(op, shared, true));
	shared->may_have_old = false;
	TRY(opensearch_send(op, shared, &call));
	if (call.status != 200)
		return opensearch_refused(op, &call, "list the indexes");
	struct slice name;
	while (slice_split(&call.answer, '\n', &name))
		if (is_old(shared, slice_trim(name)))
			TRY(remove_index(op, shared, slice_trim(name)));
	return NULL;
}
