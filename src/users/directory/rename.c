/* Renames a user in steps that can each be repeated. The alias for the old address is written
 * first: a user hides an alias of the same name, so until the old user is retired, the alias only
 * marks the rename as begun. The user's record is then copied to the new address. The aliases,
 * patterns and ACL entries that name the old address are updated too. */

#include "mail/store/account/legal_hold.h"
#include "users/directory/ldap/ldap_search.h"
#include "users/directory/addresses/leavers.h"
#include "users/directory/overrides.h"
#include "users/directory/rename.h"

#include "base/clock.h"
#include "base/log.h"
#include "users/directory/addresses/target_index.h"
#include "users/directory/addresses/targets.h"
#include "mail/store/folders/acl.h"
#include "mail/store/account/address.h"
#include "users/directory/tenants/tenants.h"

#define PAGE 200

struct renaming {
	struct accounts *accounts;
	struct slice from, to;
	struct user user; /* the old record */
	struct account_id account;
	struct quota_limits quota; /* supplies the limits that the user has not set */
	bool keeps_alias;
	bool ignores_user; /* a user who has the new address is no obstacle */
};

static struct error *leads_only_to(struct op *op, struct accounts *accounts, struct slice alias,
	struct slice target, bool *ret_found, bool *ret_leads)
{
	struct slice *targets;
	size_t count = 0;
	TRY(alias_find(op, accounts, alias, &targets, &count, ret_found));
	*ret_leads = *ret_found && count == 1 && slice_equal(targets[0], target);
	return NULL;
}

static struct error *check(struct op *op, struct renaming *r)
{
	struct domain domain;
	struct user other;
	bool is_alias, is_own;
	if (slice_equal(r->from, r->to))
		return op_fail(op, ERR_INVALID, "the new address is the old one");
	TRY(user_read(op, r->accounts, r->from, &r->user));
	if (r->user.state == RECORD_DELETED || r->user.state == USER_LEAVING)
		return op_fail(op, ERR_NOT_FOUND, "no user " SLICE_FMT, SLICE_ARG(r->from));
	if (r->user.move_state != LIVES_HERE)
		return op_fail(
			op, ERR_INVALID, "the user's move from the old server is not finished");
	/* A replaced account that is not yet removed would stay in the old domain, where a legal
	 * hold on the new domain would not cover it. */
	if (!uuid_is_nil(r->user.former_account))
		return op_fail(
			op, ERR_INVALID, "the user's delete-data is not finished; repeat it");
	r->account.uuid = r->user.account_id;
	TRY(domain_must_take_names(op, r->accounts, domain_of(r->to), &domain));
	TRY(user_read(op, r->accounts, r->to, &other));
	if (other.state != RECORD_DELETED && !uuid_equal(other.account_id, r->account.uuid) &&
		!r->ignores_user)
		return op_fail(op, ERR_EXISTS, "a user with the new address already exists");
	TRY(leads_only_to(op, r->accounts, r->to, r->from, &is_alias, &is_own));
	if (is_alias && !is_own)
		return op_fail(op, ERR_EXISTS, "the new address is an alias of others");
	return NULL;
}

static struct error *change(struct op *op, struct renaming *r, const struct table *table,
	struct slice name,
	struct error *(*edit)(struct op *op, void *row, bool found, void *context))
{
	union {
		uint32_t revision; /* the first member of both records */
		struct user user;
		struct alias alias;
	} row;
	TRY(record_change(op, r->accounts,
		&(struct record_change){.table = table,
			.name = name,
			.row = &row,
			.revision = &row.revision,
			.change = edit,
			.context = r}));
	recent_forget(&r->accounts->recipients);
	recent_forget(&r->accounts->quotas);
	return NULL;
}

static struct error *lead_to_new(struct op *op, void *row, bool found, void *context)
{
	const struct renaming *r = context;
	struct alias *alias = row;
	struct buf targets = buf_in(&op->arena);
	buf_varint(&targets, 1);
	buf_slice(&targets, r->to);
	alias->state = RECORD_LIVE;
	alias->targets = buf_as_slice(&targets);
	return NULL;
}

