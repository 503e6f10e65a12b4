/* Builds the lines of AUTH for a relay, and caches each route's OAuth token. */

#include "mta/transport/relay_login.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "base/secret_file.h"
#include "base/sync.h"
#include "format/text/encoding.h"
#include "mta/transport/settings.h"
#include "wire/http/oauth.h"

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
	return logins;
}

void relay_logins_free(struct relay_logins *logins)
{
	hash_map_free_values(&logins->tokens, free);
	mutex_done(&logins->lock);
	http_client_free(logins->client);
	free(logins);
}

static struct error *fetch_token(struct op *op, struct relay_logins *logins,
	const struct route *route, const char *secret, const char **ret_token)
{
	const struct oauth_grant grant = {route->oauth_url, route->oauth_client_id, secret,
		route->oauth_scope, .is_cancelled = logins->is_cancelled};
	struct oauth_token issued;
	struct error *err = oauth_request_token(op, logins->client, &grant, &issued);
	/* A refused secret is a temporary failure, so that mail waits for the operator to correct
	 * it. */
	if (err)
		return op_fail(op, ERR_UNAVAILABLE, "%s", err->message);

	const struct slice text = issued.text;
	*ret_token = arena_cstr(&op->arena, text);
	struct token *token = heap_alloc(sizeof(*token) + text.len + 1);
	token->renew_ns = clock_monotonic_ns() + issued.lifetime_s * NS_PER_S / 4 * 3;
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
		ret_lines[1] = "\r\n"; /* XOAUTH2 sends a challenge only to report an error */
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
