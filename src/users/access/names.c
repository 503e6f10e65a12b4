/* Translates between the names in a principal's hierarchy and the folders of accounts. */

#include "users/access/folders.h"
#include "users/access/sharing.h"
#include "base/digest.h"
#include "users/directory/account.h"

#define RENAME_TRIES 10

struct error *access_name_prefix(
	struct op *op, struct principal who, struct account_id owner, struct slice *ret_prefix)
{
	const struct sharing_config *config = &sharing_config;
	struct buf prefix = buf_in(&op->arena);
	struct slice address;
	*ret_prefix = SLICE_NONE;
	if (principal_owns(who, owner))
		return NULL;
	TRY(account_address(op, who.accounts, owner, &address));
	if (config->shared_root &&
		slice_equal_nocase(address, slice_from_cstr(config->shared_account)))
		buf_printf(&prefix, "%s/", config->shared_root);
	else
		buf_printf(&prefix, "%s/" SLICE_FMT "/",
			config->other_users_root ? config->other_users_root : "",
			SLICE_ARG(address));
	*ret_prefix = buf_as_slice(&prefix);
	return NULL;
}

struct error *access_resolve_name(struct op *op, struct principal who, struct slice name,
	struct access_name *ret_name, struct slice *ret_prefix)
{
	const struct sharing_config *config = &sharing_config;
	struct slice rest = name, root, user = slice_from_cstr(config->shared_account);
	struct access_user owner;
	*ret_name = (struct access_name){who.account, name, name};
	*ret_prefix = SLICE_NONE;
	if (!path_is_reserved(name))
		return NULL;
	slice_split(&rest, '/', &root);
	bool is_shared = user.len && slice_equal(root, slice_from_cstr(config->shared_root));
	if (!is_shared && (!rest.len || !slice_split(&rest, '/', &user)))
		return access_no_mailbox(op, name);
	struct error *err = access_find_user(op, who, user, &owner);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	/* The user's own mailboxes have no second name in the other users' namespace. */
	if (err || principal_owns(who, owner.account))
		return access_no_mailbox(op, name);
	*ret_name = (struct access_name){owner.account, rest, name};
	*ret_prefix = slice_from_cstr(
		is_shared ? arena_printf(&op->arena, "%s/", config->shared_root)
			  : arena_printf(&op->arena, "%s/" SLICE_FMT "/", config->other_users_root,
				    SLICE_ARG(owner.address)));
	return NULL;
}

/* ---- Hidden folders ---- */

static struct error *rename_root(
	struct op *op, struct principal who, struct slice root, struct slice *ret_name)
{
	struct slice base = path_unreserved(&op->arena, root);
	*ret_name = base;
	for (unsigned i = 2;; i++) {
		struct error *err =
			mailbox_rename(op, who.store, who.account, root, NULL, *ret_name);
		if (!err || err->kind != ERR_EXISTS || i > RENAME_TRIES)
			return err;
		*ret_name = slice_printf(&op->arena, SLICE_FMT " %u", SLICE_ARG(base), i);
	}
}

struct error *access_reveal_hidden(
	struct op *op, struct principal who, const struct mailbox_list *list, bool *ret_has_renamed)
{
	struct slice renamed = SLICE_NONE, name = SLICE_NONE;
	*ret_has_renamed = false;
	for (size_t i = 0; i < list->count; i++) {
		struct slice path = list->items[i].path;
		struct slice root = slice_range(path, 0, slice_find_char(path, '/'));
		if (!path_is_reserved(path))
			continue;
		if (!slice_equal(root, renamed))
			TRY(rename_root(op, who, root, &name));
		renamed = root;
		*ret_has_renamed = true;
		/* Subscribe to a renamed folder that has mail, or clients that show only subscribed
		 * folders would hide that mail. */
		if (list->items[i].messages || list->items[i].is_subscribed)
			TRY(mailbox_subscribe(op, who.store, who.account,
				slice_printf(&op->arena, SLICE_FMT SLICE_FMT, SLICE_ARG(name),
					SLICE_ARG(slice_from(path, root.len))),
				true));
	}
	return NULL;
}

/* ---- Filing ---- */

static struct error *find_for_filing(struct op *op, struct principal who, struct access_name name,
	struct access_mailbox *ret_mailbox)
{
	struct mailbox_status status;
	struct error *err = access_find(op, who, name, ACCESS_POST, ret_mailbox, &status);
	return !err || error_is_temporary(err)
		       ? err
		       : access_find(op, who, name, ACCESS_APPEND, ret_mailbox, &status);
}

struct error *access_file_shared(struct op *op, struct principal who, struct slice name,
	bool creates, struct append_request request)
{
	struct access_name resolved;
	struct access_mailbox mailbox;
	struct append_result result;
	struct slice prefix;
	TRY(access_resolve_name(op, who, name, &resolved, &prefix));
	struct error *err = find_for_filing(op, who, resolved, &mailbox);
	if (err && err->kind == ERR_NOT_FOUND && creates) {
		bool use_is_denied;
		err = access_create(op, who, resolved, 0, NULL, &use_is_denied);
		if (!err || err->kind == ERR_EXISTS)
			err = find_for_filing(op, who, resolved, &mailbox);
	}
	TRY(err);
	/* The owner may be a recipient of the same message, with the same idempotency key, so the
	 * key is combined with the mailbox's id. */
	struct buf named = buf_in(&op->arena);
	uint8_t key[IDEMPOTENCY_KEY_SIZE];
	buf_append(&named, request.once_key.len ? request.once_key : uuid_as_slice(&op->id));
	buf_append(&named, ID_SLICE(mailbox.id));
	sha256_of(buf_as_slice(&named), key);
	request.once_key = slice_of(key, sizeof(key));
	request.account = mailbox.owner;
	request.mailbox = mailbox.id;
	request.path = resolved.path;
	request.shared = NULL;
	request.guard = NULL;
	request.flags &= access_settable_flags(&mailbox);
	if (!access_allows(&mailbox, ACCESS_SET_KEYWORDS))
		request.keyword_count = 0;
	return mailbox_append(op, who.store, &request, &result);
}
