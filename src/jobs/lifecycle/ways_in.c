/* Finds and ends the ways into an account. */

#include "jobs/lifecycle/ways_private.h"
#include "mail/store/folders/acl.h"
#include "users/access/whole_account.h"
#include "users/auth/admin_token.h"
#include "users/auth/delegation.h"
#include "users/auth/delegation_index.h"
#include "users/auth/link.h"
#include "users/auth/password.h"
#include "users/auth/server_rights.h"
#include "users/auth/token.h"
#include "users/auth/totp.h"
#include "users/directory/ldap/ldap_users.h"

struct error *way_find_password(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	bool is_from_ldap = slice_equal(life->user.password, LDAP_PASSWORD_MARK);
	ways_add(op, ways, kind, is_from_ldap ? "the password from LDAP" : "the password",
		SLICE_NONE);
	return NULL;
}

/* Sets a random password. A local password also makes an LDAP user local, so the address outlasts
 * the LDAP entry. */
struct error *way_end_password(struct op *op, const struct lifecycle *life, const struct way *way)
{
	const struct user_info *user = &life->user;
	struct password_record password;
	TRY(password_make(
		op, slice_from_cstr(uuid_text(&op->arena, uuid_random())), false, &password));
	if (!slice_equal(user->password, LDAP_PASSWORD_MARK))
		return user_set_password(op, life->accounts, user->address, &password);
	/* user_set_password() refuses while the LDAP entry exists. Bypassing that is safe, because
	 * the new password is random and unknown. */
	const struct login login = {
		.account = user->account, .address = user->address, .password = user->password};
	return user_renew_password(op, life->accounts, &login, &password);
}

/* A damaged TOTP key is listed too, so that ways_end() deletes it. */
struct error *way_find_totp(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	bool is_enabled;
	struct error *err = totp_is_enabled(op, life->accounts, life->user.account, &is_enabled);
	if (err && err->kind != ERR_CORRUPT)
		return err;
	if (err || is_enabled)
		ways_add(op, ways, kind, "two-step login", SLICE_NONE);
	return NULL;
}

struct error *way_end_totp(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return totp_disable(op, life->accounts, life->user.account);
}

struct error *way_find_links(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	static const char *const texts[LINK_KIND_COUNT] = {[LINK_INVITATION] = "the invitation",
		[LINK_RESET] = "the link for a forgotten password",
		[LINK_CONFIRMATION] = "the link that confirms a recovery address"};
	for (enum link_kind one = 0; one < LINK_KIND_COUNT; one++) {
		struct user_link link;
		bool found;
		TRY(link_find(op, life->accounts, &life->user, one, &link, &found));
		if (found)
			ways_add(op, ways, kind,
				arena_printf(&op->arena, "%s%s", texts[one],
					link.sent_to.len ? ", sent to" : ""),
				link.sent_to);
	}
	return NULL;
}

/* A damaged recovery address is listed too, so that ways_end() deletes it. */
struct error *way_find_recovery_address(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct slice address = SLICE_NONE;
	struct error *err = recovery_address_get(op, life->accounts, life->user.account, &address);
	if (err && err->kind != ERR_CORRUPT)
		return err;
	if (err || address.len)
		ways_add(op, ways, kind, "the recovery address", address);
	return NULL;
}

struct error *way_end_links(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return links_remove_all(op, life->accounts, life->user.account);
}

static enum token_kind token_kind_of(enum way_kind kind)
{
	return kind == WAY_TOKEN ? TOKEN_BEARER : TOKEN_APP_PASSWORD;
}

struct error *way_find_user_tokens(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct token_info *tokens;
	size_t count;
	TRY(token_list(
		op, life->accounts, life->user.account, token_kind_of(kind), &tokens, &count));
	for (size_t i = 0; i < count; i++)
		ways_add(op, ways, kind, kind == WAY_TOKEN ? "the token" : "the app password",
			tokens[i].row.name)
			->id = tokens[i].id;
	return NULL;
}

struct error *way_end_user_token(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return token_revoke(
		op, life->accounts, life->user.account, token_kind_of(way->kind), way->id);
}

struct error *way_find_api_tokens(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct admin_token_info *tokens;
	size_t count;
	TRY(admin_token_list(op, life->admin_tokens, &tokens, &count));
	for (size_t i = 0; i < count; i++)
		if (uuid_equal(tokens[i].token.maker_account, life->user.account.uuid))
			ways_add(op, ways, kind, "the API token", tokens[i].token.name)->id =
				tokens[i].id;
	return NULL;
}

struct error *way_end_api_token(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return admin_token_revoke(op, life->admin_tokens, way->id);
}

struct error *way_find_server_rights(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	for (enum server_right right = 0; right < SERVER_RIGHT_COUNT; right++)
		if (server_right_is_listed(op, life->accounts, right, life->user.address))
			ways_add(op, ways, kind,
				server_rights_need_confirming(&life->user)
					? "the unconfirmed entry in the setting"
					: "the entry in the setting",
				slice_from_cstr(server_right_settings[right]));
	return NULL;
}

struct error *way_find_delegates(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct delegate_info *delegates;
	size_t count;
	TRY(delegation_list(op, life->accounts, life->user.account, &delegates, &count));
	for (size_t i = 0; i < count; i++)
		ways_add(op, ways, kind, "the delegate", delegates[i].address)->id =
			delegates[i].account.uuid;
	return NULL;
}

struct error *way_find_owners(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct account_id *owners;
	size_t count;
	TRY(delegation_index_list(op, life->accounts, life->user.account, &owners, &count));
	for (size_t i = 0; i < count; i++) {
		struct slice name;
		/* An account that cannot be read is named by its id. */
		if (account_address(op, life->accounts, owners[i], &name))
			name = slice_from_cstr(uuid_text(&op->arena, owners[i].uuid));
		ways_add(op, ways, kind, "the right to log in as", ways_visible_name(life, name))
			->id = owners[i].uuid;
	}
	return NULL;
}

struct error *way_end_delegation(struct op *op, const struct lifecycle *life, const struct way *way)
{
	const struct account_id other = {way->id}, own = life->user.account;
	return way->kind == WAY_DELEGATE ? delegation_revoke(op, life->accounts, own, other)
					 : delegation_revoke(op, life->accounts, other, own);
}

static void add_share(struct op *op, struct ways *ways, const struct mailbox_status *folder,
	const struct acl_entry *entry)
{
	struct way *way = ways_add(op, ways, WAY_SHARE,
		arena_printf(&op->arena, "%s access to " SLICE_FMT "%s for", access_level_of(entry),
			SLICE_ARG(folder->path),
			entry->rights & RIGHT_SEND_AS ? " and sending" : ""),
		entry->name);
	way->id = folder->id.uuid;
	way->within = folder->path;
	way->entry = *entry;
}

struct error *way_find_shares(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct mailbox_list folders;
	TRY(mailbox_list(op, life->store, life->user.account, &folders));
	for (size_t i = 0; i < folders.count; i++) {
		struct acl acl;
		TRY(acl_read(op, folders.items[i].acl, &acl));
		for (size_t k = 0; k < acl.count; k++)
			if (!ID_EQUAL(acl.entries[k].account, life->user.account))
				add_share(op, ways, &folders.items[i], &acl.entries[k]);
	}
	return NULL;
}

struct error *way_end_share(struct op *op, const struct lifecycle *life, const struct way *way)
{
	const struct acl_change change = {.by = life->user.account,
		.mailbox.uuid = way->id,
		.entry = way->entry,
		.mode = ACL_REMOVE};
	return mailbox_change_acl(op, life->store, life->user.account, &change);
}
