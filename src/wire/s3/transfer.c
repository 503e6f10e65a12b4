/* Sends S3 requests concurrently with libcurl, on the caller's thread. Each call takes a set of
 * handles from a pool, which keeps their connections open. A failed request is retried with
 * exponential backoff, within the configured tries and the operation's deadline. A success status
 * counts only if the response also has the proof that the request expects. Each request records
 * whether a failed attempt may have been executed. */

#include "wire/s3/s3_private.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/metric.h"
#include "base/random.h"
#include "base/shortage.h"
#include "base/sync.h"
#include "wire/http/curl_setup.h"

METRIC_COUNTER(
	requests_sent, "s3_requests_total", "Requests sent to the object store, including retries");
METRIC_COUNTER(requests_repeated, "s3_repeats_total", "Retried requests to the object store");
METRIC_COUNTER(requests_failed, "s3_failures_total",
	"Requests to the object store that failed after all attempts");
METRIC_HISTOGRAM(
	request_seconds, "s3_request_seconds", "Latency of one object store request attempt");

#define BACKOFF_FIRST_NS (50 * NS_PER_MS)
#define BACKOFF_MAX_NS (5 * NS_PER_S)
#define RETRY_AFTER_MAX_S 30
#define REDIRECTS_MAX 3
/* Stores limit the connections of a client, for example to 256. */
#define IDLE_CONNECTIONS_MAX ((size_t)100)
#define EXPECT_WAIT_MS 300L
#define RESERVE_MAX (curl_off_t) MIB(64)

/* ---- Handle sets: the sets of libcurl handles and connections that one call uses ---- */

struct handle_set {
	CURLM *multi;
	CURL **easies;      /* created on first use */
	size_t connections; /* the most connections that any call has used with this set */
	struct handle_set *next;
};

struct handle_set_pool {
	struct mutex lock;
	struct handle_set *idle; /* the one that was used last comes first */
	size_t width;            /* easy handles per handle set */
};

struct handle_set_pool *handle_set_pool_new(const struct s3 *s3)
{
	curl_start();
	struct handle_set_pool *pool = HEAP_NEW(struct handle_set_pool);
	*pool = (struct handle_set_pool){.width = (size_t)s3->config.parallel};
	mutex_init(&pool->lock);
	return pool;
}

/* NULL if libcurl cannot have the descriptor that a multi handle needs. */
static struct handle_set *handle_set_new(const struct handle_set_pool *pool)
{
	CURLM *multi = curl_multi_init();
	if (!multi) {
		shortage_of_descriptors(errno);
		return NULL;
	}

	struct handle_set *handle_set = HEAP_NEW(struct handle_set);
	*handle_set = (struct handle_set){
		.multi = multi, .easies = heap_alloc(pool->width * sizeof(CURL *))};
	memset(handle_set->easies, 0, pool->width * sizeof(CURL *));
	return handle_set;
}

static void handle_set_free(const struct handle_set_pool *pool, struct handle_set *handle_set)
{
	for (size_t i = 0; i < pool->width; i++)
		if (handle_set->easies[i])
			curl_easy_cleanup(handle_set->easies[i]);
	curl_multi_cleanup(handle_set->multi);
	free((void *)handle_set->easies);
	free(handle_set);
}

static void free_handle_sets(const struct handle_set_pool *pool, struct handle_set *list)
{
	while (list) {
		struct handle_set *handle_set = list;
		list = handle_set->next;
		handle_set_free(pool, handle_set);
	}
}

void handle_set_pool_free(struct handle_set_pool *pool)
{
	if (!pool)
		return;
	free_handle_sets(pool, pool->idle);
	mutex_done(&pool->lock);
	free(pool);
}

/* A call takes no set that is much wider than it needs. The spare connections would escape the
 * limit on idle ones, while the next wide call opened more. */
static struct handle_set *take_idle(struct handle_set_pool *pool, size_t wanted)
{
	AUTO_LOCK(&pool->lock);
	struct handle_set **best = NULL;
	for (struct handle_set **at = &pool->idle; *at; at = &(*at)->next)
		if ((*at)->connections <= wanted + wanted / 4 &&
			(!best || (*at)->connections > (*best)->connections))
			best = at;
	if (!best)
		return NULL;
	struct handle_set *handle_set = *best;
	*best = handle_set->next;
	return handle_set;
}

/* Takes an idle handle set, or makes a new one. It never waits for a set, so that other reads on
 * the node cannot delay a delivery. */
