/* Resolves a recipient through users, forwards, aliases, LDAP, patterns and domain aliases. A walk
 * keeps a list of names and follows each name once, so a stored loop ends. Following a name adds
 * further names or delivery targets. The walk's purpose selects the rules that apply, so the same
 * code also decides who may send as an address, explains a resolution and checks a change for
 * loops. */

#include "users/directory/ldap/ldap_search.h"
#include "users/directory/addresses/leavers.h"
#include "users/directory/addresses/own_address.h"
#include "users/directory/addresses/srs.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/unknown.h"
#include "users/directory/tenants/tenants.h"

#define USERS_PAGE 500
#define RESOLVED_MAX 10000 /* the number in the text of GROUP_TOO_LARGE */

enum purpose { FOR_MAIL, FOR_SENDER, FOR_EXPLAINING, FOR_LOOPS };

/* How the walk reached a name. */
struct arrival {
	struct slice via, exit;      /* as in struct delivery_target */
	bool must_exist;             /* another tenant named it, so its absence is reported */
	struct account_id forwarder; /* the user whose forward names it, or nil */
	bool is_target;              /* a rule led to the name; the sender did not give it */
	uint64_t last_acquired_us;   /* as in struct delivery_target */
};

struct walk {
	struct op *op;
	struct accounts *accounts;
	enum purpose purpose;
	struct slice domain_name; /* of the recipient */
	struct domain domain;
	struct slice rules_name; /* the domain whose whole row was read last */
	struct domain rules;
	const struct loop_check *check;
	bool has_looped;
	bool counts_disabled; /* FOR_SENDER includes disabled users */
	bool is_for_send_as;  /* FOR_SENDER stops at groups that forbid send-as */
	bool is_for_members;  /* FOR_SENDER enters LDAP groups too */
	struct writer writer;
	struct absent_names absent;
	/* A probe ends at the first mailbox or other server, and follows only leavers' forwards. */
	bool is_probe, has_reached_anybody;

	struct hash_map seen;          /* each name is followed once, so a stored loop ends */
	struct account_id forwarder;   /* the user whose forward is being followed, or nil */
	struct account_id *forwarders; /* all users whose forwards were followed */
	size_t forwarder_count;
	struct slice *names;
	struct arrival *arrivals; /* parallel to `names` */
	size_t name_count;
	struct arrival at; /* how the walk reached the name that is being followed */
	bool has_dead_end; /* a name leads to no user or alias of this server */
	struct delivery_target *targets;
	size_t count;
	struct resolve_step *steps;
	size_t step_count;
};

static void add_step(struct walk *walk, struct slice address, const char *rule, struct slice result)
{
	if (walk->purpose != FOR_EXPLAINING)
		return;
	*ARENA_PUSH(&walk->op->arena, walk->steps, walk->step_count) =
		(struct resolve_step){address, rule, result};
}

static void add_target(struct walk *walk, struct delivery_target target)
{
	target.via = walk->at.via;
	target.exit = walk->at.exit;
	target.last_acquired_us = walk->at.last_acquired_us;
	walk->has_reached_anybody |= target.kind != TARGET_ERROR;
	*ARENA_PUSH(&walk->op->arena, walk->targets, walk->count) = target;
}

static struct error *add_name(struct walk *walk, struct slice name, struct arrival arrival)
{
	/* An outside target is kept once for each user who forwards to it, because a refused
	 * message stays with that user. */
	arrival.forwarder = walk->forwarder;
	arrival.is_target = walk->name_count || walk->is_probe;
	const struct slice key = slice_starts_with(name, OUTSIDE_PREFIX)
					 ? join_texts(walk->op, name, ID_SLICE(arrival.forwarder))
					 : name;
	if (hash_map_find(&walk->seen, key))
		return NULL;
	/* The walk fails, because delivery to only some of the targets would be reported to the
	 * sender as delivery to all. */
	if (walk->name_count == RESOLVED_MAX)
		return op_fail(walk->op, ERR_UNAVAILABLE, GROUP_TOO_LARGE);
	hash_map_put(&walk->seen, key, walk);
	walk->names =
		arena_make_room(&walk->op->arena, walk->names, walk->name_count, sizeof(name));
	walk->arrivals = arena_make_room(
		&walk->op->arena, walk->arrivals, walk->name_count, sizeof(arrival));
	walk->arrivals[walk->name_count] = arrival;
	walk->names[walk->name_count++] = name;
	return NULL;
}

