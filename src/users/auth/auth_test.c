#include "testing/test.h"

#include <stdlib.h>

#include <gsasl.h>

#include "users/auth/auth.h"
#include "users/auth/local_backend.h"
#include "users/auth/password.h"
#include "users/auth/password_login.h"
#include "format/text/encoding.h"

static struct password_record stored;
static const uint8_t binding[32] = "the same on both ends of lines.";
static bool store_is_down;
static unsigned renewals;
static struct local_backend local;

static struct error *find_login(
	struct op *op, struct accounts *accounts, struct slice name, struct login *ret_login)
{
	if (store_is_down)
		return op_fail(op, ERR_UNAVAILABLE, "no engine");
	if (!slice_equal_nocase(name, SLICE("alice@example.org")))
		return op_fail(op, ERR_NOT_FOUND, "nobody");
	*ret_login = (struct login){.account.uuid.bytes = {7},
		.is_enabled = true,
		.password = stored.password,
		.scram_salt = stored.scram_salt,
		.scram_iterations = stored.scram_iterations,
		.scram_stored_key = stored.scram_stored_key,
		.scram_server_key = stored.scram_server_key};
	return NULL;
}

static struct error *renew_password(struct op *op, struct accounts *accounts,
	const struct login *login, const struct password_record *password)
{
	renewals++;
	if (store_is_down)
		return op_fail(op, ERR_UNAVAILABLE, "no engine");
	assert_true(slice_equal(login->password, stored.password));
	stored = *password;
	return NULL;
}

static struct error *find_salt_key(
	struct op *op, struct accounts *accounts, struct slice name, uint64_t *ret_key)
{
	if (store_is_down)
		return op_fail(op, ERR_UNAVAILABLE, "no engine");
	if (!slice_ends_with(name, SLICE("@example.org")))
		return op_fail(op, ERR_NOT_FOUND, "no such domain");
	*ret_key = 7;
	return NULL;
}

static struct sasl_terms terms(bool is_private, bool is_bound)
{
	return (struct sasl_terms){.backend = &local.backend,
		.is_private = is_private,
		.channel_binding = is_bound ? slice_of(binding, sizeof(binding)) : SLICE_NONE};
}

static int set_up(void **state)
{
	static struct op op;
	op_init(&op, "test");
	*state = &op;
	store_is_down = false;
	renewals = 0;
	local = local_backend_of(NULL);
	local.find_login = find_login;
	local.renew_password = renew_password;
	local.find_salt_key = find_salt_key;
	for (size_t i = 0; password_settings[i].name; i++)
		assert_null(setting_store(&op, &password_settings[i],
			slice_from_cstr(password_settings[i].default_value)));
	for (size_t i = 0; password_settings[i].name; i++)
		if (strcmp(password_settings[i].name, "password.memory") == 0)
			assert_null(setting_store(&op, &password_settings[i], SLICE("64 KiB")));
		else if (strcmp(password_settings[i].name, "password.offer_scram") == 0)
			assert_null(setting_store(&op, &password_settings[i], SLICE("yes")));
	assert_null(password_make(&op, SLICE("hold fast"), true, &stored));
	return 0;
}

static int tear_down(void **state)
{
	op_done(*state);
	return 0;
}

static void a_password_matches_itself_only(void **state)
{
	struct op *op = *state;
	struct login login;
	assert_null(find_login(op, NULL, SLICE("alice@example.org"), &login));
	static const struct {
		struct slice text;
		bool matches;
	} cases[] = {
		{SLICE_INIT("hold fast"), true},
		{SLICE_INIT("hold\xc2\xa0"
			    "fast"),
			true}, /* SASLprep: a no-break space is a space */
		{SLICE_INIT("hold fast "), false},
		{SLICE_INIT(""), false},
		{SLICE_INIT("hold fast\0more"), false},
		{SLICE_INIT("\xff"), false},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		bool matches;
		assert_null(password_check(op, &login, cases[i].text, &matches));
		assert_int_equal(matches, cases[i].matches);
	}
	bool matches;
	assert_null(password_check(op, NULL, SLICE("hold fast"), &matches));
	assert_false(matches);
}

