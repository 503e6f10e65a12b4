/* Reads credentials from files or fetches them from STS, and replaces them before they expire. */

#include <stdio.h>
#include <stdlib.h>

#include "base/ascii.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/hex.h"
#include "base/secret_file.h"
#include "base/text_file.h"
#include "wire/http/http.h"
#include "wire/s3/s3_private.h"

#define FILE_MAX KIB(256)
#define VALUE_MAX KIB(16)
#define REREAD_NS NS_PER_S
#define LIFETIME_MAX_US (12 * 3600 * US_PER_S)

HEALTH_SIGNAL(refresh_health, HEALTH_STORAGE, 3, "the S3 credentials cannot be renewed");

/* Returns true if the value is safe to send in a request header. */
static bool is_plain(struct slice value)
{
	return value.len <= VALUE_MAX && ascii_all_visible(value);
}

static bool are_usable(const struct s3_credentials *found)
{
	return found->access_key.len && found->secret_key.len && is_plain(found->access_key) &&
	       is_plain(found->session_token) && found->secret_key.len <= VALUE_MAX;
}

bool s3_parse_profile(struct slice text, struct slice profile, struct s3_credentials *ret_found)
{
	struct slice line;
	bool is_inside = false;
	*ret_found = (struct s3_credentials){0};
	while (slice_split(&text, '\n', &line)) {
		line = slice_trim(line);
		size_t equals = slice_find_char(line, '=');
		struct slice name = slice_trim(slice_range(line, 0, equals));
		struct slice value = slice_trim(slice_from(line, equals + 1));
		if (slice_starts_with(line, SLICE("[")))
			is_inside = slice_equal(
				slice_trim(slice_range(line, 1, slice_find_char(line, ']'))),
				profile);
		else if (is_inside && slice_equal_nocase(name, SLICE("aws_access_key_id")))
			ret_found->access_key = value;
		else if (is_inside && slice_equal_nocase(name, SLICE("aws_secret_access_key")))
			ret_found->secret_key = value;
		else if (is_inside && slice_equal_nocase(name, SLICE("aws_session_token")))
			ret_found->session_token = value;
	}
	return are_usable(ret_found);
}

static struct error *read_keys(
	struct op *op, const struct s3_config *config, struct s3_credentials *ret_found)
{
	struct slice text;
	const char *secret = config->secret_key;
	if (config->credentials_file) {
		TRY(text_file_read(op, config->credentials_file, FILE_MAX, &text));
		if (s3_parse_profile(text, slice_from_cstr(config->profile), ret_found))
			return NULL;
		return op_fail(op, ERR_INVALID, "%s has no valid keys in the profile [%s]",
			config->credentials_file, config->profile ? config->profile : "");
	}

	const struct s3_config now = config->reloaded ? *config->reloaded : *config;
	if (now.access_key && now.secret_file)
		config = &now;
	if (config->secret_file)
		TRY(secret_file_read(op, config->secret_file, &secret));
	*ret_found = (struct s3_credentials){
		slice_from_cstr(config->access_key), slice_from_cstr(secret), SLICE_NONE};
	if (!config->access_key || !secret)
		return op_fail(op, ERR_INVALID, "S3 requires an access key and a secret");
	return NULL;
}

/* Exchanges the web identity token for credentials. The token authenticates the request, so it is
 * not signed. */
static struct error *assume_role(struct op *op, const struct s3_config *config,
	struct s3_credentials *ret_found, uint64_t *ret_lifetime_ns)
{
	struct slice token, code = SLICE("");
	uint64_t expires_us;
	struct buf form = buf_in(&op->arena);
	TRY(text_file_read(op, config->token_file, FILE_MAX, &token));
	buf_append(&form, SLICE("Action=AssumeRoleWithWebIdentity&Version=2011-06-15"
				"&RoleSessionName=holdfast&WebIdentityToken="));
	percent_encode(&form, slice_trim(token), URI_UNRESERVED);
	if (config->role_arn) {
		buf_append(&form, SLICE("&RoleArn="));
		percent_encode(&form, slice_from_cstr(config->role_arn), URI_UNRESERVED);
	}
	struct http_request request = {.method = "POST",
		.url = config->sts_endpoint,
		.headers = (const char *const[]){"Content-Type: application/x-www-form-urlencoded"},
		.header_count = 1,
		.body = buf_as_slice(&form),
		.answer_max = FILE_MAX};
	struct http_client *client =
		http_client_new(&(struct http_config){.ca_file = config->ca_file,
			.connect_ms = config->connect_ms,
			.timeout_ms = config->stall_ms});
	http_send(op, client, &request);
	http_client_free(client);
	if (!request.status)
		return op_fail(op, ERR_UNAVAILABLE, "STS: %s", request.problem);
	uint64_t now_us = clock_realtime_us();
	if (request.status == 200 &&
		s3_parse_assumed_role(&op->arena, request.answer, ret_found, &expires_us) &&
		are_usable(ret_found) && expires_us > now_us) {
		*ret_lifetime_ns = MIN_OF(expires_us - now_us, LIFETIME_MAX_US) * 1000;
		return NULL;
	}
	bool has_code = s3_parse_error(&op->arena, request.answer, &code) && is_plain(code);
	return op_fail(op, ERR_UNAVAILABLE, "STS responded with %d and no valid credentials %s",
		request.status, has_code ? arena_cstr(&op->arena, slice_range(code, 0, 64)) : "");
}

