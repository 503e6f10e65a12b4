/* Users and credentials in two data centres of the model engine, without hints. */

#include "testing/test.h"

#include "users/auth/delegation.h"
#include "users/auth/token.h"
#include "storage/cluster/catch_up.h"
#include "storage/cluster/nodes.h"
#include "storage/schema/feature_level.h"
#include "users/directory/accounts.h"
#include "storage/engine/site_orders.h"
#include "storage/schema/delegation.h"
#include "storage/schema/directory.h"
#include "testing/two_sites.h"

enum { A, B };

#define ANN SLICE("ann@example.org")
#define BOB SLICE("bob@example.org")
#define NEW SLICE("new@example.org")

struct world {
	struct two_sites sites;
	struct accounts *accounts[2];
	struct account_id ann, bob;
	struct op op;
};

#define PASSWORD(text) (&(struct password_record){.password = SLICE(text)})

static int set_up(void **state)
{
	struct world *w = *state = HEAP_NEW(struct world);
	two_sites_open(&w->sites);
	op_init(&w->op, "test");
	for (int i = 0; i < 2; i++)
		w->accounts[i] = accounts_new(w->sites.nodes[i].store);
	assert_null(domain_create(&w->op, w->accounts[A], SLICE("example.org")));
	assert_null(user_create(&w->op, w->accounts[A], ANN, PASSWORD("old"), &w->ann));
	assert_null(user_create(&w->op, w->accounts[A], BOB, PASSWORD("old"), &w->bob));
	assert_false(w->op.has_unsent_change);
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	accounts_free(w->accounts[A]);
	accounts_free(w->accounts[B]);
	two_sites_close(&w->sites);
	op_done(&w->op);
	free(w);
	return 0;
}

static bool catch_up(struct world *w, int site)
{
	bool is_pending;
	assert_null(catch_up_once(&w->op, w->sites.nodes[site].engine, &is_pending));
	return is_pending;
}

/* "PASSWORD", "PASSWORD disabled" or "none". */
static const char *login_of(struct world *w, int site, struct slice address)
{
	struct login login;
	struct error *err = account_find_login(&w->op, w->accounts[site], address, &login);
	assert_true(!err || err->kind == ERR_NOT_FOUND);
	return err ? "none"
		   : arena_printf(&w->op.arena, SLICE_FMT "%s", SLICE_ARG(login.password),
			     login.is_enabled ? "" : " disabled");
}

static size_t count_credentials(struct world *w, int site)
{
	struct token_info *tokens;
	struct engine_rows delegates;
	size_t count;
	assert_null(
		token_list(&w->op, w->accounts[site], w->ann, TOKEN_APP_PASSWORD, &tokens, &count));
	assert_null(engine_scan(w->sites.nodes[site].engine, &w->op, &delegation_table,
		ID_SLICE(w->ann), SLICE_NONE, SLICE_NONE, SIZE_MAX, false, READ_NORMAL,
		&delegates));
	return count + delegates.count;
}

static void revocations_in_a_cut_converge_and_end_sessions(void **state)
{
	struct world *w = *state;
	struct ended_account *ended;
	struct slice secret;
	struct uuid id;
	size_t count;
	features_use(FEATURE_LEVEL_9);
	assert_null(token_create(&w->op, w->accounts[A], w->ann,
		(struct user_token){.kind = TOKEN_APP_PASSWORD, .name = SLICE("phone")}, &id,
		&secret));
	assert_null(delegation_grant(&w->op, w->accounts[A], w->ann, w->bob));
	two_sites_cut(&w->sites, true);
	assert_null(token_revoke(&w->op, w->accounts[A], w->ann, TOKEN_APP_PASSWORD, id));
	assert_null(delegation_revoke(&w->op, w->accounts[A], w->ann, w->bob));
	assert_true(w->op.has_unsent_change && catch_up(w, A));
	two_sites_cut(&w->sites, false);
	assert_int_equal(count_credentials(w, B), 2);
	/* The node that made the change need not be running. */
	assert_false(catch_up(w, B));
	two_sites_cut(&w->sites, true);
	assert_int_equal(count_credentials(w, B), 0);
	assert_false(catch_up(w, A));
	struct hash_map cursors = {0};
	assert_null(node_take_ended(&w->op, w->sites.nodes[B].engine, &cursors, &ended, &count));
	hash_map_done(&cursors);
	features_use(FEATURE_LEVEL_OLDEST);
	assert_int_equal(count, 2);
	assert_true(uuid_equal(ended[0].account, w->ann.uuid) &&
		    uuid_equal(ended[1].account, w->ann.uuid));
}