/* Sets *ret_leaves if a stored target is outside the server or the tenant of `from`. This is
 * decided for each message, because domains are added, removed and transferred after a target is
 * stored. A target that is now on another server gets OUTSIDE_PREFIX. */
static struct error *classify(
	struct walk *walk, struct slice from, struct slice *inout_to, bool *ret_leaves)
{
	struct slice tenant;
	struct domain domain;
	*ret_leaves = slice_starts_with(*inout_to, OUTSIDE_PREFIX);
	if (*ret_leaves || slice_starts_with(*inout_to, ERROR_PREFIX) ||
		slice_equal(domain_of_name(from), domain_of(*inout_to)))
		return NULL;

	TRY(tenant_of(walk->op, walk->accounts, from, &tenant));
	TRY(domain_read_cached(walk->op, walk->accounts, domain_of(*inout_to), &domain));
	const bool is_elsewhere = domain.is_elsewhere && sending_is_enabled;
	*ret_leaves = is_elsewhere || !slice_equal(tenant, domain.tenant);
	if (*ret_leaves && (is_elsewhere || domain.state != RECORD_LIVE))
		*inout_to = join_texts(walk->op, OUTSIDE_PREFIX, *inout_to);
	return NULL;
}

/* An outside target whose domain is hosted here by now becomes a local name. */
static struct error *find_local_name(struct walk *walk, struct slice *inout_target)
{
	struct address parsed;
	struct domain domain;
	const struct slice address = target_text(*inout_target);
	/* An address that cannot be parsed, such as a long SRS address, is not local. */
	if (address.len == inout_target->len ||
		address_normalise(walk->op, walk->accounts, address, &parsed))
		return NULL;
	TRY(domain_read_cached(walk->op, walk->accounts, parsed.domain, &domain));
	if (domain.state != RECORD_LIVE || (domain.is_elsewhere && sending_is_enabled))
		return NULL;
	add_step(walk, address, "local domain", parsed.text);
	*inout_target = parsed.text;
	return NULL;
}

/* Follows `rule` from a name to a stored target. */
static struct error *lead(struct walk *walk, struct slice from, const char *rule, struct slice to)
{
	if (slice_starts_with(to, ERROR_PREFIX)) {
		struct slice reply = slice_from(to, ERROR_PREFIX.len);
		add_step(walk, from, "error", reply);
		add_target(walk, (struct delivery_target){
					 .kind = TARGET_ERROR, .address = from, .reply = reply});
		return NULL;
	}
	add_step(walk, from, rule, target_text(to));
	bool leaves;
	TRY(find_local_name(walk, &to));
	walk->has_looped |= walk->check && slice_equal(to, walk->check->name);
	TRY(classify(walk, from, &to, &leaves));
	/* Being the target of another tenant's alias gives no right to send as that alias. */
	if (leaves && walk->purpose == FOR_SENDER && !slice_starts_with(to, OUTSIDE_PREFIX))
		to = join_texts(walk->op, OUTSIDE_PREFIX, to);
	if (!leaves)
		return add_name(walk, to, walk->at);

	struct domain entered = {0};
	if (!slice_starts_with(to, OUTSIDE_PREFIX))
		TRY(domain_read_cached(walk->op, walk->accounts, domain_of(to), &entered));
	return add_name(walk, to,
		(struct arrival){.via = from,
			.exit = walk->at.exit.len ? walk->at.exit : to,
			.must_exist = true,
			.last_acquired_us =
				MAX_OF(walk->at.last_acquired_us, domain_acquired_us(&entered))});
}

static struct error *follow_outside(struct walk *walk, struct slice name)
{
	struct slice address = target_text(name);
	struct op *op = walk->op;
	if (!sending_is_enabled && walk->purpose == FOR_MAIL)
		return op_fail(op, ERR_UNAVAILABLE,
			"the address is forwarded to another server, but outbound.enabled is off");
	add_step(walk, address, "outside",
		sending_is_enabled ? SLICE("") : SLICE("deferred: outbound.enabled is off"));
	add_target(walk, (struct delivery_target){walk->at.forwarder, address, TARGET_OUTSIDE});
	return NULL;
}

