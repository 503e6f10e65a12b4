/* Finds the groups that a user belongs to, for ACLs.
 *
 * An index leads from a member to its aliases. It covers only the aliases that an ACL has named,
 * and those nested in them. Its rows are never deleted, so each is verified against the alias.
 * The keys, in the directory table, are:
 *   "MEMBER ALIAS"  the address is or was a target of the alias
 *   "GROUP "        an ACL has named this alias, or the LDAP group with this id
 *   " "             an ACL has named some group */

#include "users/directory/addresses/groups.h"

#include "base/digest.h"
#include "users/directory/ldap/ldap_search.h"
#include "users/directory/addresses/targets.h"

#define NAMES_MAX 10000

static struct account_id make_id(const char *kind, struct slice key)
{
	uint8_t digest[SHA256_SIZE];
	struct sha256 *hash = sha256_new();
	sha256_add(hash, slice_from_cstr(kind));
	sha256_add(hash, key);
	sha256_end(hash, digest);
	return acl_group_id(digest);
}

static struct slice text_of(struct op *op, struct account_id id)
{
	return slice_from_cstr(uuid_text(&op->arena, id.uuid));
}

static struct slice make_key(struct op *op, struct slice member, struct slice group)
{
	return key_text_row(&op->arena, join_texts(op, join_texts(op, member, SLICE(" ")), group));
}

static void put_row(struct op *op, struct mutations *rows, struct slice member, struct slice group)
{
	const struct directory row = {0};
	mutations_put(rows, &directory_table, key_directory(&op->arena, DIRECTORY_MEMBER, member),
		make_key(op, member, group), row_encode_in(&op->arena, &directory_row, &row),
		clock_realtime_us());
}

static struct error *read_rows(struct op *op, struct accounts *accounts, struct slice member,
	size_t limit, struct engine_rows *ret_rows)
{
	/* The scan ends at "MEMBER!", because "!" follows the space in ASCII. */
	return engine_scan_or_relaxed(accounts->engine, op, &directory_table,
		key_directory(&op->arena, DIRECTORY_MEMBER, member),
		make_key(op, member, SLICE_NONE),
		key_text_row(&op->arena, join_texts(op, member, SLICE("!"))), limit, ret_rows);
}

static struct error *is_indexed(
	struct op *op, struct accounts *accounts, struct slice name, bool *ret_is)
{
	struct engine_rows rows;
	TRY(read_rows(op, accounts, name, 1, &rows));
	*ret_is = rows.count > 0;
	return NULL;
}

/* A walk visits each name once, so that a cycle of aliases ends. */
struct walk {
	struct op *op;
	struct accounts *accounts;
	struct hash_map seen;
	struct name_list names;
};

static struct error *visit_later(struct walk *walk, struct slice name)
{
	if (hash_map_find(&walk->seen, name))
		return NULL;
	if (walk->names.count == NAMES_MAX)
		return op_fail(walk->op, ERR_LIMIT, "the groups lead to more than %d addresses",
			NAMES_MAX);
	hash_map_put(&walk->seen, name, walk);
	name_list_add(walk->op, &walk->names, name);
	return NULL;
}

/* Writes the index rows for an alias's targets. These rows are written before nested aliases are
 * read, and an alias is written before its index rows are read. So of two concurrent changes, one
 * always sees the other. */
static struct error *index_targets(
	struct walk *walk, struct slice alias, const struct slice *targets, size_t count)
{
	struct mutations rows = {.arena = &walk->op->arena};
	for (size_t i = 0; i < count; i++) {
		if (slice_starts_with(targets[i], OUTSIDE_PREFIX) ||
			slice_starts_with(targets[i], ERROR_PREFIX))
			continue;
		put_row(walk->op, &rows, targets[i], alias);
		TRY(visit_later(walk, targets[i]));
	}
	return engine_write(walk->accounts->engine, walk->op, rows.items, rows.count, DURABLE);
}

static struct error *index_all(
	struct walk *walk, struct slice alias, const struct slice *targets, size_t count)
{
	TRY(index_targets(walk, alias, targets, count));
	for (size_t i = 0; i < walk->names.count; i++) {
		struct slice name = walk->names.items[i], *nested;
		bool found;
		TRY(alias_find(walk->op, walk->accounts, name, &nested, &count, &found));
		if (found)
			TRY(index_targets(walk, name, nested, count));
	}
	return NULL;
}

