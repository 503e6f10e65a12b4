/* Resolving recipients, and the right to send as an address. */

#include "testing/test.h"

#include "storage/schema/feature_level.h"
#include "users/directory/account_private.h"
#include "users/directory/addresses/memberships.h"
#include "users/directory/addresses/srs.h"
#include "testing/engine_fault.h"
#include "testing/engine_memory.h"
#include "users/directory/domain_removal.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/rename.h"
#include "testing/mail_world.h"

#define ALICE SLICE("alice@example.org")
#define BOB SLICE("bob@example.org")
#define TEAM SLICE("team@example.org")

struct world {
	struct mail_world mail;
	struct accounts *accounts;
	struct account_id alice, bob;
};

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	mail_world_open(&w->mail, fault_engine_new(memory_engine_new(true), 1), NULL, 0);
	w->accounts = accounts_new(w->mail.store);
	struct op *op = &w->mail.op;
	const struct password_record password = {0};
	const struct slice both[] = {ALICE, BOB};
	assert_null(domain_create(op, w->accounts, SLICE("example.org")));
	assert_null(user_create(op, w->accounts, ALICE, &password, &w->alice));
	assert_null(user_create(op, w->accounts, BOB, &password, &w->bob));
	assert_null(alias_set(op, w->accounts, TEAM, both, ARRAY_SIZE(both)));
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

static size_t targets_of(struct world *w, struct slice address)
{
	struct delivery_target *targets;
	size_t count;
	struct error *err = account_resolve(&w->mail.op, w->accounts, address, &targets, &count);
	assert_true(!err || err->kind == ERR_NOT_FOUND);
	return err ? 0 : count;
}

static bool may_send_as(struct world *w, struct account_id account, struct slice address)
{
	bool may;
	assert_null(account_may_send_as(&w->mail.op, w->accounts, account, address, &may));
	return may;
}

static void a_disabled_user_receives_mail_but_cannot_send(void **state)
{
	struct world *w = *state;
	assert_true(may_send_as(w, w->bob, BOB) && may_send_as(w, w->bob, TEAM));
	assert_null(user_set_enabled(&w->mail.op, w->accounts, BOB, false));
	assert_int_equal(targets_of(w, BOB), 1);
	assert_int_equal(targets_of(w, TEAM), 2);
	assert_false(may_send_as(w, w->bob, BOB) || may_send_as(w, w->bob, TEAM));
	assert_true(may_send_as(w, w->alice, TEAM));
}

static void a_removed_user_receives_no_mail(void **state)
{
	struct world *w = *state;
	assert_null(user_delete(&w->mail.op, w->accounts, BOB, w->bob));
	assert_int_equal(targets_of(w, BOB), 0);
	assert_int_equal(targets_of(w, TEAM), 1);
	assert_false(may_send_as(w, w->bob, BOB) || may_send_as(w, w->bob, TEAM));
}

/* Recipients are cached, but the right to send as an address is not. */
static void recipients_are_cached(void **state)
{
	struct world *w = *state;
	struct delivery_target *targets;
	size_t count;
	bool may;
	assert_int_equal(targets_of(w, BOB), 1);
	fault_set_down(w->mail.engine, true);
	assert_int_equal(targets_of(w, BOB), 1);
	struct error *unknown = account_resolve(&w->mail.op, w->accounts, ALICE, &targets, &count);
	struct error *err = account_may_send_as(&w->mail.op, w->accounts, w->bob, BOB, &may);
	fault_set_down(w->mail.engine, false);
	assert_true(unknown && unknown->kind == ERR_UNAVAILABLE);
	assert_true(err && err->kind == ERR_UNAVAILABLE);
}

static void set_alias(
	struct world *w, struct slice alias, const struct slice *targets, size_t count)
{
	struct error *err = alias_set(&w->mail.op, w->accounts, alias, targets, count);
	if (err)
		fail_msg("%s", error_chain(&w->mail.op.arena, err));
}

static struct slice name(struct world *w, const char *format, int number)
{
	struct slice text = slice_printf(&w->mail.op.arena, "%s%d", format, number);
	return slice_printf(&w->mail.op.arena, SLICE_FMT "@example.org", SLICE_ARG(text));
}

