/* Stores aliases, and users' forwards, which are aliases under a prefixed name.
 *
 * An alias that loses its last target is "emptied": its row is marked as deleted, but its name
 * stays in the directory's listing. An emptied alias keeps its policy, its ACL entries and its
 * place in other aliases, which apply again when it gets new targets. A removed alias is not
 * listed, and keeps none of these. The policy of an LDAP group is stored like that of an emptied
 * alias. */

#include "base/clock.h"
#include "mail/store/account/setting_note.h"
#include "storage/schema/feature_level.h"
#include "users/directory/addresses/inbound_route.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/ldap/ldap_search.h"

struct error *alias_decode_targets(
	struct op *op, struct slice bytes, struct slice **ret_targets, size_t *ret_count)
{
	struct reader reader = reader_of(bytes);
	uint64_t count = reader_varint(&reader);
	if (count > ALIAS_TARGETS_MAX)
		reader.failed = true;
	*ret_targets = ARENA_ARRAY(&op->arena, struct slice, reader.failed ? 1 : count + 1);
	*ret_count = 0;
	for (uint64_t i = 0; i < count && !reader.failed; i++)
		(*ret_targets)[(*ret_count)++] = reader_slice(&reader);
	if (!reader_is_complete(&reader))
		return op_fail(op, ERR_CORRUPT, "the targets of an alias cannot be read");
	return NULL;
}

static enum group_writers writers_of(const struct alias *alias)
{
	return (enum group_writers)MIN_OF(alias->writers, WRITERS_MEMBERS);
}

static struct error *describe(
	struct op *op, const struct alias *alias, struct alias_info *ret_alias)
{
	ret_alias->revision = alias->revision;
	ret_alias->is_group = alias->is_group;
	ret_alias->writers = writers_of(alias);
	ret_alias->forbids_send_as = alias->forbids_send_as;
	return alias_decode_targets(
		op, alias->targets, &ret_alias->targets, &ret_alias->target_count);
}

struct error *alias_read(struct op *op, struct accounts *accounts, struct slice name,
	struct alias_info *ret_alias, bool *ret_found)
{
	struct alias alias;
	struct slice encoded;
	TRY(record_read(op, accounts, &alias_table, name, &alias, &encoded, ret_found));
	*ret_found = *ret_found && alias.state == RECORD_LIVE;
	ret_alias->writers = writers_of(&alias);
	return *ret_found ? describe(op, &alias, ret_alias) : NULL;
}

struct error *alias_find(struct op *op, struct accounts *accounts, struct slice name,
	struct slice **ret_targets, size_t *ret_count, bool *ret_found)
{
	struct alias_info alias = {0};
	TRY(alias_read(op, accounts, name, &alias, ret_found));
	if (*ret_found) {
		*ret_targets = alias.targets;
		*ret_count = alias.target_count;
	}
	return NULL;
}

struct alias_edit {
	struct slice *targets; /* in their stored form */
	size_t count;
	bool adds; /* the targets are added to the present targets */
	bool makes_group;
	bool is_successor;        /* the address has been a user's or a removed alias's */
	const uint32_t *revision; /* the revision that the alias must still have; NULL: any */
};

