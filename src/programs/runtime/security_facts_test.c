/* The facts that a node caches and that decide access or the protection of mail. Each is tried
 * after a restart, with the store unreadable, and beyond its cache's limits of time and size.
 * tests/users/login/test_security_facts.py tries those from LDAP or an OpenID provider. */

#include "base/clock.h"
#include "base/world.h"
#include "mta/mailauth/signer.h"
#include "mta/mailauth/signer_private.h"
#include "mta/rules/lists.h"
#include "mta/transport/sts.h"
#include "storage/schema/sending.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "testing/mail_world.h"
#include "testing/resolver_memory.h"
#include "users/auth/admin_token.h"
#include "users/auth/local_backend.h"
#include "users/auth/login_cache.h"
#include "users/auth/password.h"
#include "users/directory/accounts.h"
#include "users/directory/recent.h"
#include "users/directory/tenants/tenants.h"

#define DOMAIN SLICE("example.org")
#define SPAMMER SLICE("spammer@example.net")
#define USER SLICE("alice@example.org")
#define PASSWORD SLICE("hold fast")
#define TENANT SLICE("shop")
#define POLICY "version: STSv1\nmode: enforce\nmx: mx.example.org\nmax_age: 86400\n"

/* ---- A clock that the tests move ---- */

static uint64_t now_ns = NS_PER_S, random_state = 1;

static uint64_t monotonic_ns(void)
{
	return now_ns += 1000;
}

static uint64_t realtime_us(void)
{
	return UINT64_C(1700000000) * US_PER_S + monotonic_ns() / 1000;
}

static void fill_randomly(void *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		random_state = random_state * UINT64_C(6364136223846793005) + 1;
		((uint8_t *)bytes)[i] = (uint8_t)(random_state >> 56);
	}
}

static void sleep_until(uint64_t until_ns)
{
	now_ns = MAX_OF(now_ns, until_ns);
}

static void yield(void)
{
	fail_msg("the only thread waits");
}

static const struct world_hooks hooks = {
	monotonic_ns, realtime_us, fill_randomly, yield, sleep_until};

/* ---- Two nodes over one store ---- */

struct node {
	struct admin_tokens *tokens;
	struct sts_cache *policies;
	struct rule_lists *lists;
	struct dkim_signer *signer;
	struct accounts *accounts;
	struct local_backend local;
	struct login_cache *logins;
};

struct site {
	const struct fact *fact;
	struct mail_world world;
	struct op *op;
	struct engine *engine;
	struct node here, other;
	struct uuid token;
	struct slice secret;
};

static void node_start(struct node *node, struct engine *engine, struct mail_store *store)
{
	*node = (struct node){admin_tokens_new(engine), sts_cache_new(engine),
		rule_lists_new(engine), dkim_signer_new(engine), accounts_new(store)};
	node->local = local_backend_of(node->accounts);
	node->logins = login_cache_new(&node->local.backend, UINT32_MAX);
}

static void node_stop(struct node *node)
{
	admin_tokens_free(node->tokens);
	sts_cache_free(node->policies);
	rule_lists_free(node->lists);
	dkim_signer_free(node->signer);
	login_cache_free(node->logins);
	accounts_free(node->accounts);
}

/* ---- The facts ---- */

enum answer { ABSENT, HOLDS, UNKNOWN };

struct fact {
	const char *name;
	/* The other node makes the fact true, and ends it. Without `end`, it only expires. */
	void (*begin)(struct site *s);
	void (*end)(struct site *s);
	enum answer (*ask)(struct site *s);
	uint64_t fresh_s;  /* how long this node may miss its end */
	uint64_t outage_s; /* how long the cache stands in for an unreadable store */
	/* Overfills this node's cache. NULL: the cache has no limit, or one that is too large here.
	 */
	void (*crowd)(struct site *s);
};

static void create_token(struct site *s)
{
	struct admin_token token = {.name = SLICE("script")};
	assert_null(admin_token_create(s->op, s->other.tokens, &token, &s->token, &s->secret));
}

