#include "search/indexer/tika.h"

#include <stdlib.h>

struct tika {
	struct http_client *http;
	char *url;
	uint64_t text_bytes;
	const atomic_bool *is_stopping;
	atomic_bool was_unavailable; /* Tika refused the last harmless sample file */
};

#define VERSION_BYTES_MAX KIB(4)
#define VERSION_TIMEOUT_MS 5000

struct error *tika_open(struct op *op, const struct tika_options *options, struct tika **ret_tika)
{
	struct slice url = slice_from_cstr(options->url);
	const struct http_config http = {
		.connect_ms = options->connect_ms, .timeout_ms = options->timeout_ms};
	if (!http_is_origin(url))
		return op_fail(op, ERR_INVALID, "search.tika must be http://host:port");
	if (AT(url, url.len - 1) == '/')
		url.len--;
	struct tika *tika = HEAP_NEW(struct tika);
	tika->http = http_client_new(&http);
	tika->url = heap_cstr(url);
	tika->text_bytes = options->text_bytes;
	tika->is_stopping = options->is_stopping;
	*ret_tika = tika;
	return NULL;
}

void tika_close(struct tika *tika)
{
	if (!tika)
		return;
	http_client_free(tika->http);
	free(tika->url);
	free(tika);
}

/* 204 is an empty text. 413, 415 and 422 are final too: the file is too large, of an unknown type,
 * damaged or encrypted. 429 and 503 mean that Tika is busy or restarting. Any other status below
 * 500 suggests a misconfigured server, so the file is not blamed. */
enum tika_outcome tika_judge(
	struct op *op, const struct http_request *request, const char **ret_problem)
{
	int status = request->status;
	*ret_problem = request->problem;
	if (status)
		*ret_problem = arena_printf(&op->arena, "Tika responded with %d", status);
	if (status == 200 || status == 204 || status == 413 || status == 415 || status == 422)
		return TIKA_READ;
	bool is_heard = !status && !request->is_unreached;
	bool is_failure = status >= 500 && status != 503;
	return is_heard || is_failure ? TIKA_FAILED : TIKA_AWAY;
}

/* Tika detects the file's type itself, because the type declared in mail is unreliable. */
static enum tika_outcome send_file(struct op *op, struct tika *tika, struct slice content,
	int *ret_status, struct slice *ret_text, const char **ret_problem)
{
	static const char *const headers[] = {
		"Accept: text/plain", "Content-Type: application/octet-stream"};
	struct http_request request = {.method = "PUT",
		.url = arena_printf(&op->arena, "%s/tika", tika->url),
		.headers = headers,
		.header_count = ARRAY_SIZE(headers),
		.body = slice_of(content.ptr ? content.ptr : "", content.len),
		.answer_max = tika->text_bytes,
		.takes_beginning = true,
		.is_once = true,
		.is_cancelled = tika->is_stopping};
	http_send(op, tika->http, &request);
	*ret_status = request.status;
	*ret_text = request.status == 200 ? request.answer : SLICE_NONE;
	enum tika_outcome outcome = tika_judge(op, &request, ret_problem);
	return outcome == TIKA_FAILED && atomic_load(tika->is_stopping) ? TIKA_AWAY : outcome;
}

static bool takes_sample(struct op *op, struct tika *tika)
{
	struct slice text;
	const char *problem;
	int status;
	bool takes = send_file(op, tika, SLICE("sample"), &status, &text, &problem) != TIKA_AWAY;
	atomic_store(&tika->was_unavailable, !takes);
	return takes;
}

/* Tika responds with 503 while it restarts, but also to a file that crashes its parser or exceeds
 * its limits. The file is blamed if Tika takes a harmless sample right before or right after it. */
enum tika_outcome tika_read(struct op *op, struct tika *tika, struct slice content,
	struct slice *ret_text, const char **ret_problem)
{
	int status;
	bool samples_first = atomic_load(&tika->was_unavailable);
	*ret_text = SLICE_NONE;
	*ret_problem = "Tika is unavailable";
	if (samples_first && !takes_sample(op, tika))
		return TIKA_AWAY;
	enum tika_outcome outcome = send_file(op, tika, content, &status, ret_text, ret_problem);
	if (status == 503 && (takes_sample(op, tika) || samples_first))
		return TIKA_FAILED;
	return outcome;
}

bool tika_answers(struct op *op, struct tika *tika)
{
	struct http_request request = {.method = "GET",
		.url = arena_printf(&op->arena, "%s/version", tika->url),
		.answer_max = VERSION_BYTES_MAX,
		.timeout_ms = VERSION_TIMEOUT_MS,
		.is_cancelled = tika->is_stopping};
	http_send(op, tika->http, &request);
	return request.status == 200;
}