static struct handle_set *take_handle_set(struct handle_set_pool *pool, size_t requests)
{
	const size_t wanted = MAX_OF(MIN_OF(requests, pool->width), (size_t)1);
	struct handle_set *handle_set = take_idle(pool, wanted);
	handle_set = handle_set ? handle_set : handle_set_new(pool);
	if (!handle_set)
		return NULL;
	handle_set->connections = MAX_OF(handle_set->connections, wanted);
	/* The set keeps one more connection, because a redirect leads to a second host. */
	curl_multi_setopt(
		handle_set->multi, CURLMOPT_MAXCONNECTS, (long)handle_set->connections + 1);
	return handle_set;
}

/* Closes the sets that have been idle for longest, if there are too many connections. */
static void give_handle_set_back(struct handle_set_pool *pool, struct handle_set *handle_set)
{
	mutex_lock(&pool->lock);
	handle_set->next = pool->idle;
	pool->idle = handle_set;
	size_t kept = handle_set->connections;
	struct handle_set **end = &handle_set->next;
	while (*end && (kept += (*end)->connections) <= IDLE_CONNECTIONS_MAX)
		end = &(*end)->next;
	struct handle_set *surplus = *end;
	*end = NULL;
	mutex_unlock(&pool->lock);
	free_handle_sets(pool, surplus);
}

/* ---- One request ---- */

enum task_state { TASK_WAITING, TASK_RUNNING, TASK_DONE };

struct task {
	struct op *op;
	struct s3 *s3;
	struct s3_request *request;
	CURL *easy; /* set while an attempt runs */
	size_t slot;
	struct curl_slist *headers;
	struct buf answer;
	uint64_t not_before_ns; /* earliest start of the next attempt */
	uint64_t tries;
	unsigned redirects;
	unsigned sends; /* in this attempt; libcurl resends if a reused connection fails */
	enum task_state state;
	bool is_too_large;
};

static bool has_name(struct slice line, struct slice name, struct slice *ret_value)
{
	if (!slice_starts_with_nocase(line, name))
		return false;
	*ret_value = slice_trim(slice_from(line, name.len));
	return true;
}

/* Returns the total size in a Content-Range such as "bytes 0-99/1234". */
static uint64_t total_of(struct slice content_range)
{
	uint64_t total;
	size_t slash = slice_find_char(content_range, '/');
	return slice_parse_u64(slice_from(content_range, slash + 1), &total) ? total : UINT64_MAX;
}

static void forget_answer(struct task *task)
{
	struct s3_request *request = task->request;
	request->status = 0;
	request->answer = request->code = request->meta_sha256 = request->etag = SLICE("");
	request->location = request->meta_id = request->version = SLICE("");
	request->is_unproven = false;
	request->range_total = UINT64_MAX;
	request->problem = "no response";
	task->answer.len = 0;
}

static size_t take_header(char *bytes, size_t size, size_t count, void *context)
{
	struct task *task = context;
	struct s3_request *request = task->request;
	struct slice line = slice_of(bytes, size * count);
	struct slice value;
	if (slice_starts_with(line, SLICE("HTTP/")))
		forget_answer(task); /* a new status line, as after "100 Continue" */
	else if (has_name(line, SLICE("x-amz-meta-sha256:"), &value))
		request->meta_sha256 = arena_dup(&task->op->arena, value);
	else if (has_name(line, SLICE("x-amz-meta-id:"), &value))
		request->meta_id = arena_dup(&task->op->arena, value);
	else if (has_name(line, SLICE("x-amz-version-id:"), &value))
		request->version = arena_dup(&task->op->arena, value);
	else if (has_name(line, SLICE("etag:"), &value))
		request->etag = arena_dup(&task->op->arena, value);
	else if (has_name(line, SLICE("location:"), &value))
		request->location = arena_dup(&task->op->arena, value);
	else if (has_name(line, SLICE("content-range:"), &value))
		request->range_total = total_of(value);
	return size * count;
}

