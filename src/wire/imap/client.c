/* libcurl connects, negotiates TLS and logs in. From then on it only carries bytes, and this file
 * writes the commands and cuts the responses itself. The server is not trusted, so the size and
 * number of its responses are limited, and a command has both an idle and a total deadline. Waits
 * are split into short polls, so that a cancellation is noticed. Exchange and Gmail report some
 * throttling only in a response's text, which is therefore matched by its wording. */

#include "wire/imap/client.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "base/buf.h"
#include "base/clock.h"
#include "wire/http/curl_setup.h"
#include "format/login_reason.h"

/* The total time limit for one command, even if data keeps arriving. */
#define COMMAND_MAX_NS (30 * 60 * NS_PER_S)
#define LOOK_EVERY_MS 200
#define BACKOFF_DEFAULT_MS 1000
#define BACKOFF_MAX_MS 300000
#define BACKOFF_MOMENT_MS 2000
#define THROTTLED_TRIES 5
#define READ_BYTES KIB(64)
/* Large enough for a SEARCH result of over a million messages. */
#define TEXT_BYTES_MAX MIB(16)
#define LITERALS_MAX 64
/* The limit on untagged responses to one command. A FETCH gives one per message. */
#define RESPONSES_MAX 1000000
/* The timeout for LOGOUT. */
#define GOODBYE_MS 2000L

struct imap_client {
	const struct imap_client_config *config;
	CURL *easy;
	curl_socket_t socket;
	unsigned tag;
	bool is_broken;
	bool is_holdfast, is_exchange;
	bool has_timed_out;
	bool was_ended;   /* by the server */
	bool was_refused; /* the last command got NO or BAD */
	bool was_put_off; /* the last command got a temporary NO */
	bool is_writing;  /* the last command was an APPEND */
	bool forces_plain;
	bool says_later; /* the server refused the login temporarily */
	/* The wait that the server suggested after the last command; 0: none. */
	uint64_t backoff_ms;
	struct buf input; /* heap; the bytes from `used` on are unparsed */
	size_t used;
	char detail[CURL_ERROR_SIZE];
	struct buf refusal; /* heap; what the server has said against the login */
};

/* ---- Login ---- */

static int is_to_stop(
	void *context, curl_off_t down_total, curl_off_t down, curl_off_t up_total, curl_off_t up)
{
	const struct imap_client_config *config = context;
	return !config->goes_on(config->context);
}

static bool says(struct slice text, const char *words)
{
	return slice_find(text, slice_from_cstr(words)) < text.len;
}

/* Exchange Online says this after NO or BAD, without a response code. */
static bool is_throttled(struct slice text)
{
	return says(text, "Request is throttled");
}

/* Gmail says this with the code OVERQUOTA or ALERT, after NO or BYE. */
static bool is_over_limit(struct slice text)
{
	return is_throttled(text) || says(text, "exceeded command or bandwidth limits") ||
	       says(text, "Too many simultaneous connections");
}

/* After one of these texts, Exchange refuses every command until the client logs in again. */
static bool has_lost_session(struct slice text)
{
	return says(text, "authenticated but not connected") || says(text, "AccessTokenExpired");
}

/* libcurl prefers these mechanisms to PLAIN and LOGIN, and tries no other when one fails. They fail
 * with a right password if the server has only its hash, or the client has no Kerberos ticket. */
static bool would_avoid_plain(const struct imap_client *client, struct slice line)
{
	static const char *const preferred[] = {"AUTH=GSSAPI", "AUTH=SCRAM-SHA-256",
		"AUTH=SCRAM-SHA-1", "AUTH=DIGEST-MD5", "AUTH=CRAM-MD5", "AUTH=NTLM"};
	const struct slice words = slice_trim(line);
	bool has_preferred = false;
	if (client->forces_plain || client->config->is_oauth || client->config->act_as ||
		!slice_starts_with_nocase(line, SLICE("* CAPABILITY ")))
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(preferred); i++)
		has_preferred |= imap_has_word(words, slice_from_cstr(preferred[i]));
	return has_preferred && (imap_has_word(words, SLICE("AUTH=PLAIN")) ||
					imap_has_word(words, SLICE("AUTH=LOGIN")));
}

