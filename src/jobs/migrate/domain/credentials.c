/* Logs in for each user of a domain: as a master user, with Microsoft's client credentials (RFC
 * 6749 4.4), or with a Google service account that has domain-wide delegation (RFC 7523). */

#include <jansson.h>
#include <stdlib.h>

#include <openssl/err.h>
#include <openssl/pem.h>

#include "base/clock.h"
#include "format/text/base64url.h"
#include "jobs/migrate/domain/private.h"
#include "jobs/migrate/imap/import_private.h"
#include "wire/http/oauth.h"

#define MICROSOFT_SCOPE "https://outlook.office365.com/.default"
/* Unlike the ordinary scope, this scope shows the labels and messages that a user has hidden from
 * IMAP. */
#define GOOGLE_SCOPE "https://www.googleapis.com/auth/gmail.imap_admin"
#define ASSERTION_LIFETIME_S 3000

struct credentials {
	const struct domain_plan *plan;
	const atomic_bool *is_cancelled;
	char *secret;
	struct http_client *http;
	struct mutex lock; /* guards Microsoft's token, which serves all users */
	char *token;
	uint64_t renew_ns;
};

static struct slice member(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));
	return slice_from_cstr(text ? text : "");
}

/* ---- Google's key ---- */

/* Returns the service account's private key, or NULL unless that is an RSA key without a
 * passphrase. */
static EVP_PKEY *private_key_of(const json_t *account)
{
	const struct slice pem = member(account, "private_key");
	char no_passphrase[] = "";
	BIO *input = BIO_new_mem_buf(pem.ptr, (int)pem.len);
	EVP_PKEY *key = input ? PEM_read_bio_PrivateKey(input, NULL, NULL, no_passphrase) : NULL;
	BIO_free(input);
	ERR_clear_error();
	if (key && EVP_PKEY_is_a(key, "RSA"))
		return key;
	EVP_PKEY_free(key);
	return NULL;
}

static struct error *read_service_account(
	struct op *op, struct domain_plan *plan, struct slice secret)
{
	json_auto_t *account = json_loadb(secret.ptr, secret.len, 0, NULL);
	EVP_PKEY *key = private_key_of(account);
	const bool is_usable = key && member(account, "client_email").len;
	EVP_PKEY_free(key);
	if (!is_usable)
		return op_fail(op, ERR_INVALID,
			"the service account's key must be Google's JSON file, with client_email "
			"and private_key");
	plan->source.user = arena_dup(&op->arena, member(account, "client_email"));
	if (!plan->token_url.len)
		plan->token_url = arena_dup(&op->arena, member(account, "token_uri"));
	return NULL;
}

struct error *domain_plan_check(struct op *op, struct domain_plan *plan, struct slice secret)
{
	if (secret.len > DOMAIN_IMPORT_SECRET_MAX)
		return op_fail(op, ERR_INVALID, "the credentials have more than %zu bytes",
			DOMAIN_IMPORT_SECRET_MAX);
	if (plan->login == LOGIN_GOOGLE)
		TRY(read_service_account(op, plan, secret));
	struct import_request request = plan->source;
	request.password = plan->login == LOGIN_GOOGLE ? SLICE("") : secret;
	TRY(import_request_check(op, &request));

	if (plan->login == LOGIN_MASTER)
		return plan->token_url.len
			       ? op_fail(op, ERR_INVALID, "a master user needs no token URL")
			       : NULL;
	if (!http_is_url(plan->token_url) ||
		(plan->source.security != IMAP_CLEAR &&
			!slice_starts_with(plan->token_url, SLICE("https://"))))
		return op_fail(op, ERR_INVALID, "the token URL must be an https URL");
	return NULL;
}

static const char *encode_json(struct arena *arena, const json_t *value)
{
	char *text = json_dumps(value, JSON_COMPACT);
	const char *encoded = base64url_encode(arena, slice_from_cstr(text ? text : ""));
	free(text);
	return encoded;
}

static struct error *sign_assertion(struct op *op, const struct credentials *credentials,
	struct slice old_name, const char **ret_assertion)
{
	struct arena *arena = &op->arena;
	const struct domain_plan *plan = credentials->plan;
	const json_int_t now_s = (json_int_t)(clock_realtime_us() / US_PER_S);
	json_auto_t *account = json_loads(credentials->secret, 0, NULL);
	json_auto_t *header = json_pack("{s:s, s:s}", "alg", "RS256", "typ", "JWT");
	json_auto_t *claims = json_pack("{s:s, s:s, s:s, s:s, s:I, s:I}", "iss",
		arena_cstr(arena, plan->source.user), "sub", arena_cstr(arena, old_name), "scope",
		GOOGLE_SCOPE, "aud", arena_cstr(arena, plan->token_url), "iat", now_s, "exp",
		now_s + ASSERTION_LIFETIME_S);
	const char *signed_part = arena_printf(
		arena, "%s.%s", encode_json(arena, header), encode_json(arena, claims));

