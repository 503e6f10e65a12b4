/* Runs the server's side of SASL exchanges. libgsasl runs SCRAM and LOGIN, while PLAIN and the
 * OAuth mechanisms are decoded without it. The library never verifies a plaintext password: its
 * callback only records that a password has arrived, so that the check can be repeated in another
 * lane. For SCRAM, a user without stored keys gets a random key, and the exchange fails at the same
 * point as for a wrong password. A SCRAM proof counts against the same limit on guesses as a
 * password does. */

#include "users/auth/auth.h"

#include <assert.h>
#include <stdlib.h>

#include <gsasl.h>

#include "users/auth/admission.h"
#include "users/auth/guess_limit.h"
#include "users/auth/login_name.h"
#include "users/auth/oauth_message.h"
#include "users/auth/oidc.h"
#include "users/auth/password.h"
#include "users/auth/password_login.h"
#include "base/digest.h"
#include "base/random.h"
#include "base/sync.h"
#include "users/auth/settings.h"
#include "users/directory/moving/old_server.h"
#include "format/text/encoding.h"
#include "net/session/session.h"
#include "users/auth/login_share.h"

/* This is the maximum input of one step. The longest input is an OAuth token in base64. */
#define INPUT_MAX KIB(24)

struct sasl_exchange {
	struct sasl_terms terms;
	uint8_t binding[64];
	Gsasl_session *native; /* NULL for the OAuth mechanisms */
	char *oauth_user;
	bool is_refused;   /* the OAuth error was sent; any response ends the exchange */
	bool has_password; /* a password has arrived and is still to be checked */
	struct account_id scram_account; /* the account whose keys verify the proof */
	char *scram_address;             /* NULL: the keys belong to no user */
	struct account_id account;
	bool has_account;
	/* The mechanism is done; the client must confirm with an empty response. */
	bool is_last_word;
	bool began;
	const struct mechanism *mechanism; /* points into `mechanisms` */

	/* The next two fields are valid only during a step. */
	struct op *op;
	struct error *error; /* a store error that occurred in a callback of the library */
};

static Gsasl *library;

struct sasl_terms sasl_terms_of(const struct auth_backend *backend, struct session *session)
{
	return (struct sasl_terms){.backend = backend,
		.is_private = session_is_tls(session) || session_is_loopback(session),
		.channel_binding = session_channel_binding(session),
		.session = session};
}

struct error *sasl_login(struct op *op, const struct sasl_terms *terms, struct slice user_name,
	struct slice password, struct account_id *ret_account, enum sasl_outcome *ret_outcome)
{
	struct error *err = admit_password(
		op, terms, user_name, SLICE_NONE, password, ret_account, ret_outcome);
	login_share_count(op, err, !err && *ret_outcome == SASL_SIGNED_IN);
	return err;
}

/* ---- Callbacks of libgsasl ---- */

static struct slice property_of(const struct sasl_exchange *exchange, Gsasl_property property)
{
	return slice_from_cstr(gsasl_property_fast(exchange->native, property));
}

static void set_base64(
	struct op *op, Gsasl_session *native, Gsasl_property property, struct slice bytes)
{
	struct buf text = buf_in(&op->arena);
	base64_encode(&text, bytes);
	buf_append_char(&text, '\0');
	gsasl_property_set(native, property, text.ptr);
}

/* A random key that no password matches, for a user who must not log in. */
static struct slice no_key(struct op *op)
{
	uint8_t *key = arena_alloc(&op->arena, SHA256_SIZE);
	random_bytes(key, SHA256_SIZE);
	return slice_of(key, SHA256_SIZE);
}

