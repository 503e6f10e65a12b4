/* Sends a message and its envelope to rspamd. */

#include "mta/scan/internal.h"

#define CONNECT_MS 5000
/* The response may list every link of the mail. */
#define RESPONSE_MAX MIB(32)

struct http_client *rspamd_client_new(void)
{
	return http_client_new(&(struct http_config){.ca_file = scan_config.ca_file,
		.connect_ms = CONNECT_MS,
		.timeout_ms = scan_config.rspamd.timeout_ms});
}

const char *rspamd_url(struct arena *arena, const char *origin, const char *path)
{
	bool has_slash = slice_ends_with(slice_from_cstr(origin), SLICE("/"));
	return arena_printf(arena, "%s%s%s", origin, has_slash ? "" : "/", path);
}

const char *rspamd_header(struct arena *arena, const char *name, struct slice value)
{
	char *header = arena_printf(arena, "%s: " SLICE_FMT, name, SLICE_ARG(value));
	for (char *at = header; *at; at++)
		if ((uint8_t)*at < ' ' || *at == 0x7f)
			*at = '?';
	return header;
}

const char *rspamd_problem(struct arena *arena, const struct http_request *request)
{
	if (!request->status)
		return request->problem;
	return arena_printf(arena, "HTTP status %d: %s", request->status,
		scan_printable(arena, request->answer).ptr);
}

static const char *path_header(struct arena *arena, const char *name, struct slice address)
{
	return rspamd_header(
		arena, name, slice_printf(arena, "<" SLICE_FMT ">", SLICE_ARG(address)));
}

/* Decides on mail that is too large for rspamd. A retry cannot succeed, so the mail is never
 * deferred. Apart from that, rspamd.on_failure gives the outcome. */
static void decide_too_large(struct scan *scan)
{
	if (scan->filter->on_failure == FAILURE_QUARANTINE)
		scan_decide(scan, SCAN_QUARANTINE, SLICE("not scanned by rspamd: too large"));
	else if (scan->filter->on_failure != FAILURE_ACCEPT)
		scan_decide(scan, SCAN_REFUSE,
			SLICE("552 5.3.4 The message is too large for the content filter"));
}

struct error *rspamd_scan(struct scan *scan, struct http_client *client)
{
	const struct scan_request *request = scan->request;
	struct arena *arena = &scan->op->arena;
	const struct {
		const char *name;
		struct slice value;
	} facts[] = {{"Content-Type", SLICE("application/octet-stream")},
		{"IP", request->client_address}, {"Hostname", scan->client_name},
		{"Helo", request->helo}, {"User", request->login}, {"Queue-Id", request->id},
		{"TLS-Version", request->tls_version},
		/* Without "Pass: all", a high score may end the scan before the virus check. */
		{"Pass", request->defers_spam_verdict ? SLICE("all") : SLICE_NONE},
		{"MTA-Name", slice_from_cstr(scan->hostname)}};
	const char **headers =
		ARENA_ARRAY(arena, const char *, ARRAY_SIZE(facts) + 2 + scan->recipient_count);
	size_t count = 0;
	headers[count++] = "Expect:"; /* rspamd never sends 100 Continue */
	headers[count++] = path_header(arena, "From", scan->verdict.sender);
	for (size_t i = 0; i < ARRAY_SIZE(facts); i++)
		if (facts[i].value.len)
			headers[count++] = rspamd_header(arena, facts[i].name, facts[i].value);
	for (size_t i = 0; i < scan->recipient_count; i++)
		headers[count++] = path_header(arena, "Rcpt", scan->recipients[i]);
	struct http_request http = {.method = "POST",
		.url = rspamd_url(arena, scan_config.url, "checkv2"),
		.headers = headers,
		.header_count = count,
		.body = request->content.len ? request->content : SLICE("\r\n"),
		.answer_max = RESPONSE_MAX};
	const bool is_sent = request->content.len <= scan_config.max_message;
	if (is_sent)
		http_send(scan->op, client, &http);
	if (!is_sent || http.status == 413) {
		decide_too_large(scan);
		return NULL;
	}
	if (http.status != 200)
		return op_fail(scan->op, ERR_UNAVAILABLE, "%s", rspamd_problem(arena, &http));
	return rspamd_apply(scan, http.answer);
}