/* Takes the leavers out of the targets of `from`, so that mail to `from` does not follow a leaver's
 * mail. With `follows_all`, the targets stay if all of them are leavers, because `from` is then
 * only another name for those leavers. */
static struct error *skip_leavers(struct walk *walk, struct slice from, bool follows_all,
	struct slice *targets, size_t *inout_count)
{
	struct name_list staying = {0}, gone = {0};
	if (follows_all && *inout_count < 2)
		return NULL;
	for (size_t i = 0; i < *inout_count; i++) {
		bool has_left = false, leaves;
		struct slice target = targets[i];
		TRY(classify(walk, from, &target, &leaves));
		if (!leaves && !slice_equal(target, from))
			TRY(address_names_leaver(walk->op, walk->accounts, targets[i], &has_left));
		name_list_add(walk->op, has_left ? &gone : &staying, targets[i]);
	}
	if (follows_all && !staying.count)
		return NULL;
	for (size_t i = 0; i < gone.count; i++)
		add_step(walk, from, "skipped leaver", gone.items[i]);
	for (size_t i = 0; i < staying.count; i++)
		targets[i] = staying.items[i];
	*inout_count = staying.count;
	return NULL;
}

static void end_nowhere(struct walk *walk, struct slice name, struct slice why)
{
	add_step(walk, name, "unknown", why);
	if (!walk->at.must_exist)
		return;
	walk->has_dead_end = true;
	add_target(walk, (struct delivery_target){.kind = TARGET_ERROR,
				 .address = name,
				 .reply = SLICE("550 5.1.1 Unknown recipient")});
}

static struct error *follow_all(struct walk *walk, size_t first);

static struct error *probe(struct walk *walk, struct slice from, struct slice to, bool *ret_reaches)
{
	struct walk probe = {.op = walk->op,
		.accounts = walk->accounts,
		.purpose = walk->purpose,
		.writer = walk->writer,
		.absent = walk->absent,
		.is_probe = true};
	struct error *err = lead(&probe, from, "probe", to);
	if (!err)
		err = follow_all(&probe, 0);
	hash_map_done(&probe.seen);
	*ret_reaches = probe.has_reached_anybody;
	walk->has_dead_end |= !*ret_reaches;
	return err;
}

/* Sets *ret_obstacle if this target of the user's forward cannot be used, so that the user gets the
 * mail instead. */
static struct error *find_obstacle(struct walk *walk, struct slice name, const struct user *user,
	struct slice target, const char **ret_obstacle)
{
	struct slice stored = target;
	bool leaves, reaches = true;
	*ret_obstacle = NULL;
	if (walk->purpose == FOR_LOOPS || slice_starts_with(target, ERROR_PREFIX))
		return NULL;
	TRY(classify(walk, name, &stored, &leaves));
	/* The target of a leaver's forward is not probed, because the fallback would be a copy in
	 * the leaver's mailbox, which nobody reads. */
	if (!slice_starts_with(stored, OUTSIDE_PREFIX) && !user->has_left)
		TRY(probe(walk, name, target, &reaches));
	if (leaves && user->state == USER_DISABLED)
		*ret_obstacle = "suspended forward";
	else if (!reaches)
		*ret_obstacle = "failed forward";
	return NULL;
}

