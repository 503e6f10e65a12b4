/* The ACL commands (RFC 4314), and MYRIGHTS in LIST (RFC 8440). */

#include "front/imap/cmd/imap_acl.h"

#include "users/access/sharing.h"
#include "format/imap/imap_string.h"
#include "front/imap/imap_private.h"

void imap_write_rights(struct buf *out, unsigned rights)
{
	if (!rights)
		buf_append(out, SLICE("\"\""));
	for (size_t i = 0; i < RIGHT_LETTERS; i++)
		if (rights & right_letters[i].right)
			buf_append_char(out, right_letters[i].letter);
}

void imap_write_myrights(
	struct op *op, struct imap_session *session, struct slice name, unsigned rights)
{
	buf_append(session->out, SLICE("* MYRIGHTS "));
	imap_write_name(op, session, name);
	buf_append_char(session->out, ' ');
	imap_write_rights(session->out, rights);
	buf_append(session->out, SLICE("\r\n"));
}

static struct error *parse_name(struct op *op, struct imap_args *args, struct slice *ret_name)
{
	TRY(imap_space(op, args));
	TRY(imap_mailbox(op, args, ret_name));
	return imap_end(op, args);
}

/* ---- SETACL, DELETEACL ---- */

static struct access_grantee grantee_of(const struct acl_args *acl)
{
	return (struct access_grantee){.name = acl->name, .is_negative = acl->is_negative};
}

static struct error *change_acl(struct op *op, struct imap_session *session, struct acl_args *acl)
{
	struct imap_found found;
	TRY(imap_find(op, session, acl->mailbox, ACCESS_ADMINISTER, &found));
	return access_change_acl(op, imap_principal(session), &found.access, &found.status,
		grantee_of(acl), acl->mode, acl->rights);
}

IMAP_HANDLER(imap_setacl)
{
	struct acl_args acl;
	TRY(imap_setacl_parse(op, args, &acl));
	return change_acl(op, session, &acl);
}

IMAP_HANDLER(imap_deleteacl)
{
	struct acl_args acl;
	TRY(imap_identifier_parse(op, args, &acl));
	return change_acl(op, session, &acl);
}

/* ---- GETACL, LISTRIGHTS, MYRIGHTS ---- */

static void write_pair(struct op *op, struct imap_session *session, const struct acl_entry *entry)
{
	struct buf name = buf_in(&op->arena);
	if (entry->is_negative)
		buf_append_char(&name, '-');
	buf_append(&name, entry->name);
	buf_append_char(session->out, ' ');
	imap_print_string(session->out, buf_as_slice(&name));
	buf_append_char(session->out, ' ');
	imap_write_rights(session->out, entry->rights);
}

IMAP_HANDLER(imap_getacl)
{
	struct slice name;
	struct imap_found found;
	struct acl acl;
	TRY(parse_name(op, args, &name));
	TRY(imap_find(op, session, name, ACCESS_ADMINISTER, &found));
	TRY(access_get_acl(op, imap_principal(session), &found.access, &found.status, &acl));
	buf_append(session->out, SLICE("* ACL "));
	imap_write_name(op, session, found.status.path);
	for (size_t i = 0; i < acl.count; i++)
		write_pair(op, session, &acl.entries[i]);
	buf_append(session->out, SLICE("\r\n"));
	return NULL;
}

IMAP_HANDLER(imap_listrights)
{
	struct acl_args acl;
	struct imap_found found;
	unsigned always;
	bool is_possible;
	struct buf *out = session->out;
	TRY(imap_identifier_parse(op, args, &acl));
	TRY(imap_find(op, session, acl.mailbox, ACCESS_ADMINISTER, &found));
	TRY(access_grantable(op, imap_principal(session), &found.access, grantee_of(&acl), &always,
		&is_possible));
	buf_append(out, SLICE("* LISTRIGHTS "));
	imap_write_name(op, session, found.status.path);
	buf_append_char(out, ' ');
	imap_print_string(out, acl.identifier);
	buf_append_char(out, ' ');
	imap_write_rights(out, always);
	for (size_t i = 0; is_possible && i < RIGHT_LETTERS; i++)
		buf_printf(out, " %c", right_letters[i].letter);
	buf_append(out, SLICE("\r\n"));
	return NULL;
}

IMAP_HANDLER(imap_myrights)
{
	struct slice name;
	struct imap_found found;
	TRY(parse_name(op, args, &name));
	TRY(imap_find(op, session, name, ACCESS_SHOW_RIGHTS, &found));
	imap_write_myrights(op, session, found.status.path, found.access.rights);
	return NULL;
}
