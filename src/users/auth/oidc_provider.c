/* Sends the requests to the OpenID provider, and keeps its endpoint and keys. */

#include "users/auth/oidc_provider.h"

#include <stdlib.h>

#include "base/ascii.h"
#include "base/hex.h"
#include "base/json_text.h"
#include "users/auth/settings.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/secret_file.h"
#include "base/sync.h"
#include "wire/http/http.h"

METRIC_COUNTER(requests, "oidc_requests_total", "Requests to the OpenID provider");
HEALTH_SIGNAL(provider_health, HEALTH_LOGINS, 1,
	"the last request to the OpenID provider failed; check it and the oidc settings");

#define ANSWER_MAX MIB(1)
/* Keys that cannot be refreshed are trusted for this long after their refresh became due. */
#define KEYS_GRACE_NS (86400 * NS_PER_S)

struct oidc {
	struct http_client *anonymous;
	/* Authenticates as oidc.client_id; NULL without introspection. */
	struct http_client *client;
	bool is_probe;     /* a probe's requests are not counted */
	struct mutex lock; /* protects the fields below; never held during a request */
	struct condition fetched;
	char *introspection_url, *userinfo_url; /* NULL until discovered */
	struct jwt_keys *keys;
	uint64_t keys_ns;         /* when the keys were fetched */
	uint64_t retry_ns;        /* the earliest time for the next fetch of the keys */
	uint64_t paused_until_ns; /* a timeout pauses requests until this time */
	bool is_fetching, has_failed;
};

bool oidc_url_is_safe(struct slice url)
{
	static const char *const loopback[] = {
		"http://127.0.0.1", "http://localhost", "http://[::1]"};
	size_t host = slice_find(url, SLICE("://")) + 3;
	struct slice origin =
		slice_range(url, 0, host + slice_find_char(slice_from(url, host), '/'));
	if (!http_is_origin(origin))
		return false;
	for (size_t i = 0; i < ARRAY_SIZE(loopback); i++) {
		struct slice start = slice_from_cstr(loopback[i]);
		if (slice_starts_with(origin, start))
			return origin.len == start.len || AT(origin, start.len) == ':';
	}
	return slice_starts_with(origin, SLICE("https://"));
}

const char *oidc_discovery_url(struct arena *arena)
{
	struct slice issuer = slice_from_cstr(oidc_config.issuer);
	issuer.len -= slice_ends_with(issuer, SLICE("/"));
	return arena_printf(
		arena, SLICE_FMT "/.well-known/openid-configuration", SLICE_ARG(issuer));
}

static const char *form_encode(struct op *op, struct slice text)
{
	struct buf out = buf_in(&op->arena);
	percent_encode(&out, text, URI_UNRESERVED);
	return arena_cstr(&op->arena, buf_as_slice(&out));
}

static struct oidc *oidc_new(struct op *op)
{
	struct http_config http = {.ca_file = oidc_config.ca_file,
		.connect_ms = oidc_config.timeout_ms,
		.timeout_ms = oidc_config.timeout_ms};
	struct oidc *oidc = HEAP_NEW(struct oidc);
	*oidc = (struct oidc){.anonymous = http_client_new(&http)};
	mutex_init(&oidc->lock);
	condition_init(&oidc->fetched);
	if (oidc_config.validation == OIDC_BY_INTROSPECTION) {
		/* The client id is form-encoded for Basic authentication (RFC 6749 2.3.1). */
		http.user = form_encode(op, slice_from_cstr(oidc_config.client_id));
		oidc->client = http_client_new(&http);
	}
	return oidc;
}

struct error *oidc_open(struct op *op, struct oidc **ret_oidc)
{
	const char *secret;
	if (oidc_config.validation == OIDC_BY_INTROSPECTION)
		TRY(secret_file_read(op, oidc_config.client_secret_file, &secret));
	*ret_oidc = oidc_new(op);
	return NULL;
}

void oidc_close(struct oidc *oidc)
{
	if (!oidc)
		return;
	http_client_free(oidc->anonymous);
	if (oidc->client)
		http_client_free(oidc->client);
	jwt_keys_free(oidc->keys);
	free(oidc->introspection_url);
	free(oidc->userinfo_url);
	condition_done(&oidc->fetched);
	mutex_done(&oidc->lock);
	free(oidc);
}

/* ---- Requests ---- */

/* The caller holds oidc->lock. */
static void pause_requests(struct oidc *oidc)
{
	oidc->retry_ns = clock_monotonic_ns() + oidc_config.retry_ms * NS_PER_MS;
}

