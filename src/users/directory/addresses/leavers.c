#include "users/directory/addresses/leavers.h"

#include "users/directory/account_private.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/addresses/targets.h"

/* It ends a stored loop. */
#define SPELLINGS_MAX 8

/* *ret_next is empty if the name, which is no user's, is not a spelling of another. */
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
	/* The resolver never caches a leaver. */
	if (!recent_find(&accounts->recipients, name, &(struct account_id){0}))
		TRY(find_named(op, accounts, &name, &user));
	*ret_does = is_leaver(&user);
	return NULL;
}

struct error *address_is_of_former_user(
	struct op *op, struct accounts *accounts, struct slice address, bool *ret_is)
{
	struct address parsed;
	struct resolve_step *steps;
	struct user user = {0};
	size_t count;
	bool is_ours = false;
	*ret_is = false;
	if (!address_normalise(op, accounts, address, &parsed))
		TRY(domain_is_ours(op, accounts, parsed.domain, &is_ours));
	if (!is_ours)
		return NULL;
	TRY(find_named(op, accounts, &parsed.text, &user));
	*ret_is = is_leaver(&user);
	if ((user.state != RECORD_DELETED && user.state != USER_LEAVING) ||
		uuid_is_nil(user.account_id))
		return NULL;
	TRY(account_explain(op, accounts, parsed.text, &steps, &count));
	*ret_is = count &&
		  (strcmp(steps->rule, "unknown") == 0 || strcmp(steps->rule, "catch-all") == 0);
	return NULL;
}
