/* Changes to a user's record: replacing the password hash, importing users, and removing them. */

#include "testing/test.h"

#include "users/directory/account_private.h"
#include "users/directory/accounts.h"
#include "users/directory/rename.h"
#include "users/directory/tenants/tenants.h"
#include "testing/engine_fault.h"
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
	mail_world_open(&w->mail, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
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

static bool exists(struct world *w, struct slice address)
{
	struct user user;
	assert_null(user_read(&w->mail.op, w->accounts, address, &user));
	return user.state != RECORD_DELETED;
}

static bool is_listed(struct world *w, struct slice address)
{
	struct list_part part = {.contains = address, .limit = 1};
	struct user_info *users;
	size_t count;
	assert_null(user_list(&w->mail.op, w->accounts, &part, &users, &count));
	return count == 1;
}

/* The removal of a domain or a tenant finds the users by the listing. */
static void a_user_stays_listed_wherever_a_removal_or_rename_stops(void **state)
{
	enum { WRITES_MAX = 30 };
	struct world *w = *state;
	struct op *op = &w->mail.op;
	for (unsigned i = 0; i < 2 * WRITES_MAX; i++) {
		const struct slice old_name = slice_printf(&op->arena, "old%u@example.org", i);
		const struct slice new_name = slice_printf(&op->arena, "new%u@example.org", i);
		struct account_id account;
		assert_null(user_create(op, w->accounts, old_name, &old, &account));

		fault_on_call(w->mail.engine, FAULT_WRITES | FAULT_CAS, i / 2 + 1, FAULT_REFUSED);
		struct error *err = i % 2 ? user_rename(op, w->accounts, old_name, new_name,
						    (struct quota_limits){0})
					  : user_delete(op, w->accounts, old_name, account);
		fault_on_call(w->mail.engine, FAULT_WRITES | FAULT_CAS, 1, FAULT_NONE);

		assert_int_equal(is_listed(w, old_name), exists(w, old_name));
		assert_true(!err || i / 2 + 1 < WRITES_MAX);
	}
}

static void add_alice_once_she_is_gone(void *context)
{
	struct world *w = context;
	fault_on_step(w->mail.engine, NULL, NULL);
	if (exists(w, ALICE))
		fault_on_step(w->mail.engine, add_alice_once_she_is_gone, w);
	else
		assert_null(user_create(&w->mail.op, w->accounts, ALICE, &changed, NULL));
}

static void the_end_of_a_removal_does_not_hide_the_next_owner(void **state)
{
	struct world *w = *state;
	AUTO_OP(removal, "test");
	fault_on_step(w->mail.engine, add_alice_once_she_is_gone, w);
	assert_null(user_delete(&removal, w->accounts, ALICE, (struct account_id){0}));
	assert_true(is_listed(w, ALICE));
}

static void a_name_without_a_user_does_not_count_towards_a_tenants_limit(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	assert_null(tenant_create(op, w->accounts, SLICE("shop")));
	assert_null(tenant_add_domain(op, w->accounts, SLICE("shop"), SLICE("example.org")));
	assert_null(tenant_set_terms(op, w->accounts, SLICE("shop"),
		(struct tenant_terms){.max_users = &(uint64_t){2}}));
	assert_null(directory_list_name(op, w->accounts, DIRECTORY_USER, SLICE("gone@example.org"),
		(struct account_id){0}));

	assert_null(user_create(op, w->accounts, SLICE("bob@example.org"), &old, NULL));
	struct error *err = user_create(op, w->accounts, SLICE("carol@example.org"), &old, NULL);
	assert_true(err && err->kind == ERR_LIMIT);
}

#define PREPARED(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		PREPARED(a_hash_is_replaced_after_a_login),
		PREPARED(a_password_that_was_changed_meanwhile_stays),
		PREPARED(a_new_user_can_have_a_quota_and_be_disabled),
		PREPARED(a_user_stays_listed_wherever_a_removal_or_rename_stops),
		PREPARED(the_end_of_a_removal_does_not_hide_the_next_owner),
		PREPARED(a_name_without_a_user_does_not_count_towards_a_tenants_limit),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