/* Inspects the server's lines during login. libcurl does not distinguish a temporary refusal (BYE,
 * RFC 9051 7.1.5; UNAVAILABLE, RFC 5530) from a protocol error or a wrong password. */
static size_t take_line(char *bytes, size_t size, size_t count, void *context)
{
	struct imap_client *client = context;
	struct slice line = slice_of(bytes, size * count);
	struct slice answer = slice_from(line, slice_find_char(line, ' ') + 1);
	if (would_avoid_plain(client, line)) {
		client->forces_plain = true;
		return 0;
	}

	client->is_holdfast |= slice_ends_with(line, SLICE("] Holdfast ready\r\n"));
	client->is_exchange |=
		slice_starts_with(line, SLICE("* OK ")) && says(line, "Microsoft Exchange");
	const bool is_limited =
		is_over_limit(answer) || slice_starts_with_nocase(answer, SLICE("NO [LIMIT]"));
	client->config->throttle->is_hit |= is_limited;
	client->says_later |= slice_starts_with_nocase(line, SLICE("* BYE")) || is_limited ||
			      says(answer, "authenticated but not connected") ||
			      slice_starts_with_nocase(answer, SLICE("NO [UNAVAILABLE]"));
	if (slice_starts_with_nocase(answer, SLICE("NO ")) ||
		slice_starts_with_nocase(answer, SLICE("BYE "))) {
		client->refusal.len = 0;
		buf_append(&client->refusal, slice_range(answer, slice_find_char(answer, ' '),
						     slice_find_char(answer, '\r')));
	}
	return size * count;
}

static void set_security(CURL *easy, const struct imap_client_config *config)
{
	curl_easy_setopt(easy, CURLOPT_USE_SSL,
		(long)(config->security == IMAP_CLEAR ? CURLUSESSL_NONE : CURLUSESSL_ALL));
	curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, 1L);
	curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 2L);
	if (!config->ca_pem)
		return;
	struct curl_blob pem = {.data = (void *)(uintptr_t)config->ca_pem,
		.len = strlen(config->ca_pem),
		.flags = CURL_BLOB_COPY};
	curl_easy_setopt(easy, CURLOPT_CAINFO_BLOB, &pem);
	curl_handle_distrust_system(easy);
}

static void set_options(struct op *op, struct imap_client *client)
{
	const struct imap_client_config *config = client->config;
	CURL *easy = client->easy;
	bool is_v6 = strchr(config->host, ':') != NULL;
	curl_handle_prepare(easy, "imap,imaps", NULL);
	curl_easy_setopt(easy, CURLOPT_URL,
		arena_printf(&op->arena, "%s://%s%s%s:%u",
			config->security == IMAP_TLS ? "imaps" : "imap", is_v6 ? "[" : "",
			config->host, is_v6 ? "]" : "", config->port));
	/* libcurl connects, negotiates TLS and logs in. We send all further commands ourselves. */
	curl_easy_setopt(easy, CURLOPT_CONNECT_ONLY, 1L);
	curl_easy_setopt(easy, CURLOPT_USERNAME, config->user);
	curl_easy_setopt(easy, config->is_oauth ? CURLOPT_XOAUTH2_BEARER : CURLOPT_PASSWORD,
		config->password);
	if (config->is_oauth) {
		curl_easy_setopt(easy, CURLOPT_LOGIN_OPTIONS, "AUTH=XOAUTH2");
	} else if (config->act_as) {
		curl_easy_setopt(easy, CURLOPT_SASL_AUTHZID, config->act_as);
		curl_easy_setopt(easy, CURLOPT_LOGIN_OPTIONS, "AUTH=PLAIN");
	}
	curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)config->connect_ms);
	curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)config->connect_ms);
	curl_easy_setopt(easy, CURLOPT_XFERINFOFUNCTION, is_to_stop);
	curl_easy_setopt(easy, CURLOPT_XFERINFODATA, config);
	curl_easy_setopt(easy, CURLOPT_NOPROGRESS, 0L);
	curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, client->detail);
	curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, take_line);
	curl_easy_setopt(easy, CURLOPT_HEADERDATA, client);
	set_security(easy, config);
}