static void nested_aliases_resolve_and_loops_end(void **state)
{
	struct world *w = *state;
	const struct slice loop[] = {BOB, name(w, "link", 0)};
	for (int i = 0; i < 30; i++)
		set_alias(w, name(w, "link", i), (struct slice[]){name(w, "link", i + 1)}, 1);
	struct op *op = &w->mail.op;
	assert_int_equal(
		alias_set(op, w->accounts, name(w, "link", 30), loop, 2)->kind, ERR_INVALID);
	/* An earlier release would have stored it. */
	struct buf targets = buf_in(&op->arena);
	buf_varint(&targets, 2);
	buf_slice(&targets, loop[0]);
	buf_slice(&targets, loop[1]);
	struct alias row = {.revision = 1, .targets = buf_as_slice(&targets)};
	assert_null(record_write(
		op, w->accounts, &alias_table, name(w, "link", 30), SLICE_NONE, &row, 1));
	assert_int_equal(targets_of(w, name(w, "link", 0)), 1);
}

static void srs_addresses_lead_back_until_they_expire(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	static const char *const cases[][2] = {{"", NULL}, {"bob@example.org", NULL},
		{"SRS0=h=tt=a.test=b@hop.test", "SRS0=h=tt=a.test=b@hop.test"},
		{"SRS1=x=hop.test==h=tt=a.test=b@second.test", "SRS0=h=tt=a.test=b@hop.test"},
		{"Ann=x+y@a-domain-that-makes-the-local-part-longer-than-usual.test",
			"Ann=x+y@a-domain-that-makes-the-local-part-longer-than-usual.test"}};
	struct slice sender;
	struct delivery_target *targets;
	size_t count;
	sending_is_enabled = true;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct slice given = slice_from_cstr(cases[i][0]);
		assert_null(srs_forward(op, w->accounts, given, SLICE("example.org"), &sender));
		assert_int_equal(slice_equal(sender, given), !cases[i][1]);
		if (!cases[i][1])
			continue;
		assert_null(account_resolve(op, w->accounts, sender, &targets, &count));
		assert_int_equal(targets[0].kind, TARGET_OUTSIDE);
		assert_string_equal(arena_cstr(&op->arena, targets[0].address), cases[i][1]);
	}
	assert_null(account_resolve(op, w->accounts, lower_ascii(op, sender), &targets, &count));
	char *forged = arena_cstr(&op->arena, sender);
	forged[20] = 'z';
	assert_int_equal(
		account_resolve(op, w->accounts, slice_from_cstr(forged), &targets, &count)->kind,
		ERR_NOT_FOUND);
	clock_set_skew_us(23 * 86400 * (int64_t)US_PER_S);
	assert_int_equal(
		account_resolve(op, w->accounts, sender, &targets, &count)->kind, ERR_NOT_FOUND);
	clock_set_skew_us(0);
	sending_is_enabled = false;
}

/* Either all targets get the mail, or the sender gets an error. */
static void too_many_targets_is_an_error(void **state)
{
	struct world *w = *state;
	enum { ALIASES = 11, MEMBERS = 999 };
	struct slice aliases[ALIASES], members[MEMBERS];
	for (int i = 0; i < ALIASES; i++) {
		aliases[i] = name(w, "part", i);
		for (int n = 0; n < MEMBERS; n++)
			members[n] = name(w, "member", i * MEMBERS + n);
		set_alias(w, aliases[i], members, MEMBERS);
	}
	struct delivery_target *targets;
	size_t count;
	set_alias(w, TEAM, aliases, ALIASES);
	struct error *err = account_resolve(&w->mail.op, w->accounts, TEAM, &targets, &count);
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_UNAVAILABLE);
}

static void a_domain_has_one_form(void **state)
{
	struct world *w = *state;
#define LABEL "abcdefghijklmnopqrstuvwxyz-abcdefghijklmnopqrstuvwxyz-123456789"
	static const struct {
		const char *text, *form; /* NULL: refused */
	} cases[] = {
		{"Mail-1.Example.ORG", "mail-1.example.org"},
		{"example.org.", "example.org"},
		{"b\xc3\xbc"
		 "cher.example",
			"xn--bcher-kva.example"},
		{LABEL ".example", LABEL ".example"},
		{LABEL "0.example", NULL},
		{"some_name.example", "some_name.example"},
		{"two..dots", NULL},
		{".example", NULL},
		{"exa mple", NULL},
		{".", NULL},
	};
#undef LABEL
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct slice form = SLICE_NONE;
		struct error *err =
			domain_normalise(&w->mail.op, slice_from_cstr(cases[i].text), &form);
		assert_int_equal(!err, cases[i].form != NULL);
		if (!err)
			assert_true(slice_equal(form, slice_from_cstr(cases[i].form)));
	}
}