static struct error *copy_user(struct op *op, void *row, bool found, void *context)
{
	const struct renaming *r = context;
	struct user *user = row;
	const struct user before = *user;
	if (found && user->state != RECORD_DELETED)
		return uuid_equal(user->account_id, r->account.uuid)
			       ? NULL
			       : op_fail(op, ERR_EXISTS,
					 "a user with the new address already exists");
	*user = r->user;
	user_succeed(user, &before);
	user->quota_bytes = user->quota_bytes ? user->quota_bytes : r->quota.bytes;
	user->quota_count = user->quota_count ? user->quota_count : r->quota.count;
	user->may_forward = false;
	user->renamed_from = r->from;
	user->renamed_us = clock_realtime_us();
	return NULL;
}

static struct error *forget_old_address(struct op *op, void *row, bool found, void *context)
{
	((struct user *)row)->renamed_from = SLICE_NONE;
	return NULL;
}

static struct error *retire_user(struct op *op, void *row, bool found, void *context)
{
	const struct renaming *r = context;
	struct user *user = row;
	if (!uuid_equal(user->account_id, r->account.uuid))
		return NULL;
	user_retire(user);
	user->was_renamed = r->keeps_alias;
	return NULL;
}

static struct error *unless_missing(struct error *err)
{
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* A spelling of the old address in a domain alias counts too, because it would otherwise lead to
 * that address's next owner. */
static struct error *is_old_address(
	struct op *op, const struct renaming *r, struct slice target, bool *ret_is)
{
	if (slice_starts_with(target, slice_range(r->from, 0, slice_find_char(r->from, '@') + 1)))
		TRY(address_follow_spelling(op, r->accounts, target, &target));
	*ret_is = slice_equal(target, r->from);
	return NULL;
}

/* Replaces the old address in the alias's targets, and adds the replaced targets to `replaced`. */
static struct error *replace_targets(struct op *op, const struct renaming *r,
	struct alias_info *alias, struct name_list *replaced)
{
	for (size_t i = 0; i < alias->target_count; i++) {
		bool is_old;
		TRY(is_old_address(op, r, alias->targets[i], &is_old));
		if (is_old)
			name_list_add(op, replaced, alias->targets[i]);
		alias->targets[i] = is_old ? r->to : target_text(alias->targets[i]);
	}
	return NULL;
}

static struct error *copy_forward(struct op *op, const struct renaming *r)
{
	struct alias_info forward;
	struct error *err = forward_get(op, r->accounts, r->from, &forward);
	if (err)
		return unless_missing(err);
	TRY(replace_targets(op, r, &forward, &(struct name_list){0}));
	return forward_set(op, r->accounts, r->to, forward.targets, forward.target_count);
}

static struct error *update_alias(struct op *op, const struct renaming *r, struct alias_info *alias)
{
	struct slice forwarder = slice_from(alias->address, FORWARD_PREFIX.len);
	struct name_list replaced = {0};
	TRY(replace_targets(op, r, alias, &replaced));
	if (!replaced.count)
		return NULL;
	if (!slice_starts_with(alias->address, FORWARD_PREFIX)) {
		TRY(alias_add_member(op, r->accounts, alias->address, r->to));
		for (size_t i = 0; i < replaced.count; i++)
			TRY(unless_missing(alias_remove_member(
				op, r->accounts, alias->address, replaced.items[i])));
		return NULL;
	}
	struct alias_info current;
	struct error *err = forward_get(op, r->accounts, forwarder, &current);
	if (err || slice_equal(forwarder, r->from))
		return unless_missing(err);
	return forward_set(op, r->accounts, forwarder, alias->targets, alias->target_count);
}

static struct error *update_patterns(struct op *op, struct accounts *accounts, struct slice domain,
	void *context, bool *ret_taken)
{
	const struct renaming *r = context;
	struct domain_rewriting list = {0};
	struct error *err = domain_get_rewriting(op, accounts, domain, &list);
	for (size_t i = 0; !err && i < list.pattern_count; i++) {
		bool is_old;
		TRY(is_old_address(op, r, list.patterns[i].target, &is_old));
		if (is_old)
			err = domain_set_pattern(op, accounts, domain,
				(struct address_pattern){list.patterns[i].expression, r->to});
	}
	return unless_missing(err);
}

/* Until the index of targets is complete, this reads all of the tenant's aliases. */
static struct error *update_targets(struct op *op, struct renaming *r)
{
	struct list_part part = {.limit = PAGE};
	bool has_index;
	TRY(tenant_confine(op, r->accounts, r->from, &part));
	TRY(target_index_is_complete(op, r->accounts, &has_index));
	struct list_part domains = part;
	do {
		struct alias_info *aliases;
		size_t count;
		TRY(has_index ? target_index_find(op, r->accounts, r->from, &aliases, &count)
			      : alias_list_stored(op, r->accounts, &part, &aliases, &count));
		for (size_t i = 0; i < count; i++)
			TRY(update_alias(op, r, &aliases[i]));
		part.after = part.last;
	} while (part.has_more);
	return directory_each(op, r->accounts, DIRECTORY_DOMAIN, &domains, update_patterns, r);
}

/* ACL entries refer to the account by its id, so only the name that they display is changed. */
static struct error *update_acls_of(
	struct op *op, const struct renaming *r, struct account_id owner)
{
	struct mailbox_list list;
	TRY(mailbox_list(op, r->accounts->store, owner, &list));
	for (size_t i = 0; i < list.count; i++) {
		struct acl acl;
		TRY(acl_read(op, list.items[i].acl, &acl));
		for (size_t k = 0; k < acl.count; k++) {
			struct acl_change change = {
				.by = owner, .mailbox = list.items[i].id, .entry = acl.entries[k]};
			change.entry.name = r->to;
			if (ID_EQUAL(change.entry.account, r->account))
				TRY(mailbox_change_acl(op, r->accounts->store, owner, &change));
		}
	}
	return NULL;
}

static struct error *update_acls(struct op *op, const struct renaming *r)
{
	struct account_id *owners;
	size_t count;
	TRY(mailbox_sharers(op, r->accounts->store, (struct acl_user){.account = r->account}, false,
		&owners, &count));
	for (size_t i = 0; i < count; i++)
		TRY(unless_missing(update_acls_of(op, r, owners[i])));
	return NULL;
}

static struct error *take_steps(struct op *op, struct renaming *r)
{
	struct accounts *accounts = r->accounts;
	TRY(directory_list_name(op, accounts, DIRECTORY_ALIAS, r->from, (struct account_id){0}));
	TRY(change(op, r, &alias_table, r->from, lead_to_new));
	TRY(directory_list_name(op, accounts, DIRECTORY_USER, r->to, r->account));
	TRY(change(op, r, &user_table, r->to, copy_user));
	TRY(unless_missing(alias_delete(op, accounts, r->to)));
	TRY(copy_forward(op, r));
	TRY(mail_store_set_address(op, accounts->store, r->account, r->to));
	TRY(update_targets(op, r));
	TRY(update_acls(op, r));
	TRY(unless_missing(forward_delete(op, accounts, r->from)));
	if (!r->keeps_alias)
		TRY(unless_missing(alias_delete(op, accounts, r->from)));
	if (accounts->on_rename)
		TRY(accounts->on_rename(op, accounts, r->account, r->from));