static void revoke_token(struct site *s)
{
	assert_null(admin_token_revoke(s->op, s->other.tokens, s->token));
}

static enum answer ask_token(struct site *s)
{
	struct admin_token_info info;
	const struct error *err = admin_token_find(s->op, s->here.tokens, s->secret, &info);
	return !err ? HOLDS : err->kind == ERR_DENIED ? ABSENT : UNKNOWN;
}

static void store_policy_of(struct site *s, struct slice domain, struct slice text)
{
	assert_null(sts_store_write(s->op, s->engine, domain,
		&(struct stored_sts_policy){SLICE("1"), text, clock_realtime_us()}));
}

static void store_policy(struct site *s)
{
	store_policy_of(s, DOMAIN, SLICE(POLICY));
}

/* The resolver has no record, as when an attacker suppresses it. */
static enum answer ask_policy_of(struct site *s, struct slice domain)
{
	AUTO_OP(op, "test");
	struct memory_resolver dns = memory_resolver_in(&op.arena);
	const atomic_bool is_cancelled = false;
	struct sts_policy policy;
	assert_null(sts_find(&op, s->here.policies, &dns.resolver, &is_cancelled, domain, &policy));
	return policy.is_unreadable ? UNKNOWN : policy.mode == STS_ENFORCE ? HOLDS : ABSENT;
}

static enum answer ask_policy(struct site *s)
{
	return ask_policy_of(s, DOMAIN);
}

static struct slice numbered_domain(struct site *s, unsigned number)
{
	return slice_printf(&s->op->arena, "%u.example.net", number);
}

/* Which policies the cache drops is arbitrary, so each one must outlast that. */
static void crowd_policies(struct site *s)
{
	enum { COUNT = 400 };
	const char *large = arena_printf(&s->op->arena, POLICY "padding: %060000d\n", 0);
	for (unsigned i = 0; i < COUNT; i++)
		store_policy_of(s, numbered_domain(s, i), slice_from_cstr(large));
	for (unsigned i = 0; i < 2 * COUNT; i++)
		assert_int_equal(ask_policy_of(s, numbered_domain(s, i % COUNT)), HOLDS);

	unsigned dropped = 0;
	fault_set_down(s->engine, true);
	for (unsigned i = 0; i < COUNT; i++) {
		const enum answer answer = ask_policy_of(s, numbered_domain(s, i));
		assert_int_not_equal(answer, ABSENT);
		dropped += answer == UNKNOWN;
	}
	fault_set_down(s->engine, false);
	assert_true(dropped);
}

static void list_sender(struct site *s)
{
	assert_null(rule_list_put(s->op, s->other.lists, LIST_DROP, (struct list_owner){0}, SPAMMER,
		(struct rule_list_item){0}));
}

static void unlist_sender(struct site *s)
{
	assert_null(rule_list_remove(
		s->op, s->other.lists, LIST_DROP, (struct list_owner){0}, SPAMMER));
}

static enum answer ask_list(struct site *s)
{
	const struct rule_list *list;
	if (rule_list_acquire(s->op, s->here.lists, LIST_DROP, (struct list_owner){0}, &list))
		return UNKNOWN;
	const bool is_listed = rule_list_find(list, SPAMMER) != NULL;
	rule_list_release(list);
	return is_listed ? HOLDS : ABSENT;
}

static void add_key(struct site *s)
{
	assert_null(domain_add(s->op, s->other.accounts, DOMAIN, false));
	const struct dkim_new_key request = {SLICE("one"), .algorithm = DKIM_ED25519};
	struct dkim_key_info key;
	assert_null(dkim_keys_add(s->op, s->other.signer, DOMAIN, &request, &key));
}

static void retire_key(struct site *s)
{
	assert_null(dkim_keys_retire(s->op, s->other.signer, DOMAIN, SLICE("one")));
}

static enum answer ask_key_of(struct site *s, struct slice domain)
{
	struct signing_keys keys;
	if (key_cache_get(s->op, s->here.signer, domain, &keys))
		return UNKNOWN;
	const bool has_key = keys.count != 0;
	signing_keys_done(&keys);
	return has_key ? HOLDS : ABSENT;
}