static void every_page_of_revocations_is_sent_once(void **state)
{
	struct uuid owners[202]; /* A round sends at most 200 entries. */
	struct world *w = *state;
	struct engine *engine = w->sites.nodes[A].engine;
	struct ended_account *ended;
	struct hash_map cursors = {0};
	size_t count;
	features_use(FEATURE_LEVEL_9);
	two_sites_cut(&w->sites, true);
	for (size_t i = 0; i < ARRAY_SIZE(owners); i++) {
		struct mutations rows = {.arena = &w->op.arena};
		owners[i] = uuid_v7();
		mutations_delete(&rows, &delegation_table, uuid_as_slice(&owners[i]),
			key_id_row(&w->op.arena, 0, w->bob.uuid), 1);
		assert_null(engine_write(engine, &w->op, rows.items, rows.count, DURABLE));
	}
	two_sites_cut(&w->sites, false);

	/* A round also ends after a second, so a slow machine needs more than two. */
	for (size_t rounds = 1; catch_up(w, A); rounds++)
		assert_true(rounds <= ARRAY_SIZE(owners));
	assert_null(node_take_ended(&w->op, w->sites.nodes[B].engine, &cursors, &ended, &count));
	hash_map_done(&cursors);
	features_use(FEATURE_LEVEL_OLDEST);
	assert_int_equal(count, ARRAY_SIZE(owners));
	for (size_t i = 0; i < count; i++)
		assert_true(uuid_equal(ended[i].account, owners[i]));
}

/* dc1 and the third replica of dc2 are a majority. */
static void isolate_two_replicas(struct world *w)
{
	model_set_health(w->sites.model, B, 0, MODEL_DOWN);
	model_set_health(w->sites.model, B, 1, MODEL_DOWN);
	for (int i = 0; i < 3; i++)
		assert_null(sites_refresh(&w->op, w->sites.nodes[A].engine));
}

/* dc2 is left with the two replicas that have missed the changes. */
static void exchange_replicas(struct world *w, bool is_cut)
{
	model_drop_late(w->sites.model);
	for (unsigned i = 0; i < 3; i++)
		model_set_health(w->sites.model, B, i, i < 2 ? MODEL_UP : MODEL_DOWN);
	two_sites_cut(&w->sites, is_cut);
}

static const char *resolve(struct world *w, int site, struct slice address)
{
	struct delivery_target *targets;
	size_t count;
	struct error *err = account_resolve(&w->op, w->accounts[site], address, &targets, &count);
	return !err                         ? "known"
	       : err->kind == ERR_NOT_FOUND ? "unknown"
	       : error_is_temporary(err)    ? "later"
					    : err->message;
}

static void the_changes_of_a_majority_converge(void **state)
{
	struct world *w = *state;
	struct user_info *users;
	size_t count;
	isolate_two_replicas(w);
	assert_null(user_set_password(&w->op, w->accounts[A], ANN, PASSWORD("new")));
	assert_null(user_set_enabled(&w->op, w->accounts[A], ANN, false));
	assert_null(user_delete(&w->op, w->accounts[A], BOB, w->bob));
	assert_null(user_create(&w->op, w->accounts[A], NEW, PASSWORD("first"), NULL));
	assert_true(w->op.has_unsent_change);
	assert_string_equal(resolve(w, A, SLICE("nobody@example.org")), "unknown");
	exchange_replicas(w, false);
	assert_string_equal(login_of(w, B, ANN), "old");
	assert_false(catch_up(w, A));
	two_sites_cut(&w->sites, true);
	assert_string_equal(login_of(w, B, ANN), "new disabled");
	assert_string_equal(login_of(w, B, BOB), "none");
	assert_null(user_list(
		&w->op, w->accounts[B], &(struct list_part){.limit = 10}, &users, &count));
	assert_true(count == 2 && slice_equal(users[1].address, NEW));
}