static struct error *sign_in_failed(
	struct op *op, const struct imap_client *client, CURLcode result)
{
	const char *host = client->config->host;
	unsigned port = client->config->port;
	const char *reason =
		client->refusal.len
			? arena_printf(&op->arena, ": %s",
				  login_reason(&op->arena, buf_as_slice(&client->refusal),
					  slice_from_cstr(client->config->password)))
			: "";
	if (client->says_later)
		return op_fail(op, ERR_UNAVAILABLE, "%s:%u is temporarily rejecting logins%s", host,
			port, reason);
	switch ((int)result) {
	case CURLE_ABORTED_BY_CALLBACK:
		return op_fail(op, ERR_CANCELLED, "cancelled while connecting");
	case CURLE_LOGIN_DENIED:
		if (client->config->is_oauth && !*reason)
			reason = ": the token is not valid, or it does not offer XOAUTH2";
		return op_fail(op, ERR_DENIED, "%s:%u rejected the login%s", host, port, reason);
	case CURLE_PEER_FAILED_VERIFICATION:
	case CURLE_SSL_CACERT_BADFILE:
	case CURLE_SSL_ISSUER_ERROR:
		return op_fail(op, ERR_DENIED, "the certificate of %s:%u is not trusted: %s", host,
			port, client->detail);
	case CURLE_USE_SSL_FAILED:
		return op_fail(op, ERR_DENIED, "%s:%u does not offer STARTTLS", host, port);
	case CURLE_WEIRD_SERVER_REPLY:
	case CURLE_UNSUPPORTED_PROTOCOL:
	case CURLE_URL_MALFORMAT:
		return op_fail(op, ERR_INVALID, "%s:%u is not a usable IMAP server", host, port);
	default:
		return op_fail(op, ERR_UNAVAILABLE, "cannot reach %s:%u: %s", host, port,
			curl_easy_strerror(result));
	}
}

struct error *imap_client_open(
	struct op *op, const struct imap_client_config *config, struct imap_client **ret_client)
{
	struct error *err = NULL;
	struct imap_client *client = HEAP_NEW(struct imap_client);
	client->config = config;
	client->easy = curl_handle_new();
	client->input = buf_heap();
	client->refusal = buf_heap();
	set_options(op, client);
	CURLcode result = curl_easy_perform(client->easy);
	/* The first attempt names no mechanisms, because libcurl would then never use the LOGIN
	 * command. */
	if (result != CURLE_OK && client->forces_plain) {
		curl_easy_setopt(client->easy, CURLOPT_LOGIN_OPTIONS, "AUTH=PLAIN;AUTH=LOGIN");
		result = curl_easy_perform(client->easy);
	}
	if (result != CURLE_OK)
		err = sign_in_failed(op, client, result);
	else if (curl_easy_getinfo(client->easy, CURLINFO_ACTIVESOCKET, &client->socket) !=
			 CURLE_OK ||
		 client->socket == CURL_SOCKET_BAD)
		err = op_fail(op, ERR_UNAVAILABLE, "%s closed the connection", config->host);
	if (err) {
		client->is_broken = true;
		client->socket = CURL_SOCKET_BAD;
		imap_client_close(client);
		return err;
	}
	*ret_client = client;
	return NULL;
}

void imap_client_close(struct imap_client *client)
{
	if (!client)
		return;
	/* libcurl's cleanup sends LOGOUT and waits for the response. Avoid that wait on a broken
	 * connection. */
	if (client->is_broken && client->socket != CURL_SOCKET_BAD)
		shutdown(client->socket, SHUT_RDWR);
	curl_easy_setopt(client->easy, CURLOPT_SERVER_RESPONSE_TIMEOUT, GOODBYE_MS / 1000);
	curl_easy_cleanup(client->easy);
	buf_done(&client->input);
	buf_done(&client->refusal);
	free(client);
}

/* ---- Bytes ---- */