static int load_scram(struct sasl_exchange *exchange, Gsasl_session *native)
{
	struct op *op = exchange->op;
	struct slice name = slice_from_cstr(gsasl_property_fast(native, GSASL_AUTHID));
	const struct auth_backend *backend = exchange->terms.backend;
	struct scram_keys keys;
	exchange->error =
		backend->find_scram_keys(op, backend, login_name_qualify(op, name), &keys);
	if (exchange->error)
		return GSASL_AUTHENTICATION_ERROR;
	free(exchange->scram_address);
	exchange->scram_address = keys.stored_key.len ? heap_cstr(keys.identity.address) : NULL;
	exchange->scram_account = keys.identity.account;
	if (!keys.stored_key.len)
		keys.stored_key = keys.server_key = no_key(op);
	gsasl_property_set(native, GSASL_SCRAM_ITER,
		arena_printf(&op->arena, "%u", (unsigned)keys.iterations));
	set_base64(op, native, GSASL_SCRAM_SALT, keys.salt);
	set_base64(op, native, GSASL_SCRAM_STOREDKEY, keys.stored_key);
	set_base64(op, native, GSASL_SCRAM_SERVERKEY, keys.server_key);
	return GSASL_OK;
}

static bool is_scram_key(Gsasl_property property)
{
	return property == GSASL_SCRAM_ITER || property == GSASL_SCRAM_SALT ||
	       property == GSASL_SCRAM_STOREDKEY || property == GSASL_SCRAM_SERVERKEY;
}

static int answer_library(Gsasl *context, Gsasl_session *native, Gsasl_property property)
{
	struct sasl_exchange *exchange = gsasl_session_hook_get(native);
	/* The password is checked outside the library, because the check may move to another
	 * lane. */
	if (property == GSASL_VALIDATE_SIMPLE) {
		exchange->has_password = true;
		return GSASL_OK;
	}
	if (is_scram_key(property))
		return load_scram(exchange, native);
	if (property == GSASL_CB_TLS_EXPORTER && exchange->terms.channel_binding.len) {
		set_base64(exchange->op, native, property, exchange->terms.channel_binding);
		return GSASL_OK;
	}
	return GSASL_NO_CALLBACK;
}

/* ---- Mechanisms ---- */

struct mechanism {
	struct slice name;
	bool asks_name; /* the first challenge only asks for the name */
	/* The remaining fields are for the OAuth mechanisms, which libgsasl lacks. */
	bool (*parse_oauth)(
		struct arena *arena, struct slice input, struct oauth_message *ret_message);
	const char *invalid_status, *scope_status;
};

static const struct mechanism mechanisms[] = {
	{.name = SLICE_INIT("SCRAM-SHA-256-PLUS")},
	{.name = SLICE_INIT("SCRAM-SHA-256")},
	{.name = SLICE_INIT("PLAIN")},
	{.name = SLICE_INIT("LOGIN"), .asks_name = true},
	{SLICE_INIT("OAUTHBEARER"), false, oauthbearer_parse, "invalid_token",
		"insufficient_scope"},
	{SLICE_INIT("XOAUTH2"), false, xoauth2_parse, "401", "403"},
};

const char *const *sasl_mechanisms(const struct sasl_terms *terms)
{
	static const char *const for_passwords[] = {
		"SCRAM-SHA-256-PLUS", "SCRAM-SHA-256", "PLAIN", "LOGIN", NULL};
	static const char *const with_oauth[] = {"SCRAM-SHA-256-PLUS", "SCRAM-SHA-256", "PLAIN",
		"LOGIN", "OAUTHBEARER", "XOAUTH2", NULL};
	static const char *const in_the_open[] = {"SCRAM-SHA-256", NULL};
	const char *const *all = terms->backend->oidc ? with_oauth : for_passwords;
	/* SCRAM is not offered where it may fail for a valid login: it takes no app password and
	 * cannot be proxied, and clients that choose it do not try another mechanism. */
	if (!terms->backend->find_scram_keys || !password_offers_scram() || old_server_is_set() ||
		login_config.requires_app_passwords)
		return terms->is_private ? all + 2 : in_the_open + 1;
	if (!terms->is_private)
		return in_the_open;
	return terms->channel_binding.len ? all : all + 1;
}

static bool is_offered(const struct sasl_terms *terms, struct slice name)
{
	for (const char *const *offered = sasl_mechanisms(terms); *offered; offered++)
		if (slice_equal_nocase(name, slice_from_cstr(*offered)))
			return true;
	return false;
}