static size_t take_body(char *bytes, size_t size, size_t count, void *context)
{
	struct task *task = context;
	long status = 0;
	curl_off_t announced = -1;
	curl_easy_getinfo(task->easy, CURLINFO_RESPONSE_CODE, &status);
	uint64_t max = status < 300 ? task->request->answer_max : S3_ERROR_BODY_MAX;
	size_t length = size * count;
	if (length > max - MIN_OF(task->answer.len, max)) {
		task->is_too_large = true;
		return 0;
	}
	/* Reserve the announced size at once, because a growing buffer leaves its old copies in the
	 * arena. The reservation is capped, since Content-Length may be wrong. */
	curl_easy_getinfo(task->easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &announced);
	if (!task->answer.len && announced > 0 && (uint64_t)announced <= max)
		buf_reserve(&task->answer, (size_t)MIN_OF(announced, RESERVE_MAX));
	buf_append(&task->answer, slice_of(bytes, length));
	return length;
}

static int count_send(void *context, char *peer, char *local, int peer_port, int local_port)
{
	((struct task *)context)->sends++;
	return CURL_PREREQFUNC_OK;
}

static void add_header(struct task *task, const char *line)
{
	struct curl_slist *longer = curl_slist_append(task->headers, line);
	if (!longer)
		abort();
	task->headers = longer;
}

static void set_headers(struct task *task)
{
	const struct s3_request *request = task->request;
	struct arena *arena = &task->op->arena;
	size_t count = 0;
	const char **headers =
		ARENA_ARRAY(arena, const char *, request->header_count + 1 + S3_SIGN_HEADERS);
	for (; count < request->header_count; count++)
		headers[count] = request->headers[count];
	if (request->method == S3_POST)
		headers[count++] = "content-type: application/xml";
	if (request->method == S3_PUT)
		headers[count++] = "content-type: application/octet-stream";
	/* The store compares this with its own clock, so a test's clock offset must not apply. */
	count = s3_sign(arena, task->s3, request, headers, count, (uint64_t)time(NULL));
	for (size_t i = 0; i < count; i++)
		add_header(task, headers[i]);
	curl_easy_setopt(task->easy, CURLOPT_HTTPHEADER, task->headers);
}

static void set_method(struct task *task)
{
	const struct s3_request *request = task->request;
	CURL *easy = task->easy;
	switch (request->method) {
	case S3_GET:
		curl_easy_setopt(easy, CURLOPT_HTTPGET, 1L);
		break;
	case S3_HEAD:
		curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
		break;
	case S3_PUT:
	case S3_POST:
		/* Use POST's options for PUT too: with CURLOPT_UPLOAD, even small bodies wait for
		 * "100 Continue". */
		curl_easy_setopt(easy, CURLOPT_POST, 1L);
		curl_easy_setopt(
			easy, CURLOPT_POSTFIELDS, request->body.len ? request->body.ptr : "");
		curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.len);
		curl_easy_setopt(easy, CURLOPT_EXPECT_100_TIMEOUT_MS, EXPECT_WAIT_MS);
		if (request->method == S3_PUT)
			curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, "PUT");
		break;
	case S3_DELETE:
		curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, "DELETE");
		break;
	}
}

static void set_limits(struct task *task)
{
	const struct s3_config *config = &task->s3->config;
	CURL *easy = task->easy;
	uint64_t left_ns = op_time_left_ns(task->op);
	curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)config->connect_ms);
	curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, 1L);
	curl_easy_setopt(
		easy, CURLOPT_LOW_SPEED_TIME, (long)MAX_OF((config->stall_ms + 999) / 1000, 1));
	if (left_ns != UINT64_MAX)
		curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)MAX_OF(left_ns / NS_PER_MS, 1));
}

static void set_options(struct task *task)
{
	const struct s3 *s3 = task->s3;
	CURL *easy = task->easy;
	curl_handle_prepare(easy, "http,https", s3->config.ca_file);
	if (task->request->is_probe)
		curl_handle_isolate(easy);
	curl_easy_setopt(easy, CURLOPT_URL, task->request->url);
	if (task->request->range)
		curl_easy_setopt(easy, CURLOPT_RANGE, task->request->range);
	curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, take_header);
	curl_easy_setopt(easy, CURLOPT_HEADERDATA, task);
	curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, take_body);
	curl_easy_setopt(easy, CURLOPT_WRITEDATA, task);
	curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, count_send);
	curl_easy_setopt(easy, CURLOPT_PREREQDATA, task);
	curl_easy_setopt(easy, CURLOPT_PRIVATE, task);
	set_limits(task);
	set_method(task);
	set_headers(task);
}

/* ---- Retry decisions ---- */

static bool is_retryable(int status)
{
	return status == 408 || status == 409 || status == 429 || status == 500 || status == 502 ||
	       status == 503 || status == 504;
}