/* A command's total and idle deadlines. */
struct patience {
	uint64_t end_ns;
	uint64_t idle_end_ns;
	uint64_t asked_ns; /* when goes_on was last called */
};

static void note_byte(const struct imap_client *client, struct patience *patience)
{
	patience->idle_end_ns = clock_monotonic_ns() + client->config->idle_ms * NS_PER_MS;
}

/* Checks for cancellation, at most every 200 ms. It is also called after successful reads, because
 * we never wait for a server that sends without a pause. */
static struct error *must_go_on(
	struct op *op, struct imap_client *client, struct patience *patience)
{
	uint64_t now_ns = clock_monotonic_ns();
	if (now_ns - patience->asked_ns < LOOK_EVERY_MS * NS_PER_MS)
		return NULL;
	patience->asked_ns = now_ns;
	if (!client->config->goes_on(client->config->context))
		return op_fail(op, ERR_CANCELLED, "cancelled while reading");
	return NULL;
}

static struct error *await(
	struct op *op, struct imap_client *client, short events, struct patience *patience)
{
	struct pollfd wait = {.fd = client->socket, .events = events};
	uint64_t now_ns = clock_monotonic_ns();
	TRY(must_go_on(op, client, patience));
	client->has_timed_out = now_ns >= patience->end_ns || now_ns >= patience->idle_end_ns;
	if (client->has_timed_out)
		return op_fail(op, ERR_UNAVAILABLE, "%s timed out", client->config->host);
	if (poll(&wait, 1, LOOK_EVERY_MS) < 0 && errno != EINTR)
		return op_fail(op, ERR_UNAVAILABLE, "cannot wait for %s: %s", client->config->host,
			strerror(errno));
	return NULL;
}

static struct error *was_cut(struct op *op, struct imap_client *client)
{
	client->was_ended = true;
	return op_fail(op, ERR_UNAVAILABLE, "the connection to %s was lost", client->config->host);
}

static struct error *send_bytes(
	struct op *op, struct imap_client *client, struct slice bytes, struct patience *patience)
{
	while (bytes.len) {
		size_t sent = 0;
		CURLcode result = curl_easy_send(client->easy, bytes.ptr, bytes.len, &sent);
		if (result == CURLE_AGAIN) {
			TRY(await(op, client, POLLOUT, patience));
			continue;
		}
		if (result != CURLE_OK)
			return was_cut(op, client);
		bytes = slice_from(bytes, sent);
		note_byte(client, patience);
	}
	return NULL;
}

static struct error *read_more(struct op *op, struct imap_client *client, struct patience *patience)
{
	for (;;) {
		size_t got = 0;
		char *to = buf_reserve(&client->input, READ_BYTES);
		CURLcode result = curl_easy_recv(client->easy, to, READ_BYTES, &got);
		if (result == CURLE_OK && got) {
			client->input.len += got;
			note_byte(client, patience);
			TRY(must_go_on(op, client, patience));
			/* A server that never idles must still meet the total deadline. */
			if (clock_monotonic_ns() < patience->end_ns)
				return NULL;
		}
		if (result == CURLE_OK && !got)
			return was_cut(op, client);
		if (result != CURLE_OK && result != CURLE_AGAIN)
			return was_cut(op, client);
		TRY(await(op, client, POLLIN, patience));
	}
}

/* Discards the parsed input, and frees the buffer if it is large and empty. */
static void drop_used(struct imap_client *client)
{
	size_t left = client->input.len - client->used;
	if (left)
		COPY_BYTES(client->input.ptr, client->input.len,
			slice_of(SPAN(client->input, client->used, left), left));
	client->input.len = left;
	client->used = 0;
	if (!left && client->input.capacity > MIB(1)) {
		buf_done(&client->input);
		client->input = buf_heap();
	}
}

static struct error *cut_failed(struct op *op, const struct imap_client *client, enum imap_cut cut)
{
	if (cut == IMAP_CUT_BIG_LITERAL)
		return op_fail(op, ERR_LIMIT, "a message exceeds the size limit");
	return op_fail(op, ERR_INVALID, "%s sent a line that is too long", client->config->host);
}