static struct error *follow_user(struct walk *walk, struct slice name, const struct user *user)
{
	struct op *op = walk->op;
	struct accounts *accounts = walk->accounts;
	/* A disabled user still receives mail, but may not send. */
	if (user->state == USER_LEAVING ||
		(user->state == USER_DISABLED && walk->purpose == FOR_SENDER &&
			!walk->counts_disabled)) {
		end_nowhere(walk, name, SLICE("the user is being removed"));
		return NULL;
	}
	struct slice *targets = NULL;
	size_t count = 0;
	bool forwards = false;
	const struct account_id account = {.uuid = user->account_id};
	walk->at.must_exist = false;
	bool is_forward_skipped = user->may_forward && walk->is_probe && !user->has_left;
	if (user->may_forward && !is_forward_skipped && walk->writer.is_blocked)
		TRY(walk->writer.is_blocked(
			op, walk->writer.context, account, &is_forward_skipped));
	if (user->may_forward && !is_forward_skipped && walk->purpose != FOR_SENDER)
		TRY(alias_find(op, accounts, join_texts(op, FORWARD_PREFIX, name), &targets, &count,
			&forwards));
	/* If a leaver's successor has left too, the mail goes on to that successor's successor. */
	if (forwards)
		TRY(skip_leavers(walk, name, user->has_left, targets, &count));
	/* A forward that keeps a copy is no loop, because the mail has been delivered. So two users
	 * may forward copies to each other. */
	for (size_t i = 0; forwards && walk->purpose == FOR_LOOPS && i < count; i++)
		if (slice_equal(targets[i], name))
			return NULL;
	bool keeps_copy = !forwards || !count;
	walk->forwarder = account;
	for (size_t i = 0; forwards && i < count; i++) {
		const char *obstacle = NULL;
		const bool is_own = slice_equal(targets[i], name);
		if (!is_own)
			TRY(find_obstacle(walk, name, user, targets[i], &obstacle));
		keeps_copy |= is_own || obstacle;
		if (obstacle)
			add_step(walk, name, obstacle, target_text(targets[i]));
		else if (!is_own)
			TRY(lead(walk, name, "forward", targets[i]));
	}
	walk->forwarder = (struct account_id){0};
	if (forwards)
		*ARENA_PUSH(&op->arena, walk->forwarders, walk->forwarder_count) = account;
	if (!keeps_copy)
		return NULL;
	bool is_away = lives_on_old_server(user->move_state);
	add_step(walk, name, is_away ? "old server" : "user", SLICE(""));
	add_target(walk,
		(struct delivery_target){.account = account, .address = name, .is_away = is_away});
	bool may_cache = walk->purpose == FOR_MAIL
				 ? !forwards && !is_forward_skipped
				 : walk->purpose == FOR_SENDER && !user->may_forward;
	if (may_cache && !user->has_left && !is_away && !user_is_from_ldap(user))
		recent_keep(&accounts->recipients, name, &account);
	if (slice_equal(domain_of(name), walk->domain_name))
		quota_learn(accounts, user, &walk->domain);
	return NULL;
}

