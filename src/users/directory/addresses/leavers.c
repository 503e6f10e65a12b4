/* Follows the spellings of an address to its user, and reads the address's history from the user
 * and alias records. */

#include "users/directory/addresses/leavers.h"

#include "users/directory/account_private.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/addresses/targets.h"

/* This limit ends a loop in the stored records. */
#define SPELLINGS_MAX 8

/* Finds the address of which `name`, which has no user, is another spelling. *ret_next is empty if
 * there is no such address. */
static struct error *respell(struct op *op, struct accounts *accounts, struct slice name,
	bool was_renamed, struct slice *ret_next)
{
	const size_t at = slice_find_char(name, '@');
	struct slice *targets, matched;
	struct domain domain;
	size_t count;
	bool is_alias;
	*ret_next = SLICE_NONE;
	TRY(alias_find(op, accounts, name, &targets, &count, &is_alias));
	if (is_alias) {
		*ret_next = was_renamed && count == 1 ? targets[0] : SLICE_NONE;
		return NULL;
	}
	struct error *err = domain_must_exist(op, accounts, domain_of(name), &domain);
	if (err || !domain.alias_of.len)
		return err && err->kind != ERR_NOT_FOUND ? err : NULL;
	TRY(patterns_apply(op, domain.patterns, slice_range(name, 0, at), &matched));
	if (!matched.len)
		*ret_next = join_texts(op, slice_range(name, 0, at + 1), domain.alias_of);
	return NULL;
}

static struct error *find_named(
	struct op *op, struct accounts *accounts, struct slice *inout_name, struct user *ret_user)
{
	struct slice next = *inout_name;
	for (size_t i = 0; next.len && i < SPELLINGS_MAX; i++) {
		*inout_name = next;
		*ret_user = (struct user){.state = RECORD_DELETED};
		if (slice_starts_with(next, OUTSIDE_PREFIX) ||
			slice_starts_with(next, ERROR_PREFIX))
			return NULL;
		TRY(user_read(op, accounts, next, ret_user));
		if (ret_user->state != RECORD_DELETED)
			return NULL;
		TRY(respell(op, accounts, next, ret_user->was_renamed, &next));
	}
	return NULL;
}

static bool is_leaver(const struct user *user)
{
	return user->state == USER_DISABLED && user->has_left;
}

struct error *address_follow_spelling(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_name)
{
	*ret_name = name;
	return find_named(op, accounts, ret_name, &(struct user){0});
}

struct error *address_names_leaver(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_does)
{
	struct user user = {0};
	/* The resolver never caches a leaver, so a cached recipient needs no read. */
	if (!recent_find(&accounts->recipients, name, &(struct account_id){0}))
		TRY(find_named(op, accounts, &name, &user));
	*ret_does = is_leaver(&user);
	return NULL;
}

/* The history of an address. */
struct succession {
	bool is_vacant;    /* the address has had a user or an alias, and has none now */
	uint64_t since_us; /* when the present owner followed an earlier owner, or 0 */
};

/* A name in a domain alias that has no record of its own shares the history of the same name in the
 * target domain. */
static struct error *find_succession(
	struct op *op, struct accounts *accounts, struct slice name, struct succession *ret)
{
	*ret = (struct succession){0};
	for (size_t i = 0; name.len && i < SPELLINGS_MAX; i++) {
		struct user user;
		struct alias alias;
		bool had_alias;
		TRY(user_read(op, accounts, name, &user));
		TRY(record_read(
			op, accounts, &alias_table, name, &alias, &(struct slice){0}, &had_alias));
		if (user.state != RECORD_DELETED && user.state != USER_LEAVING) {
			ret->since_us =
				MAX_OF(user.successor_since_us, had_alias ? user.created_us : 0);
			ret->is_vacant = false;
			return NULL;
		}
		if (had_alias && alias.state == RECORD_LIVE) {
			ret->since_us = MAX_OF(user.successor_since_us, alias.successor_since_us);
			ret->is_vacant = false;
			return NULL;
		}
		ret->is_vacant |= had_alias || !uuid_is_nil(user.account_id);
		TRY(respell(op, accounts, name, false, &name));
	}
	return NULL;
}

struct error *address_is_of_former_user(struct op *op, struct accounts *accounts,
	struct slice address, uint64_t named_us, bool *ret_is)
{
	struct address parsed;
	struct succession succession;
	struct resolve_step *steps;
	size_t count;
	bool is_ours = false;
	*ret_is = false;
	if (!address_normalise(op, accounts, address, &parsed))
		TRY(domain_is_ours(op, accounts, parsed.domain, &is_ours));
	if (!is_ours)
		return NULL;

	TRY(address_names_leaver(op, accounts, parsed.text, ret_is));
	TRY(find_succession(op, accounts, parsed.text, &succession));
	*ret_is |= succession.since_us > named_us;
	if (*ret_is || !succession.is_vacant)
		return NULL;
	TRY(account_explain(op, accounts, parsed.text, &steps, &count));
	/* The steps through domain aliases come first, and are skipped. */
	while (count && strcmp(steps->rule, "domain alias") == 0)
		steps++, count--;
	*ret_is = count &&
		  (strcmp(steps->rule, "unknown") == 0 || strcmp(steps->rule, "catch-all") == 0);
	return NULL;
}
