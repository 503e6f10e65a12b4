/* The commands CREATE, DELETE, RENAME, SUBSCRIBE and UNSUBSCRIBE. */

#include "users/access/folders.h"
#include "front/imap/imap_private.h"
#include "mail/store/folders/special_use.h"
#include "mail/store/mailbox.h"

static struct error *parse_one(struct op *op, struct imap_args *args, struct slice *ret_path)
{
	TRY(imap_space(op, args));
	TRY(imap_mailbox(op, args, ret_path));
	return imap_end(op, args);
}

/* "(USE (\Drafts \Sent))" (RFC 6154 3) */
static struct error *parse_use(struct op *op, struct imap_args *args, uint32_t *ret_use)
{
	*ret_use = 0;
	if (imap_at_end(args))
		return NULL;
	TRY(imap_space(op, args));
	if (!imap_take_char(args, '(') || !imap_take_word(args, SLICE("USE")))
		return imap_bad(op, args, "Unknown CREATE parameter");
	TRY(imap_space(op, args));
	if (!imap_take_char(args, '('))
		return imap_bad(op, args, "USE takes a list");
	while (!imap_take_char(args, ')')) {
		struct slice name;
		uint32_t use;
		if (*ret_use)
			TRY(imap_space(op, args));
		if (!imap_take_char(args, '\\'))
			return imap_bad(op, args, "A special-use attribute must begin with \\");
		TRY(imap_atom(op, args, &name));
		use = special_use_find(name);
		if (!use) {
			args->no_code = SLICE("USEATTR");
			return op_fail(op, ERR_INVALID, "Unsupported special-use attribute");
		}
		*ret_use |= use;
	}
	if (!imap_take_char(args, ')'))
		return imap_bad(op, args, "Unterminated list");
	return imap_end(op, args);
}

/* CREATE (RFC 9051 6.3.4) */
IMAP_HANDLER(imap_create)
{
	struct slice path;
	uint32_t use;
	struct mailbox_id id;
	TRY(imap_space(op, args));
	TRY(imap_mailbox(op, args, &path));
	TRY(parse_use(op, args, &use));
	struct imap_mailbox_ref place;
	TRY(imap_resolve_mailbox(op, session, path, &place));
	bool use_is_denied;
	struct error *err = access_create(
		op, imap_principal(session), imap_access_name(&place), use, &id, &use_is_denied);
	if (use_is_denied)
		args->no_code = SLICE("USEATTR");
	TRY(err);
	args->ok_code = slice_printf(&op->arena, "MAILBOXID (F%s)", uuid_text(&op->arena, id.uuid));
	return NULL;
}

IMAP_HANDLER(imap_delete)
{
	struct slice path;
	struct imap_found found;
	TRY(parse_one(op, args, &path));
	TRY(imap_find(op, session, path, ACCESS_DELETE, &found));
	TRY(access_delete(op, imap_principal(session), &found.access, found.place.path));
	/* Deleting the selected mailbox deselects it. */
	if (session->state == IMAP_SELECTED && ID_EQUAL(session->selected.id, found.status.id))
		imap_leave_mailbox(session);
	return NULL;
}

IMAP_HANDLER(imap_rename)
{
	struct slice from, to;
	TRY(imap_space(op, args));
	TRY(imap_mailbox(op, args, &from));
	TRY(parse_one(op, args, &to));
	struct imap_found found;
	struct imap_mailbox_ref source, place;
	TRY(imap_resolve_mailbox(op, session, from, &source));
	struct error *err = imap_find(op, session, from, ACCESS_RENAME, &found);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	TRY(imap_resolve_mailbox(op, session, to, &place));
	if (err)
		return access_rename_children(op, imap_principal(session),
			imap_access_name(&source), imap_access_name(&place));
	return access_rename(op, imap_principal(session), &found.access, found.place.path,
		imap_access_name(&place));
}

IMAP_HANDLER(imap_subscribe)
{
	struct slice path;
	TRY(parse_one(op, args, &path));
	return access_subscribe(op, imap_principal(session), path, true);
}

IMAP_HANDLER(imap_unsubscribe)
{
	struct slice path;
	TRY(parse_one(op, args, &path));
	return access_subscribe(op, imap_principal(session), path, false);
}