/* *ret_json is also set for an error response, and is NULL if the response is not JSON. */
static struct error *send_request(struct op *op, struct oidc *oidc, struct http_client *client,
	struct http_request *request, json_t **ret_json)
{
	metric_add(&requests, !oidc->is_probe);
	request->answer_max = ANSWER_MAX;
	http_send(op, client, request);
	if (request->is_late) {
		AUTO_LOCK(&oidc->lock);
		pause_requests(oidc);
		oidc->paused_until_ns = oidc->retry_ns;
	}
	if (!request->status)
		return op_fail(op, ERR_UNAVAILABLE, "%s: %s", request->url, request->problem);
	*ret_json =
		json_loadb(request->answer.ptr, request->answer.len, JSON_REJECT_DUPLICATES, NULL);
	if (request->status != 200)
		return op_fail(
			op, ERR_UNAVAILABLE, "%s: HTTP status %d", request->url, request->status);
	if (!json_is_object(*ret_json))
		return op_fail(
			op, ERR_UNAVAILABLE, "%s: the response is not a JSON object", request->url);
	return NULL;
}

static struct error *get_json(struct op *op, struct oidc *oidc, const char *url, json_t **ret_json)
{
	struct http_request request = {.method = "GET", .url = url};
	return send_request(op, oidc, oidc->anonymous, &request, ret_json);
}

static struct error *discover(
	struct op *op, struct oidc *oidc, const char *name, const char **ret_url)
{
	json_auto_t *document = NULL;
	const char *source = oidc_discovery_url(&op->arena);
	TRY(get_json(op, oidc, source, &document));
	struct slice url = json_member_slice(document, name);
	if (!slice_equal(
		    json_member_slice(document, "issuer"), slice_from_cstr(oidc_config.issuer)))
		return op_fail(
			op, ERR_UNAVAILABLE, "%s: its issuer differs from oidc.issuer", source);
	if (!url.len || !oidc_url_is_safe(url))
		return op_fail(
			op, ERR_UNAVAILABLE, "%s: %s is missing or not an https URL", source, name);
	*ret_url = arena_cstr(&op->arena, url);
	return NULL;
}

/* ---- Keys ---- */

static struct error *fetch_keys(struct op *op, struct oidc *oidc, struct jwt_keys **ret_keys)
{
	json_auto_t *key_set = NULL;
	const char *url = oidc_config.jwks_url;
	if (!url)
		TRY(discover(op, oidc, "jwks_uri", &url));
	TRY(get_json(op, oidc, url, &key_set));
	*ret_keys = jwt_keys_new(key_set);
	return *ret_keys ? NULL
			 : op_fail(op, ERR_UNAVAILABLE, "%s: no usable RSA or EC signing key", url);
}

/* The caller holds oidc->lock. It is released during the requests. */
static void refresh_keys(struct op *op, struct oidc *oidc)
{
	struct jwt_keys *keys = NULL;
	if (oidc->is_fetching || clock_monotonic_ns() < oidc->retry_ns)
		return;
	oidc->is_fetching = true;
	mutex_unlock(&oidc->lock);
	struct error *err = fetch_keys(op, oidc, &keys);
	health_record(&provider_health, op, err);
	if (err)
		log_warn(op, "oidc-keys-not-fetched", FIELD_ERROR(op, err));
	mutex_lock(&oidc->lock);
	if (keys) {
		jwt_keys_free(oidc->keys);
		oidc->keys = keys;
		oidc->keys_ns = clock_monotonic_ns();
	}
	oidc->has_failed = err != NULL;
	oidc->is_fetching = false;
	pause_requests(oidc);
	condition_broadcast(&oidc->fetched);
}

/* The caller holds oidc->lock. */
static bool has_keys(const struct oidc *oidc, uint64_t grace_ns)
{
	return oidc->keys && clock_monotonic_ns() - oidc->keys_ns <
				     oidc_config.key_refresh_ms * NS_PER_MS + grace_ns;
}

static bool is_signed(const struct oidc *oidc, const struct jwt *jwt)
{
	return has_keys(oidc, KEYS_GRACE_NS) && jwt_verify(jwt, oidc->keys);
}

struct error *oidc_verify_signature(
	struct op *op, struct oidc *oidc, const struct jwt *jwt, bool *ret_is_valid)
{
	AUTO_LOCK(&oidc->lock);
	if (!has_keys(oidc, 0))
		refresh_keys(op, oidc);
	*ret_is_valid = is_signed(oidc, jwt);
	if (*ret_is_valid)
		return NULL;
	/* The signature may be from a key that the provider has added since the last fetch. */
	refresh_keys(op, oidc);
	while (oidc->is_fetching)
		condition_wait(&oidc->fetched, &oidc->lock);
	*ret_is_valid = is_signed(oidc, jwt);
	if (!*ret_is_valid && oidc->has_failed)
		return op_fail(op, ERR_UNAVAILABLE, "the OpenID provider's keys cannot be fetched");
	return NULL;
}

