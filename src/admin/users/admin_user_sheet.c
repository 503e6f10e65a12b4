/* The route that imports users and aliases from CSV or a Postfix table. The import only adds, so a
 * file can be sent again. The names in the file are indexed first, so that a row can refer to a
 * later row. Each row is then checked whole, and planned as a struct addition, before any of it is
 * stored; a dry run stops at the plan. A request works for a few seconds, and the client continues
 * with another request. */

#include "admin/admin_login.h"
#include "admin/admin_private.h"
#include "admin/users/account_mail.h"
#include "admin/users/admin_invitations.h"
#include "admin/users/admin_lifecycle.h"
#include "base/clock.h"
#include "base/hash_map.h"
#include "format/postfix_table.h"
#include "format/text/encoding.h"
#include "format/user_sheet.h"
#include "jobs/lifecycle/referrers.h"
#include "mail/store/store.h"
#include "mta/transport/routes.h"
#include "mta/transport/settings.h"
#include "users/auth/foreign_hash.h"
#include "users/auth/link.h"
#include "users/auth/password.h"
#include "users/directory/addresses/forward_policy.h"
#include "users/directory/moving/old_server.h"
#include "users/directory/quota/quota_policy.h"
#include "users/directory/addresses/targets.h"
#include "users/directory/tenants/tenants.h"
#include "users/identity/identities.h"
#include "users/directory/ldap/ldap_users.h"

#define REQUEST_NS (3 * NS_PER_S)
/* The report shows at most this many links of one entry of a Postfix table. */
#define LINKS_SHOWN 3

enum result { ADDED, THERE_ALREADY, SKIPPED, FAILED, RESULT_COUNT };
static const char *const results[] = {"added", "there_already", "skipped", "failed", NULL};
static const char *const formats[] = {"csv", "postfix", NULL};

static const struct admin_field sheet_query[] = {
	{"domain", ADMIN_TEXT, "The domain of names that have none", ADMIN_OPTIONAL, 1, 255}, {0}};