static enum answer ask_key(struct site *s)
{
	return ask_key_of(s, DOMAIN);
}

static void crowd_keys(struct site *s)
{
	for (unsigned i = 0; i <= 10000; i++)
		assert_int_equal(ask_key_of(s, numbered_domain(s, i)), ABSENT);
}

static void add_user(struct site *s)
{
	struct password_record password;
	struct account_id account;
	assert_null(domain_add(s->op, s->other.accounts, DOMAIN, false));
	assert_null(password_make(s->op, PASSWORD, false, &password));
	assert_null(user_create(s->op, s->other.accounts, USER, &password, &account));
}

static void change_password(struct site *s)
{
	struct password_record password;
	assert_null(password_make(s->op, SLICE("another one"), false, &password));
	assert_null(user_set_password(s->op, s->other.accounts, USER, &password));
}

static void disable_user(struct site *s)
{
	assert_null(user_set_enabled(s->op, s->other.accounts, USER, false));
}

static enum answer ask_login(struct site *s)
{
	struct login_cache *cache = s->here.logins;
	struct auth_identity identity;
	bool is_valid;
	if (login_cache_find(s->op, cache, USER, PASSWORD, UINT32_MAX, &identity, &is_valid))
		return UNKNOWN;
	if (!is_valid && login_cache_verify(s->op, cache, USER, PASSWORD, &identity, &is_valid))
		return UNKNOWN;
	return is_valid ? HOLDS : ABSENT;
}

static void add_tenant(struct site *s)
{
	assert_null(domain_add(s->op, s->other.accounts, DOMAIN, false));
	assert_null(tenant_create(s->op, s->other.accounts, TENANT));
	assert_null(tenant_add_domain(s->op, s->other.accounts, TENANT, DOMAIN));
}

static void release_domain(struct site *s)
{
	assert_null(tenant_release_domain(s->op, s->other.accounts, TENANT, DOMAIN));
}

static enum answer ask_tenant(struct site *s)
{
	struct slice tenant;
	if (tenant_of(s->op, s->here.accounts, USER, &tenant))
		return UNKNOWN;
	return slice_equal(tenant, TENANT) ? HOLDS : ABSENT;
}

static void set_suspension(struct site *s, bool is_suspended)
{
	assert_null(tenant_set_terms(s->op, s->other.accounts, TENANT,
		(struct tenant_terms){.is_suspended = &is_suspended}));
}

static void suspend_tenant(struct site *s)
{
	add_tenant(s);
	set_suspension(s, true);
}

static void resume_tenant(struct site *s)
{
	set_suspension(s, false);
}

static enum answer ask_suspension(struct site *s)
{
	bool is_suspended;
	if (tenant_is_suspended(s->op, s->here.accounts, USER, &is_suspended))
		return UNKNOWN;
	return is_suspended ? HOLDS : ABSENT;
}

static const struct fact facts[] = {
	{"an API token", create_token, revoke_token, ask_token, 5, 5},
	{"an MTA-STS policy", store_policy, NULL, ask_policy, 86400, 86400, crowd_policies},
	{"a drop list", list_sender, unlist_sender, ask_list, LIST_CACHE_S, LIST_CACHE_S},
	{"a DKIM key", add_key, retire_key, ask_key, DKIM_CACHE_LIFETIME_S, DKIM_CACHE_LIFETIME_S,
		crowd_keys},
	{"a password", add_user, change_password, ask_login, 0, 0},
	{"a user's right to log in", add_user, disable_user, ask_login, 0, 0},
	{"a domain's tenant", add_tenant, release_domain, ask_tenant, RECENT_NS / NS_PER_S,
		RECENT_NS / NS_PER_S},
	{"a tenant's suspension", suspend_tenant, resume_tenant, ask_suspension, 0, 0},
};

/* ---- The trials ---- */

static void restart(struct site *s)
{
	node_stop(&s->here);
	node_start(&s->here, s->engine, s->world.store);
}

