/* Resolves mailbox names to the accounts that have the mailboxes (RFC 2342, RFC 4314). */

#include "users/access/sharing.h"
#include "users/directory/account.h"
#include "front/imap/imap_private.h"

static struct slice join_prefix(struct op *op, const char *root, struct slice address)
{
	struct buf prefix = buf_in(&op->arena);
	buf_printf(&prefix, "%s/", root);
	if (address.len)
		buf_printf(&prefix, SLICE_FMT "/", SLICE_ARG(address));
	return buf_as_slice(&prefix);
}

struct error *imap_resolve_mailbox(struct op *op, struct imap_session *session, struct slice name,
	struct imap_mailbox_ref *ret_place)
{
	struct access_name found;
	struct slice prefix;
	TRY(access_resolve_name(op, imap_principal(session), name, &found, &prefix));
	*ret_place = (struct imap_mailbox_ref){
		.account = found.owner, .prefix = prefix, .path = found.path, .name = name};
	return NULL;
}

static struct slice whole_name(struct op *op, struct slice prefix, struct slice path)
{
	if (!prefix.len)
		return path;
	struct buf name = buf_in(&op->arena);
	buf_append(&name, prefix);
	buf_append(&name, path);
	return buf_as_slice(&name);
}

struct error *imap_find(struct op *op, struct imap_session *session, struct slice name,
	enum access_action action, struct imap_found *ret_found)
{
	TRY(imap_resolve_mailbox(op, session, name, &ret_found->place));
	TRY(access_find(op, imap_principal(session), imap_access_name(&ret_found->place), action,
		&ret_found->access, &ret_found->status));
	ret_found->status.path = whole_name(op, ret_found->place.prefix, ret_found->status.path);
	return NULL;
}

struct error *imap_open(struct op *op, struct imap_session *session, struct slice name,
	bool read_only, struct imap_found *ret_found)
{
	TRY(imap_resolve_mailbox(op, session, name, &ret_found->place));
	TRY(access_open(op, imap_principal(session), imap_access_name(&ret_found->place), read_only,
		&ret_found->access, &ret_found->status));
	ret_found->status.path = whole_name(op, ret_found->place.prefix, ret_found->status.path);
	return NULL;
}

struct error *imap_shared_root(
	struct op *op, struct imap_session *session, struct imap_mailbox_ref *ret_place)
{
	struct slice root = slice_from_cstr(sharing_config.shared_root);
	*ret_place = (struct imap_mailbox_ref){0};
	if (!sharing_config.shared_account || !root.len)
		return NULL;
	struct error *err = imap_resolve_mailbox(op, session, root, ret_place);
	if (err && err->kind == ERR_NOT_FOUND) {
		*ret_place = (struct imap_mailbox_ref){0};
		return NULL;
	}
	return err;
}

struct error *imap_sharers(struct op *op, struct imap_session *session,
	struct imap_mailbox_ref **ret_places, size_t *ret_count)
{
	struct imap_mailbox_ref shared = {0};
	struct account_id *owners;
	size_t count;
	*ret_count = 0;
	TRY(access_sharers(op, imap_principal(session), &owners, &count));
	*ret_places = ARENA_ARRAY(&op->arena, struct imap_mailbox_ref, count + 1);
	if (count)
		TRY(imap_shared_root(op, session, &shared));
	for (size_t i = 0; i < count; i++) {
		struct slice address;
		/* The shared account's mailboxes are in the shared namespace instead. */
		if (shared.prefix.len && ID_EQUAL(owners[i], shared.account))
			continue;
		struct error *err = account_address(op, session->accounts, owners[i], &address);
		if (err && err->kind == ERR_NOT_FOUND)
			continue;
		TRY(err);
		(*ret_places)[(*ret_count)++] = (struct imap_mailbox_ref){.account = owners[i],
			.prefix = join_prefix(op, sharing_config.other_users_root, address)};
	}
	return NULL;
}

struct error *imap_mailboxes_of(struct op *op, struct imap_session *session,
	const struct imap_mailbox_ref *place, struct mailbox_list *ret_list,
	struct access_mailbox **ret_access)
{
	TRY(access_list(op, imap_principal(session), place->account, ret_list, ret_access));
	for (size_t i = 0; i < ret_list->count; i++)
		ret_list->items[i].path = whole_name(op, place->prefix, ret_list->items[i].path);
	return NULL;
}

static void leave_forbidden(struct imap_session *session)
{
	buf_append(session->out, SLICE("* BYE Access to the selected mailbox was revoked\r\n"));
	imap_leave_mailbox(session);
	session->next_step = STEP_CLOSE;
}

struct error *imap_refresh_rights(struct op *op, struct imap_session *session)
{
	if (session->state != IMAP_SELECTED)
		return NULL;
	uint16_t settable = access_settable_flags(&session->selected);
	struct error *err = access_refresh(op, imap_principal(session), &session->selected);
	/* A deleted mailbox is no error here, because imap_sync() ends the session for it. */
	if (err && err->kind == ERR_NOT_FOUND)
		return NULL;
	TRY(err);
	if (!access_allows(&session->selected, ACCESS_READ))
		leave_forbidden(session);
	else if (settable != access_settable_flags(&session->selected))
		imap_write_flag_lists(session, session->view->shown);
	return NULL;
}