	const uint64_t before_us = clock_realtime_us();
	TRY(change(op, r, &user_table, r->from, retire_user));
	TRY(overrides_delete(op, accounts, r->from, &r->user));
	TRY(change(op, r, &user_table, r->to, forget_old_address));
	return directory_unlist_name(op, accounts, DIRECTORY_USER, r->from, before_us);
}

/* Empties *inout_other unless that name is a second user of the account. */
static struct error *verify_other_name(struct op *op, struct accounts *accounts, struct slice name,
	struct account_id account, struct slice *inout_other)
{
	struct user other = {.state = RECORD_DELETED};
	if (inout_other->len && !slice_equal(*inout_other, name))
		TRY(user_read(op, accounts, *inout_other, &other));
	if (other.state == RECORD_DELETED || !uuid_equal(other.account_id, account.uuid))
		*inout_other = SLICE_NONE;
	return NULL;
}

/* This function reads only the directory, so that access can be ended while the account is
 * unreadable. */
struct error *user_find_other_name(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_other)
{
	struct user user;
	struct slice *targets;
	size_t count = 0;
	bool found;
	TRY(user_read(op, accounts, name, &user));
	const struct account_id account = {user.account_id};
	*ret_other = user.renamed_from;
	TRY(verify_other_name(op, accounts, name, account, ret_other));
	if (ret_other->len)
		return NULL;