/* Returns true if the status means that the store did not execute the request. */
static bool is_refusal(int status)
{
	return status == 429 || status == 503 || (status >= 300 && status < 500 && status != 408);
}

static bool is_worth_another(const struct s3_request *request, CURLcode result)
{
	switch ((int)result) {
	case CURLE_OK:
		break;
	case CURLE_PEER_FAILED_VERIFICATION:
	case CURLE_SSL_CACERT_BADFILE:
	case CURLE_UNSUPPORTED_PROTOCOL:
	case CURLE_WRITE_ERROR: /* take_body() rejected an oversized response */
		return false;
	default:
		return true;
	}
	return request->is_unproven || is_retryable(request->status) ||
	       slice_equal(request->code, SLICE("RequestTimeout"));
}

static bool has_proof(struct arena *arena, const struct s3_request *request)
{
	struct slice code;
	switch (request->proof) {
	case S3_PROOF_DOCUMENT:
		return !s3_parse_error(arena, request->answer, &code);
	case S3_PROOF_OBJECT:
		return request->etag.len || request->meta_sha256.len ||
		       (request->answer.len && !s3_parse_error(arena, request->answer, &code));
	case S3_PROOF_ETAG:
		return request->etag.len && !slice_trim(request->answer).len;
	case S3_PROOF_COMPLETED:
		return s3_parse_completed(arena, request->answer);
	case S3_PROOF_DELETED:
		return s3_parse_deleted(arena, request->answer);
	}
	return false;
}

static void record_result(struct task *task, CURLcode result)
{
	struct s3_request *request = task->request;
	long sent_bytes = 0;
	long status = 0;
	curl_easy_getinfo(task->easy, CURLINFO_REQUEST_SIZE, &sent_bytes);
	/* If libcurl resent the request, the first copy may have been executed, whatever the last
	 * response says. */
	request->may_be_done |= task->sends > 1;
	if (result != CURLE_OK) {
		request->status = 0;
		request->problem = task->is_too_large ? "the response is larger than requested"
						      : curl_easy_strerror(result);
		request->may_be_done |= sent_bytes != 0;
		return;
	}
	curl_easy_getinfo(task->easy, CURLINFO_RESPONSE_CODE, &status);
	request->status = (int)status;
	request->answer = buf_as_slice(&task->answer);
	request->is_unproven = status < 300 && !has_proof(&task->op->arena, request);
	if (!s3_is_good(request))
		s3_parse_error(&task->op->arena, request->answer, &request->code);
	if (!s3_is_good(request) && !is_refusal(request->status))
		request->may_be_done = true;
}

/* Returns Retry-After plus an exponential backoff. Jitter keeps requests that were refused together
 * from retrying together. */
static uint64_t wait_before_next_ns(struct task *task)
{
	curl_off_t asked_s = 0;
	curl_easy_getinfo(task->easy, CURLINFO_RETRY_AFTER, &asked_s);
	uint64_t longest = BACKOFF_FIRST_NS << MIN_OF(task->tries - 1, 10);
	longest = MIN_OF(longest, BACKOFF_MAX_NS);
	uint64_t asked_ns = (uint64_t)MIN_OF(MAX_OF(asked_s, 0), RETRY_AFTER_MAX_S) * NS_PER_S;
	return asked_ns + longest / 2 + random_below(longest / 2);
}

/* The request is signed again for the new host. A redirect does not count as a try. */
static bool follow_redirect(struct task *task)
{
	struct s3_request *request = task->request;
	if ((request->status != 307 && request->status != 308) || task->redirects == REDIRECTS_MAX)
		return false;
	const char *url = s3_redirect_url(&task->op->arena, request->url, request->location);
	if (!url)
		return false;
	request->url = url;
	task->redirects++;
	task->tries--;
	return true;
}

static void finish_try(struct task *task, CURLcode result)
{
	curl_off_t took_us = 0;
	curl_easy_getinfo(task->easy, CURLINFO_TOTAL_TIME_T, &took_us);
	metric_observe_ns(&request_seconds, (uint64_t)took_us * 1000);
	record_result(task, result);
	bool is_bad = task->request->status == 0 || task->request->status >= 500;
	task->state = TASK_DONE;
	if (follow_redirect(task)) {
		task->state = TASK_WAITING;
	} else if (task->tries < task->s3->config.tries &&
		   is_worth_another(task->request, result)) {
		uint64_t wait_ns = wait_before_next_ns(task);
		task->not_before_ns = clock_monotonic_ns() + wait_ns;
		if (op_time_left_ns(task->op) > wait_ns)
			task->state = TASK_WAITING;
		else
			task->request->is_late = true;
	}
	metric_add(&requests_failed, is_bad && task->state == TASK_DONE);
	curl_slist_free_all(task->headers);
	task->headers = NULL;
	task->easy = NULL;
}

