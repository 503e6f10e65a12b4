#include "jobs/lifecycle/referrers.h"

#include "base/clock.h"
#include "jobs/lifecycle/ways_private.h"
#include "mail/store/store.h"
#include "users/directory/accounts.h"
#include "users/directory/addresses/leavers.h"
#include "users/directory/addresses/memberships.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/tenants/tenants.h"

#define PAGE 100
#define SEARCH_NS (5 * NS_PER_S)
/* The sentence that lists the referrers must fit into a header of the response. */
#define NAMED_MAX 10

struct search {
	struct op *op; /* its arena holds the results */
	const struct lifecycle *life;
	const struct slice *aliases;
	size_t alias_count;
	struct referrers *found;
};

static void add(const struct search *search, const char *phrase)
{
	struct arena *arena = &search->op->arena;
	const char *copy = arena_printf(arena, "%s", phrase);
	*ARENA_PUSH(arena, search->found->items, search->found->count) = copy;
}

static struct error *is_wanted(
	struct op *op, const struct search *search, struct slice text, bool *ret_is)
{
	struct accounts *accounts = search->life->accounts;
	struct address given, own;
	*ret_is = false;
	for (size_t i = 0; i <= search->alias_count && !*ret_is; i++) {
		struct slice named;
		TRY(address_normalise(op, accounts,
			i ? search->aliases[i - 1] : search->life->user.address, &own));
		if (address_normalise(op, accounts, text, &given) ||
			!slice_equal(given.local, own.local))
			continue;
		TRY(address_follow_spelling(op, accounts, given.text, &named));
		*ret_is = slice_equal(given.text, own.text) || slice_equal(named, own.text);
	}
	return NULL;
}

static struct error *search_domain(struct op *op, const struct search *search, struct slice domain)
{
	const struct slice visible = search->life->caller_domains;
	struct domain_rewriting list;
	TRY(domain_get_rewriting(op, search->life->accounts, domain, &list));
	for (size_t i = 0; i < list.pattern_count; i++) {
		bool is;
		TRY(is_wanted(op, search, list.patterns[i].target, &is));
		if (is)
			add(search, visible.len && !domain_set_has(visible, domain)
					    ? "a pattern of another domain"
					    : arena_printf(&op->arena,
						      "the pattern " SLICE_FMT " of " SLICE_FMT,
						      SLICE_ARG(list.patterns[i].expression),
						      SLICE_ARG(domain)));
	}
	return NULL;
}

static struct error *search_domains(
	struct op *op, const struct search *search, struct list_part *part)
{
	struct domain_info *domains;
	size_t count;
	TRY(domain_list(op, search->life->accounts, part, &domains, &count));
	for (size_t i = 0; i < count; i++)
		TRY(search_domain(op, search, domains[i].name));
	return NULL;
}

static struct error *search_script(
	struct op *op, const struct search *search, const struct user_info *user)
{
	struct lifecycle other = *search->life;
	struct ways targets = {0};
	bool is = false;
	other.user = *user;
	TRY(ways_find(op, &other, WAY_REDIRECT, &targets));
	TRY(ways_find(op, &other, WAY_NOTIFY, &targets));
	for (size_t i = 0; i < targets.count && !is; i++) {
		struct slice address = targets.items[i].name;
		if (slice_starts_with_nocase(address, SLICE("mailto:")))
			address = slice_from(address, strlen("mailto:"));
		TRY(is_wanted(op, search, address, &is));
	}
	if (is)
		add(search, arena_printf(&op->arena, "the Sieve script of " SLICE_FMT,
				    SLICE_ARG(ways_visible_name(search->life, user->address))));
	return NULL;
}

static struct error *search_users(
	struct op *op, const struct search *search, struct list_part *part)
{
	struct user_info *users;
	size_t count;
	TRY(user_list(op, search->life->accounts, part, &users, &count));
	for (size_t i = 0; i < count; i++) {
		if (users[i].is_leaving || ID_EQUAL(users[i].account, search->life->user.account))
			continue;
		if (!op_time_left_ns(op))
			return op_fail(op, ERR_TIMEOUT, "there are too many");
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err = op_release(op, mark, search_script(op, search, &users[i]));
		if (error_is_temporary(err) && err->kind != ERR_CORRUPT)
			return err;
		if (err)
			add(search, arena_printf(&op->arena,
					    "perhaps the Sieve script of " SLICE_FMT
					    ", which cannot be read",
					    SLICE_ARG(ways_visible_name(
						    search->life, users[i].address))));
	}
	return NULL;
}

static void search_pages(const struct search *search, const char *what,
	struct error *(*search_page)(
		struct op *op, const struct search *search, struct list_part *part))
{
	const uint64_t until_ns =
		clock_monotonic_ns() + MIN_OF(SEARCH_NS, op_time_left_ns(search->op));
	struct list_part part = {.limit = PAGE};
	do {
		AUTO_OP(page, search->op->name);
		page.deadline_ns = until_ns;
		struct error *err = tenant_confine(
			&page, search->life->accounts, search->life->user.address, &part);
		if (!err)
			err = search_page(&page, search, &part);
		if (err) {
			add(search, arena_printf(&page.arena,
					    "perhaps %s that could not be searched (%s)", what,
					    error_chain(&page.arena, err)));
			return;
		}
		part.after = part.last = arena_dup(&search->op->arena, part.last);
	} while (part.has_more);
}

static void search_settings(const struct search *search)
{
	bool is_operator;
	struct error *err = is_wanted(
		search->op, search, slice_from_cstr(account_config.operator_address), &is_operator);
	if (err || is_operator)
		add(search, err ? "perhaps the setting server.operator"
				: "the setting server.operator");
	search_pages(search, "patterns", search_domains);
}

void referrers_find(struct op *op, const struct lifecycle *life, const struct slice *aliases,
	size_t alias_count, struct referrers *found)
{
	const struct search search = {op, life, aliases, alias_count, found};
	search_settings(&search);
	if (!mail_store_maildrops(life->store))
		search_pages(&search, "Sieve scripts", search_users);
}

const char *referrers_of_predecessor(struct op *op, const struct lifecycle *life)
{
	struct referrers found = {0};
	const struct search search = {.op = op, .life = life, .found = &found};
	struct memberships all = {0};
	struct buf text = buf_in(&op->arena);
	if (!life->user.successor_since_us)
		return "";
	if (memberships_find(op, life->accounts, &life->user, &all))
		add(&search, "perhaps aliases that could not be searched");
	for (size_t i = 0; i < all.count; i++)
		add(&search, arena_printf(&op->arena, "the %s " SLICE_FMT,
				     all.items[i].is_forward ? "forward of" : "alias",
				     SLICE_ARG(ways_visible_name(life, all.items[i].address))));
	search_settings(&search);
	for (size_t i = 0; i < MIN_OF(found.count, NAMED_MAX); i++)
		buf_printf(&text, "%s%s",
			i ? "; "
			  : "the address had another owner, and these now lead to the new user: ",
			found.items[i]);
	if (found.count > NAMED_MAX)
		buf_printf(&text, "; and %zu more", found.count - NAMED_MAX);
	return arena_cstr(&op->arena, buf_as_slice(&text));
}