static enum sasl_outcome step(
	struct op *op, struct sasl_exchange *exchange, const char *input, struct slice *ret_output)
{
	enum sasl_outcome outcome;
	assert_null(sasl_step(op, exchange, slice_from_cstr(input), ret_output, &outcome));
	return outcome;
}

static void plain_and_login_take_name_and_password(void **state)
{
	struct op *op = *state;
	struct sasl_terms private = terms(true, false);
	struct sasl_exchange *exchange;
	struct slice output;

	assert_null(sasl_begin(op, &private, SLICE("plain"), &exchange));
	assert_int_equal(step(op, exchange, "", &output), SASL_CONTINUE);
	assert_int_equal(output.len, 0);
	/* NUL alice@example.org NUL hold fast */
	assert_int_equal(step(op, exchange, "AGFsaWNlQGV4YW1wbGUub3JnAGhvbGQgZmFzdA==", &output),
		SASL_SIGNED_IN);
	assert_int_equal(sasl_account(exchange).uuid.bytes[0], 7);
	sasl_free(exchange);

	assert_null(sasl_begin(op, &private, SLICE("LOGIN"), &exchange));
	assert_int_equal(step(op, exchange, "", &output), SASL_CONTINUE);
	assert_int_equal(step(op, exchange, "YWxpY2VAZXhhbXBsZS5vcmc=", &output), SASL_CONTINUE);
	assert_int_equal(step(op, exchange, "aG9sZCBmYXN0", &output), SASL_SIGNED_IN);
	sasl_free(exchange);
}

/* Like an LDAP bind: it answers yes or no and has no hash. */
static struct error *verify_by_bind(struct op *op, const struct auth_backend *backend,
	struct slice name, struct slice password, struct auth_identity *ret_identity,
	bool *ret_is_valid)
{
	if (store_is_down)
		return op_fail(op, ERR_UNAVAILABLE, "no directory server");
	*ret_identity = (struct auth_identity){.account.uuid.bytes = {9}};
	*ret_is_valid = slice_equal(name, SLICE("bob")) && slice_equal(password, SLICE("pw"));
	return NULL;
}

static void a_backend_needs_only_verify(void **state)
{
	struct op *op = *state;
	const struct auth_backend backend = {.verify = verify_by_bind};
	struct sasl_terms bind = terms(true, true);
	struct sasl_exchange *exchange;
	struct slice output;
	struct account_id account;
	enum sasl_outcome outcome;
	bind.backend = &backend;
	const char *const *offered = sasl_mechanisms(&bind);
	assert_string_equal(offered[0], "PLAIN");
	assert_string_equal(offered[1], "LOGIN");
	assert_null(offered[2]);
	assert_int_equal(
		sasl_begin(op, &bind, SLICE("SCRAM-SHA-256"), &exchange)->kind, ERR_INVALID);
	assert_null(sasl_begin(op, &bind, SLICE("PLAIN"), &exchange));
	assert_int_equal(step(op, exchange, "AGJvYgBwdw==", &output), SASL_SIGNED_IN);
	assert_int_equal(sasl_account(exchange).uuid.bytes[0], 9);
	sasl_free(exchange);
	assert_null(sasl_login(op, &bind, SLICE("bob"), SLICE("other"), &account, &outcome));
	assert_int_equal(outcome, SASL_WRONG);
	store_is_down = true;
	assert_int_equal(sasl_login(op, &bind, SLICE("bob"), SLICE("pw"), &account, &outcome)->kind,
		ERR_UNAVAILABLE);
	bind.is_private = false;
	assert_null(sasl_mechanisms(&bind)[0]);
}

static void login_takes_the_name_as_an_initial_response(void **state)
{
	struct op *op = *state;
	struct sasl_terms private = terms(true, false);
	struct sasl_exchange *exchange;
	struct slice output;
	assert_null(sasl_begin(op, &private, SLICE("LOGIN"), &exchange));
	assert_int_equal(step(op, exchange, "YWxpY2VAZXhhbXBsZS5vcmc=", &output), SASL_CONTINUE);
	assert_true(slice_equal(output, SLICE("UGFzc3dvcmQ6"))); /* Password: */
	assert_int_equal(step(op, exchange, "aG9sZCBmYXN0", &output), SASL_SIGNED_IN);
	assert_int_equal(sasl_account(exchange).uuid.bytes[0], 7);
	sasl_free(exchange);
}

