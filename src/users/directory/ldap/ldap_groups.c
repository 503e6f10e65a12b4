/* Finds LDAP groups, their members, and the groups of a user. */

#include "users/directory/ldap/ldap_search.h"
#include "users/directory/addresses/targets.h"

#define ENTRIES_MAX 10000
#define MEMBER_UID SLICE("memberUid")

/* A search visits each entry once, so that a cycle of groups ends. */
struct search {
	struct op *op;
	struct accounts *accounts;
	struct hash_map seen;
	struct name_list pending; /* DNs */
	/* If this DN is set, the address of a group outside it is ignored. */
	struct slice address_base;
};

static struct error *visit_later(struct search *search, struct slice dn, bool *ret_is_new)
{
	*ret_is_new = !hash_map_find(&search->seen, dn);
	if (!*ret_is_new)
		return NULL;
	if (search->pending.count == ENTRIES_MAX)
		return op_fail(search->op, ERR_UNAVAILABLE,
			"the LDAP groups lead to more than %d entries", ENTRIES_MAX);
	hash_map_put(&search->seen, dn, search);
	name_list_add(search->op, &search->pending, dn);
	return NULL;
}

/* `base` is the domain's search base, which applies unless ldap.group_base is set. */
static struct ldap_query group_query(
	const struct accounts *accounts, const char *base, const char *attributes)
{
	return (struct ldap_query){.base = ldap_config.group_base ? ldap_config.group_base : base,
		.filter = accounts->ldap->layout.group_filter,
		.attributes = attributes ? attributes : "1.1"};
}

static struct ldap_query naming_query(
	struct op *op, const struct accounts *accounts, const char *base)
{
	return group_query(accounts, base,
		arena_printf(
			&op->arena, "%s entryUUID objectGUID", accounts->ldap->address_attributes));
}

static struct error *visit_results(struct search *search, struct slice result)
{
	struct ldap_record record;
	bool is_new;
	while (ldap_record_take(&result, &record))
		TRY(visit_later(search, record.dn, &is_new));
	return NULL;
}

static struct error *visit_uid(struct search *search, const char *base, struct slice uid)
{
	const struct ldap_query query = {.base = base,
		.filter = search->accounts->ldap->layout.user_filter,
		.attributes = "1.1"};
	struct buf alternatives = buf_in(&search->op->arena);
	struct slice result;
	ldap_add_alternatives(&alternatives, "uid", uid);
	TRY(ldap_search_any(search->op, search->accounts, query, &alternatives, &result));
	return visit_results(search, result);
}

static struct error *visit_members(
	struct search *search, const char *base, struct ldap_record group)
{
	struct slice rest = slice_from_cstr(search->accounts->ldap->layout.member_attributes);
	struct slice attribute, value;
	bool is_new;
	while (slice_split(&rest, ' ', &attribute))
		for (struct ldap_record left = group;
			ldap_record_take_value(&left, attribute, &value);)
			if (slice_equal_nocase(attribute, MEMBER_UID))
				TRY(visit_uid(search, base, value));
			else if (value.len) /* an empty DN is the usual filler of an empty group */
				TRY(visit_later(search, value, &is_new));
	return NULL;
}

/* A member that is not a user, such as a contact, may have an address in any domain. */
static struct error *add_member(
	struct search *search, struct ldap_record record, struct name_list *members)
{
	struct op *op = search->op;
	struct slice target;
	TRY(ldap_primary_address(op, search->accounts, record, &target));
	if (!target.len)
		target = ldap_outside_target(op, search->accounts, record);
	if (target.len)
		name_list_add(op, members, target);
	return NULL;
}

static struct error *add_primary_members(
	struct search *search, struct ldap_record group, struct name_list *members)
{
	struct ldap_record *users;
	size_t count;
	TRY(ldap_primary_members(search->op, search->accounts, group, &users, &count));
	for (size_t i = 0; i < count; i++)
		TRY(add_member(search, users[i], members));
	return NULL;
}

static struct error *expand(struct search *search, const char *base, struct name_list *members)
{
	const struct ldap_layout *layout = &search->accounts->ldap->layout;
	const struct ldap_query as_group = group_query(search->accounts, base,
		arena_printf(&search->op->arena, "objectSid %s",
			layout->member_attributes ? layout->member_attributes : ""));
	const struct ldap_query as_member = {.filter = "(objectClass=*)",
		.attributes = search->accounts->ldap->address_attributes};
	for (size_t i = 0; i < search->pending.count; i++) {
		struct slice dn = search->pending.items[i];
		struct ldap_record record;
		bool found;
		TRY(ldap_read_entry(search->op, search->accounts, dn, as_group, &record, &found));
		if (found) {
			TRY(visit_members(search, base, record));
			TRY(add_primary_members(search, record, members));
			continue;
		}
		TRY(ldap_read_entry(search->op, search->accounts, dn, as_member, &record, &found));
		if (found)
			TRY(add_member(search, record, members));
	}
	return NULL;
}