static struct error *put_alias(struct op *op, void *row, bool found, void *context)
{
	const struct alias_edit *edit = context;
	struct alias *alias = row;
	struct slice *present = NULL;
	size_t count = 0;
	bool is_live = found && alias->state == RECORD_LIVE;
	if (edit->revision && (!is_live || alias->revision != *edit->revision))
		return op_fail(op, ERR_EXISTS, "the alias has changed since it was read");
	alias->is_group = edit->makes_group || (is_live ? alias->is_group : edit->count > 1);
	const bool has_all_users = targets_have_all_users(edit->targets, edit->count);
	if (is_live && (edit->adds || has_all_users))
		TRY(alias_decode_targets(op, alias->targets, &present, &count));
	/* A group that gains all users as a target is closed in the same write, so that an outside
	 * sender can never reach all users. */
	if (has_all_users && !targets_have_all_users(present, count)) {
		alias->writers =
			alias->writers == WRITERS_ANYONE ? WRITERS_MEMBERS : alias->writers;
		alias->is_group = alias->forbids_send_as = true;
	}
	count = edit->adds ? count : 0;
	for (size_t i = 0; i < count; i++)
		if (slice_equal(present[i], edit->targets[0]))
			return NULL;
	size_t total = count + edit->count;
	if (total > ALIAS_TARGETS_MAX)
		return op_fail(
			op, ERR_INVALID, "an alias must have 1 to %d targets", ALIAS_TARGETS_MAX);
	struct buf out = buf_in(&op->arena);
	buf_varint(&out, total);
	for (size_t i = 0; i < total; i++) {
		struct slice target = i < count ? present[i] : edit->targets[i - count];
		if (total > 1 && slice_starts_with(target, ERROR_PREFIX))
			return op_fail(op, ERR_INVALID, "an error must be the only target");
		buf_slice(&out, target);
	}
	if (!is_live && edit->is_successor && features_allow(FEATURE_LEVEL_9))
		alias->successor_since_us = clock_realtime_us();
	alias->state = RECORD_LIVE;
	alias->targets = buf_as_slice(&out);
	return NULL;
}

static struct error *encode_all_users(
	struct op *op, struct slice alias, struct slice text, struct slice *ret_stored)
{
	struct slice domain;
	TRY(domain_normalise(op, slice_from(text, ALL_USERS_PREFIX.len), &domain));
	*ret_stored = join_texts(op, ALL_USERS_PREFIX, domain);
	return slice_equal(domain, domain_of(alias))
		       ? NULL
		       : op_fail(op, ERR_INVALID,
				 "a group can have all users only of its own domain");
}

/* Stores the targets of `address`, as an alias or as its user's forward. */
static struct error *store_targets(struct op *op, struct accounts *accounts, struct slice address,
	const struct slice *targets, struct alias_edit edit, bool is_forward)
{
	if (!edit.count || edit.count > ALIAS_TARGETS_MAX)
		return op_fail(
			op, ERR_INVALID, "an alias must have 1 to %d targets", ALIAS_TARGETS_MAX);
	edit.targets = ARENA_ARRAY(&op->arena, struct slice, edit.count);
	struct slice *onward = ARENA_ARRAY(&op->arena, struct slice, edit.count);
	struct loop_check check = {.name = address, .targets = onward};
	const size_t given = edit.count;
	edit.count = 0;
	for (size_t i = 0, first; i < given; i++) {
		struct slice target;
		const bool is_all_users =
			!is_forward && slice_starts_with(targets[i], ALL_USERS_PREFIX);
		if (is_all_users && !features_allow(FEATURE_LEVEL_9))
			return op_fail(op, ERR_INVALID,
				"a group of all users requires feature level 9; upgrade all nodes");
		TRY(is_all_users ? encode_all_users(op, address, targets[i], &target)
				 : target_encode(op, accounts, targets[i], &target));
		for (first = 0; first < edit.count && !slice_equal(edit.targets[first], target);)
			first++;
		if (first < edit.count)
			continue;
		edit.targets[edit.count++] = target;
		if (!is_all_users && (!is_forward || !slice_equal(target, address)))
			onward[check.count++] = target;
	}
	TRY(resolve_check_loop(op, accounts, &check));
	struct alias row;
	struct record_change change = {.table = &alias_table,
		.name = is_forward ? join_texts(op, FORWARD_PREFIX, address) : address,
		.row = &row,
		.revision = &row.revision,
		.change = put_alias,
		.context = &edit};
	/* List the name first: a surplus name is skipped, but a missing one would hide the
	 * alias. */
	TRY(directory_list_name(
		op, accounts, DIRECTORY_ALIAS, change.name, (struct account_id){0}));
	TRY(record_change(op, accounts, &change));
	recent_forget(&accounts->groups);
	struct error *err =
		is_forward ? NULL
			   : groups_index_targets(op, accounts, address, edit.targets, edit.count);
	if (err)
		return op_fail(op, ERR_UNCERTAIN,
			"the alias was changed, but its members may lack its ACL rights; repeat "
			"the "
			"request: %s",
			error_chain(&op->arena, err));
	return NULL;
}