/* Reads the next response, which is valid until the next call. */
static struct error *next_response(struct op *op, struct imap_client *client,
	struct patience *patience, struct imap_response *ret_response)
{
	struct imap_cutter cutter = {0};
	const struct imap_limits_of_source limits = {.text_bytes = TEXT_BYTES_MAX,
		.literal_bytes = client->config->literal_bytes,
		.literals = LITERALS_MAX};
	for (;;) {
		size_t len;
		struct slice bytes = slice_from(buf_as_slice(&client->input), client->used);
		enum imap_cut cut = imap_cut(&cutter, &limits, bytes, &len);
		if (cut == IMAP_CUT_WHOLE) {
			client->used += len;
			if (imap_response_parse(slice_range(bytes, 0, len), ret_response))
				return NULL;
			return op_fail(op, ERR_INVALID, "%s sent an invalid IMAP response",
				client->config->host);
		}
		if (cut != IMAP_CUT_MORE)
			return cut_failed(op, client, cut);
		drop_used(client);
		TRY(read_more(op, client, patience));
	}
}

/* ---- Commands ---- */

/* Truncates and sanitizes a server's text for logs and terminals. */
static const char *shown(struct op *op, struct slice text)
{
	char *line = arena_cstr(&op->arena, slice_range(text, 0, 120));
	for (char *at = line; *at; at++)
		if (*at < ' ' || *at > '~')
			*at = '?';
	return line;
}

/* A temporary response code (RFC 5530) that may concern one mailbox or message. */
static bool is_for_now(const struct imap_response *response)
{
	return response->status == IMAP_STATUS_NO &&
	       (slice_equal_nocase(response->code, SLICE("UNAVAILABLE")) ||
		       slice_equal_nocase(response->code, SLICE("INUSE")));
}

/* Gmail throttles with OVERQUOTA and THROTTLED, and Yahoo with LIMIT. For APPEND, LIMIT may concern
 * the one message, so it does not count. */
static bool is_limited(const struct imap_client *client, const struct imap_response *response)
{
	static const struct slice codes[] = {
		SLICE_INIT("THROTTLED"), SLICE_INIT("OVERQUOTA"), SLICE_INIT("LIMIT")};
	size_t count = ARRAY_SIZE(codes) - client->is_writing;
	for (size_t i = 0; response->status != IMAP_STATUS_BAD && i < count; i++)
		if (slice_equal_nocase(response->code, codes[i]))
			return true;

	/* Gmail appends this marker also to refusals that have a cause of their own. */
	const bool is_marked = says(response->rest, "[THROTTLED]") &&
			       (!response->code.len || is_for_now(response));
	return is_marked || is_over_limit(response->rest);
}

/* "Suggested Backoff Time: 4000 milliseconds" */
static uint64_t backoff_ms(struct slice text)
{
	const struct slice label = SLICE("Backoff Time: ");
	uint64_t ms;
	text = slice_from(text, slice_find(text, label) + label.len);
	if (!slice_parse_u64(slice_range(text, 0, slice_find_char(text, ' ')), &ms))
		return BACKOFF_DEFAULT_MS;
	return MIN_OF(MAX_OF(ms, 1), BACKOFF_MAX_MS);
}

static struct error *refused(
	struct op *op, struct imap_client *client, const struct imap_response *response)
{
	const char *host = client->config->host;
	struct imap_throttle *throttle = client->config->throttle;
	if (has_lost_session(response->rest))
		return op_fail(op, ERR_UNAVAILABLE, "%s has lost the session: %s", host,
			shown(op, response->rest));

	client->was_refused = true;
	throttle->is_hit = is_limited(client, response);
	client->was_put_off = throttle->is_hit || is_for_now(response);
	client->backoff_ms = is_throttled(response->rest) ? backoff_ms(response->rest) : 0;
	throttle->wait_ms = client->backoff_ms;
	if (client->was_put_off)
		return op_fail(op, ERR_UNAVAILABLE, "%s reported a temporary failure: %s", host,
			shown(op, response->rest));
	return op_fail(
		op, ERR_NOT_FOUND, "%s rejected the command: %s", host, shown(op, response->rest));
}