static void a_new_user_is_never_refused_for_good(void **state)
{
	struct world *w = *state;
	isolate_two_replicas(w);
	assert_null(user_create(&w->op, w->accounts[A], NEW, PASSWORD("first"), NULL));
	exchange_replicas(w, true);
	assert_string_equal(resolve(w, B, NEW), "later");
	assert_string_equal(resolve(w, B, ANN), "known");
	two_sites_cut(&w->sites, false);
	assert_string_not_equal(resolve(w, B, NEW), "unknown");
	assert_string_equal(resolve(w, B, NEW), "known");
	assert_string_equal(resolve(w, B, SLICE("nobody@example.org")), "unknown");
	two_sites_cut(&w->sites, true);
	two_sites_fail_over(&w->sites, B);
	assert_string_equal(resolve(w, B, SLICE("nobody@example.org")), "unknown");
}

static void a_survivor_changes_passwords_and_disables_users(void **state)
{
	struct world *w = *state;
	struct engine_rows rows;
	two_sites_cut(&w->sites, true);
	assert_non_null(user_set_password(&w->op, w->accounts[B], ANN, PASSWORD("early")));
	two_sites_fail_over(&w->sites, B);
	assert_null(user_set_password(&w->op, w->accounts[B], ANN, PASSWORD("first")));
	assert_null(user_set_password(&w->op, w->accounts[B], ANN, PASSWORD("second")));
	assert_null(user_set_enabled(&w->op, w->accounts[B], BOB, false));
	assert_non_null(user_set_enabled(&w->op, w->accounts[B], BOB, true));
	assert_non_null(user_set_quota(&w->op, w->accounts[B], ANN, (struct quota_limits){1, 1}));
	assert_int_equal(user_set_enabled(&w->op, w->accounts[B], NEW, false)->kind, ERR_NOT_FOUND);
	assert_string_equal(login_of(w, B, ANN), "second");
	assert_string_equal(login_of(w, B, BOB), "old disabled");

	two_sites_cut(&w->sites, false);
	assert_false(catch_up(w, A));
	assert_null(user_set_quota(&w->op, w->accounts[A], ANN, (struct quota_limits){1, 1}));
	assert_string_equal(login_of(w, A, ANN), "second");
	assert_string_equal(login_of(w, A, BOB), "old disabled");
	assert_null(user_set_password(&w->op, w->accounts[A], ANN, PASSWORD("third")));
	assert_null(user_set_enabled(&w->op, w->accounts[A], BOB, true));
	assert_string_equal(login_of(w, B, ANN), "third");
	assert_string_equal(login_of(w, B, BOB), "old");
	assert_null(user_delete(&w->op, w->accounts[B], ANN, w->ann));
	assert_null(engine_scan(w->sites.nodes[B].engine, &w->op, &user_override_table, ANN,
		SLICE_NONE, SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
	assert_int_equal(rows.count, 0);
}

static void the_survivor_s_password_and_any_disabling_win(void **state)
{
	struct world *w = *state;
	model_set_health(w->sites.model, B, 2, MODEL_DOWN);
	two_sites_cut(&w->sites, true);
	two_sites_fail_over(&w->sites, B);
	assert_null(user_set_password(&w->op, w->accounts[B], ANN, PASSWORD("survivor")));
	assert_null(user_set_enabled(&w->op, w->accounts[B], BOB, false));
	/* Later, the other side has a majority and knows nothing of that. */
	model_drop_late(w->sites.model);
	model_set_health(w->sites.model, B, 2, MODEL_UP);
	model_set_cut(w->sites.model, false);
	isolate_two_replicas(w);
	assert_null(user_set_password(&w->op, w->accounts[A], ANN, PASSWORD("other")));
	assert_null(user_set_enabled(&w->op, w->accounts[A], ANN, false));
	assert_null(user_set_enabled(&w->op, w->accounts[A], BOB, true));
	exchange_replicas(w, false);
	assert_false(catch_up(w, B));
	for (int site = 0; site < 2; site++) {
		assert_string_equal(login_of(w, site, ANN), "survivor disabled");
		assert_string_equal(login_of(w, site, BOB), "old disabled");
	}
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(revocations_in_a_cut_converge_and_end_sessions),
		TEST(every_page_of_revocations_is_sent_once),
		TEST(the_changes_of_a_majority_converge),
		TEST(a_new_user_is_never_refused_for_good),
		TEST(a_survivor_changes_passwords_and_disables_users),
		TEST(the_survivor_s_password_and_any_disabling_win),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