struct error *groups_index_targets(struct op *op, struct accounts *accounts, struct slice alias,
	const struct slice *targets, size_t count)
{
	struct walk walk = {.op = op, .accounts = accounts};
	bool is_wanted;
	TRY(is_indexed(op, accounts, alias, &is_wanted));
	if (!is_wanted)
		return NULL;
	struct error *err = index_all(&walk, alias, targets, count);
	hash_map_done(&walk.seen);
	recent_forget(&accounts->groups);
	return err;
}

struct error *groups_end_shares(struct op *op, struct accounts *accounts, struct slice alias)
{
	bool is_shared;
	TRY(is_indexed(op, accounts, alias, &is_shared));
	return is_shared ? acls_remove_grantee(op, accounts->store, make_id("alias ", alias),
				   &(struct user_references){0})
			 : NULL;
}

struct error *group_register(struct op *op, struct accounts *accounts, const struct group *group)
{
	struct slice *targets;
	size_t count;
	bool found = false;
	struct mutations rows = {.arena = &op->arena};
	put_row(op, &rows, SLICE(""), SLICE(""));
	put_row(op, &rows, group->is_alias ? group->name : text_of(op, group->id), SLICE(""));
	TRY(engine_write(accounts->engine, op, rows.items, rows.count, DURABLE));
	recent_forget(&accounts->groups);
	if (group->is_alias)
		TRY(alias_find(op, accounts, group->name, &targets, &count, &found));
	return found ? groups_index_targets(op, accounts, group->name, targets, count) : NULL;
}

struct error *group_find(struct op *op, struct accounts *accounts, struct slice name,
	struct slice domain, struct group *ret_group)
{
	bool is_address = slice_find_char(name, '@') < name.len, found = false;
	struct slice full =
		is_address ? name : join_texts(op, join_texts(op, name, SLICE("@")), domain);
	struct address parsed;
	struct slice *targets;
	size_t count;
	struct ldap_group group;
	struct error *invalid = address_normalise(op, accounts, full, &parsed);
	if (!name.len || (invalid && is_address))
		return op_fail(op, ERR_NOT_FOUND, "no such group");
	if (!invalid && !parsed.detail.ptr)
		TRY(alias_find(op, accounts, parsed.text, &targets, &count, &found));
	if (found) {
		*ret_group = (struct group){make_id("alias ", parsed.text), parsed.text, true};
		return NULL;
	}
	if (is_address) {
		name = parsed.text;
		domain = parsed.domain;
	}
	TRY(ldap_group_find(op, accounts, name, domain, &group));
	*ret_group = (struct group){.id = make_id("ldap ", group.key), .name = name};
	return NULL;
}

static struct error *has_target(
	struct walk *walk, struct slice alias, struct slice target, bool *ret_has)
{
	struct slice *targets;
	size_t count;
	bool found;
	*ret_has = false;
	TRY(alias_find(walk->op, walk->accounts, alias, &targets, &count, &found));
	for (size_t i = 0; found && i < count; i++)
		*ret_has |= slice_equal(targets[i], target);
	return NULL;
}