static struct error *said_goodbye(
	struct op *op, struct imap_client *client, const struct imap_response *response)
{
	client->config->throttle->is_hit = is_limited(client, response);
	client->was_ended = !client->config->throttle->is_hit;
	return op_fail(op, ERR_UNAVAILABLE, "%s closed the session: %s", client->config->host,
		shown(op, response->rest));
}

static struct error *not_asked(struct op *op, const struct imap_client *client)
{
	return op_fail(op, ERR_INVALID, "%s sent an unexpected response", client->config->host);
}

/* The state of one command. */
struct exchange {
	struct imap_client *client;
	struct slice tag;
	struct patience patience;
	imap_visitor visit;
	void *context;
	bool has_visited;
};

/* Reads until the tagged response or, with `for_leave`, until the continuation request ("+"). */
static struct error *read_to_end(struct op *op, struct exchange *exchange, bool for_leave)
{
	struct imap_client *client = exchange->client;
	for (size_t i = 0; i < RESPONSES_MAX; i++) {
		struct imap_response response = {0};
		TRY(next_response(op, client, &exchange->patience, &response));
		if (for_leave && slice_equal(response.tag, SLICE("+")))
			return NULL;
		if (slice_equal(response.tag, exchange->tag)) {
			if (response.status != IMAP_STATUS_OK)
				return refused(op, client, &response);
			if (for_leave)
				return not_asked(op, client);
			return exchange->visit ? exchange->visit(op, exchange->context, &response)
					       : NULL;
		}
		if (!slice_equal(response.tag, SLICE("*")))
			return not_asked(op, client);
		if (response.status == IMAP_STATUS_BYE)
			return said_goodbye(op, client, &response);
		exchange->has_visited |= exchange->visit != NULL;
		if (exchange->visit)
			TRY(exchange->visit(op, exchange->context, &response));
	}
	return op_fail(op, ERR_INVALID, "%s sent too many responses", client->config->host);
}

bool imap_client_was_put_off(const struct imap_client *client)
{
	return client->was_put_off;
}

bool imap_client_was_ended(const struct imap_client *client)
{
	return client->was_ended;
}

bool imap_client_has_timed_out(const struct imap_client *client)
{
	return client->has_timed_out;
}

static struct error *send_line(struct op *op, struct exchange *exchange, const char *line)
{
	return send_bytes(op, exchange->client, slice_from_cstr(line), &exchange->patience);
}

static struct error *send_with_message(struct op *op, struct exchange *exchange,
	struct slice command, struct slice message, size_t at_once)
{
	bool asks = message.len > at_once;
	TRY(send_line(op, exchange,
		arena_printf(&op->arena, SLICE_FMT " " SLICE_FMT " {%zu%s}\r\n",
			SLICE_ARG(exchange->tag), SLICE_ARG(command), message.len,
			asks ? "" : "+")));
	if (asks)
		TRY(read_to_end(op, exchange, true));
	TRY(send_bytes(op, exchange->client, message, &exchange->patience));
	return send_line(op, exchange, "\r\n");
}

static void begin(
	struct op *op, struct exchange *exchange, struct imap_client *client, bool is_writing)
{
	exchange->client = client;
	exchange->tag = slice_printf(&op->arena, "h%u", ++client->tag);
	exchange->patience = (struct patience){.end_ns = clock_monotonic_ns() + COMMAND_MAX_NS};
	note_byte(client, &exchange->patience);
	client->was_refused = client->was_put_off = false;
	client->backoff_ms = 0;
	client->config->throttle->is_hit = false;
	client->is_writing = is_writing;
}

/* `err` is the result of sending the command. */
static struct error *finish(struct op *op, struct exchange *exchange, struct error *err)
{
	struct imap_client *client = exchange->client;
	if (!err)
		err = read_to_end(op, exchange, false);
	client->is_broken = err && !client->was_refused;
	return err;
}