static const struct mechanism *mechanism_find(const struct sasl_terms *terms, struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(mechanisms); i++)
		if (slice_equal_nocase(mechanisms[i].name, name))
			return is_offered(terms, name) ? &mechanisms[i] : NULL;
	return NULL;
}

static void start_library(void)
{
	int rc = gsasl_init(&library);
	assert(rc == GSASL_OK);
	gsasl_callback_set(library, answer_library);
}

struct error *sasl_begin(struct op *op, const struct sasl_terms *terms, struct slice name,
	struct sasl_exchange **ret_exchange)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	pthread_once(&once, start_library);
	const struct mechanism *mechanism = mechanism_find(terms, name);
	if (!mechanism)
		return op_fail(op, ERR_INVALID, "unsupported authentication mechanism");
	struct sasl_exchange *exchange = HEAP_NEW(struct sasl_exchange);
	*exchange = (struct sasl_exchange){.terms = *terms, .mechanism = mechanism};
	if (mechanism->parse_oauth) {
		*ret_exchange = exchange;
		return NULL;
	}
	assert(terms->channel_binding.len <= sizeof(exchange->binding));
	if (terms->channel_binding.len) {
		COPY_BYTES(exchange->binding, sizeof(exchange->binding), terms->channel_binding);
		exchange->terms.channel_binding.ptr = (const char *)exchange->binding;
	}
	/* The library asks for the channel binding during the start, so its callback needs the
	 * op. */
	exchange->op = op;
	int rc = gsasl_server_start(
		library, arena_cstr(&op->arena, mechanism->name), &exchange->native);
	if (rc != GSASL_OK) {
		free(exchange);
		return op_fail(op, ERR_INTERNAL, "begin " SLICE_FMT ": %s",
			SLICE_ARG(mechanism->name), gsasl_strerror(rc));
	}
	gsasl_session_hook_set(exchange->native, exchange);
	if (terms->channel_binding.len)
		set_base64(op, exchange->native, GSASL_CB_TLS_EXPORTER, terms->channel_binding);
	*ret_exchange = exchange;
	return NULL;
}

void sasl_free(struct sasl_exchange *exchange)
{
	if (!exchange)
		return;
	if (exchange->native)
		gsasl_finish(exchange->native);
	free(exchange->oauth_user);
	free(exchange->scram_address);
	free(exchange);
}

struct account_id sasl_account(const struct sasl_exchange *exchange)
{
	assert(exchange->has_account);
	return exchange->account;
}

struct slice sasl_mechanism(const struct sasl_exchange *exchange)
{
	return exchange->mechanism->name;
}

struct slice sasl_user_name(const struct sasl_exchange *exchange)
{
	const char *name = exchange->native ? gsasl_property_fast(exchange->native, GSASL_AUTHID)
					    : exchange->oauth_user;
	return name ? slice_from_cstr(name) : SLICE("");
}

/* ---- Steps ---- */

static struct error *check_password(
	struct op *op, struct sasl_exchange *exchange, enum sasl_outcome *ret_outcome)
{
	TRY(admit_password(op, &exchange->terms, property_of(exchange, GSASL_AUTHID),
		property_of(exchange, GSASL_AUTHZID), property_of(exchange, GSASL_PASSWORD),
		&exchange->account, ret_outcome));
	exchange->terms.may_hash = true;
	exchange->has_account = *ret_outcome == SASL_SIGNED_IN;
	return NULL;
}

/* The proof was right. The server's signature is left to send, and the client confirms it. */
static struct error *finish_scram(
	struct op *op, struct sasl_exchange *exchange, enum sasl_outcome *ret_outcome)
{
	const struct auth_identity actor = {.account = exchange->scram_account,
		.address = slice_from_cstr(exchange->scram_address)};
	bool suffices = false;
	*ret_outcome = SASL_WRONG;
	if (exchange->scram_address)
		TRY(password_suffices(op, exchange->terms.backend, &actor, &suffices));
	if (suffices)
		TRY(admit_identity(op, &exchange->terms, &actor,
			property_of(exchange, GSASL_AUTHZID), &exchange->account, ret_outcome));
	exchange->is_last_word = exchange->has_account = *ret_outcome == SASL_SIGNED_IN;
	if (exchange->is_last_word)
		*ret_outcome = SASL_CONTINUE;
	return NULL;
}