static void wrong_malformed_and_cancelled_are_distinguished(void **state)
{
	struct op *op = *state;
	struct sasl_terms private = terms(true, false);
	static const struct {
		const char *input;
		enum sasl_outcome outcome;
	} cases[] = {
		{"AGFsaWNlQGV4YW1wbGUub3JnAGhvbGQgc2xvdw==", SASL_WRONG},     /* hold slow */
		{"AGJvYkBleGFtcGxlLm9yZwBob2xkIGZhc3Q=", SASL_WRONG},         /* nobody */
		{"Ym9iAGFsaWNlQGV4YW1wbGUub3JnAGhvbGQgZmFzdA==", SASL_WRONG}, /* as bob */
		{"*", SASL_CANCELLED},
		{"!!!", SASL_MALFORMED},
		{"YWxpY2U=", SASL_MALFORMED},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct sasl_exchange *exchange;
		struct slice output;
		assert_null(sasl_begin(op, &private, SLICE("PLAIN"), &exchange));
		assert_int_equal(step(op, exchange, cases[i].input, &output), cases[i].outcome);
		sasl_free(exchange);
	}
}

static void plaintext_mechanisms_require_a_private_connection(void **state)
{
	struct op *op = *state;
	struct sasl_terms open = terms(false, false);
	struct sasl_exchange *exchange;
	assert_int_equal(sasl_begin(op, &open, SLICE("PLAIN"), &exchange)->kind, ERR_INVALID);
	assert_int_equal(sasl_begin(op, &open, SLICE("LOGIN"), &exchange)->kind, ERR_INVALID);
	assert_int_equal(
		sasl_begin(op, &open, SLICE("SCRAM-SHA-256-PLUS"), &exchange)->kind, ERR_INVALID);
	assert_int_equal(sasl_begin(op, &open, SLICE("CRAM-MD5"), &exchange)->kind, ERR_INVALID);
	assert_string_equal(sasl_mechanisms(&open)[0], "SCRAM-SHA-256");
	assert_null(sasl_mechanisms(&open)[1]);
}

static void scram_is_not_offered_where_the_settings_say_so(void **state)
{
	struct op *op = *state;
	struct sasl_terms private = terms(true, true), open = terms(false, false);
	struct sasl_exchange *exchange;
	for (size_t i = 0; password_settings[i].name; i++)
		if (strcmp(password_settings[i].name, "password.offer_scram") == 0)
			assert_null(setting_store(op, &password_settings[i], SLICE("no")));
	assert_string_equal(sasl_mechanisms(&private)[0], "PLAIN");
	assert_null(sasl_mechanisms(&open)[0]);
	assert_int_equal(
		sasl_begin(op, &private, SLICE("SCRAM-SHA-256"), &exchange)->kind, ERR_INVALID);
}

static void a_store_that_is_down_is_no_wrong_password(void **state)
{
	struct op *op = *state;
	struct sasl_terms private = terms(true, false);
	struct sasl_exchange *exchange;
	assert_null(sasl_begin(op, &private, SLICE("PLAIN"), &exchange));
	store_is_down = true;
	struct slice output;
	enum sasl_outcome outcome;
	struct error *err = sasl_step(
		op, exchange, SLICE("AGFsaWNlQGV4YW1wbGUub3JnAGhvbGQgZmFzdA=="), &output, &outcome);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_UNAVAILABLE);
	sasl_free(exchange);
}

/* ---- SCRAM against the library's client ---- */

static int client_properties(Gsasl *context, Gsasl_session *client, Gsasl_property property)
{
	const char *const *values = gsasl_session_hook_get(client);
	if (property == GSASL_AUTHID)
		gsasl_property_set(client, property, values[0]);
	else if (property == GSASL_PASSWORD)
		gsasl_property_set(client, property, values[1]);
	else if (property == GSASL_CB_TLS_EXPORTER && values[2])
		gsasl_property_set(client, property, values[2]);
	else
		return GSASL_NO_CALLBACK;
	return GSASL_OK;
}