static void a_target_elsewhere_is_refused_when_it_is_set(void **state)
{
	struct world *w = *state;
	const struct slice targets[] = {BOB, SLICE("somebody@elsewhere.example")};
	struct error *err = alias_set(&w->mail.op, w->accounts, TEAM, targets, ARRAY_SIZE(targets));
	assert_non_null(err);
	assert_int_equal(err->kind, ERR_INVALID);
}

/* A slow request may arrive after the address has gone to another account. */
static void a_late_removal_spares_the_next_owner(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	const struct password_record password = {0};
	struct account_id before = w->bob, now;
	assert_null(user_leave(op, w->accounts, BOB, before));
	assert_null(user_delete(op, w->accounts, BOB, before));
	assert_null(user_create(op, w->accounts, BOB, &password, &now));
	assert_int_equal(user_leave(op, w->accounts, BOB, before)->kind, ERR_NOT_FOUND);
	assert_int_equal(user_delete(op, w->accounts, BOB, before)->kind, ERR_NOT_FOUND);
	assert_int_equal(targets_of(w, BOB), 1);
}

static void a_group_of_all_users_reaches_every_page_of_them(void **state)
{
	enum { USERS = 510 }; /* a page has 500 */
	struct world *w = *state;
	const struct password_record password = {0};
	const struct slice everybody = SLICE("users:@example.org");
	for (int i = 0; i < USERS; i++)
		assert_null(
			user_create(&w->mail.op, w->accounts, name(w, "user", i), &password, NULL));
	features_use(FEATURE_LEVEL_9);
	set_alias(w, SLICE("all@example.org"), &everybody, 1);
	features_use(FEATURE_LEVEL_OLDEST);
	assert_int_equal(targets_of(w, SLICE("all@example.org")), USERS + 2);
}

static void given_aliases_of_bob(struct world *w, int count)
{
	const struct slice bob = BOB;
	for (int i = 0; i < count; i++)
		set_alias(w, name(w, "alias", i), &bob, 1);
}

/* An alias that kept the old address would lead to its next owner. */
static void a_rename_reaches_every_page_of_aliases(void **state)
{
	enum { ALIASES = 210 }; /* a page has 200 */
	struct world *w = *state;
	struct op *op = &w->mail.op;
	const struct slice renamed = SLICE("robert@example.org");
	given_aliases_of_bob(w, ALIASES);
	assert_null(user_rename(op, w->accounts, BOB, renamed, (struct quota_limits){0}));
	for (int i = 0; i < ALIASES; i++) {
		struct alias_info alias;
		assert_null(alias_get(op, w->accounts, name(w, "alias", i), &alias));
		assert_int_equal(alias.target_count, 1);
		assert_true(slice_equal(alias.targets[0], renamed));
	}
}

/* The team comes last in the order of names, on the second page. */
static void memberships_are_found_on_every_page_of_aliases(void **state)
{
	struct world *w = *state;
	struct user_info alice;
	struct memberships found;
	given_aliases_of_bob(w, 1000);
	assert_null(user_get(&w->mail.op, w->accounts, ALICE, &alice));
	assert_null(memberships_find(&w->mail.op, w->accounts, &alice, &found));
	assert_int_equal(found.count, 1);
	assert_true(slice_equal(found.items[0].address, TEAM));
}

/* Most listed names have no record, as for users who are being created or were removed. */
static void a_listing_among_many_names_comes_whole_in_parts(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	const struct password_record password = {0};
	enum { USERS = 20, GHOSTS = 3000, LIMIT = 7 };
	for (int i = 0; i < USERS; i++)
		assert_null(
			user_create(op, w->accounts, name(w, "user", i * 100), &password, NULL));
	for (int i = 0; i < GHOSTS; i++)
		assert_null(directory_list_name(op, w->accounts, DIRECTORY_USER, name(w, "user", i),
			(struct account_id){0}));
	struct list_part part = {.limit = LIMIT, .contains = SLICE("USER"), .has_more = true};
	size_t seen = 0;
	while (part.has_more) {
		struct user_info *users;
		size_t count;
		assert_null(user_list(op, w->accounts, &part, &users, &count));
		assert_true(count == LIMIT || !part.has_more);
		for (size_t i = 0; i < count; i++)
			assert_true(slice_compare(users[i].address,
					    i ? users[i - 1].address : part.after) > 0);
		seen += count;
		part.after = part.last;
	}
	assert_int_equal(seen, USERS);
}

static void count_step(void *context)
{
	++*(unsigned *)context;
}

