/* Changes to a user's record: replacing the password hash, and importing users. */

#include "testing/test.h"

#include "users/directory/accounts.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

#define ALICE SLICE("alice@example.org")

struct world {
	struct mail_world mail;
	struct accounts *accounts;
};

static const struct password_record old = {.password = SLICE_INIT("{CRYPT}old")};
static const struct password_record ours = {
	.password = SLICE_INIT("$argon2id$ours"), .scram_stored_key = SLICE_INIT("key")};
static const struct password_record changed = {.password = SLICE_INIT("$argon2id$changed")};

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	mail_world_open(&w->mail, memory_engine_new(true), NULL, 0);
	w->accounts = accounts_new(w->mail.store);
	assert_null(domain_create(&w->mail.op, w->accounts, SLICE("example.org")));
	assert_null(user_create(&w->mail.op, w->accounts, ALICE, &old, NULL));
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	accounts_free(w->accounts);
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static struct login login_of(struct world *w, struct slice address)
{
	struct login login;
	assert_null(account_find_login(&w->mail.op, w->accounts, address, &login));
	return login;
}

static void a_hash_is_replaced_after_a_login(void **state)
{
	struct world *w = *state;
	const struct login login = login_of(w, ALICE);
	assert_null(user_renew_password(&w->mail.op, w->accounts, &login, &ours));
	const struct login after = login_of(w, ALICE);
	assert_true(slice_equal(after.password, ours.password));
	assert_true(slice_equal(after.scram_stored_key, ours.scram_stored_key));
}

static void a_password_that_was_changed_meanwhile_stays(void **state)
{
	struct world *w = *state;
	const struct login login = login_of(w, ALICE);
	assert_null(user_set_password(&w->mail.op, w->accounts, ALICE, &changed));
	struct error *err = user_renew_password(&w->mail.op, w->accounts, &login, &ours);
	assert_true(err && err->kind == ERR_CONFLICT);
	assert_true(slice_equal(login_of(w, ALICE).password, changed.password));
}

static void a_new_user_can_have_a_quota_and_be_disabled(void **state)
{
	struct world *w = *state;
	const struct new_user bob = {.address = SLICE("bob@example.org"),
		.password = &old,
		.quota = {1000, 7},
		.is_disabled = true};
	struct user_info info;
	assert_null(user_add(&w->mail.op, w->accounts, &bob, NULL));
	assert_null(user_get(&w->mail.op, w->accounts, bob.address, &info));
	assert_int_equal(info.quota.bytes, 1000);
	assert_int_equal(info.quota.count, 7);
	assert_false(info.is_enabled);
	assert_false(login_of(w, bob.address).is_enabled);
}

#define PREPARED(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		PREPARED(a_hash_is_replaced_after_a_login),
		PREPARED(a_password_that_was_changed_meanwhile_stays),
		PREPARED(a_new_user_can_have_a_quota_and_be_disabled),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