static void replace(struct slice *kept, struct slice value)
{
	free((void *)kept->ptr);
	*kept = value.len ? slice_of(heap_cstr(value), value.len) : SLICE_NONE;
}

static void install(struct s3 *s3, const struct s3_credentials *found)
{
	AUTO_LOCK(&s3->day_lock);
	if (!slice_equal(s3->credentials.secret_key, found->secret_key))
		memset(s3->day, 0, sizeof(s3->day));
	replace(&s3->credentials.access_key, found->access_key);
	replace(&s3->credentials.secret_key, found->secret_key);
	replace(&s3->credentials.session_token, found->session_token);
}

static bool is_another_pair(struct s3 *s3, const struct s3_credentials *found)
{
	AUTO_LOCK(&s3->day_lock);
	return s3->credentials.access_key.len &&
	       !(slice_equal(s3->credentials.access_key, found->access_key) &&
		       slice_equal(s3->credentials.secret_key, found->secret_key));
}

/* The id and the secret are in two files, so one of them changes first. Only the store can tell
 * whether they belong together. */
static struct error *try_pair(struct op *op, const struct s3 *s3, const struct s3_credentials *pair)
{
	struct s3 *trial;
	struct s3_config config = s3->config;
	config.access_key = arena_cstr(&op->arena, pair->access_key);
	config.secret_key = arena_cstr(&op->arena, pair->secret_key);
	config.secret_file = NULL;
	config.reloaded = NULL;
	config.tries = 1;
	TRY(s3_new(op, &config, &trial));

	struct error *err = s3_check_bucket(op, trial);
	s3_free(trial);
	return err ? op_wrap(op, err,
			     "the old key pair stays in use until the new one works (a new id "
			     "needs a reload)")
		   : NULL;
}

static struct error *fetch(struct op *op, struct s3 *s3)
{
	struct s3_credentials found = {0};
	uint64_t lifetime_ns = 0;
	TRY(s3->config.token_file ? assume_role(op, &s3->config, &found, &lifetime_ns)
				  : read_keys(op, &s3->config, &found));
	if (s3->config.secret_file && is_another_pair(s3, &found))
		TRY(try_pair(op, s3, &found));
	install(s3, &found);
	uint64_t now_ns = clock_monotonic_ns();
	s3->source.valid_until_ns = lifetime_ns ? now_ns + lifetime_ns : UINT64_MAX;
	s3->source.due_ns = now_ns + (lifetime_ns ? lifetime_ns / 2 : REREAD_NS);
	return NULL;
}

struct error *s3_credentials_init(struct op *op, struct s3 *s3)
{
	const struct s3_config *config = &s3->config;
	mutex_init(&s3->source.lock);
	if (!config->token_file)
		return fetch(op, s3);
	if (!http_is_origin(slice_from_cstr(config->sts_endpoint)))
		return op_fail(op, ERR_INVALID,
			"s3.sts_endpoint must be https://host or http://host:port");
	return NULL;
}

void s3_credentials_done(struct s3 *s3)
{
	install(s3, &(struct s3_credentials){0});
	mutex_done(&s3->source.lock);
}

const char *s3_credentials_refresh(struct op *op, struct s3 *s3)
{
	struct s3_credential_source *source = &s3->source;
	uint64_t now_ns = clock_monotonic_ns(), due_ns = source->due_ns;
	/* While the old credentials are valid, one thread renews them and the other threads do not
	 * wait. */
	uint64_t claim_ns = now_ns + s3->config.stall_ms * NS_PER_MS + REREAD_NS;
	bool is_valid = now_ns < source->valid_until_ns;
	if (is_valid && (now_ns < due_ns || !atomic_compare_exchange_strong(
						    &source->due_ns, &due_ns, claim_ns)))
		return NULL;
	AUTO_LOCK(&source->lock);
	if (is_valid || clock_monotonic_ns() >= source->due_ns) {
		struct error *err = fetch(op, s3);
		health_record(&refresh_health, op, err);
		snprintf(source->problem, sizeof(source->problem), "%s", err ? err->message : "");
		if (err)
			source->due_ns = clock_monotonic_ns() + REREAD_NS;
	}
	if (clock_monotonic_ns() < source->valid_until_ns)
		return NULL;
	return arena_printf(&op->arena, "there are no valid credentials: %s", source->problem);
}