	EVP_PKEY *key = private_key_of(account);
	EVP_MD_CTX *signer = EVP_MD_CTX_new();
	size_t size = key ? (size_t)EVP_PKEY_get_size(key) : 0;
	unsigned char *signature = arena_alloc(arena, size + 1);
	const bool is_signed =
		key && signer && EVP_DigestSignInit(signer, NULL, EVP_sha256(), NULL, key) == 1 &&
		EVP_DigestSign(signer, signature, &size, (const unsigned char *)signed_part,
			strlen(signed_part)) == 1;
	EVP_MD_CTX_free(signer);
	EVP_PKEY_free(key);
	ERR_clear_error();
	if (!is_signed)
		return op_fail(op, ERR_DENIED, "the service account's key cannot sign");
	*ret_assertion = arena_printf(
		arena, "%s.%s", signed_part, base64url_encode(arena, slice_of(signature, size)));
	return NULL;
}

/* ---- Tokens ---- */

static struct error *request_token(struct op *op, struct credentials *credentials,
	struct oauth_grant grant, struct oauth_token *ret_token)
{
	grant.url = arena_cstr(&op->arena, credentials->plan->token_url);
	grant.is_cancelled = credentials->is_cancelled;
	return oauth_request_token(op, credentials->http, &grant, ret_token);
}

static void forget(char *secret)
{
	if (secret)
		explicit_bzero(secret, strlen(secret));
	free(secret);
}

/* Exchange ends a session when its token expires, so a new session gets a token with at least half
 * its lifetime left. */
static struct error *microsoft_token(
	struct op *op, struct credentials *credentials, bool is_refused, struct slice *ret_token)
{
	AUTO_LOCK(&credentials->lock);
	const uint64_t now_ns = clock_monotonic_ns();
	if (!is_refused && now_ns < credentials->renew_ns) {
		*ret_token = arena_dup(&op->arena, slice_from_cstr(credentials->token));
		return NULL;
	}

	const struct oauth_grant grant = {
		.client_id = arena_cstr(&op->arena, credentials->plan->source.user),
		.client_secret = credentials->secret,
		.scope = MICROSOFT_SCOPE};
	struct oauth_token token;
	TRY(request_token(op, credentials, grant, &token));
	*ret_token = token.text;
	forget(credentials->token);
	credentials->token = heap_cstr(*ret_token);
	credentials->renew_ns = now_ns + token.lifetime_s * NS_PER_S / 2;
	return NULL;
}

struct error *credentials_token(struct op *op, struct credentials *credentials,
	struct slice old_name, bool is_refused, struct slice *ret_token)
{
	struct oauth_grant grant = {0};
	struct oauth_token token;
	if (credentials->plan->login == LOGIN_MICROSOFT)
		return microsoft_token(op, credentials, is_refused, ret_token);

	TRY(sign_assertion(op, credentials, old_name, &grant.assertion));
	TRY(request_token(op, credentials, grant, &token));
	*ret_token = token.text;
	return NULL;
}

/* ---- The credentials ---- */

struct credentials *credentials_new(
	const struct domain_plan *plan, struct slice secret, const atomic_bool *is_cancelled)
{
	struct credentials *credentials = HEAP_NEW(struct credentials);
	*credentials = (struct credentials){plan, is_cancelled, heap_cstr(secret),
		http_client_new(&(struct http_config){.connect_ms = import_limits.connect_ms,
			.timeout_ms = import_limits.connect_ms})};
	mutex_init(&credentials->lock);
	return credentials;
}

void credentials_free(struct credentials *credentials)
{
	if (!credentials)
		return;
	forget(credentials->secret);
	forget(credentials->token);
	http_client_free(credentials->http);
	mutex_done(&credentials->lock);
	free(credentials);
}

struct import_request credentials_request(
	const struct credentials *credentials, const struct chosen_user *user)
{
	struct import_request request = credentials->plan->source;
	request.account = user->account;
	request.is_oauth = credentials->plan->login != LOGIN_MASTER;
	if (request.is_oauth) {
		request.user = user->old_name;
	} else {
		request.act_as = user->old_name;
		request.password = slice_from_cstr(credentials->secret);
	}
	return request;
}