	TRY(alias_find(op, accounts, name, &targets, &count, &found));
	*ret_other = found && count == 1 ? targets[0] : SLICE_NONE;
	return verify_other_name(op, accounts, name, account, ret_other);
}

/* Like user_find_other_name(), but also finds the old name of a rename that began below feature
 * level 6, as long as the account still has that name. */
static struct error *find_other_name(struct op *op, struct accounts *accounts, struct slice name,
	struct account_id account, struct slice *ret_other)
{
	TRY(user_find_other_name(op, accounts, name, ret_other));
	if (ret_other->len)
		return NULL;
	TRY(unless_missing(account_address(op, accounts, account, ret_other)));
	return verify_other_name(op, accounts, name, account, ret_other);
}

static struct error *unfinished(struct op *op, struct slice other)
{
	return op_fail(op, ERR_INVALID,
		"a rename between this user and " SLICE_FMT " is unfinished; repeat it first",
		SLICE_ARG(other));
}

struct error *user_must_be_sole_name(
	struct op *op, struct accounts *accounts, struct slice address, struct account_id account)
{
	struct address parsed;
	struct slice other;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(find_other_name(op, accounts, parsed.text, account, &other));
	return other.len ? unfinished(op, other) : NULL;
}

/* An account that leaves a domain on legal hold gets a legal hold of its own. */
static struct error *keep_hold(struct op *op, const struct renaming *r)
{
	struct slice scopes[RETENTION_SCOPES];
	bool is_held = false;
	retention_scopes(&op->arena, r->account, r->from, scopes);
	if (!slice_equal(scopes[1], domain_of(r->to)))
		TRY(legal_hold_find(op, r->accounts->engine, &scopes[1], 1, &is_held));
	return is_held ? legal_hold_set(op, r->accounts->engine, scopes[0], true) : NULL;
}

static struct error *check_all(struct op *op, struct renaming *r)
{
	struct slice other;
	TRY(check(op, r));
	TRY(find_other_name(op, r->accounts, r->from, r->account, &other));
	return other.len && !slice_equal(other, r->to) ? unfinished(op, other) : NULL;
}

struct error *user_reserve_address(
	struct op *op, struct accounts *accounts, struct slice from, struct slice to)
{
	TRY(check_all(
		op, &(struct renaming){
			    .accounts = accounts, .from = from, .to = to, .ignores_user = true}));

	struct renaming back = {.accounts = accounts, .to = from};
	TRY(directory_list_name(op, accounts, DIRECTORY_ALIAS, to, (struct account_id){0}));
	return change(op, &back, &alias_table, to, lead_to_new);
}

static struct error *rename_user(struct op *op, struct accounts *accounts, struct slice from,
	struct slice to, struct quota_limits quota, bool keeps_alias)
{
	struct renaming r = {.accounts = accounts,
		.from = from,
		.to = to,
		.quota = quota,
		.keeps_alias = keeps_alias};
	TRY(check_all(op, &r));
	TRY(keep_hold(op, &r));
	TRY(alias_remove_if_emptied(op, accounts, r.to));
	struct error *err = take_steps(op, &r);
	if (err)
		return op_fail(op, ERR_UNCERTAIN, "repeat the request to finish the rename: %s",
			error_chain(&op->arena, err));
	log_info(op, "user-renamed", FIELD_SLICE("from", from), FIELD_SLICE("to", to),
		FIELD_ID("account", op, r.account.uuid));
	return NULL;
}

void accounts_on_rename(struct accounts *accounts, rename_listener listener)
{
	accounts->on_rename = listener;
}

struct error *user_rename(struct op *op, struct accounts *accounts, struct slice from,
	struct slice to, struct quota_limits quota)
{
	return rename_user(op, accounts, from, to, quota, true);
}

struct error *user_move(
	struct op *op, struct accounts *accounts, struct slice from, struct slice to)
{
	return rename_user(op, accounts, from, to, (struct quota_limits){0}, false);
}