static enum sasl_outcome talk(struct op *op, const struct sasl_terms *server_terms,
	const char *mechanism, const char *const values[3])
{
	Gsasl *context;
	Gsasl_session *client;
	assert_int_equal(gsasl_init(&context), GSASL_OK);
	gsasl_callback_set(context, client_properties);
	assert_int_equal(gsasl_client_start(context, mechanism, &client), GSASL_OK);
	gsasl_session_hook_set(client, (void *)(uintptr_t)values);
	if (values[2])
		gsasl_property_set(client, GSASL_CB_TLS_EXPORTER, values[2]);

	struct sasl_exchange *exchange;
	assert_null(sasl_begin(op, server_terms, slice_from_cstr(mechanism), &exchange));
	struct slice output = SLICE("");
	enum sasl_outcome outcome = SASL_CONTINUE;
	while (outcome == SASL_CONTINUE) {
		char *answer = NULL;
		int rc = gsasl_step64(client, arena_cstr(&op->arena, output), &answer);
		if (rc != GSASL_OK && rc != GSASL_NEEDS_MORE) {
			outcome = SASL_CANCELLED;
			gsasl_free(answer);
			break;
		}
		outcome = step(op, exchange, answer, &output);
		gsasl_free(answer);
	}
	sasl_free(exchange);
	gsasl_finish(client);
	gsasl_done(context);
	return outcome;
}

static void scram_signs_in_with_the_stored_keys_alone(void **state)
{
	struct op *op = *state;
	stored.password = SLICE_NONE;
	struct sasl_terms open = terms(false, false);
	const char *const good[3] = {"alice@example.org", "hold fast", NULL};
	assert_int_equal(talk(op, &open, "SCRAM-SHA-256", good), SASL_SIGNED_IN);
	const char *const bad[3] = {"alice@example.org", "hold slow", NULL};
	assert_int_equal(talk(op, &open, "SCRAM-SHA-256", bad), SASL_WRONG);
	const char *const nobody[3] = {"mallory@example.org", "hold fast", NULL};
	assert_int_equal(talk(op, &open, "SCRAM-SHA-256", nobody), SASL_WRONG);
}

static void scram_plus_requires_the_same_channel_binding(void **state)
{
	struct op *op = *state;
	struct sasl_terms bound = terms(true, true);
	struct buf same = buf_in(&op->arena);
	base64_encode(&same, slice_of(binding, sizeof(binding)));
	buf_append_char(&same, '\0');
	const char *const good[3] = {"alice@example.org", "hold fast", same.ptr};
	assert_int_equal(talk(op, &bound, "SCRAM-SHA-256-PLUS", good), SASL_SIGNED_IN);
	const char *const other[3] = {"alice@example.org", "hold fast", "b3RoZXI="};
	assert_int_not_equal(talk(op, &bound, "SCRAM-SHA-256-PLUS", other), SASL_SIGNED_IN);
}

/* ---- Hashes of other servers ---- */

static enum sasl_outcome sign_in(struct op *op, const char *name, const char *password)
{
	struct sasl_terms private = terms(true, false);
	struct account_id account;
	enum sasl_outcome outcome;
	assert_null(sasl_login(op, &private, slice_from_cstr(name), slice_from_cstr(password),
		&account, &outcome));
	return outcome;
}

/* "a ª" as typed, and its hash by crypt(3). SASLprep would turn it into "a a". */
#define TYPED "a \xc2\xaa"
#define HASH_OF_TYPED "$5$JKdXX/bfoPORH1Tx$MTheHxFAgKI91ZAu.8M2YhVIaPpBDjXH80xk3FcZUxA"

static void the_first_login_replaces_a_foreign_hash(void **state)
{
	struct op *op = *state;
	struct sasl_terms private = terms(true, false);
	const char *const alice[3] = {"alice@example.org", TYPED};
	assert_null(password_import(op, SLICE(HASH_OF_TYPED), true, &stored));
	assert_int_not_equal(talk(op, &private, "SCRAM-SHA-256", alice), SASL_SIGNED_IN);
	assert_int_equal(sign_in(op, "alice@example.org", "a a"), SASL_WRONG);
	assert_int_equal(renewals, 0);

	assert_int_equal(sign_in(op, "alice@example.org", TYPED), SASL_SIGNED_IN);
	assert_int_equal(renewals, 1);
	assert_true(slice_starts_with(stored.password, SLICE("$argon2id$")));
	assert_int_equal(talk(op, &private, "SCRAM-SHA-256", alice), SASL_SIGNED_IN);
	assert_int_equal(sign_in(op, "alice@example.org", TYPED), SASL_SIGNED_IN);
	assert_int_equal(renewals, 1);
}

