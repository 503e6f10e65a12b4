#include "wire/http/oauth.h"

#include <jansson.h>

#include "base/buf.h"
#include "base/hex.h"
#include "base/json_text.h"
#include "base/text_file.h"
#include "format/login_reason.h"

#define ANSWER_MAX KIB(64)
#define TOKEN_LIFETIME_DEFAULT_S 600
#define TOKEN_LIFETIME_MAX_S 86400

static void add_form_field(struct buf *form, const char *name, const char *value)
{
	if (!value)
		return;
	buf_printf(form, "&%s=", name);
	percent_encode(form, slice_from_cstr(value), "_");
}

/* Some providers write the number as a string. */
static uint64_t lifetime_s(const json_t *answer)
{
	json_int_t number = json_integer_value(json_object_get(answer, "expires_in"));
	uint64_t seconds = (uint64_t)number;
	if (number <= 0 &&
		!slice_parse_u64(slice_from_cstr(json_member_text(answer, "expires_in")), &seconds))
		seconds = TOKEN_LIFETIME_DEFAULT_S;
	return MIN_OF(seconds, TOKEN_LIFETIME_MAX_S);
}

static struct slice form_of(struct arena *arena, const struct oauth_grant *grant)
{
	struct buf form = buf_in(arena);
	add_form_field(&form, "grant_type",
		grant->assertion ? "urn:ietf:params:oauth:grant-type:jwt-bearer"
				 : "client_credentials");
	add_form_field(&form, "client_id", grant->client_id);
	add_form_field(&form, "client_secret", grant->client_secret);
	add_form_field(&form, "scope", grant->scope);
	add_form_field(&form, "assertion", grant->assertion);
	return slice_from(buf_as_slice(&form), strlen("&"));
}

struct error *oauth_request_token(struct op *op, struct http_client *client,
	const struct oauth_grant *grant, struct oauth_token *ret_token)
{
	static const char *const headers[] = {
		"Content-Type: application/x-www-form-urlencoded", "Accept: application/json"};
	struct http_request request = {"POST", grant->url, headers, ARRAY_SIZE(headers),
		form_of(&op->arena, grant), ANSWER_MAX, .is_cancelled = grant->is_cancelled};
	http_send(op, client, &request);
	text_wipe(request.body);
	if (!request.status)
		return op_fail(op, ERR_UNAVAILABLE, "no OAuth token: %s", request.problem);

	json_auto_t *answer = json_loadb(request.answer.ptr, request.answer.len, 0, NULL);
	const struct slice text = slice_from_cstr(json_member_text(answer, "access_token"));
	if (request.status == 200 && text.len) {
		*ret_token = (struct oauth_token){arena_dup(&op->arena, text), lifetime_s(answer)};
		return NULL;
	}

	const bool is_final =
		request.status / 100 == 4 && request.status != 408 && request.status != 429;
	const char *said = arena_printf(&op->arena, "%s %s", json_member_text(answer, "error"),
		json_member_text(answer, "error_description"));
	const char *secret = grant->assertion ? grant->assertion : grant->client_secret;
	return op_fail(op, is_final ? ERR_DENIED : ERR_UNAVAILABLE,
		"no OAuth token: HTTP status %d %s", request.status,
		login_reason(&op->arena, slice_from_cstr(said), slice_from_cstr(secret)));
}