struct error *alias_find_state(
	struct op *op, struct accounts *accounts, struct slice name, enum alias_state *ret_state)
{
	struct alias alias;
	bool found, is_listed;
	TRY(record_read(op, accounts, &alias_table, name, &alias, &(struct slice){0}, &found));
	*ret_state = found ? ALIAS_LIVE : ALIAS_NEVER_SET;
	if (!found || alias.state == RECORD_LIVE)
		return NULL;
	TRY(directory_has_name(op, accounts, DIRECTORY_ALIAS, name, &is_listed));
	*ret_state = is_listed ? ALIAS_EMPTIED : ALIAS_REMOVED;
	return NULL;
}

/* Finds out whether a new alias follows a removed alias. Release 0.9.0 left the ACL entries of a
 * removed alias in place, so they are removed here. */
static struct error *note_predecessor(
	struct op *op, struct accounts *accounts, struct slice name, struct alias_edit *edit)
{
	enum alias_state state;
	TRY(alias_find_state(op, accounts, name, &state));
	if (state == ALIAS_EMPTIED || state == ALIAS_REMOVED)
		edit->is_successor = state == ALIAS_REMOVED;
	return state == ALIAS_REMOVED ? groups_end_shares(op, accounts, name) : NULL;
}

static struct error *change_alias(struct op *op, struct accounts *accounts, struct slice address,
	const struct slice *targets, struct alias_edit edit)
{
	struct address parsed;
	struct domain domain;
	struct user user;
	struct slice encoded;
	bool found;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(domain_must_take_names(op, accounts, parsed.domain, &domain));
	TRY(record_read(op, accounts, &user_table, parsed.text, &user, &encoded, &found));
	if (found && user.state != RECORD_DELETED)
		return op_fail(op, ERR_EXISTS, "a user with this address already exists");
	if (slice_starts_with(parsed.text, SLICE("*@")) &&
		inbound_route_of(op, accounts, parsed.text).len)
		return op_fail(op, ERR_INVALID, "a catch-all would take the inner server's mail");
	edit.is_successor = found;
	TRY(note_predecessor(op, accounts, parsed.text, &edit));
	TRY(store_targets(op, accounts, parsed.text, targets, edit, false));
	/* The domain may have been removed meanwhile; see the same check in user_add. */
	struct error *err = domain_must_take_names(op, accounts, parsed.domain, &domain);
	if (!err || err->kind != ERR_NOT_FOUND)
		return NULL;
	TRY(alias_delete(op, accounts, parsed.text));
	return err;
}

struct error *alias_set(struct op *op, struct accounts *accounts, struct slice address,
	const struct slice *targets, size_t target_count)
{
	return change_alias(
		op, accounts, address, targets, (struct alias_edit){.count = target_count});
}

struct error *alias_set_if_unchanged(struct op *op, struct accounts *accounts, struct slice address,
	const struct slice *targets, size_t target_count, uint32_t revision)
{
	return change_alias(op, accounts, address, targets,
		(struct alias_edit){.count = target_count, .revision = &revision});
}

struct error *alias_add_member(
	struct op *op, struct accounts *accounts, struct slice address, struct slice target)
{
	return change_alias(
		op, accounts, address, &target, (struct alias_edit){.count = 1, .adds = true});
}

struct error *alias_add_group_member(
	struct op *op, struct accounts *accounts, struct slice address, struct slice target)
{
	return change_alias(op, accounts, address, &target,
		(struct alias_edit){.count = 1, .adds = true, .makes_group = true});
}