static struct error *find_and_go_down(
	struct op *op, struct accounts *accounts, struct slice name, struct login *ret_login)
{
	store_is_down = false;
	struct error *err = find_login(op, accounts, name, ret_login);
	store_is_down = true;
	return err;
}

static void scram_login_works_while_the_domain_is_unreadable(void **state)
{
	struct op *op = *state;
	struct sasl_terms open = terms(false, false);
	local.find_login = find_and_go_down;
	const char *const alice[3] = {"alice@example.org", "hold fast", NULL};
	assert_int_equal(talk(op, &open, "SCRAM-SHA-256", alice), SASL_SIGNED_IN);
}

static void login_succeeds_if_the_hash_cannot_be_replaced(void **state)
{
	struct op *op = *state;
	struct sasl_terms private = terms(true, false);
	struct account_id account;
	enum sasl_outcome outcome;
	local.find_login = find_and_go_down;
	assert_null(password_import(op, SLICE(HASH_OF_TYPED), true, &stored));
	assert_null(sasl_login(
		op, &private, SLICE("alice@example.org"), SLICE(TYPED), &account, &outcome));
	assert_int_equal(outcome, SASL_SIGNED_IN);
	assert_int_equal(renewals, 1);
	assert_true(slice_starts_with(stored.password, SLICE("{CRYPT}")));
}

/* A wrong password is also checked against another user's hash, to equalise the time. A match there
 * must not log anyone in. */
static void another_users_password_is_rejected(void **state)
{
	struct op *op = *state;
	assert_null(password_import(op, SLICE(HASH_OF_TYPED), true, &stored));
	assert_int_equal(sign_in(op, "alice@example.org", "wrong"), SASL_WRONG);
	assert_int_equal(sign_in(op, "bob@example.org", TYPED), SASL_WRONG);
	assert_null(password_make(op, SLICE("hold fast"), true, &stored));
	assert_int_equal(sign_in(op, "alice@example.org", TYPED), SASL_WRONG);
}

static void a_hash_of_another_holdfast_knows_the_prepared_password(void **state)
{
	struct op *op = *state;
	struct password_record made;
	assert_null(password_make(op, SLICE(TYPED), false, &made));
	assert_null(password_import(op, made.password, true, &stored));
	assert_int_equal(sign_in(op, "alice@example.org", TYPED), SASL_SIGNED_IN);
}

#define PREPARED(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

static void only_a_client_that_has_gone_abandons_its_login(void **state)
{
	assert_false(login_is_abandoned(CLIENT_PRESENT, UINT64_MAX));
	assert_true(login_is_abandoned(CLIENT_CLOSED, UINT64_MAX));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		PREPARED(a_password_matches_itself_only),
		PREPARED(plain_and_login_take_name_and_password),
		PREPARED(only_a_client_that_has_gone_abandons_its_login),
		PREPARED(a_backend_needs_only_verify),
		PREPARED(login_takes_the_name_as_an_initial_response),
		PREPARED(wrong_malformed_and_cancelled_are_distinguished),
		PREPARED(plaintext_mechanisms_require_a_private_connection),
		PREPARED(scram_is_not_offered_where_the_settings_say_so),
		PREPARED(a_store_that_is_down_is_no_wrong_password),
		PREPARED(scram_signs_in_with_the_stored_keys_alone),
		PREPARED(scram_plus_requires_the_same_channel_binding),
		PREPARED(the_first_login_replaces_a_foreign_hash),
		PREPARED(scram_login_works_while_the_domain_is_unreadable),
		PREPARED(login_succeeds_if_the_hash_cannot_be_replaced),
		PREPARED(another_users_password_is_rejected),
		PREPARED(a_hash_of_another_holdfast_knows_the_prepared_password),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