static struct error *visit_aliases_of(struct walk *walk, struct slice member)
{
	struct engine_rows rows;
	TRY(read_rows(walk->op, walk->accounts, member, NAMES_MAX, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct slice alias = slice_from(rows.rows[i].key, 1 + member.len + 1);
		bool has = false;
		if (alias.len)
			TRY(has_target(walk, alias, member, &has));
		if (has)
			TRY(visit_later(walk, alias));
	}
	return NULL;
}

/* Adds the user's LDAP groups that an ACL has named, and visits the aliases that have such a group
 * as a target. An alias cannot lead to a group whose address a local user or alias has. */
static struct error *add_ldap_groups(
	struct walk *walk, struct slice address, const struct user *member, struct buf *ids)
{
	struct ldap_group *groups;
	size_t count;
	TRY(ldap_groups_of(walk->op, walk->accounts, address, member, &groups, &count));
	for (size_t i = 0; i < count; i++) {
		struct account_id id = make_id("ldap ", groups[i].key);
		struct user user;
		bool is_named, is_local = true;
		TRY(is_indexed(walk->op, walk->accounts, text_of(walk->op, id), &is_named));
		if (is_named)
			buf_append(ids, ID_SLICE(id));
		if (groups[i].address.len)
			TRY(ldap_read_unless_local(
				walk->op, walk->accounts, groups[i].address, &user, &is_local));
		if (!is_local)
			TRY(visit_aliases_of(walk, groups[i].address));
	}
	return NULL;
}

static struct error *collect(
	struct walk *walk, struct account_id account, struct buf *ids, uint64_t *inout_lifetime_ns)
{
	struct slice address;
	struct user user;
	TRY(account_address(walk->op, walk->accounts, account, &address));
	TRY(user_read(walk->op, walk->accounts, address, &user));
	/* A session can outlive its user, whose address may be another user's by now. */
	if (user.state == RECORD_DELETED || !uuid_equal(user.account_id, account.uuid))
		return NULL;
	if (user_is_from_ldap(&user)) {
		*inout_lifetime_ns = MIN_OF(*inout_lifetime_ns, ldap_config.cache_ms * NS_PER_MS);
		TRY(add_ldap_groups(walk, address, &user, ids));
	}
	TRY(visit_aliases_of(walk, address));
	TRY(visit_aliases_of(walk, join_texts(walk->op, ALL_USERS_PREFIX, domain_of(address))));
	for (size_t i = 0; i < walk->names.count; i++) {
		struct account_id id = make_id("alias ", walk->names.items[i]);
		buf_append(ids, ID_SLICE(id));
		TRY(visit_aliases_of(walk, walk->names.items[i]));
	}
	return NULL;
}

/* This cached check spares an installation without group ACLs all other reads. */
static struct error *has_registered_groups(struct op *op, struct accounts *accounts, bool *ret_has)
{
	if (recent_find(&accounts->groups, SLICE(" "), ret_has))
		return NULL;
	TRY(is_indexed(op, accounts, SLICE(""), ret_has));
	recent_keep(&accounts->groups, SLICE(" "), ret_has);
	return NULL;
}

static struct error *read_ids(
	struct op *op, struct accounts *accounts, struct account_id account, struct slice *ret_ids)
{
	struct walk walk = {.op = op, .accounts = accounts};
	struct buf ids = buf_in(&op->arena);
	uint64_t lifetime_ns = RECENT_NS;
	struct error *err = collect(&walk, account, &ids, &lifetime_ns);
	hash_map_done(&walk.seen);
	TRY(err);
	*ret_ids = buf_as_slice(&ids);
	recent_keep_bytes(&accounts->groups, ID_SLICE(account), *ret_ids, lifetime_ns);
	return NULL;
}

struct error *groups_of(struct op *op, struct accounts *accounts, struct account_id account,
	struct acl_groups *ret_groups)
{
	struct slice ids = SLICE_NONE;
	bool has_any;
	TRY(has_registered_groups(op, accounts, &has_any));
	if (has_any && !recent_find_bytes(&accounts->groups, &op->arena, ID_SLICE(account), &ids))
		TRY(read_ids(op, accounts, account, &ids));
	*ret_groups = (struct acl_groups){(const struct account_id *)(const void *)ids.ptr,
		ids.len / sizeof(struct account_id)};
	return NULL;
}

static struct error *find_member(struct op *op, struct accounts *accounts, struct slice name,
	struct slice address, bool *ret_has)
{
	struct group group;
	struct user user;
	struct ldap_group *groups = NULL;
	size_t count = 0;
	TRY(user_read(op, accounts, address, &user));
	if (user.state == RECORD_DELETED)
		return NULL;
	struct error *err = group_find(op, accounts, name, domain_of(address), &group);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	if (group.is_alias)
		return resolve_has_member(
			op, accounts, group.name, (struct account_id){user.account_id}, ret_has);
	if (user_is_from_ldap(&user))
		TRY(ldap_groups_of(op, accounts, address, &user, &groups, &count));
	for (size_t i = 0; i < count; i++) {
		const struct account_id id = make_id("ldap ", groups[i].key);
		*ret_has |= ID_EQUAL(id, group.id);
	}
	return NULL;
}

struct error *group_has_member(struct op *op, struct accounts *accounts, struct slice name,
	struct slice address, bool *ret_has)
{
	/* This key is longer than an account id, so it cannot collide with the cache's other
	 * keys. */
	const struct slice key =
		slice_printf(&op->arena, "is a member of the group: " SLICE_FMT " " SLICE_FMT,
			SLICE_ARG(address), SLICE_ARG(name));
	if (recent_find(&accounts->groups, key, ret_has))
		return NULL;
	*ret_has = false;
	TRY(find_member(op, accounts, name, address, ret_has));
	recent_keep(&accounts->groups, key, ret_has);
	return NULL;
}