static struct error *back_off(struct op *op, struct exchange *exchange)
{
	const uint64_t until_ns = clock_monotonic_ns() + exchange->client->backoff_ms * NS_PER_MS;
	for (uint64_t now_ns; (now_ns = clock_monotonic_ns()) < until_ns;) {
		TRY(must_go_on(op, exchange->client, &exchange->patience));
		clock_sleep_ns(MIN_OF(until_ns - now_ns, LOOK_EVERY_MS * NS_PER_MS));
	}
	return NULL;
}

/* `message` is NULL unless the command ends with one. A throttled command is repeated after the
 * suggested time, unless its visitor has seen a part of the answer. */
static struct error *run(struct op *op, struct imap_client *client, struct slice command,
	const struct slice *message, size_t at_once, struct exchange exchange)
{
	for (int tries = 1;; tries++) {
		begin(op, &exchange, client, message != NULL);
		if (client->is_broken)
			return was_cut(op, client);
		struct error *err = finish(op, &exchange,
			message ? send_with_message(op, &exchange, command, *message, at_once)
				: send_line(op, &exchange,
					  arena_printf(&op->arena, SLICE_FMT " " SLICE_FMT "\r\n",
						  SLICE_ARG(exchange.tag), SLICE_ARG(command))));
		if (!client->backoff_ms || (client->config->throttle->caller_waits &&
						   client->backoff_ms > BACKOFF_MOMENT_MS))
			return err;
		TRY(back_off(op, &exchange));
		if (exchange.has_visited || tries == THROTTLED_TRIES)
			return err;
	}
}

struct error *imap_client_command(struct op *op, struct imap_client *client, struct slice command,
	imap_visitor visit, void *context)
{
	return run(op, client, command, NULL, 0,
		(struct exchange){.visit = visit, .context = context});
}

struct error *imap_client_append(struct op *op, struct imap_client *client, struct slice command,
	struct slice message, size_t at_once, imap_visitor visit, void *context)
{
	return run(op, client, command, &message, at_once,
		(struct exchange){.visit = visit, .context = context});
}

/* A server may complete the commands in any order (RFC 9051 5.5). */
static struct error *read_all_ends(struct op *op, struct exchange *exchange, unsigned first_tag,
	size_t count, bool *ret_are_ok)
{
	struct imap_client *client = exchange->client;
	bool *has_ended = ARENA_ARRAY(&op->arena, bool, count);
	for (size_t i = 0, left = count; left; i++) {
		struct imap_response response = {0};
		uint64_t tag;
		TRY(next_response(op, client, &exchange->patience, &response));
		if (response.status == IMAP_STATUS_BYE)
			return said_goodbye(op, client, &response);
		if (i == RESPONSES_MAX)
			return was_cut(op, client);
		if (slice_equal(response.tag, SLICE("*"))) {
			TRY(exchange->visit(op, exchange->context, &response));
			continue;
		}
		if (!slice_parse_u64(slice_from(response.tag, 1), &tag) ||
			tag - first_tag >= count || has_ended[tag - first_tag])
			return not_asked(op, client);
		has_ended[tag - first_tag] = true;
		ret_are_ok[tag - first_tag] = response.status == IMAP_STATUS_OK;
		left--;
	}
	return NULL;
}

struct error *imap_client_pipeline(struct op *op, struct imap_client *client,
	const struct slice *commands, size_t count, imap_visitor visit, void *context,
	bool *ret_are_ok)
{
	struct exchange exchange = {.visit = visit, .context = context};
	struct buf lines = buf_in(&op->arena);
	begin(op, &exchange, client, false);
	if (client->is_broken)
		return was_cut(op, client);
	unsigned first_tag = client->tag + 1;
	for (size_t i = 0; i < count; i++)
		buf_printf(&lines, "h%u " SLICE_FMT "\r\n", ++client->tag, SLICE_ARG(commands[i]));
	struct error *err = send_bytes(op, client, buf_as_slice(&lines), &exchange.patience);
	if (!err)
		err = read_all_ends(op, &exchange, first_tag, count, ret_are_ok);
	client->is_broken = err != NULL;
	return err;
}

bool imap_client_is_at_holdfast(const struct imap_client *client)
{
	return client && client->is_holdfast;
}

bool imap_client_is_at_exchange(const struct imap_client *client)
{
	return client && client->is_exchange;
}