/* ---- Many requests ---- */

struct batch {
	struct handle_set *handle_set;
	size_t width;
	struct task *tasks;
	size_t count;
	size_t done;
	size_t running;
	struct task **slots; /* the task that uses each easy handle, or NULL */
};

static void start_try(struct batch *batch, struct task *task)
{
	size_t slot = 0;
	while (batch->slots[slot])
		slot++;
	CURL **easy = &batch->handle_set->easies[slot];
	if (!*easy)
		*easy = curl_handle_new();
	batch->slots[slot] = task;
	batch->running++;
	task->slot = slot;
	task->easy = *easy;
	task->state = TASK_RUNNING;
	task->is_too_large = false;
	task->sends = 0;
	forget_answer(task);
	metric_add(&requests_sent, 1);
	metric_add(&requests_repeated, task->tries != 0);
	task->tries++;
	set_options(task);
	if (curl_multi_add_handle(batch->handle_set->multi, *easy) != CURLM_OK)
		abort();
}

/* Starts the tasks that are due, while slots are free. Returns the time until the next one is due,
 * at most 1 s. */
static uint64_t start_due(struct batch *batch)
{
	uint64_t now_ns = clock_monotonic_ns();
	uint64_t wait_ns = NS_PER_S;
	for (size_t i = 0; i < batch->count && batch->running < batch->width; i++) {
		struct task *task = &batch->tasks[i];
		if (task->state != TASK_WAITING)
			continue;
		if (task->not_before_ns > now_ns) {
			wait_ns = MIN_OF(wait_ns, task->not_before_ns - now_ns);
		} else if (op_time_left_ns(task->op) == 0) {
			task->state = TASK_DONE;
			task->request->is_late = true;
			task->request->problem = "the deadline has passed";
			batch->done++;
		} else {
			start_try(batch, task);
		}
	}
	return wait_ns;
}

/* Handles finished transfers, and returns true if there were any. */
static bool take_results(struct batch *batch)
{
	CURLMsg *message;
	int left;
	bool has_any = false;
	while ((message = curl_multi_info_read(batch->handle_set->multi, &left))) {
		if (message->msg != CURLMSG_DONE)
			continue;
		struct task *task = NULL;
		CURLcode result = message->data.result;
		CURL *easy = message->easy_handle;
		curl_easy_getinfo(easy, CURLINFO_PRIVATE, &task);
		curl_multi_remove_handle(batch->handle_set->multi, easy);
		batch->slots[task->slot] = NULL;
		batch->running--;
		finish_try(task, result);
		batch->done += task->state == TASK_DONE;
		has_any = true;
	}
	return has_any;
}

void s3_perform(struct op *op, struct s3 *s3, struct s3_request *requests, size_t count)
{
	const char *problem = s3_credentials_refresh(op, s3);
	struct handle_set *handle_set = problem ? NULL : take_handle_set(s3->handle_sets, count);
	if (!problem && !handle_set)
		problem = "libcurl lacks a file descriptor or memory";
	for (size_t i = 0; problem && i < count; i++) {
		requests[i].status = 0;
		requests[i].problem = problem;
	}
	if (problem)
		return;
	struct batch batch = {.handle_set = handle_set,
		.width = s3->handle_sets->width,
		.tasks = ARENA_ARRAY(&op->arena, struct task, count),
		.count = count,
		.slots = ARENA_ARRAY(&op->arena, struct task *, s3->handle_sets->width)};
	for (size_t i = 0; i < count; i++) {
		batch.tasks[i] = (struct task){
			.op = op, .s3 = s3, .request = &requests[i], .answer = buf_in(&op->arena)};
		forget_answer(&batch.tasks[i]);
	}
	while (batch.done < count) {
		uint64_t wait_ns = start_due(&batch);
		int running;
		curl_multi_perform(batch.handle_set->multi, &running);
		if (!take_results(&batch))
			curl_multi_poll(batch.handle_set->multi, NULL, 0,
				(int)(wait_ns / NS_PER_MS + 1), NULL);
	}
	give_handle_set_back(s3->handle_sets, batch.handle_set);
}