static void outlasts_a_restart_and_a_full_cache(void **state)
{
	struct site *s = *state;
	restart(s);
	assert_int_equal(s->fact->ask(s), HOLDS);
	if (s->fact->crowd)
		s->fact->crowd(s);
	assert_int_equal(s->fact->ask(s), HOLDS);
}

static void is_unknown_after_a_restart_while_the_store_is_unreadable(void **state)
{
	struct site *s = *state;
	restart(s);
	fault_set_down(s->engine, true);
	assert_int_equal(s->fact->ask(s), UNKNOWN);
	assert_int_equal(s->fact->ask(s), UNKNOWN);
	fault_set_down(s->engine, false);
	assert_int_equal(s->fact->ask(s), HOLDS);
}

static void is_cached_through_an_outage_only_for_its_time(void **state)
{
	struct site *s = *state;
	fault_set_down(s->engine, true);
	if (s->fact->outage_s) {
		now_ns += (s->fact->outage_s - 1) * NS_PER_S;
		assert_int_equal(s->fact->ask(s), HOLDS);
		now_ns += 2 * NS_PER_S;
	}
	assert_int_equal(s->fact->ask(s), UNKNOWN);
}

static void ends_in_time(void **state)
{
	struct site *s = *state;
	if (s->fact->end)
		s->fact->end(s);
	if (s->fact->fresh_s)
		now_ns += (s->fact->fresh_s + 1) * NS_PER_S;
	assert_int_equal(s->fact->ask(s), ABSENT);
	restart(s);
	assert_int_equal(s->fact->ask(s), ABSENT);
}

/* An outage must not revive the cached copy of a token that this node has revoked itself. */
static void an_api_token_that_was_revoked_here_is_not_used_in_an_outage(void **state)
{
	struct site *s = *state;
	assert_null(admin_token_revoke(s->op, s->here.tokens, s->token));
	fault_set_down(s->engine, true);
	assert_int_not_equal(ask_token(s), HOLDS);
}

/* The fact holds, and this node has cached it. */
static int set_up(void **state)
{
	struct site *s = HEAP_NEW(struct site);
	s->fact = *state;
	s->engine = fault_engine_new(memory_engine_new(true), 1);
	mail_world_open(&s->world, s->engine, NULL, 0);
	s->op = &s->world.op;
	node_start(&s->here, s->engine, s->world.store);
	node_start(&s->other, s->engine, s->world.store);
	*state = s;

	s->fact->begin(s);
	return s->fact->ask(s) != HOLDS;
}

static int tear_down(void **state)
{
	struct site *s = *state;
	fault_set_down(s->engine, false);
	node_stop(&s->here);
	node_stop(&s->other);
	mail_world_close(&s->world);
	free(s);
	return 0;
}

#define CASE(name, fact) \
	cmocka_unit_test_prestate_setup_teardown(name, set_up, tear_down, (void *)(fact))

static void use_cheap_hashes(void)
{
	AUTO_OP(op, "test");
	for (const struct setting *one = password_settings; one->name; one++) {
		const bool is_memory = strcmp(one->name, "password.memory") == 0;
		assert_null(setting_store(
			&op, one, slice_from_cstr(is_memory ? "64 KiB" : one->default_value)));
	}
}

int main(void)
{
	int failed = 0;
	use_cheap_hashes();
	world_hooks = &hooks;
	for (const struct fact *fact = facts; fact < facts + ARRAY_SIZE(facts); fact++) {
		const struct CMUnitTest tests[] = {
			CASE(outlasts_a_restart_and_a_full_cache, fact),
			CASE(is_unknown_after_a_restart_while_the_store_is_unreadable, fact),
			CASE(is_cached_through_an_outage_only_for_its_time, fact),
			CASE(ends_in_time, fact),
		};
		failed += cmocka_run_group_tests_name(fact->name, tests, NULL, NULL);
	}

	const struct CMUnitTest tests[] = {
		CASE(an_api_token_that_was_revoked_here_is_not_used_in_an_outage, &facts[0]),
	};
	return failed + cmocka_run_group_tests(tests, NULL, NULL);
}