static const struct admin_field sheet_fields[] = {
	{"file", ADMIN_BASE64, "The file"},
	{"format", ADMIN_TEXT, "The default is csv; postfix reads virtual(5) and aliases(5)",
		ADMIN_OPTIONAL, .choices = formats},
	{"dry_run", ADMIN_BOOL, "Only check the rows", ADMIN_OPTIONAL},
	{"create_domains", ADMIN_BOOL, "Create the missing domains of users and aliases",
		ADMIN_OPTIONAL},
	{"invite", ADMIN_BOOL, "Invite the users who have no password", ADMIN_OPTIONAL},
	{"after", ADMIN_TEXT, "The `next` of the previous response", ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field row_fields[] = {
	{"line", ADMIN_NUMBER, "The line of the file"},
	{"address", ADMIN_TEXT, "The user or alias"},
	{"name", ADMIN_TEXT, "The user's name"},
	{"result", ADMIN_TEXT, "What happened, or would happen", .choices = results},
	{"detail", ADMIN_TEXT, "The error, or what the row adds"},
	{"url", ADMIN_TEXT, "An invitation that was not mailed; it is shown only once",
		ADMIN_OPTIONAL},
	{0},
};
static const struct admin_field report_fields[] = {
	{"added", ADMIN_NUMBER, "Rows that add a user, an alias, a forward or a target"},
	{"there_already", ADMIN_NUMBER, "Rows that change nothing"},
	{"skipped", ADMIN_NUMBER, "Aliases that are disabled or lead only to themselves"},
	{"failed", ADMIN_NUMBER, "Rows with an error"},
	{"rows", ADMIN_LIST, "In the order of the file", .fields = row_fields},
	{"warnings", ADMIN_TEXTS, "What needs attention, though it is no error"},
	{"next", ADMIN_TEXT, "Repeat the request with this as `after`; null when it is finished",
		ADMIN_NULLABLE},
	{0},
};

struct import {
	struct admin_request *request;
	struct op *op;
	struct accounts *accounts;
	struct user_sheet sheet;
	struct hash_map users;   /* by address: the first row of each user in the file */
	struct hash_map aliases; /* by address: the first row of each alias */
	struct hash_map domains; /* the domains of these users and aliases */
	struct hash_map
		planned; /* by tenant: the number of users that a dry run would have added */
	bool is_dry_run, makes_domains, invites;
	json_t *warnings;
};

struct link {
	struct slice alias, target;
};

/* What one row adds. */
struct addition {
	const struct sheet_row *row;
	struct new_user user; /* no user is added if the address is empty */
	struct slice secret;
	bool is_clear; /* the secret is a password, not a hash */
	/* An existing user who lacks only the name. The address is empty if there is no such
	 * user. */
	struct user_info nameless;
	struct slice invited,
		invite_to; /* the user to invite, and where to mail the link; both may be empty */
	const char *url;
	struct link *links;
	size_t link_count;
	struct slice *domains;
	size_t domain_count;
	struct slice forwarder, *forward; /* a user, and all targets of a forward that changes */
	size_t forward_count;
	struct link domain_alias;
	bool is_skipped;
	bool is_suspended; /* the forward is suspended as far as it leads to other domains */
	struct buf detail;
};

static void warn(struct import *import, const char *text)
{
	json_array_append_new(import->warnings, admin_json_text(slice_from_cstr(text)));
}

static struct buf *next_detail(struct addition *add)
{
	if (add->detail.len)
		buf_append(&add->detail, SLICE("; "));
	return &add->detail;
}

/* ---- Checking ---- */

static struct slice qualify(const struct import *import, struct slice name)
{
	struct slice domain = admin_argument(import->request, "domain");
	if (!domain.len || slice_find_char(name, '@') < name.len)
		return name;
	return join_texts(import->op, join_texts(import->op, name, SLICE("@")), domain);
}

/* "@domain" is how Postfix writes a catch-all. */
static struct error *read_address(
	const struct import *import, struct slice name, struct address *ret_address)
{
	struct op *op = import->op;
	struct slice whole = slice_starts_with(name, SLICE("@")) ? join_texts(op, SLICE("*"), name)
								 : qualify(import, name);
	struct error *err = address_normalise(op, import->accounts, whole, ret_address);
	return err ? op_wrap(op, err, "\"" SLICE_FMT "\"", SLICE_ARG(name)) : NULL;
}

static struct error *plan_domain(struct import *import, struct addition *add, struct slice name)
{
	struct op *op = import->op;
	struct domain_info domain;
	struct error *err = domain_get(op, import->accounts, name, &domain);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	if (!import->makes_domains)
		return op_fail(op, ERR_INVALID, "the domain " SLICE_FMT " does not exist here",
			SLICE_ARG(name));
	for (size_t i = 0; i < add->domain_count; i++)
		if (slice_equal(add->domains[i], name))
			return NULL;
	*ARENA_PUSH(&op->arena, add->domains, add->domain_count) = name;
	buf_printf(next_detail(add), "new domain " SLICE_FMT, SLICE_ARG(name));
	return NULL;
}

static struct error *check_address(
	struct import *import, struct addition *add, struct slice name, struct slice *ret_address)
{
	struct op *op = import->op;
	struct address address;
	TRY(read_address(import, name, &address));
	*ret_address = address.text;
	if (address.detail.len)
		return op_fail(op, ERR_INVALID, "a user or an alias cannot have a +detail");
	TRY(admin_may_see(import->request, address.text));
	TRY(admin_may_change_user(import->request, address.text));
	return plan_domain(import, add, address.domain);
}

/* Finds out whether the address is a user or an alias. *ret_alias has no targets if there is no
 * such alias. */
static struct error *look_up(struct import *import, struct slice address, bool *ret_is_user,
	struct alias_info *ret_alias)
{
	struct user_info user;
	*ret_alias = (struct alias_info){0};
	struct error *err = user_get(import->op, import->accounts, address, &user);
	*ret_is_user = !err;
	if (err && err->kind == ERR_NOT_FOUND)
		err = alias_get(import->op, import->accounts, address, ret_alias);
	return err && err->kind != ERR_NOT_FOUND ? err : NULL;
}

/* Warns of a target that reaches no recipient. A target need not exist yet, but a missing one is
 * usually a typing mistake. */
static struct error *warn_of_dead_end(struct import *import, size_t line, struct slice target)
{
	struct resolve_step *steps;
	size_t count;
	if (hash_map_find(&import->users, target) || hash_map_find(&import->aliases, target) ||
		admin_may_see(import->request, target))
		return NULL;
	TRY(account_explain(import->op, import->accounts, target, &steps, &count));
	if (count && strcmp(steps->rule, "unknown") == 0)
		warn(import, arena_printf(&import->op->arena,
				     "line %zu: mail to " SLICE_FMT " reaches nobody", line,
				     SLICE_ARG(target)));
	return NULL;
}

/* The target's domain may first occur in a later row, so the domain is planned here too. */
static struct error *read_target(
	struct import *import, struct addition *add, struct slice name, struct address *ret_target)
{
	struct domain_info domain;
	TRY(read_address(import, name, ret_target));
	if (import->makes_domains && hash_map_find(&import->domains, ret_target->domain))
		return plan_domain(import, add, ret_target->domain);
	if (!slice_equal(ret_target->domain, SLICE("localhost")))
		return NULL;
	/* A target at localhost is refused unless that domain exists here. mailcow uses such
	 * addresses to discard mail or to train its filter. */
	struct error *err = domain_get(import->op, import->accounts, ret_target->domain, &domain);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	return op_fail(import->op, ERR_INVALID,
		SLICE_FMT " has a meaning only on the old server; use a rule instead",
		SLICE_ARG(name));
}

/* A local target is stored without its detail. *ret_is_outside is set if the target is in none of
 * our domains. */
static struct error *check_target(struct import *import, size_t line, struct slice from,
	const struct address *target, bool *ret_is_outside)
{
	bool is_ours = import->makes_domains && hash_map_find(&import->domains, target->domain);
	if (!is_ours)
		TRY(domain_is_ours(import->op, import->accounts, target->domain, &is_ours));
	*ret_is_outside = !is_ours;
	if (is_ours && target->detail.len)
		warn(import, arena_printf(&import->op->arena,
				     "line %zu: " SLICE_FMT " leads to " SLICE_FMT
				     " without +" SLICE_FMT "; Sieve sees the address that the "
				     "sender used, so replace a test of "
				     ":detail with `envelope :matches \"to\" \"" SLICE_FMT "\"`",
				     line, SLICE_ARG(from), SLICE_ARG(target->text),
				     SLICE_ARG(target->detail), SLICE_ARG(from)));
	return NULL;
}

static struct error *plan_link(struct import *import, struct addition *add, struct link link)
{
	struct alias_info alias;
	struct address target;
	bool is_user, is_outside;
	TRY(read_target(import, add, link.target, &target));
	TRY(check_target(import, add->row->line, link.alias, &target, &is_outside));
	/* A link from an address to itself is skipped. Postfix's tables have one for each
	 * mailbox. */
	if (slice_equal(link.alias, target.text)) {
		add->is_skipped = add->row->targets.len;
		return NULL;
	}
	TRY(look_up(import, link.alias, &is_user, &alias));
	if (is_user || hash_map_find(&import->users, link.alias))
		return op_fail(import->op, ERR_INVALID,
			SLICE_FMT " is a user and cannot be an alias; set a forward instead",
			SLICE_ARG(link.alias));
	struct slice stored = target.text;
	if (!import->makes_domains || sending_is_enabled)
		TRY(target_encode(import->op, import->accounts, link.target, &stored));
	for (size_t i = 0; i < alias.target_count; i++)
		if (slice_equal_nocase(alias.targets[i], target_text(stored)))
			return NULL;
	*ARENA_PUSH(&import->op->arena, add->links, add->link_count) = link;
	if (!import->sheet.is_postfix || add->link_count <= LINKS_SHOWN)
		buf_printf(next_detail(add), SLICE_FMT "%s leads to " SLICE_FMT,
			SLICE_ARG(link.alias), alias.target_count ? " also" : "",
			SLICE_ARG(target.detail.len && !is_outside ? target.text : link.target));
	if (!add->row->targets.len &&
		(alias.target_count || hash_map_find(&import->aliases, link.alias) != add->row))
		warn(import, arena_printf(&import->op->arena,
				     "line %zu: " SLICE_FMT " leads to somebody else too",
				     add->row->line, SLICE_ARG(link.alias)));
	return warn_of_dead_end(import, add->row->line, target.text);
}

static struct error *plan_invitation(
	struct import *import, struct addition *add, struct slice address)
{
	add->invited = address;
	if (add->row->invite_to.len)
		TRY(account_mail_check_recipient(
			import->request, add->row->invite_to, false, &add->invite_to));
	buf_printf(next_detail(add), "invitation%s" SLICE_FMT, add->invite_to.len ? " to " : "",
		SLICE_ARG(add->invite_to));
	return NULL;
}

/* Plans an invitation for an existing user who has neither a password nor an invitation, as after
 * an interrupted import. */
static struct error *plan_missing_invitation(
	struct import *import, struct addition *add, struct slice address)
{
	struct user_info user;
	bool is_invited;
	TRY(user_get(import->op, import->accounts, address, &user));
	if (user.password.len || !user.is_enabled)
		return NULL;
	TRY(link_find(import->op, import->accounts, &user, LINK_INVITATION, &(struct user_link){0},
		&is_invited));
	if (is_invited)
		warn(import, arena_printf(&import->op->arena,
				     SLICE_FMT ": the earlier invitation is still valid; "
					       "`user invite` replaces it",
				     SLICE_ARG(address)));
	return is_invited ? NULL : plan_invitation(import, add, address);
}

static struct error *plan_password(struct import *import, struct addition *add)
{
	struct op *op = import->op;
	const struct sheet_row *row = add->row;
	if (import->invites && !row->password.len && !row->hash.len)
		return row->is_disabled ? NULL : plan_invitation(import, add, add->user.address);
	if (row->password.len) {
		if (strchr("{$", AT(row->password, 0)) &&
			!foreign_hash_parse(op, row->password, &add->secret, &add->is_clear))
			return op_fail(op, ERR_INVALID,
				"the password is a hash; name its column password_hash");
		add->secret = row->password;
		add->is_clear = true;
		return password_check_length(op, add->secret);
	}
	if (!import->sheet.has_hashes)
		return op_fail(
			op, ERR_INVALID, "a new user needs a password, and an alias needs targets");
	if (import->request->caller.domains.len)
		return op_fail(op, ERR_DENIED,
			"a token restricted to one domain may not set a password hash");
	struct error *err =
		row->hash.len ? foreign_hash_parse(op, row->hash, &add->secret, &add->is_clear)
			      : op_fail(op, ERR_INVALID, "the hash is missing");
	if (!err)
		return add->is_clear ? password_check_length(op, add->secret) : NULL;
	/* The user is still added, without a password, so that the user's mail arrives. */
	warn(import, arena_printf(&op->arena,
			     "line %zu: " SLICE_FMT " cannot log in until you set a password: %s",
			     row->line, SLICE_ARG(add->user.address), err->message));
	add->secret = SLICE("");
	add->is_clear = false;
	return NULL;
}

/* An interrupted import can leave a user without the display name. The row's password distinguishes
 * that user from another person who has the row's address. */
static struct error *plan_name(
	struct import *import, struct addition *add, const struct user_info *user)
{
	const struct login login = {
		.account = user->account, .address = user->address, .password = user->password};
	struct slice secret = add->row->password;
	bool is_clear = secret.len != 0;
	if (add->row->hash.len &&
		foreign_hash_parse(import->op, add->row->hash, &secret, &is_clear))
		secret = SLICE_NONE;

	bool is_same = !is_clear && slice_equal(secret, user->password);
	if (is_clear && !slice_equal(user->password, LDAP_PASSWORD_MARK))
		TRY(password_check(import->op, &login, secret, &is_same));
	if (is_same) {
		add->nameless = *user;
		buf_printf(next_detail(add), "the user's name");
	}
	return NULL;
}

/* Refuses the row if the existing user at its address has another display name, because the row may
 * be meant for a different person. */
static struct error *check_name(struct import *import, struct addition *add, struct slice address)
{
	const struct slice name = add->row->name;
	struct mail_store *store = import->request->context->store;
	struct identities all;
	struct user_info user;
	if (!name.len || mail_store_maildrops(store))
		return NULL;
	TRY(user_get(import->op, import->accounts, address, &user));
	TRY(identities_read(import->op,
		(struct identity_owner){store, import->accounts, user.account}, false, &all));
	for (size_t i = 0; i < all.count; i++) {
		const struct identity *one = &all.items[i];
		if (one->is_default && slice_equal(one->email, address) && one->name.len)
			return slice_equal_nocase(one->name, name)
				       ? NULL
				       : op_fail(import->op, ERR_INVALID,
						 "this address belongs to " SLICE_FMT,
						 SLICE_ARG(one->name));
	}
	return plan_name(import, add, &user);
}

/* The import only adds, so a row does not change a user who exists. */
static struct error *note_differences(
	struct import *import, struct addition *add, struct slice address)
{
	struct user_info user;
	TRY(user_get(import->op, import->accounts, address, &user));
	if (add->row->quota_bytes && add->row->quota_bytes != user.quota.bytes)
		buf_printf(next_detail(add), "the user's quota differs, and is kept");
	if (add->row->is_disabled && user.is_enabled)
		buf_printf(next_detail(add), "the user stays enabled");
	return NULL;
}

/* A dry run stores nothing, so it counts the users of earlier rows against the limit itself. */
static struct error *plan_room(struct import *import, struct slice address, bool checks_limit)
{
	struct slice tenant;
	TRY(tenant_of(import->op, import->accounts, address, &tenant));
	if (!tenant.len)
		return NULL;
	const uintptr_t planned = (uintptr_t)hash_map_find(&import->planned, tenant) + 1;
	if (checks_limit)
		TRY(tenant_check_room(import->op, import->accounts, tenant, planned));
	hash_map_put(&import->planned, tenant, (void *)planned);
	return NULL;
}

static struct error *plan_user(struct import *import, struct addition *add, struct slice address)
{
	struct op *op = import->op;
	const struct sheet_row *row = add->row, *first = hash_map_find(&import->users, address);
	struct alias_info alias;
	bool is_there;
	TRY(look_up(import, address, &is_there, &alias));
	if (first != row && (row->password.len || row->hash.len))
		return op_fail(op, ERR_INVALID, "line %zu has this user too", first->line);
	if (is_there) {
		TRY(note_differences(import, add, address));
		TRY(check_name(import, add, address));
		return import->invites && first == row
			       ? plan_missing_invitation(import, add, address)
			       : NULL;
	}
	if (first != row)
		return NULL;
	if (alias.target_count || slice_starts_with(address, SLICE("*@")))
		return op_fail(op, ERR_INVALID,
			"this address is an alias; to make it a user, run `alias remove " SLICE_FMT
			"` and import again",
			SLICE_ARG(address));
	add->user = (struct new_user){.address = address,
		.quota.bytes = row->quota_bytes,
		.is_disabled = row->is_disabled};
	if (import->request->caller.domains.len)
		TRY(quota_cap_apply(op, import->accounts, address, &add->user.quota));
	buf_printf(next_detail(add), "new user%s", row->is_disabled ? ", disabled" : "");
	if (row->quota_bytes)
		buf_printf(
			&add->detail, ", quota %g MiB", (double)row->quota_bytes / (double)MIB(1));
	return plan_password(import, add);
}

/* ---- What only Postfix's tables have ---- */

/* PostfixAdmin sends a copy to "name#domain@its.vacation.domain" while a user is away. */
static bool is_vacation_hook(struct slice target, struct slice user)
{
	size_t at = slice_find_char(user, '@');
	return target.len > user.len && AT(target, at) == '#' && AT(target, user.len) == '@' &&
	       slice_equal_nocase(slice_range(target, 0, at), slice_range(user, 0, at)) &&
	       slice_equal_nocase(slice_range(target, at + 1, user.len), slice_from(user, at + 1));
}

/* In a Postfix table, the target "@domain" keeps the address's local part. */
static struct slice whole_target(struct import *import, struct slice address, struct slice name)
{
	if (import->sheet.is_postfix && slice_starts_with(name, SLICE("@")))
		return join_texts(
			import->op, slice_range(address, 0, slice_find_char(address, '@')), name);
	return qualify(import, name);
}

/* A disabled user's forward to other domains is suspended, as a guard against a stolen account.
 * Aliases are not suspended, because users cannot create them. */
static struct error *warn_if_suspended(struct import *import, struct addition *add,
	struct slice address, struct slice outside, struct slice inside)
{
	struct op *op = import->op;
	const struct sheet_row *row = hash_map_find(&import->users, address);
	bool is_suspended = row && row->is_disabled;
	struct user_info user;
	struct error *err = user_get(op, import->accounts, address, &user);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	if (!err)
		TRY(forwarding_is_suspended(
			op, import->accounts, user.account, address, &is_suspended));
	if (!is_suspended)
		return NULL;
	add->is_suspended = true;
	warn(import,
		arena_printf(&op->arena,
			"line %zu: " SLICE_FMT
			" is disabled, so the forward to other domains is suspended "
			"and the mail stays in the mailbox; to send it on, run `alias set "
			"forward." SLICE_FMT SLICE_FMT "` and `forward set " SLICE_FMT
			" forward." SLICE_FMT SLICE_FMT "`",
			add->row->line, SLICE_ARG(address), SLICE_ARG(address), SLICE_ARG(outside),
			SLICE_ARG(address), SLICE_ARG(address), SLICE_ARG(inside)));
	return NULL;
}

/* Mail that is relayed to the old server passes through that server's tables too, unless it goes
 * straight to the mailboxes by LMTP. */
static void warn_of_old_table(
	struct import *import, size_t line, struct slice address, const char *harm)
{
	if (old_server_is_set() && transport_config.old_protocol != ROUTE_LMTP)
		warn(import, arena_printf(&import->op->arena,
				     "line %zu: the old server applies the entry for " SLICE_FMT
				     " too, so %s; "
				     "remove it there when the MX record points here, or relay by "
				     "LMTP (move.mail_protocol)",
				     line, SLICE_ARG(address), harm));
}

static struct error *plan_forward(struct import *import, struct addition *add, struct slice user)
{
	struct op *op = import->op;
	struct alias_info old = {0};
	struct error *err = forward_get(op, import->accounts, user, &old);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	size_t others = 0;
	bool keeps_copy = false;
	struct buf outside = buf_in(&op->arena), inside = buf_in(&op->arena);
	for (size_t i = 0; i < old.target_count; i++)
		*ARENA_PUSH(&op->arena, add->forward, add->forward_count) = old.targets[i];
	for (struct slice rest = add->row->targets, name; user_sheet_next_address(&rest, &name);) {
		struct address target;
		if (is_vacation_hook(name, user)) {
			warn(import, arena_printf(&op->arena,
					     "line %zu: the vacation reply of " SLICE_FMT
					     " is not imported; see `vacation set`",
					     add->row->line, SLICE_ARG(user)));
			continue;
		}
		name = whole_target(import, user, name);
		TRY(read_target(import, add, name, &target));
		bool is_new = true, is_self = slice_equal(target.text, user), is_outside;
		TRY(check_target(import, add->row->line, user, &target, &is_outside));
		if (!is_outside && target.detail.len)
			name = target.text;
		buf_printf(is_outside ? &outside : &inside, " " SLICE_FMT, SLICE_ARG(name));
		others += !is_self;
		keeps_copy |= is_self;
		for (size_t i = 0; i < add->forward_count; i++)
			is_new &= !slice_equal_nocase(add->forward[i], name) &&
				  !slice_equal(add->forward[i], target.text);
		if (is_new)
			*ARENA_PUSH(&op->arena, add->forward, add->forward_count) = name;
		if (!is_self)
			TRY(warn_of_dead_end(import, add->row->line, target.text));
	}
	add->is_skipped = !others;
	if (outside.len)
		TRY(warn_if_suspended(
			import, add, user, buf_as_slice(&outside), buf_as_slice(&inside)));
	if (!others || add->forward_count == old.target_count)
		return NULL;
	add->forwarder = user;
	if (!keeps_copy && !old.target_count && !add->is_suspended)
		warn(import,
			arena_printf(&op->arena,
				"line %zu: the mailbox " SLICE_FMT
				" no longer gets its mail, which goes to" SLICE_FMT SLICE_FMT
				"; `forward remove` undoes that",
				add->row->line, SLICE_ARG(user), SLICE_ARG(buf_as_slice(&inside)),
				SLICE_ARG(buf_as_slice(&outside))));
	if (keeps_copy)
		warn_of_old_table(
			import, add->row->line, user, "the other targets get each mail twice");
	buf_printf(next_detail(add),
		add->is_suspended
			? "the user is disabled, so outside targets are suspended in the forward to"
			: "the user's mail goes to");
	for (size_t i = 0; i < add->forward_count; i++)
		buf_printf(&add->detail, "%s " SLICE_FMT, i ? "," : "", SLICE_ARG(add->forward[i]));
	/* A dry run creates no domains, so a target in a new domain would wrongly count as an
	 * outside target. */
	return import->is_dry_run && import->makes_domains
		       ? NULL
		       : forward_check_targets(
				 op, import->accounts, add->forward, add->forward_count);
}

static struct error *plan_domain_alias(
	struct import *import, struct addition *add, struct slice catch_all)
{
	struct op *op = import->op;
	struct domain_rewriting old = {0};
	struct slice domain = slice_from(catch_all, strlen("*@")), target;
	TRY(check_address(import, add, add->row->targets, &target));
	target = slice_from(target, strlen("*@"));
	struct error *err = domain_get_rewriting(op, import->accounts, domain, &old);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	add->is_skipped = slice_equal(domain, target);
	if (add->is_skipped || slice_equal(old.alias_of, target))
		return NULL;
	if (old.alias_of.len)
		return op_fail(op, ERR_INVALID, "the domain is an alias of " SLICE_FMT " already",
			SLICE_ARG(old.alias_of));
	add->domain_alias = (struct link){domain, target};
	buf_printf(next_detail(add), "alias of the domain " SLICE_FMT, SLICE_ARG(target));
	return NULL;
}

static struct error *plan_postfix_row(
	struct import *import, struct addition *add, struct slice address)
{
	struct slice rest = add->row->targets, name;
	struct alias_info alias;
	bool is_user, is_catch_all = slice_starts_with(address, SLICE("*@"));
	TRY(look_up(import, address, &is_user, &alias));
	if (is_user || hash_map_find(&import->users, address))
		return plan_forward(import, add, address);
	while (user_sheet_next_address(&rest, &name)) {
		if (is_catch_all && slice_starts_with(name, SLICE("@")))
			return slice_equal(name, add->row->targets)
				       ? plan_domain_alias(import, add, address)
				       : op_fail(import->op, ERR_INVALID,
						 "the alias of a domain cannot have further "
						 "targets");
		TRY(plan_link(
			import, add, (struct link){address, whole_target(import, address, name)}));
	}
	/* An entry that lists its own address beside other targets keeps a copy in a mailbox. It is
	 * refused, because an alias would take the place of that mailbox. */
	if (add->is_skipped && add->link_count)
		return op_fail(import->op, ERR_INVALID,
			"it keeps a copy, but is no user here; import the users first");
	if (add->link_count > LINKS_SHOWN)
		buf_printf(next_detail(add), "and to %zu more", add->link_count - LINKS_SHOWN);
	if (is_catch_all && add->link_count)
		warn_of_old_table(import, add->row->line, address,
			"it takes every address for a mailbox, and `move finish` will refuse");
	return NULL;
}

/* An alias cannot have a +detail, because addresses are resolved without their detail. A rule does
 * see the detail, so the error suggests a rule. */
static struct error *refuse_detail(
	struct import *import, struct addition *add, const struct address *key)
{
	struct op *op = import->op;
	struct buf targets = buf_in(&op->arena);
	add->is_skipped = true;
	for (struct slice rest = add->row->targets, name; user_sheet_next_address(&rest, &name);) {
		struct address target;
		name = whole_target(import, add->row->address, name);
		TRY(read_address(import, name, &target));
		add->is_skipped &= slice_equal(target.text, key->text);
		buf_printf(
			&targets, "%s\"" SLICE_FMT "\"", targets.len ? ", " : "", SLICE_ARG(name));
	}
	if (add->is_skipped)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"an alias cannot have a +detail, so this mail goes where that of " SLICE_FMT
		" goes; make that a user or an alias if it is neither, and add this to rules.file: "
		"`- {name: line-%zu, stage: data, if: {recipient: \"" SLICE_FMT
		"\"}, then: {redirect: [" SLICE_FMT "]}}`",
		SLICE_ARG(key->text), add->row->line, SLICE_ARG(qualify(import, add->row->address)),
		SLICE_ARG(buf_as_slice(&targets)));
}

/* Plans an alias for one of Microsoft's proxy addresses. The user's own address and addresses in
 * onmicrosoft.com, which the list also has, are skipped without a warning. */
static struct error *plan_proxy(
	struct import *import, struct addition *add, struct slice name, struct slice user)
{
	struct address proxy;
	struct domain_info domain;
	TRY(read_address(import, name, &proxy));
	if (slice_equal(proxy.text, user))
		return NULL;

	struct error *err = domain_get(import->op, import->accounts, proxy.domain, &domain);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	const bool is_local =
		!err || (import->makes_domains && hash_map_find(&import->domains, proxy.domain));
	if (!is_local || proxy.detail.len) {
		if (!slice_ends_with(proxy.domain, SLICE(".onmicrosoft.com")))
			warn(import, arena_printf(&import->op->arena,
					     "line %zu: " SLICE_FMT " is skipped, because %s",
					     add->row->line, SLICE_ARG(name),
					     is_local ? "an alias cannot have a +detail"
						      : "its domain does not exist here"));
		return NULL;
	}

	TRY(check_address(import, add, name, &proxy.text));
	return plan_link(import, add, (struct link){proxy.text, user});
}

/* ---- A row ---- */

static struct error *plan_row(struct import *import, struct addition *add)
{
	const struct sheet_row *row = add->row;
	struct slice address, name, alias;
	TRY(row->err);
	if (row->targets.len && row->is_disabled) {
		add->is_skipped = true;
		buf_printf(next_detail(add), "the alias is disabled");
		return NULL;
	}
	struct address key;
	TRY(read_address(import, row->address, &key));
	if (key.detail.len && row->targets.len && import->sheet.is_postfix)
		return refuse_detail(import, add, &key);
	TRY(check_address(import, add, row->address, &address));
	if (row->dropped.len)
		warn(import, arena_printf(&import->op->arena,
				     "line %zu: " SLICE_FMT " no longer leads to " SLICE_FMT,
				     row->line, SLICE_ARG(address), SLICE_ARG(row->dropped)));
	if (!row->targets.len)
		TRY(plan_user(import, add, address));
	else if (import->sheet.is_postfix)
		TRY(plan_postfix_row(import, add, address));
	else
		for (struct slice rest = row->targets; user_sheet_next_address(&rest, &name);)
			TRY(plan_link(import, add, (struct link){address, qualify(import, name)}));
	for (struct slice rest = row->aliases; user_sheet_next_address(&rest, &name);) {
		TRY(check_address(import, add, name, &alias));
		TRY(plan_link(import, add, (struct link){alias, address}));
	}
	for (struct slice rest = row->proxies; user_sheet_next_proxy(&rest, &name);)
		TRY(plan_proxy(import, add, name, address));
	return NULL;
}

/* ---- Storing ---- */

static struct error *warn_of_predecessor(struct import *import, const struct addition *add)
{
	struct user_info user;
	TRY(user_get(import->op, import->accounts, add->user.address, &user));
	const struct lifecycle life = admin_lifecycle_of(import->request, &user);
	const char *text = referrers_of_predecessor(import->op, &life);
	if (*text)
		warn(import,
			arena_printf(&import->op->arena, "line %zu: %s", add->row->line, text));
	return NULL;
}

static struct error *store_user(struct import *import, const struct addition *add)
{
	struct op *op = import->op;
	struct identity_owner owner = {import->request->context->store, import->accounts};
	struct password_record password = {.password = add->secret};
	struct new_user user = add->user;
	user.password = &password;
	if (add->is_clear)
		TRY(password_adopt(op, add->secret, password_wants_scram(), &password));
	TRY(user_add(op, import->accounts, &user, &owner.account));
	if (!add->row->name.len || mail_store_maildrops(owner.store))
		return NULL;
	struct error *err = identity_name_new_user(op, owner, user.address, add->row->name);
	if (error_is_temporary(err))
		return err;
	if (err)
		warn(import, arena_printf(&op->arena,
				     "line %zu: the user was added without the name: %s",
				     add->row->line, err->message));
	return NULL;
}

static struct error *store_row(struct import *import, struct addition *add)
{
	struct op *op = import->op;
	for (size_t i = 0; i < add->domain_count; i++) {
		struct domain_info domain;
		struct error *err =
			admin_add_domain(import->request, add->domains[i], false, &domain);
		if (err && err->kind != ERR_EXISTS)
			return err;
	}
	if (add->user.address.len) {
		TRY(store_user(import, add));
		TRY(warn_of_predecessor(import, add));
	}
	if (add->nameless.address.len)
		TRY(identity_name_new_user(op,
			(struct identity_owner){import->request->context->store, import->accounts,
				add->nameless.account},
			add->nameless.address, add->row->name));
	if (add->forwarder.len)
		TRY(forward_set(
			op, import->accounts, add->forwarder, add->forward, add->forward_count));
	if (add->domain_alias.alias.len)
		TRY(domain_set_alias(
			op, import->accounts, add->domain_alias.alias, add->domain_alias.target));
	for (const struct link *link = add->links; link && link < add->links + add->link_count;
		link++) {
		bool is_group = link > add->links && slice_equal(link->alias, link[-1].alias);
		struct error *err = (is_group ? alias_add_group_member : alias_add_member)(
			op, import->accounts, link->alias, link->target);
		if (err)
			return op_wrap(op, err,
				"the row was imported only up to the target " SLICE_FMT
				" of " SLICE_FMT,
				SLICE_ARG(link->target), SLICE_ARG(link->alias));
	}
	if (!add->invited.len)
		return NULL;

	struct user_info user;
	TRY(user_get(op, import->accounts, add->invited, &user));
	return admin_invite(import->request, &user, add->invite_to, INVITATION_DAYS, &add->url);
}

/* This function returns only errors of the store, with which the next rows would fail too. A row's
 * own error goes into the report. */
static struct error *import_row(struct import *import, const struct sheet_row *row, json_t *report)
{
	struct op *op = import->op;
	struct addition add = {.row = row, .detail = buf_in(&op->arena)};
	struct error *err = plan_row(import, &add);
	if (!err && import->is_dry_run && add.user.address.len)
		err = plan_room(import, add.user.address, true);
	if (!err && !import->is_dry_run)
		err = store_row(import, &add);
	if (err && error_is_temporary(err) && err->kind != ERR_CORRUPT)
		return op_fail(op, ERR_UNCERTAIN,
			"the import stopped at line %zu; run it again: %s", row->line,
			error_chain(&op->arena, err));
	enum result result = add.is_skipped ? SKIPPED : THERE_ALREADY;
	if (err)
		result = FAILED;
	else if (add.user.address.len || add.nameless.address.len || add.link_count ||
		 add.forwarder.len || add.domain_alias.alias.len || add.invited.len)
		result = ADDED;
	json_t *count = json_object_get(report, results[result]);
	json_integer_set(count, json_integer_value(count) + 1);
	struct slice detail =
		err ? slice_from_cstr(error_chain(&op->arena, err)) : buf_as_slice(&add.detail);
	json_array_append_new(json_object_get(report, "rows"),
		json_pack("{s:I, s:o, s:o, s:s, s:o, s:s*}", "line", (json_int_t)row->line,
			"address", admin_json_text(row->address), "name",
			admin_json_text(row->name), "result", results[result], "detail",
			admin_json_text(detail), "url", add.url));
	return NULL;
}

/* ---- The whole file ---- */

static void index_name(
	struct import *import, struct hash_map *index, struct slice name, struct sheet_row *row)
{
	struct address address;
	if (row->err || read_address(import, name, &address) || address.detail.len)
		return;
	if (!hash_map_find(index, address.text))
		hash_map_put(index, address.text, row);
	if (!(row->targets.len && row->is_disabled) &&
		!hash_map_find(&import->domains, address.domain))
		hash_map_put(&import->domains, address.domain, row);
}

static void index_names(struct import *import)
{
	for (size_t i = 0; i < import->sheet.count; i++) {
		struct sheet_row *row = &import->sheet.rows[i];
		index_name(import, row->targets.len ? &import->aliases : &import->users,
			row->address, row);
		for (struct slice rest = row->aliases, name; user_sheet_next_address(&rest, &name);)
			index_name(import, &import->aliases, name, row);

		/* Proxy addresses bypass index_name(), so that their domains are not created. */
		struct address proxy;
		for (struct slice rest = row->proxies, name; user_sheet_next_proxy(&rest, &name);)
			if (!read_address(import, name, &proxy) &&
				!hash_map_find(&import->aliases, proxy.text))
				hash_map_put(&import->aliases, proxy.text, row);
	}
}

static void warn_of_file(struct import *import)
{
	for (size_t i = 0; i < import->sheet.ignored_count; i++)
		warn(import,
			arena_printf(&import->op->arena, "the column \"" SLICE_FMT "\" is ignored",
				SLICE_ARG(import->sheet.ignored[i])));
	if (import->sheet.is_charset_guessed)
		warn(import, "the file is not UTF-8 and was read as Windows-1252; check the names");
}

/* When a dry run continues, counts the new user of a row from an earlier request against the
 * tenant's limit. */
static struct error *recount_row(struct import *import, const struct sheet_row *row)
{
	struct address address;
	struct user_info user;
	struct slice tenant;
	if (row->err || read_address(import, row->address, &address) ||
		hash_map_find(&import->users, address.text) != row)
		return NULL;
	TRY(tenant_of(import->op, import->accounts, address.text, &tenant));
	struct error *err =
		tenant.len ? user_get(import->op, import->accounts, address.text, &user) : NULL;
	return err && err->kind == ERR_NOT_FOUND ? plan_room(import, address.text, false) : err;
}

static struct error *import_rows(struct import *import, uint64_t first, json_t *report)
{
	struct arena *arena = &import->op->arena;
	for (size_t i = 0; import->is_dry_run && i < MIN_OF(first, import->sheet.count); i++) {
		const struct arena_mark mark = arena_mark(arena);
		TRY(op_release(import->op, mark, recount_row(import, &import->sheet.rows[i])));
	}

	uint64_t end_ns = clock_monotonic_ns() + REQUEST_NS, at = first;
	for (; at < import->sheet.count && (at == first || clock_monotonic_ns() < end_ns); at++) {
		struct arena_mark mark = arena_mark(arena);
		TRY(import_row(import, &import->sheet.rows[at], report));
		arena_release(arena, mark);
	}
	json_object_set_new(report, "next",
		at < import->sheet.count ? json_sprintf("%llu", (unsigned long long)at)
					 : json_null());
	return NULL;
}

static struct error *post_sheet(struct admin_request *request)
{
	struct op *op = &request->op;
	struct import import = {.request = request,
		.op = op,
		.accounts = request->context->accounts,
		.is_dry_run = json_is_true(json_object_get(request->body, "dry_run")),
		.invites = json_is_true(json_object_get(request->body, "invite")),
		.makes_domains = json_is_true(json_object_get(request->body, "create_domains"))};
	struct slice after = admin_text_field(request, "after"), bytes;
	uint64_t first = 0;
	if (after.len && !slice_parse_u64(after, &first))
		return op_fail(op, ERR_INVALID, "\"after\" must be the \"next\" of a response");
	if (import.invites)
		TRY(account_mail_require_links(request));
	if (import.makes_domains && request->caller.domains.len)
		return op_fail(
			op, ERR_DENIED, "a token restricted to one domain may not add domains");
	if (!base64_decode(&op->arena, admin_text_field(request, "file"), &bytes))
		return op_fail(op, ERR_INVALID, "\"file\" must be base64");
	bool is_table = slice_equal(admin_text_field(request, "format"), SLICE("postfix"));
	TRY((is_table ? postfix_table_parse : user_sheet_parse)(op, bytes, &import.sheet));

	json_auto_t *report = json_pack("{s:[], s:[]}", "rows", "warnings");
	for (size_t i = 0; i < RESULT_COUNT; i++)
		json_object_set_new(report, results[i], json_integer(0));
	import.warnings = json_object_get(report, "warnings");
	if (!first)
		warn_of_file(&import);
	hash_map_init(&import.users);
	hash_map_init(&import.aliases);
	hash_map_init(&import.domains);
	hash_map_init(&import.planned);
	index_names(&import);
	struct error *err = import_rows(&import, first, report);
	hash_map_done(&import.planned);
	hash_map_done(&import.domains);
	hash_map_done(&import.aliases);
	hash_map_done(&import.users);
	TRY(err);
	request->answer = json_incref(report);
	return NULL;
}

/* clang-format off */
static const struct admin_route routes[] = {
	{"POST", "v1/user-sheet", ADMIN_ADMIN, ADMIN_QUERY_DOMAIN, 200, post_sheet, "Imports users and aliases from CSV or a Postfix table, for a few seconds at a time", sheet_query, sheet_fields, report_fields},
};
/* clang-format on */

const struct admin_routes admin_user_sheet_routes = ADMIN_ROUTES(routes);