/* Otherwise listing all domains would be quadratic. */
static void a_page_of_domains_reads_no_others(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	enum { DOMAINS = 300, LIMIT = 20 };
	for (int i = 1; i < DOMAINS; i++)
		assert_null(
			domain_create(op, w->accounts, slice_printf(&op->arena, "d%d.example", i)));
	struct list_part part = {.limit = LIMIT, .has_more = true};
	size_t seen = 0;
	while (part.has_more) {
		unsigned steps = 0;
		struct domain_info *domains;
		size_t count;
		fault_on_step(w->mail.engine, count_step, &steps);
		assert_null(domain_list(op, w->accounts, &part, &domains, &count));
		fault_on_step(w->mail.engine, NULL, NULL);
		assert_true(steps < DOMAINS);
		for (size_t i = 0; i < count; i++)
			assert_true(slice_compare(domains[i].name,
					    i ? domains[i - 1].name : part.after) > 0);
		seen += count;
		part.after = part.last;
	}
	assert_int_equal(seen, DOMAINS);
}

/* ---- Two administrators at once ---- */

struct meeting {
	struct world *w;
	struct slice domain, user;
	unsigned at; /* the step of one request at which the other runs */
	unsigned step;
	bool other_creates;
};

static void act(struct meeting *meeting, bool creates)
{
	AUTO_OP(op, "test");
	const struct password_record password = {0};
	struct accounts *accounts = meeting->w->accounts;
	/* Either request may be refused; the test checks the state afterwards. */
	struct error *err = creates ? user_create(&op, accounts, meeting->user, &password, NULL)
				    : domain_begin_removal(&op, accounts, meeting->domain);
	if (!creates && !err)
		err = domain_end_removal(&op, accounts, meeting->domain);
	assert_false(error_is_temporary(err));
}

static void meet(void *context)
{
	struct meeting *meeting = context;
	if (++meeting->step == meeting->at)
		act(meeting, meeting->other_creates);
}

static void no_user_is_left_without_a_domain(void **state)
{
	struct world *w = *state;
	struct meeting meeting = {.w = w};
	bool has_met = true;
	for (unsigned i = 0; has_met; i++) {
		struct op *op = &w->mail.op;
		struct arena_mark mark = arena_mark(&op->arena);
		struct user_info user;
		struct domain_info domain;
		meeting.other_creates = i % 2;
		meeting.at = i / 2 + 1;
		meeting.step = 0;
		meeting.domain = slice_printf(&op->arena, "d%u.example", i);
		meeting.user = slice_printf(&op->arena, "a@d%u.example", i);
		assert_null(domain_create(op, w->accounts, meeting.domain));
		fault_on_step(w->mail.engine, meet, &meeting);
		act(&meeting, !meeting.other_creates);
		fault_on_step(w->mail.engine, NULL, NULL);
		has_met = meeting.step >= meeting.at || i % 2 == 0;
		bool has_user = !user_get(op, w->accounts, meeting.user, &user);
		bool has_domain = !domain_get(op, w->accounts, meeting.domain, &domain);
		assert_true(has_domain || !has_user);
		arena_release(&op->arena, mark);
	}
}

static void an_outdated_save_brings_no_member_back(void **state)
{
	struct world *w = *state;
	struct op *op = &w->mail.op;
	struct alias_info read;
	assert_null(alias_get(op, w->accounts, TEAM, &read));
	assert_null(alias_remove_member(op, w->accounts, TEAM, BOB));
	struct error *err = alias_set_if_unchanged(
		op, w->accounts, TEAM, read.targets, read.target_count, read.revision);
	assert_true(err && err->kind == ERR_EXISTS);
	assert_int_equal(targets_of(w, TEAM), 1);
}

int main(void)
{
#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		SCENARIO(a_disabled_user_receives_mail_but_cannot_send),
		SCENARIO(a_removed_user_receives_no_mail),
		SCENARIO(recipients_are_cached),
		SCENARIO(nested_aliases_resolve_and_loops_end),
		SCENARIO(too_many_targets_is_an_error),
		SCENARIO(srs_addresses_lead_back_until_they_expire),
		SCENARIO(a_domain_has_one_form),
		SCENARIO(a_target_elsewhere_is_refused_when_it_is_set),
		SCENARIO(a_late_removal_spares_the_next_owner),
		SCENARIO(a_group_of_all_users_reaches_every_page_of_them),
		SCENARIO(a_rename_reaches_every_page_of_aliases),
		SCENARIO(memberships_are_found_on_every_page_of_aliases),
		SCENARIO(a_listing_among_many_names_comes_whole_in_parts),
		SCENARIO(a_page_of_domains_reads_no_others),
		SCENARIO(no_user_is_left_without_a_domain),
		SCENARIO(an_outdated_save_brings_no_member_back),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