/* ERR_NOT_FOUND unless the name is an alias or an LDAP group. */
static struct error *find_group(struct op *op, struct accounts *accounts, struct slice name,
	struct alias_info *ret_group, bool *ret_is_in_ldap)
{
	bool found;
	*ret_is_in_ldap = false;
	TRY(alias_read(op, accounts, name, ret_group, &found));
	if (!found && ldap_base_of(accounts, domain_of(name)))
		TRY(ldap_group_members(op, accounts, name, &(struct name_list){0}, ret_is_in_ldap));
	if (*ret_is_in_ldap)
		ret_group->forbids_send_as = true;
	return found || *ret_is_in_ldap
		       ? NULL
		       : op_fail(op, ERR_NOT_FOUND, "no alias " SLICE_FMT, SLICE_ARG(name));
}

struct error *alias_get_policy(struct op *op, struct accounts *accounts, struct slice address,
	struct alias_info *ret_group)
{
	struct address parsed;
	TRY(address_normalise(op, accounts, address, &parsed));
	return find_group(op, accounts, parsed.text, ret_group, &(bool){false});
}

struct policy_edit {
	struct group_policy policy;
	bool is_in_ldap;
};

static struct error *put_policy(struct op *op, void *row, bool found, void *context)
{
	const struct policy_edit *edit = context;
	struct alias *alias = row;
	if (!edit->is_in_ldap && (!found || alias->state != RECORD_LIVE))
		return op_fail(op, ERR_NOT_FOUND, "no such alias");
	if (!found)
		alias->state = RECORD_DELETED;
	if (edit->policy.writers)
		alias->writers = (uint8_t)*edit->policy.writers;
	if (edit->policy.forbids_send_as && !edit->is_in_ldap)
		alias->forbids_send_as = *edit->policy.forbids_send_as;
	return NULL;
}

struct error *alias_set_policy(
	struct op *op, struct accounts *accounts, struct slice address, struct group_policy policy)
{
	struct policy_edit edit = {policy};
	struct address parsed;
	struct alias row;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(find_group(op, accounts, parsed.text, &(struct alias_info){0}, &edit.is_in_ldap));
	if (edit.is_in_ldap && policy.forbids_send_as && !*policy.forbids_send_as)
		return op_fail(op, ERR_INVALID, "nobody can send as an LDAP group");
	if (edit.is_in_ldap && !features_allow(FEATURE_LEVEL_9))
		return op_fail(op, ERR_INVALID,
			"a policy for an LDAP group requires feature level 9; upgrade all nodes");
	if (edit.is_in_ldap)
		TRY(directory_list_name(
			op, accounts, DIRECTORY_ALIAS, parsed.text, (struct account_id){0}));
	return record_change(op, accounts,
		&(struct record_change){
			&alias_table, parsed.text, &row, &row.revision, put_policy, &edit});
}

enum removal { REMOVE_TARGETS, REMOVE_ALL, REMOVE_EMPTIED };

static struct error *remove_alias(struct op *op, void *row, bool found, void *context)
{
	struct alias *alias = row;
	const enum removal *removal = context;
	if (!found || (alias->state == RECORD_LIVE) == (*removal == REMOVE_EMPTIED))
		return op_fail(op, ERR_NOT_FOUND, "no such alias");
	alias->state = RECORD_DELETED;
	if (*removal != REMOVE_TARGETS)
		alias->writers = alias->forbids_send_as = 0;
	alias->targets = SLICE("\0");
	return NULL;
}

static struct error *delete_name(
	struct op *op, struct accounts *accounts, struct slice name, enum removal removal)
{
	struct alias row;
	const uint64_t before_us = clock_realtime_us();
	TRY(record_change(op, accounts,
		&(struct record_change){
			&alias_table, name, &row, &row.revision, remove_alias, &removal}));
	recent_forget(&accounts->groups);
	return removal == REMOVE_TARGETS
		       ? NULL
		       : directory_unlist_name(op, accounts, DIRECTORY_ALIAS, name, before_us);
}