/* A SCRAM proof counts as a password guess. Returns false if a limit on guesses is reached; the
 * client must then not learn whether the proof was right. */
static bool admit_proof(struct op *op, const struct sasl_exchange *exchange, bool is_right)
{
	const struct sasl_terms *terms = &exchange->terms;
	const struct guesser who = {
		terms->session ? session_peer(terms->session) : NULL, sasl_user_name(exchange)};
	if (!guess_is_allowed(op, terms->backend, who))
		return false;
	if (!is_right)
		guess_was_wrong(op, terms->backend, who, SLICE_NONE);
	return true;
}

static struct error *outcome_of(
	struct op *op, struct sasl_exchange *exchange, int rc, enum sasl_outcome *ret_outcome)
{
	if (exchange->error)
		return op_wrap(op, exchange->error, "sign in");
	if (!exchange->has_password && (rc == GSASL_OK || rc == GSASL_AUTHENTICATION_ERROR) &&
		!admit_proof(op, exchange, rc == GSASL_OK)) {
		*ret_outcome = SASL_LIMITED;
		return NULL;
	}
	if (rc == GSASL_OK)
		return exchange->has_password ? check_password(op, exchange, ret_outcome)
					      : finish_scram(op, exchange, ret_outcome);
	if (rc == GSASL_NEEDS_MORE)
		*ret_outcome = SASL_CONTINUE;
	else
		*ret_outcome = rc == GSASL_AUTHENTICATION_ERROR ? SASL_WRONG : SASL_MALFORMED;
	return NULL;
}

static struct error *step_oauth(struct op *op, struct sasl_exchange *exchange, struct slice input,
	struct slice *ret_output, enum sasl_outcome *ret_outcome)
{
	const struct mechanism *mechanism = exchange->mechanism;
	struct oauth_message message;
	struct auth_identity actor;
	enum oidc_verdict verdict;
	*ret_outcome = SASL_MALFORMED;
	if (!mechanism->parse_oauth(&op->arena, input, &message))
		return NULL;
	TRY(oidc_log_in(op, exchange->terms.backend, message.token, &actor, &verdict));
	exchange->oauth_user = heap_cstr(verdict == OIDC_VALID ? actor.address : message.user);
	if (verdict == OIDC_VALID)
		TRY(admit_identity(op, &exchange->terms, &actor, message.user, &exchange->account,
			ret_outcome));
	exchange->has_account = *ret_outcome == SASL_SIGNED_IN;
	if (exchange->has_account)
		return NULL;
	struct buf text = buf_in(&op->arena);
	base64_encode(&text,
		oidc_error_challenge(op, verdict == OIDC_LACKS_SCOPE ? mechanism->scope_status
								     : mechanism->invalid_status));
	*ret_output = buf_as_slice(&text);
	*ret_outcome = SASL_CONTINUE;
	exchange->is_refused = true;
	return NULL;
}

/* Decodes PLAIN (RFC 4616). libgsasl passes on the password only after SASLprep, but imported
 * hashes, LDAP and the old server need the password as it was typed. */