/* A domain that has been removed has no rules. */
static struct error *read_rules(struct walk *walk, struct slice name)
{
	if (slice_equal(name, walk->rules_name))
		return NULL;
	walk->rules_name = name;
	if (walk->check && slice_equal(name, walk->check->domain_name)) {
		walk->rules = *walk->check->domain;
		return NULL;
	}
	struct error *err = domain_must_exist(walk->op, walk->accounts, name, &walk->rules);
	if (err)
		walk->rules = (struct domain){0};
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static bool is_absent(const struct walk *walk, struct slice name)
{
	for (size_t i = 0; i < walk->absent.count; i++)
		if (slice_equal(walk->absent.names[i], name))
			return true;
	return false;
}

/* Follows a name that is neither a user nor an alias. */
static struct error *follow_unknown(struct walk *walk, struct slice name)
{
	struct op *op = walk->op;
	size_t at = slice_find_char(name, '@');
	struct slice local = slice_range(name, 0, at);
	struct slice target;
	if (slice_equal(local, SLICE("*"))) {
		end_nowhere(walk, name, SLICE(""));
		return NULL;
	}
	TRY(read_rules(walk, domain_of(name)));
	TRY(patterns_apply(op, walk->rules.patterns, local, &target));
	if (target.len)
		return walk->purpose == FOR_SENDER ? NULL : lead(walk, name, "pattern", target);
	/* In a domain alias with an inbound route, a name that the target domain lacks goes to the
	 * inner server. */
	const struct slice route = inbound_route_of(op, walk->accounts, name);
	bool is_aliased = walk->rules.alias_of.len;
	if (is_aliased)
		target = join_texts(op, slice_range(name, 0, at + 1), walk->rules.alias_of);
	if (is_aliased && route.len && !walk->is_probe && walk->purpose != FOR_SENDER &&
		walk->purpose != FOR_LOOPS)
		TRY(probe(walk, name, target, &is_aliased));
	if (is_aliased) {
		walk->has_reached_anybody |= route.len > 0;
		return lead(walk, name, "domain alias", target);
	}
	struct residence residence = {0};
	if (walk->rules.is_on_old_server && walk->purpose != FOR_SENDER && !is_absent(walk, name))
		TRY(residence_get(op, walk->accounts, name, &residence));
	if (residence.state == LIVES_AWAY && !residence.has_user) {
		add_step(walk, name, "old server", SLICE(""));
		add_target(walk, (struct delivery_target){.account = residence_placeholder(name),
					 .address = name,
					 .is_away = true});
		return NULL;
	}
	/* Strip a detail after a delimiter other than "+". Such delimiters also occur in names, so
	 * the whole name was tried first. With an inbound route nothing is stripped, because the
	 * inner server may have the whole name. */
	const char *delimiters = account_config.deliver_detail ? account_config.delimiters : NULL;
	for (size_t i = 1; delimiters && !route.len && i < local.len; i++)
		if (strchr(delimiters, AT(local, i)))
			return lead(walk, name, "detail",
				join_texts(op, slice_range(name, 0, i), slice_from(name, at)));
	if (walk->purpose == FOR_SENDER)
		return NULL;
	struct slice catch_all = join_texts(op, SLICE("*"), slice_from(name, at));
	struct slice *targets;
	size_t count;
	bool found = walk->check && slice_equal(catch_all, walk->check->name);
	found |= hash_map_find(&walk->seen, catch_all) != NULL;
	if (!found)
		TRY(alias_find(op, walk->accounts, catch_all, &targets, &count, &found));
	enum alias_state state = ALIAS_NEVER_SET;
	/* If a target of a group or a forward is an emptied alias, its mail must not go to the
	 * catch-all. */
	if (found && walk->at.is_target)
		TRY(alias_find_state(op, walk->accounts, name, &state));
	if (found && state != ALIAS_EMPTIED)
		return lead(walk, name, "catch-all", catch_all);
	bool is_root = slice_equal(local, SLICE("root"));
	if (account_config.operator_address &&
		(is_root || slice_equal(local, SLICE("postmaster")))) {
		struct address to;
		TRY(address_normalise(
			op, walk->accounts, slice_from_cstr(account_config.operator_address), &to));
		if (!slice_equal(to.text, name) &&
			(!is_root || slice_equal(to.domain, domain_of(name))))
			return lead(walk, name, "operator", to.text);
	}
	if (!route.len) {
		end_nowhere(walk, name, SLICE(""));
		return NULL;
	}
	walk->has_dead_end = true;
	add_step(walk, name, "inbound route", route);
	add_target(walk, (struct delivery_target){.kind = TARGET_OUTSIDE, .address = name});
	return NULL;
}

static struct error *follow_ldap_user(
	struct walk *walk, struct slice name, const struct ldap_match *match, struct user *user)
{
	bool is_disabled = false;
	if (walk->purpose == FOR_MAIL) {
		TRY(ldap_user_store(walk->op, walk->accounts, name, match, user));
	} else if (user->state == RECORD_DELETED) {
		add_step(walk, name, "ldap user", SLICE(""));
		walk->has_reached_anybody = true;
		return NULL;
	} else if (walk->purpose != FOR_LOOPS) {
		TRY(ldap_binding_verify(walk->op, walk->accounts, name, match, user));
	}
	if ((walk->purpose == FOR_SENDER && !walk->counts_disabled) || user->may_forward)
		TRY(ldap_user_is_disabled(walk->op, walk->accounts, match->record, &is_disabled));
	if (is_disabled && user->state == RECORD_LIVE)
		user->state = USER_DISABLED;
	return follow_user(walk, name, user);
}

static struct error *resolve(struct walk *walk, struct slice recipient);

static bool has_reached(const struct walk *walk, struct account_id account)
{
	for (size_t i = 0; i < walk->count; i++)
		if (walk->targets[i].kind == TARGET_ACCOUNT &&
			ID_EQUAL(walk->targets[i].account, account))
			return true;
	return false;
}

/* The walk has no writer, so it checks no group's policy, which would call this function again. */
struct error *resolve_has_member(struct op *op, struct accounts *accounts, struct slice group,
	struct account_id account, bool *ret_has)
{
	struct walk members = {
		.op = op, .accounts = accounts, .purpose = FOR_SENDER, .is_for_members = true};
	TRY(resolve(&members, group));
	*ret_has = has_reached(&members, account);
	return NULL;
}

static struct error *may_write(
	const struct walk *walk, struct slice group, enum group_writers writers, bool *ret_may)
{
	const struct writer *writer = &walk->writer;
	*ret_may = writers == WRITERS_ANYONE || writer->kind == WRITER_SERVER;
	if (writers == WRITERS_USERS && writer->kind == WRITER_USER) {
		/* A sender on a trusted network has no address, and so counts as the operator's. */
		struct slice address = SLICE_NONE;
		bool is_foreign;
		if (!ID_IS_NIL(writer->account))
			TRY(account_address(walk->op, walk->accounts, writer->account, &address));
		TRY(tenants_differ(walk->op, walk->accounts, group, address, &is_foreign));
		*ret_may = !is_foreign;
	}
	if (*ret_may || ID_IS_NIL(writer->account))
		return NULL;
	return resolve_has_member(walk->op, walk->accounts, group, writer->account, ret_may);
}

/* Replaces the target that stands for all users with the users who have not left. The expansion
 * stops beyond RESOLVED_MAX, where add_name() refuses the group. */
static struct error *expand_all_users(
	struct walk *walk, struct slice name, struct alias_info *alias)
{
	struct list_part part = {.domain = domain_of(name), .limit = USERS_PAGE};
	struct name_list targets = {0};
	for (size_t i = 0; i < alias->target_count; i++)
		if (!slice_starts_with(alias->targets[i], ALL_USERS_PREFIX))
			name_list_add(walk->op, &targets, alias->targets[i]);
	do {
		struct user_info *users;
		size_t count;
		part.after = part.last;
		TRY(user_list(walk->op, walk->accounts, &part, &users, &count));
		for (size_t i = 0; i < count; i++)
			if (!users[i].has_left && !users[i].is_leaving)
				name_list_add(walk->op, &targets, users[i].address);
	} while (part.has_more && targets.count <= RESOLVED_MAX);
	alias->targets = targets.items;
	alias->target_count = targets.count;
	return NULL;
}

static struct error *follow_group(
	struct walk *walk, struct slice name, const char *rule, struct alias_info *alias)
{
	bool may;
	if (walk->is_for_send_as && alias->forbids_send_as)
		return NULL;
	TRY(may_write(walk, name, alias->writers, &may));
	if (!may)
		return lead(
			walk, name, rule, join_texts(walk->op, ERROR_PREFIX, CLOSED_GROUP_REPLY));
	if (alias->writers != WRITERS_ANYONE)
		add_step(walk, name, "policy",
			alias->writers == WRITERS_USERS ? SLICE("only users may write")
							: SLICE("only members may write"));
	if (targets_have_all_users(alias->targets, alias->target_count))
		TRY(expand_all_users(walk, name, alias));
	TRY(skip_leavers(walk, name, true, alias->targets, &alias->target_count));
	walk->at.must_exist &= alias->target_count < 2;
	for (size_t i = 0; i < alias->target_count; i++)
		TRY(lead(walk, name, rule, alias->targets[i]));
	return NULL;
}

/* Follows a name that is not a local user or alias. A user who is no longer in LDAP keeps the
 * account, but not the address. An LDAP group's members may not send as the group. */
static struct error *follow_ldap(
	struct walk *walk, struct slice name, struct user *user, enum group_writers writers)
{
	struct ldap_match match;
	TRY(ldap_match_address(walk->op, walk->accounts, name, &match));
	if (match.is_user)
		return follow_ldap_user(walk, name, &match, user);
	bool is_alias = match.owners.count > 0, is_group = false;
	if (!is_alias && (walk->purpose != FOR_SENDER || walk->is_for_members))
		TRY(ldap_group_members(walk->op, walk->accounts, name, &match.owners, &is_group));
	if (!is_alias && !is_group && walk->purpose != FOR_SENDER)
		TRY(ldap_contact_targets(walk->op, walk->accounts, name, &match.owners));
	if (is_group)
		return follow_group(walk, name, "ldap group",
			&(struct alias_info){.targets = match.owners.items,
				.target_count = match.owners.count,
				.writers = writers});
	walk->at.must_exist &= match.owners.count < 2;
	for (size_t i = 0; i < match.owners.count; i++)
		TRY(lead(walk, name, is_alias ? "ldap alias" : "ldap contact",
			match.owners.items[i]));
	return match.owners.count ? NULL : follow_unknown(walk, name);
}

static struct error *follow(struct walk *walk, struct slice name)
{
	struct op *op = walk->op;
	struct accounts *accounts = walk->accounts;
	struct account_id account;
	if (slice_starts_with(name, OUTSIDE_PREFIX))
		return follow_outside(walk, name);
	if (walk->purpose == FOR_MAIL && recent_find(&accounts->recipients, name, &account)) {
		add_target(walk, (struct delivery_target){.account = account, .address = name});
		return NULL;
	}
	struct user user;
	bool has_ldap = ldap_base_of(accounts, domain_of(name)) != NULL;
	TRY(user_read(op, accounts, name, &user));
	if (has_ldap && user_is_from_ldap(&user))
		return follow_ldap(walk, name, &user, WRITERS_ANYONE);
	if (user.state != RECORD_DELETED && user.state != USER_LEAVING)
		return follow_user(walk, name, &user);
	struct alias_info alias;
	bool found;
	TRY(alias_read(op, accounts, name, &alias, &found));
	if (found)
		return follow_group(walk, name, "alias", &alias);
	if (user.state == USER_LEAVING)
		return follow_user(walk, name, &user);
	return has_ldap ? follow_ldap(walk, name, &user, alias.writers)
			: follow_unknown(walk, name);
}

static struct error *follow_all(struct walk *walk, size_t first)
{
	for (size_t i = first; i < walk->name_count && !walk->has_looped; i++) {
		if (walk->is_probe && walk->has_reached_anybody)
			break;
		walk->at = walk->arrivals[i];
		TRY(follow(walk, walk->names[i]));
	}
	return NULL;
}

static struct error *start(struct walk *walk, struct slice recipient)
{
	struct op *op = walk->op;
	if (sending_is_enabled && walk->purpose != FOR_SENDER && srs_is_address(recipient)) {
		struct slice original;
		TRY(srs_reverse(op, walk->accounts, recipient, &original));
		return lead(walk, recipient, "srs", join_texts(op, OUTSIDE_PREFIX, original));
	}
	struct address parsed;
	TRY(address_normalise(op, walk->accounts, recipient, &parsed));
	struct error *err = domain_of_recipient(op, walk->accounts, parsed.domain, &walk->domain);
	if (err && err->kind == ERR_NOT_FOUND)
		return op_fail(op, ERR_DENIED, "the domain is not local; add it first");
	TRY(err);
	if (walk->is_for_send_as && walk->domain.is_elsewhere)
		return op_fail(op, ERR_DENIED, "the domain is hosted elsewhere");
	walk->domain_name = parsed.domain;
	if (parsed.detail.len)
		add_step(walk, recipient, "detail", parsed.text);
	return add_name(walk, parsed.text, walk->at);
}

static struct error *resolve(struct walk *walk, struct slice recipient)
{
	hash_map_init(&walk->seen);
	struct error *err = start(walk, recipient);
	if (!err)
		err = follow_all(walk, 0);
	if (walk->count)
		walk->targets->forwarders = slice_of(
			walk->forwarders, walk->forwarder_count * sizeof(struct account_id));
	hash_map_done(&walk->seen);
	return err;
}

struct error *account_resolve(struct op *op, struct accounts *accounts, struct slice recipient,
	struct delivery_target **ret_targets, size_t *ret_count)
{
	return account_resolve_from(
		op, accounts, (struct writer){WRITER_SERVER}, recipient, ret_targets, ret_count);
}

struct error *account_resolve_from(struct op *op, struct accounts *accounts, struct writer writer,
	struct slice recipient, struct delivery_target **ret_targets, size_t *ret_count)
{
	const struct walk fresh = {
		.op = op, .accounts = accounts, .purpose = FOR_MAIL, .writer = writer};
	struct walk walk = fresh;
	TRY(resolve(&walk, recipient));
	if ((!walk.count || walk.has_dead_end) && walk.domain_name.len &&
		directory_may_lag(accounts)) {
		TRY(directory_confirm_unknown(
			op, accounts, walk.domain_name, walk.names, walk.name_count));
		/* A record may have been replicated since the walk read it, so the walk is
		 * repeated. */
		walk = fresh;
		TRY(resolve(&walk, recipient));
	}
	if (!walk.count)
		return op_fail(op, ERR_NOT_FOUND, "no such user");
	*ret_targets = walk.targets;
	*ret_count = walk.count;
	return NULL;
}

struct error *residence_resolve(struct op *op, struct accounts *accounts, struct writer writer,
	struct slice recipient, struct absent_names absent, struct delivery_target **ret_targets,
	size_t *ret_count)
{
	struct walk walk = {.op = op,
		.accounts = accounts,
		.purpose = FOR_MAIL,
		.writer = writer,
		.absent = absent};
	TRY(resolve(&walk, recipient));
	*ret_targets = walk.targets;
	*ret_count = walk.count;
	return NULL;
}

struct error *account_may_send_as(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_may)
{
	struct walk walk = {
		.op = op, .accounts = accounts, .purpose = FOR_SENDER, .is_for_send_as = true};
	*ret_may = false;
	struct error *err = resolve(&walk, address);
	if (err && (err->kind == ERR_DENIED || err->kind == ERR_INVALID))
		return NULL;
	TRY(err);
	*ret_may = has_reached(&walk, account);
	return NULL;
}

struct error *address_find_owner(struct op *op, struct accounts *accounts, struct slice address,
	struct account_id *ret_owner)
{
	struct walk walk = {
		.op = op, .accounts = accounts, .purpose = FOR_SENDER, .counts_disabled = true};
	struct error *err = resolve(&walk, address);
	bool has_one = !err && walk.count == 1 && walk.targets->kind == TARGET_ACCOUNT;
	*ret_owner = has_one ? walk.targets->account : (struct account_id){0};
	return error_is_temporary(err) ? err : NULL;
}

struct error *account_could_send_as(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_could)
{
	struct walk walk = {.op = op,
		.accounts = accounts,
		.purpose = FOR_SENDER,
		.counts_disabled = true,
		.is_for_send_as = true};
	struct error *err = resolve(&walk, address);
	*ret_could = !err && has_reached(&walk, account);
	return error_is_temporary(err) ? err : NULL;
}

struct error *account_owns_address(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice address, bool *ret_owns)
{
	struct account_id owner;
	struct error *err = address_find_owner(op, accounts, address, &owner);
	*ret_owns = !ID_IS_NIL(owner) && ID_EQUAL(owner, account);
	return err;
}

struct error *account_explain(struct op *op, struct accounts *accounts, struct slice recipient,
	struct resolve_step **ret_steps, size_t *ret_count)
{
	struct walk walk = {.op = op, .accounts = accounts, .purpose = FOR_EXPLAINING};
	struct error *err = resolve(&walk, recipient);
	const struct slice route = inbound_route_of(op, accounts, recipient);
	if (err && err->kind == ERR_DENIED && route.len)
		add_step(&walk, recipient, "inbound route", route);
	else if (err && err->kind == ERR_DENIED)
		add_step(&walk, recipient, "outside", SLICE("the domain is not local"));
	else
		TRY(err);
	*ret_steps = walk.steps;
	*ret_count = walk.step_count;
	return NULL;
}

struct error *resolve_reaches_anybody(struct op *op, struct accounts *accounts, struct slice from,
	struct slice target, bool *ret_reaches)
{
	struct walk walk = {.op = op, .accounts = accounts, .purpose = FOR_EXPLAINING};
	return probe(&walk, from, target, ret_reaches);
}

struct error *resolve_check_loop(
	struct op *op, struct accounts *accounts, const struct loop_check *check)
{
	struct walk walk = {.op = op, .accounts = accounts, .purpose = FOR_LOOPS, .check = check};
	struct error *err = add_name(&walk, check->name, walk.at);
	struct name_list targets = {0};
	for (size_t i = 0; i < check->count; i++)
		name_list_add(op, &targets, check->targets[i]);
	if (!err)
		err = skip_leavers(&walk, check->name, true, targets.items, &targets.count);
	for (size_t i = 0; !err && i < targets.count; i++)
		err = lead(&walk, check->name, "alias", targets.items[i]);
	if (!err)
		err = follow_all(&walk, check->targets ? 1 : 0);
	hash_map_done(&walk.seen);
	if (walk.has_looped)
		return op_fail(op, ERR_INVALID,
			"this would create a loop: mail to " SLICE_FMT " would lead back to it",
			SLICE_ARG(check->name));
	/* An expansion that is too large is no loop. It is reported when mail arrives. */
	return walk.name_count == RESOLVED_MAX ? NULL : err;
}