struct error *ldap_group_members(struct op *op, struct accounts *accounts, struct slice address,
	struct name_list *members, bool *ret_found)
{
	struct search search = {.op = op, .accounts = accounts};
	const char *base;
	struct slice result;
	*ret_found = false;
	TRY(ldap_base_of_local(op, accounts, domain_of(address), &base));
	if (!base)
		return NULL;
	struct buf alternatives = ldap_address_alternatives(op, accounts, address);
	TRY(ldap_search_any(
		op, accounts, group_query(accounts, base, NULL), &alternatives, &result));
	*ret_found = result.len > 0;
	struct error *err = visit_results(&search, result);
	if (!err)
		err = expand(&search, base, members);
	hash_map_done(&search.seen);
	return err;
}

static struct error *describe(struct op *op, struct accounts *accounts, struct ldap_record record,
	struct ldap_group *ret_group)
{
	ret_group->key = ldap_record_value(record, "entryUUID");
	if (!ret_group->key.len)
		ret_group->key = ldap_record_value(record, "objectGUID");
	if (!ret_group->key.len)
		ret_group->key = lower_ascii(op, record.dn);
	return ldap_primary_address(op, accounts, record, &ret_group->address);
}

struct error *ldap_group_find(struct op *op, struct accounts *accounts, struct slice name,
	struct slice domain, struct ldap_group *ret_group)
{
	const char *base;
	struct slice result = SLICE_NONE;
	struct ldap_record record;
	TRY(ldap_base_of_local(op, accounts, domain, &base));
	if (base) {
		struct buf alternatives = buf_in(&op->arena);
		if (slice_find_char(name, '@') < name.len)
			alternatives = ldap_address_alternatives(op, accounts, name);
		else
			ldap_add_alternatives(&alternatives, "cn", name);
		TRY(ldap_search_any(
			op, accounts, naming_query(op, accounts, base), &alternatives, &result));
	}
	if (!ldap_record_take(&result, &record))
		return op_fail(op, ERR_NOT_FOUND, "no such group");
	if (result.len)
		return op_fail(op, ERR_INVALID, "Several LDAP groups have this name");
	return describe(op, accounts, record, ret_group);
}

/* Returns the comparisons that match a group with this member. `uid` may be empty. */
static struct buf member_alternatives(
	const struct search *search, struct slice dn, struct slice uid)
{
	struct buf alternatives = buf_in(&search->op->arena);
	struct slice rest = slice_from_cstr(search->accounts->ldap->layout.member_attributes);
	struct slice attribute;
	while (slice_split(&rest, ' ', &attribute)) {
		struct slice value = slice_equal_nocase(attribute, MEMBER_UID) ? uid : dn;
		if (value.len)
			ldap_query_add_equal(&alternatives, attribute, "", value);
	}
	return alternatives;
}

static bool is_below(struct slice dn, struct slice base)
{
	return dn.len >= base.len && slice_equal_nocase(slice_from(dn, dn.len - base.len), base);
}

static struct error *add_groups(struct search *search, struct slice result, struct buf *groups)
{
	struct ldap_record record;
	while (ldap_record_take(&result, &record)) {
		struct ldap_group group;
		bool is_new;
		TRY(visit_later(search, record.dn, &is_new));
		TRY(describe(search->op, search->accounts, record, &group));
		if (search->address_base.len && !is_below(record.dn, search->address_base))
			group.address = SLICE_NONE;
		if (is_new)
			buf_append(groups, slice_of(&group, sizeof(group)));
	}
	return NULL;
}

/* Appends a struct ldap_group for each group that contains the user, directly or through other
 * groups. */
static struct error *climb(
	struct search *search, const char *base, struct ldap_record user, struct buf *groups)
{
	struct op *op = search->op;
	struct ldap_query query = naming_query(op, search->accounts, base);
	const char *domain = ldap_domain_dn(op, user);
	bool is_new;
	struct slice result;
	/* A group can contain the group Domain Users, which is usually outside the search base, so
	 * the search covers the whole domain. */
	if (domain && is_below(slice_from_cstr(query.base), slice_from_cstr(domain))) {
		search->address_base = slice_from_cstr(query.base);
		query.base = domain;
	}
	TRY(visit_later(search, user.dn, &is_new));
	TRY(ldap_primary_group(op, search->accounts, user, query, &result));
	TRY(add_groups(search, result, groups));
	for (size_t i = 0; i < search->pending.count; i++) {
		struct buf alternatives = member_alternatives(search, search->pending.items[i],
			i ? SLICE_NONE : ldap_record_value(user, "uid"));
		TRY(ldap_search_any(op, search->accounts, query, &alternatives, &result));
		TRY(add_groups(search, result, groups));
	}
	return NULL;
}

struct error *ldap_groups_of(struct op *op, struct accounts *accounts, struct slice address,
	const struct user *user, struct ldap_group **ret_groups, size_t *ret_count)
{
	struct search search = {.op = op, .accounts = accounts};
	struct buf groups = buf_in(&op->arena);
	struct ldap_match match;
	*ret_count = 0;
	TRY(ldap_match_address(op, accounts, address, &match));
	if (!match.is_user)
		return NULL;
	TRY(ldap_binding_verify(op, accounts, address, &match, user));
	struct error *err =
		climb(&search, ldap_base_of(accounts, domain_of(address)), match.record, &groups);
	hash_map_done(&search.seen);
	*ret_count = groups.len / sizeof(struct ldap_group);
	*ret_groups = ARENA_ARRAY(&op->arena, struct ldap_group, *ret_count + 1);
	COPY_BYTES(*ret_groups, (*ret_count + 1) * sizeof(**ret_groups), buf_as_slice(&groups));
	return err;
}
