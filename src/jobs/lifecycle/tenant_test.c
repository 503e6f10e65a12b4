/* What is done for a whole tenant or domain reaches the users and aliases beyond the first page. */

#include "jobs/lifecycle/tenant.h"

#include "base/log.h"
#include "mail/store/account/legal_hold.h"
#include "storage/schema/feature_level.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "users/auth/admin_token.h"
#include "users/auth/password.h"
#include "users/directory/accounts.h"
#include "users/directory/tenants/tenant_links.h"
#include "users/directory/tenants/tenants.h"

#define TENANT SLICE("shop")
#define DOMAIN SLICE("example.org")
#define USERS 205   /* a page has 200 */
#define ALIASES 505 /* a page has 500 */

struct world {
	struct mail_world mail;
	struct lifecycle life;
};

static void given_domain(struct world *w, struct slice domain)
{
	assert_null(domain_create(&w->mail.op, w->life.accounts, domain));
	assert_null(tenant_add_domain(&w->mail.op, w->life.accounts, TENANT, domain));
}

static int set_up(void **state)
{
	struct world *w = *state = HEAP_NEW(struct world);
	mail_world_open(&w->mail, memory_engine_new(true), NULL, 0);
	w->life = (struct lifecycle){.accounts = accounts_new(w->mail.store),
		.store = w->mail.store,
		.admin_tokens = admin_tokens_new(w->mail.engine)};
	assert_null(tenant_create(&w->mail.op, w->life.accounts, TENANT));
	given_domain(w, DOMAIN);
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	admin_tokens_free(w->life.admin_tokens);
	accounts_free(w->life.accounts);
	mail_world_close(&w->mail);
	free(w);
	return 0;
}

/* The addresses are listed in the order of their numbers. */
static struct slice address(struct world *w, int number)
{
	return slice_printf(&w->mail.op.arena, "n%03d@example.org", number);
}

static struct account_id given_user(struct world *w, struct slice name)
{
	struct account_id account;
	assert_null(user_create(
		&w->mail.op, w->life.accounts, name, &(struct password_record){0}, &account));
	return account;
}

/* A lock-down replaces each password by a random one. */
static void use_cheap_hashes(struct op *op)
{
	for (size_t i = 0; password_settings[i].name; i++) {
		const struct setting *one = &password_settings[i];
		const bool is_memory = strcmp(one->name, "password.memory") == 0;
		assert_null(setting_store(
			op, one, slice_from_cstr(is_memory ? "8 KiB" : one->default_value)));
	}
}

static void a_domain_that_changes_hands_locks_every_user_down(void **state)
{
	struct world *w = *state;
	size_t count;
	use_cheap_hashes(&w->mail.op);
	for (int i = 0; i < USERS; i++)
		given_user(w, address(w, i));
	const struct error *err = lifecycle_lock_domain_down(&w->mail.op, &w->life, DOMAIN, &count);
	if (err)
		fail_msg("%s", error_chain(&w->mail.op.arena, err));
	for (int i = 0; i < USERS; i++) {
		struct user_info user;
		assert_null(user_get(&w->mail.op, w->life.accounts, address(w, i), &user));
		assert_true(user.is_locked_down && !user.is_enabled);
	}
	assert_int_equal(count, USERS);
}

/* The purge itself would stop there too, but only after it has removed the other users. */
static void a_hold_on_the_last_user_refuses_the_plan_of_a_purge(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	const struct tenant_lifecycle life = {TENANT, w->life, {.engine = w->mail.engine}};
	struct account_id last = {0};
	for (int i = 0; i < USERS; i++)
		last = given_user(w, address(w, i));
	assert_null(lifecycle_plan_tenant_purge(op, &life, &(struct procedure){0}));

	assert_null(legal_hold_set(
		op, w->mail.engine, slice_from_cstr(uuid_text(&op->arena, last.uuid)), true));
	const struct error *err = lifecycle_plan_tenant_purge(op, &life, &(struct procedure){0});
	assert_non_null(err);
	assert_non_null(strstr(error_chain(&op->arena, err), "a legal hold covers n204@"));
}

/* An alias that stayed would give the next owner's mail to the former one. */
static void a_domain_that_leaves_keeps_no_alias_into_the_tenant(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	const struct slice targets[] = {SLICE("own@example.org"), SLICE("boss@example.net")};
	given_domain(w, SLICE("example.net"));
	for (size_t i = 0; i < ARRAY_SIZE(targets); i++)
		given_user(w, targets[i]);
	for (int i = 0; i < ALIASES; i++)
		assert_null(alias_set(
			op, w->life.accounts, address(w, i), targets, ARRAY_SIZE(targets)));

	assert_null(
		tenant_end_links(op, w->life.accounts, TENANT, DOMAIN, &(struct ended_links){0}));
	for (int i = 0; i < ALIASES; i++) {
		struct alias_info alias;
		assert_null(alias_get(op, w->life.accounts, address(w, i), &alias));
		assert_int_equal(alias.target_count, 1);
		assert_true(slice_equal(alias.targets[0], targets[0]));
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_domain_that_changes_hands_locks_every_user_down),
		TEST(a_hold_on_the_last_user_refuses_the_plan_of_a_purge),
		TEST(a_domain_that_leaves_keeps_no_alias_into_the_tenant),
	};
	features_use(FEATURE_LEVEL_LATEST);
	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
