/* The right to set quotas, which goes to the recipients of accounts.quota_admin. */

#include "testing/test.h"

#include "users/directory/accounts.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"

#define ADMIN SLICE("postmaster@example.org")

struct world {
	struct mail_world mail;
	struct accounts *accounts;
	struct account_id alice, bob;
};

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	mail_world_open(&w->mail, memory_engine_new(true), NULL, 0);
	w->accounts = accounts_new(w->mail.store);
	struct op *op = &w->mail.op;
	const struct password_record password = {0};
	assert_null(domain_create(op, w->accounts, SLICE("example.org")));
	assert_null(domain_create(op, w->accounts, SLICE("example.net")));
	assert_null(user_create(op, w->accounts, SLICE("alice@example.org"), &password, &w->alice));
	assert_null(user_create(op, w->accounts, SLICE("bob@example.net"), &password, &w->bob));
	account_config.quota_admin = "postmaster";
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	account_config.quota_admin = NULL;
	accounts_free(w->accounts);
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

static bool may(struct world *w, struct account_id account, struct slice address)
{
	bool may;
	assert_null(account_may_set_quota(&w->mail.op, w->accounts, account, address, &may));
	return may;
}

static void an_alias_target_may_set_quotas_in_its_domain(void **state)
{
	struct world *w = *state;
	const struct slice bob = SLICE("bob@example.net");
	assert_false(may(w, w->bob, SLICE("alice@example.org")));
	assert_null(alias_set(&w->mail.op, w->accounts, ADMIN, &bob, 1));
	assert_true(may(w, w->bob, SLICE("Alice@EXAMPLE.org")));
	assert_true(may(w, w->bob, SLICE("nobody@example.org")));
	assert_false(may(w, w->bob, SLICE("bob@example.net")));
	assert_false(may(w, w->alice, SLICE("alice@example.org")));
	assert_null(alias_delete(&w->mail.op, w->accounts, ADMIN));
	assert_false(may(w, w->bob, SLICE("alice@example.org")));
}

static void the_quota_admin_user_may_set_quotas(void **state)
{
	struct world *w = *state;
	const struct password_record password = {0};
	struct account_id admin;
	assert_null(user_create(&w->mail.op, w->accounts, ADMIN, &password, &admin));
	assert_true(may(w, admin, SLICE("alice@example.org")));
	assert_false(may(w, admin, SLICE("bob@example.net")));
}

static void without_the_setting_no_user_may_set_quotas(void **state)
{
	struct world *w = *state;
	const struct slice alice = SLICE("alice@example.org");
	assert_null(alias_set(&w->mail.op, w->accounts, ADMIN, &alice, 1));
	assert_true(account_has_quota_admins());
	account_config.quota_admin = NULL;
	assert_false(account_has_quota_admins());
	assert_false(may(w, w->alice, alice));
}

int main(void)
{
#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		SCENARIO(an_alias_target_may_set_quotas_in_its_domain),
		SCENARIO(the_quota_admin_user_may_set_quotas),
		SCENARIO(without_the_setting_no_user_may_set_quotas),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