struct error *alias_end_emptied(struct op *op, struct accounts *accounts, struct slice name)
{
	struct alias alias;
	bool found;
	TRY(record_read(op, accounts, &alias_table, name, &alias, &(struct slice){0}, &found));
	if (!found || alias.state == RECORD_LIVE)
		return NULL;
	TRY(groups_end_shares(op, accounts, name));
	struct error *err = delete_name(op, accounts, name, REMOVE_EMPTIED);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

struct error *alias_delete(struct op *op, struct accounts *accounts, struct slice address)
{
	struct address parsed;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(groups_end_shares(op, accounts, parsed.text));
	struct error *err = delete_name(op, accounts, parsed.text, REMOVE_ALL);
	if (err && err->kind == ERR_NOT_FOUND)
		TRY(alias_end_emptied(op, accounts, parsed.text));
	return err;
}

struct error *alias_empty(struct op *op, struct accounts *accounts, struct slice address)
{
	struct address parsed;
	TRY(address_normalise(op, accounts, address, &parsed));
	return delete_name(op, accounts, parsed.text, REMOVE_TARGETS);
}

static struct error *without_target(struct op *op, void *row, bool found, void *context)
{
	struct alias *alias = row;
	const struct slice *unwanted = context;
	struct slice *targets;
	size_t count = 0;
	size_t kept = 0;
	if (found && alias->state == RECORD_LIVE)
		TRY(alias_decode_targets(op, alias->targets, &targets, &count));
	for (size_t i = 0; i < count; i++)
		if (!slice_equal_nocase(target_text(targets[i]), *unwanted))
			targets[kept++] = targets[i];
	if (kept == count)
		return op_fail(op, ERR_NOT_FOUND, "the alias does not have this target");
	struct buf out = buf_in(&op->arena);
	buf_varint(&out, kept);
	for (size_t i = 0; i < kept; i++)
		buf_slice(&out, targets[i]);
	alias->targets = buf_as_slice(&out);
	/* The policy stays, so that a group does not open when its only member is replaced. */
	alias->state = kept ? RECORD_LIVE : RECORD_DELETED;
	return NULL;
}

struct error *alias_remove_target(struct op *op, struct accounts *accounts, struct slice name,
	struct slice target, bool *ret_was_last)
{
	struct alias row;
	struct record_change change = {.table = &alias_table,
		.name = name,
		.row = &row,
		.revision = &row.revision,
		.change = without_target,
		.context = &target};
	const uint64_t before_us = clock_realtime_us();
	TRY(record_change(op, accounts, &change));
	recent_forget(&accounts->groups);
	*ret_was_last = row.state == RECORD_DELETED;
	return *ret_was_last && slice_starts_with(name, FORWARD_PREFIX)
		       ? directory_unlist_name(op, accounts, DIRECTORY_ALIAS, name, before_us)
		       : NULL;
}

struct error *alias_remove_member(
	struct op *op, struct accounts *accounts, struct slice address, struct slice target)
{
	struct address alias, member;
	bool was_last, is_ours;
	TRY(address_normalise(op, accounts, address, &alias));
	if (slice_starts_with(target, ALL_USERS_PREFIX)) {
		TRY(encode_all_users(op, alias.text, target, &target));
		return alias_remove_target(op, accounts, alias.text, target, &was_last);
	}
	TRY(address_normalise(op, accounts, target, &member));
	TRY(domain_is_ours(op, accounts, member.domain, &is_ours));
	struct slice local = slice_range(target, 0, slice_find_char(target, '@') + 1);
	return alias_remove_target(op, accounts, alias.text,
		is_ours ? member.text : join_texts(op, local, member.domain), &was_last);
}

static void show_targets(struct alias_info *alias)
{
	for (size_t i = 0; i < alias->target_count; i++)
		alias->targets[i] = target_text(alias->targets[i]);
}

static struct error *mark_user(struct op *op, void *row, bool found, void *context)
{
	struct user *user = row;
	if (!found || user->state == RECORD_DELETED || user->state == USER_LEAVING)
		return op_fail(op, ERR_NOT_FOUND, "no such user");
	user->may_forward = true;
	return NULL;
}

struct error *forward_set(struct op *op, struct accounts *accounts, struct slice user,
	const struct slice *targets, size_t count)
{
	struct user_info info;
	struct user row;
	TRY(user_get(op, accounts, user, &info));
	/* The user's record is marked last, so that a forward left by an earlier user of this
	 * address never applies. */
	TRY(store_targets(
		op, accounts, info.address, targets, (struct alias_edit){.count = count}, true));
	struct record_change change = {.table = &user_table,
		.name = info.address,
		.row = &row,
		.revision = &row.revision,
		.change = mark_user};
	struct error *err = record_change(op, accounts, &change);
	recent_forget(&accounts->recipients);
	if (err && err->kind == ERR_NOT_FOUND)
		TRY(forward_delete(op, accounts, info.address));
	TRY(err);
	struct buf list = buf_in(&op->arena);
	for (size_t i = 0; i < count; i++)
		buf_printf(&list, "%s" SLICE_FMT, i ? ", " : "", SLICE_ARG(targets[i]));
	account_note_setting(op, accounts->store, info.account, "set the forward to " SLICE_FMT,
		SLICE_ARG(buf_as_slice(&list)));
	return NULL;
}

struct error *forward_get(
	struct op *op, struct accounts *accounts, struct slice user, struct alias_info *ret_forward)
{
	struct address parsed;
	struct user row;
	struct slice encoded;
	bool found;
	TRY(address_normalise(op, accounts, user, &parsed));
	TRY(record_read(op, accounts, &user_table, parsed.text, &row, &encoded, &found));
	found = found && row.may_forward;
	if (found)
		TRY(alias_find(op, accounts, join_texts(op, FORWARD_PREFIX, parsed.text),
			&ret_forward->targets, &ret_forward->target_count, &found));
	if (!found)
		return op_fail(
			op, ERR_NOT_FOUND, "no forward for " SLICE_FMT, SLICE_ARG(parsed.text));
	ret_forward->address = parsed.text;
	ret_forward->is_group = ret_forward->forbids_send_as = false;
	ret_forward->writers = WRITERS_ANYONE;
	show_targets(ret_forward);
	return NULL;
}

struct error *forward_delete(struct op *op, struct accounts *accounts, struct slice user)
{
	struct address parsed;
	TRY(address_normalise(op, accounts, user, &parsed));
	struct user row;
	TRY(user_read(op, accounts, parsed.text, &row));
	struct error *err =
		delete_name(op, accounts, join_texts(op, FORWARD_PREFIX, parsed.text), REMOVE_ALL);
	if (!err && row.state != RECORD_DELETED)
		account_note_setting(op, accounts->store, (struct account_id){row.account_id},
			"removed the forward of " SLICE_FMT, SLICE_ARG(parsed.text));
	if (err && err->kind == ERR_NOT_FOUND)
		return op_fail(
			op, ERR_NOT_FOUND, "no forward for " SLICE_FMT, SLICE_ARG(parsed.text));
	return err;
}

struct error *alias_get(struct op *op, struct accounts *accounts, struct slice address,
	struct alias_info *ret_alias)
{
	struct address parsed;
	bool found;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(alias_read(op, accounts, parsed.text, ret_alias, &found));
	if (!found)
		return op_fail(op, ERR_NOT_FOUND, "no alias " SLICE_FMT, SLICE_ARG(parsed.text));
	ret_alias->address = parsed.text;
	show_targets(ret_alias);
	return NULL;
}

struct listed_aliases {
	struct alias_info *items;
	bool is_stored_form;
	size_t count;
};

static struct error *list_alias(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct listed_aliases *aliases = context;
	struct alias_info *info = &aliases->items[aliases->count];
	bool found;
	if (!aliases->is_stored_form && slice_starts_with(name, FORWARD_PREFIX))
		return NULL;
	struct error *err = alias_read(op, accounts, name, info, &found);
	if (engine_skip_damaged(op, &alias_table, err))
		return NULL;
	TRY(err);
	info->address = name;
	if (found && !aliases->is_stored_form)
		show_targets(info);
	aliases->count += found;
	*ret_taken = found;
	return NULL;
}

static struct error *list(struct op *op, struct accounts *accounts, struct list_part *part,
	bool is_stored_form, struct alias_info **ret_aliases, size_t *ret_count)
{
	struct listed_aliases aliases = {
		.items = ARENA_ARRAY(&op->arena, struct alias_info, part->limit + 1),
		.is_stored_form = is_stored_form};
	TRY(directory_each(op, accounts, DIRECTORY_ALIAS, part, list_alias, &aliases));
	*ret_aliases = aliases.items;
	*ret_count = aliases.count;
	return NULL;
}

struct error *alias_list(struct op *op, struct accounts *accounts, struct list_part *part,
	struct alias_info **ret_aliases, size_t *ret_count)
{
	return list(op, accounts, part, false, ret_aliases, ret_count);
}

/* Reads the page's records with one request. */
static struct error *list_at_once(struct op *op, struct accounts *accounts, struct list_part *part,
	struct alias_info **ret_aliases, size_t *ret_count)
{
	struct slice *names;
	size_t count;
	TRY(directory_names(op, accounts, DIRECTORY_ALIAS, part, &names, &count));
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count + 1);
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){&alias_table, names[i]};
	if (count)
		TRY(engine_get_many(accounts->engine, op, reads, count, READ_NORMAL));

	*ret_aliases = ARENA_ARRAY(&op->arena, struct alias_info, count + 1);
	*ret_count = 0;
	for (size_t i = 0; i < count; i++) {
		struct alias alias = {.state = RECORD_DELETED};
		if (reads[i].found)
			TRY(row_decode(op, &alias_row, reads[i].row.value, &alias));
		if (alias.state != RECORD_LIVE)
			continue;
		struct alias_info *info = &(*ret_aliases)[(*ret_count)++];
		info->address = names[i];
		TRY(describe(op, &alias, info));
	}
	return NULL;
}

