/* Makes the lines of AUTH for a relay, and obtains tokens by the client credentials grant
 * (RFC 6749 4.4). */

#include "mta/transport/relay_login.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/secret_file.h"
#include "base/sync.h"
#include "format/text/encoding.h"
#include "mta/transport/settings.h"
#include "wire/http/http.h"

#define ANSWER_MAX KIB(64)
#define TOKEN_LIFETIME_DEFAULT_S 600
#define TOKEN_LIFETIME_MAX_S 86400

struct token {
	uint64_t renew_ns;
	char text[];
};

struct relay_logins {
	struct http_client *client;
	const atomic_bool *is_cancelled;
	struct mutex lock;
	struct hash_map tokens; /* by the route's name */
};

struct relay_logins *relay_logins_new(const atomic_bool *is_cancelled)
{
	struct relay_logins *logins = HEAP_NEW(struct relay_logins);
	logins->client = http_client_new(&(struct http_config){.ca_file = transport_config.ca_file,
		.connect_ms = transport_config.connect_timeout_ms,
		.timeout_ms = transport_config.connect_timeout_ms});
	logins->is_cancelled = is_cancelled;
	mutex_init(&logins->lock);
	hash_map_init(&logins->tokens);
	return logins;
}

void relay_logins_free(struct relay_logins *logins)
{
	struct hash_cursor cursor = {0};
	void *token;
	while (hash_map_next(&logins->tokens, &cursor, NULL, &token))
		free(token);
	hash_map_done(&logins->tokens);
	mutex_done(&logins->lock);
	http_client_free(logins->client);
	free(logins);
}

static void add_form_field(struct buf *form, const char *name, const char *value)
{
	if (!value)
		return;
	buf_printf(form, "&%s=", name);
	for (; *value; value++)
		if (ascii_is_alpha(*value) || ascii_is_digit(*value))
			buf_append_char(form, *value);
		else
			buf_printf(form, "%%%02X", (uint8_t)*value);
}

static const char *member(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));
	return text ? text : "";
}

/* Some providers write the number as a string. */
static uint64_t lifetime_s(const json_t *answer)
{
	json_int_t number = json_integer_value(json_object_get(answer, "expires_in"));
	uint64_t seconds = (uint64_t)number;
	if (number <= 0 &&
		!slice_parse_u64(slice_from_cstr(member(answer, "expires_in")), &seconds))
		seconds = TOKEN_LIFETIME_DEFAULT_S;
	return MIN_OF(seconds, TOKEN_LIFETIME_MAX_S);
}

static struct error *fetch_token(struct op *op, struct relay_logins *logins,
	const struct route *route, const char *secret, const char **ret_token)
{
	static const char *const headers[] = {
		"Content-Type: application/x-www-form-urlencoded", "Accept: application/json"};
	struct buf form = buf_in(&op->arena);
	buf_append(&form, SLICE("grant_type=client_credentials"));
	add_form_field(&form, "client_id", route->oauth_client_id);
	add_form_field(&form, "client_secret", secret);
	add_form_field(&form, "scope", route->oauth_scope);
	struct http_request request = {.method = "POST",
		.url = route->oauth_url,
		.headers = headers,
		.header_count = ARRAY_SIZE(headers),
		.body = buf_as_slice(&form),
		.answer_max = ANSWER_MAX,
		.is_cancelled = logins->is_cancelled};
	http_send(op, logins->client, &request);
	if (!request.status)
		return op_fail(op, ERR_UNAVAILABLE, "no OAuth token: %s", request.problem);
	json_auto_t *answer = json_loadb(request.answer.ptr, request.answer.len, 0, NULL);
	struct slice text = slice_from_cstr(member(answer, "access_token"));
	if (request.status != 200 || !text.len)
		return op_fail(op, ERR_UNAVAILABLE, "no OAuth token: HTTP status %d %s %s",
			request.status, member(answer, "error"),
			member(answer, "error_description"));
	*ret_token = arena_cstr(&op->arena, text);
	struct token *token = heap_alloc(sizeof(*token) + text.len + 1);
	token->renew_ns = clock_monotonic_ns() + lifetime_s(answer) * NS_PER_S / 4 * 3;
	COPY_BYTES(token->text, text.len, text);
	token->text[text.len] = '\0';
	AUTO_LOCK(&logins->lock);
	free(hash_map_put(&logins->tokens, slice_from_cstr(route->name), token));
	return NULL;
}

static const char *cached_token(
	struct op *op, struct relay_logins *logins, const struct route *route)
{
	AUTO_LOCK(&logins->lock);
	const struct token *token = hash_map_find(&logins->tokens, slice_from_cstr(route->name));
	return token && clock_monotonic_ns() < token->renew_ns
		       ? arena_cstr(&op->arena, slice_from_cstr(token->text))
		       : NULL;
}

static const char *base64_line(struct arena *arena, const char *prefix, struct slice bytes)
{
	struct buf text = buf_in(arena);
	base64_encode(&text, bytes);
	return arena_printf(arena, "%s" SLICE_FMT "\r\n", prefix, SLICE_ARG(text));
}

struct error *relay_login_begin(struct op *op, struct relay_logins *logins,
	const struct route *route, const struct smtp_offer *offer,
	const char *ret_lines[static RELAY_LOGIN_LINES])
{
	struct arena *arena = &op->arena;
	struct buf response = buf_in(arena);
	const char *secret;
	ret_lines[0] = ret_lines[1] = ret_lines[2] = NULL;
	TRY(secret_file_read(op, route->password_file, &secret));
	if (route->oauth_url) {
		if (!(offer->extensions & SMTP_OFFERS_AUTH_XOAUTH2))
			return op_fail(
				op, ERR_UNAVAILABLE, "the relay does not offer AUTH XOAUTH2");
		const char *token = cached_token(op, logins, route);
		if (!token)
			TRY(fetch_token(op, logins, route, secret, &token));
		buf_printf(&response, "user=%s\1auth=Bearer %s\1\1", route->user, token);
		ret_lines[0] = base64_line(arena, "AUTH XOAUTH2 ", buf_as_slice(&response));
		ret_lines[1] = "\r\n"; /* a challenge only carries an error */
	} else if (offer->extensions & SMTP_OFFERS_AUTH_PLAIN) {
		buf_printf(&response, "%c%s%c%s", 0, route->user, 0, secret);
		ret_lines[0] = base64_line(arena, "AUTH PLAIN ", buf_as_slice(&response));
	} else if (offer->extensions & SMTP_OFFERS_AUTH_LOGIN) {
		ret_lines[0] = "AUTH LOGIN\r\n";
		ret_lines[1] = base64_line(arena, "", slice_from_cstr(route->user));
		ret_lines[2] = base64_line(arena, "", slice_from_cstr(secret));
	} else {
		return op_fail(
			op, ERR_UNAVAILABLE, "the relay offers neither AUTH PLAIN nor AUTH LOGIN");
	}
	return NULL;
}

void relay_login_failed(struct relay_logins *logins, const struct route *route)
{
	AUTO_LOCK(&logins->lock);
	free(hash_map_remove(&logins->tokens, slice_from_cstr(route->name)));
}