/* ---- Introspection and userinfo ---- */

/* Finds the URL of an endpoint. `known` is the field of `oidc` that caches the URL. `given` is the
 * URL from a setting, or NULL. */
static struct error *find_endpoint(struct op *op, struct oidc *oidc, const char *name,
	const char *given, char **known, const char **ret_url)
{
	{
		AUTO_LOCK(&oidc->lock);
		/* Without this pause, a provider that hangs would occupy every thread of the
		 * lane. */
		if (clock_monotonic_ns() < oidc->paused_until_ns)
			return op_fail(
				op, ERR_UNAVAILABLE, "the OpenID provider has just timed out");
		*ret_url = given ? given : *known;
	}
	if (*ret_url)
		return NULL;
	TRY(discover(op, oidc, name, ret_url));
	AUTO_LOCK(&oidc->lock);
	if (!*known)
		*known = heap_cstr(slice_from_cstr(*ret_url));
	return NULL;
}

static struct error *introspect(
	struct op *op, struct oidc *oidc, struct slice token, json_t **ret_claims)
{
	static const char *const headers[] = {
		"Content-Type: application/x-www-form-urlencoded", "Accept: application/json"};
	json_auto_t *answer = NULL;
	const char *secret = secret_file_last(&op->arena, oidc_config.client_secret_file, "");
	struct http_request request = {.method = "POST",
		.password = form_encode(op, slice_from_cstr(secret)),
		.headers = headers,
		.header_count = ARRAY_SIZE(headers),
		.body = slice_printf(&op->arena, "token_type_hint=access_token&token=%s",
			form_encode(op, token))};
	TRY(find_endpoint(op, oidc, "introspection_endpoint", oidc_config.introspection_url,
		&oidc->introspection_url, &request.url));
	struct error *err = send_request(op, oidc, oidc->client, &request, &answer);
	/* Some providers return this error for a JWT. It is the client's fault, not an outage. */
	if (slice_equal(json_member_slice(answer, "error"), SLICE("unsupported_token_type")))
		return NULL;
	TRY(err);
	const json_t *active = json_object_get(answer, "active");
	if (!json_is_boolean(active))
		return op_fail(
			op, ERR_UNAVAILABLE, "%s: the response lacks \"active\"", request.url);
	*ret_claims = json_is_true(active) ? json_incref(answer) : NULL;
	return NULL;
}

struct error *oidc_introspect(
	struct op *op, struct oidc *oidc, struct slice token, json_t **ret_claims)
{
	*ret_claims = NULL;
	struct error *err = introspect(op, oidc, token, ret_claims);
	health_record(&provider_health, op, err);
	return err;
}

/* A Bearer token (RFC 6750 2.1) must be visible ASCII; other bytes could end the header field. */
static bool is_bearer_token(struct slice token)
{
	return ascii_all_visible(token);
}

static struct error *read_userinfo(
	struct op *op, struct oidc *oidc, struct slice token, json_t **ret_claims)
{
	const char *const headers[] = {"Accept: application/json",
		arena_printf(&op->arena, "Authorization: Bearer " SLICE_FMT, SLICE_ARG(token))};
	struct http_request request = {
		.method = "GET", .headers = headers, .header_count = ARRAY_SIZE(headers)};
	json_auto_t *answer = NULL;
	TRY(find_endpoint(op, oidc, "userinfo_endpoint", NULL, &oidc->userinfo_url, &request.url));
	struct error *err = send_request(op, oidc, oidc->anonymous, &request, &answer);
	if (request.status == 400 || request.status == 401 || request.status == 403)
		return NULL;
	TRY(err);
	*ret_claims = json_incref(answer);
	return NULL;
}

struct error *oidc_userinfo(
	struct op *op, struct oidc *oidc, struct slice token, json_t **ret_claims)
{
	*ret_claims = NULL;
	if (!is_bearer_token(token))
		return NULL;
	struct error *err = read_userinfo(op, oidc, token, ret_claims);
	health_record(&provider_health, op, err);
	return err;
}

static struct error *probe(struct op *op, struct oidc *oidc)
{
	json_auto_t *answer = NULL;
	if (oidc->client)
		return introspect(op, oidc, SLICE("holdfast-probe"), &answer);
	return get_json(op, oidc,
		oidc_config.jwks_url ? oidc_config.jwks_url : oidc_discovery_url(&op->arena),
		&answer);
}

/* The probe has clients of its own, so that its timeout pauses no login. */
struct error *oidc_probe(struct op *op)
{
	if (health_signal_finding(&provider_health, &op->arena))
		return NULL;
	struct oidc *oidc = oidc_new(op);
	oidc->is_probe = true;
	struct error *err = probe(op, oidc);
	oidc_close(oidc);
	return err;
}