static struct error *step_plain(struct op *op, struct sasl_exchange *exchange, struct slice input,
	enum sasl_outcome *ret_outcome)
{
	struct slice other = slice_range(input, 0, slice_find_char(input, '\0'));
	struct slice rest = slice_from(input, other.len + 1);
	struct slice name = slice_range(rest, 0, slice_find_char(rest, '\0'));
	struct slice password = slice_from(rest, name.len + 1);
	char *prepared;
	*ret_outcome = input.len ? SASL_MALFORMED : SASL_CONTINUE;
	if (name.len == rest.len || slice_find_char(password, '\0') < password.len ||
		gsasl_saslprep(arena_cstr(&op->arena, name), GSASL_ALLOW_UNASSIGNED, &prepared,
			NULL) != GSASL_OK)
		return NULL;
	gsasl_property_set(exchange->native, GSASL_AUTHID, prepared);
	gsasl_free(prepared);
	gsasl_property_set_raw(exchange->native, GSASL_AUTHZID, other.ptr, other.len);
	gsasl_property_set_raw(exchange->native, GSASL_PASSWORD, password.ptr, password.len);
	exchange->has_password = true;
	return check_password(op, exchange, ret_outcome);
}

static struct error *step_library(struct op *op, struct sasl_exchange *exchange, struct slice input,
	struct slice *ret_output, enum sasl_outcome *ret_outcome)
{
	char *output = NULL;
	size_t len = 0;
	exchange->op = op;
	exchange->error = NULL;
	int rc = gsasl_step(exchange->native, input.ptr, input.len, &output, &len);
	struct buf text = buf_in(&op->arena);
	struct slice challenge = slice_of(output, len);
	/* Some clients compare LOGIN's prompts with the customary ones, which gsasl does not use.
	 */
	if (rc == GSASL_NEEDS_MORE && exchange->mechanism->asks_name)
		challenge = slice_starts_with(challenge, SLICE("User")) ? SLICE("Username:")
									: SLICE("Password:");
	if (rc == GSASL_OK || rc == GSASL_NEEDS_MORE)
		base64_encode(&text, challenge);
	gsasl_free(output);
	*ret_output = buf_as_slice(&text);
	return outcome_of(op, exchange, rc, ret_outcome);
}

static struct error *take_step(struct op *op, struct sasl_exchange *exchange, struct slice input,
	struct slice *ret_output, enum sasl_outcome *ret_outcome)
{
	bool is_first = !exchange->began;
	exchange->began = true;
	*ret_output = SLICE_NONE;
	struct slice bytes = SLICE("");
	if (exchange->has_password)
		return check_password(op, exchange, ret_outcome);
	if (slice_equal(input, SLICE("*"))) {
		*ret_outcome = SASL_CANCELLED;
		return NULL;
	}
	bool is_empty = !input.len || (is_first && slice_equal(input, SLICE("=")));
	if (input.len > INPUT_MAX || (!is_empty && !base64_decode(&op->arena, input, &bytes))) {
		*ret_outcome = SASL_MALFORMED;
		return NULL;
	}
	if (exchange->is_last_word || exchange->is_refused) {
		*ret_outcome = !bytes.len && exchange->has_account ? SASL_SIGNED_IN : SASL_WRONG;
		return NULL;
	}
	if (exchange->mechanism->parse_oauth) {
		*ret_output = SLICE("");
		*ret_outcome = SASL_CONTINUE;
		return is_first && !input.len
			       ? NULL
			       : step_oauth(op, exchange, bytes, ret_output, ret_outcome);
	}
	if (slice_equal(exchange->mechanism->name, SLICE("PLAIN"))) {
		*ret_output = SLICE("");
		return step_plain(op, exchange, bytes, ret_outcome);
	}
	/* An initial response is the user's name. Run the library's first step, and discard the
	 * challenge that asks for it. */
	if (is_first && exchange->mechanism->asks_name && bytes.len) {
		TRY(step_library(op, exchange, SLICE(""), ret_output, ret_outcome));
		if (*ret_outcome != SASL_CONTINUE)
			return NULL;
	}
	return step_library(op, exchange, bytes, ret_output, ret_outcome);
}

struct error *sasl_step(struct op *op, struct sasl_exchange *exchange, struct slice input,
	struct slice *ret_output, enum sasl_outcome *ret_outcome)
{
	struct error *err = take_step(op, exchange, input, ret_output, ret_outcome);
	login_share_count(op, err, !err && *ret_outcome == SASL_SIGNED_IN);
	return err;
}