struct error *alias_list_stored(struct op *op, struct accounts *accounts, struct list_part *part,
	struct alias_info **ret_aliases, size_t *ret_count)
{
	struct error *err = list_at_once(op, accounts, part, ret_aliases, ret_count);
	/* The fallback reads the records one by one, and so can skip a damaged record. */
	return err && err->kind == ERR_CORRUPT
		       ? list(op, accounts, part, true, ret_aliases, ret_count)
		       : err;
}

static struct error *list_forward(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct listed_aliases *forwards = context;
	if (!slice_starts_with(name, FORWARD_PREFIX))
		return NULL;
	struct error *err = forward_get(op, accounts, slice_from(name, FORWARD_PREFIX.len),
		&forwards->items[forwards->count]);
	if (err && (err->kind == ERR_NOT_FOUND || engine_skip_damaged(op, &alias_table, err)))
		return NULL;
	TRY(err);
	forwards->count++;
	*ret_taken = true;
	return NULL;
}

struct error *forward_list(struct op *op, struct accounts *accounts, struct list_part *part,
	struct alias_info **ret_forwards, size_t *ret_count)
{
	struct listed_aliases forwards = {
		.items = ARENA_ARRAY(&op->arena, struct alias_info, part->limit + 1)};
	TRY(directory_each(op, accounts, DIRECTORY_ALIAS, part, list_forward, &forwards));
	*ret_forwards = forwards.items;
	*ret_count = forwards.count;
	return NULL;
}
