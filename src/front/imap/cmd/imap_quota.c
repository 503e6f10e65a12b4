/* The quota commands (RFC 9208). */

#include "users/access/quota.h"
#include "base/log.h"
#include "format/imap/imap_string.h"
#include "front/imap/imap_private.h"
#include "mail/store/mailbox.h"

/* An account has one quota root (RFC 9208). Its name is "" for the owner, and the owner's address
 * for others. */
static struct error *write_quota(struct op *op, struct imap_session *session,
	const struct access_quota_root *found, struct slice root)
{
	struct quota quota;
	TRY(access_quota(op, imap_principal(session), found, &quota));
	struct buf *out = session->out;
	buf_append(out, SLICE("* QUOTA "));
	imap_print_string(out, root);
	buf_append(out, SLICE(" ("));
	if (quota.limit_bytes)
		buf_printf(out, "STORAGE %llu %llu",
			(unsigned long long)imap_storage_units(quota.used_bytes),
			(unsigned long long)quota.limit_bytes / 1024);
	if (quota.limit_count)
		buf_printf(out, "%sMESSAGE %llu %llu", quota.limit_bytes ? " " : "",
			(unsigned long long)quota.used_count,
			(unsigned long long)quota.limit_count);
	buf_append(out, SLICE(")\r\n"));
	return NULL;
}

IMAP_HANDLER(imap_getquota)
{
	struct slice root;
	struct access_quota_root found;
	TRY(imap_space(op, args));
	TRY(imap_astring(op, args, &root));
	TRY(imap_end(op, args));
	TRY(access_find_quota_root(op, imap_principal(session), root, &found));
	return write_quota(op, session, &found, root);
}

/* RFC 9208 4.1.2: in the user's own account, the mailbox need not exist. */
static struct error *find_rooted(struct op *op, struct imap_session *session, struct slice path,
	struct imap_found *found, struct access_quota_root *ret_root)
{
	TRY(imap_resolve_mailbox(op, session, path, &found->place));
	struct error *err = imap_find(op, session, path, ACCESS_READ, found);
	if (!err)
		return access_quota_root_of(op, imap_principal(session), &found->access, ret_root);
	if (err->kind != ERR_NOT_FOUND || !imap_is_own(session, found->place.account))
		return err;
	found->status.path = path;
	return access_find_quota_root(op, imap_principal(session), SLICE_NONE, ret_root);
}

IMAP_HANDLER(imap_getquotaroot)
{
	struct slice path;
	struct imap_found found;
	struct access_quota_root root;
	TRY(imap_space(op, args));
	TRY(imap_mailbox(op, args, &path));
	TRY(imap_end(op, args));
	TRY(find_rooted(op, session, path, &found, &root));
	buf_append(session->out, SLICE("* QUOTAROOT "));
	imap_write_name(op, session, found.status.path);
	buf_append_char(session->out, ' ');
	imap_print_string(session->out, root.address);
	buf_append(session->out, SLICE("\r\n"));
	return write_quota(op, session, &root, root.address);
}

static struct error *take_limit(struct op *op, struct imap_args *args, struct quota_limits *limits)
{
	struct slice name;
	uint64_t limit;
	TRY(imap_atom(op, args, &name));
	TRY(imap_space(op, args));
	TRY(imap_u64(op, args, &limit));
	bool is_storage = slice_equal_nocase(name, SLICE("STORAGE"));
	if (!is_storage && !slice_equal_nocase(name, SLICE("MESSAGE")))
		return op_fail(op, ERR_INVALID, "The supported resources are STORAGE and MESSAGE");
	/* A stored 0 means that the limit is inherited, so 0 cannot be set. */
	if (limit == 0 || limit > INT64_MAX / 1024)
		return op_fail(op, ERR_INVALID, "Invalid limit");
	*(is_storage ? &limits->bytes : &limits->count) = is_storage ? limit * 1024 : limit;
	return NULL;
}

struct error *imap_quota_parse(
	struct op *op, struct imap_args *args, struct quota_limits *ret_limits)
{
	*ret_limits = (struct quota_limits){0};
	if (!imap_take_char(args, '('))
		return imap_bad(op, args, "SETQUOTA takes a list");
	for (bool first = true; !imap_take_char(args, ')'); first = false) {
		if (!first)
			TRY(imap_space(op, args));
		TRY(take_limit(op, args, ret_limits));
	}
	return imap_end(op, args);
}

/* SETQUOTA (RFC 9208 4.1.3). A resource that is not named returns to its inherited limit. */
IMAP_HANDLER(imap_setquota)
{
	struct slice root;
	struct quota_limits limits;
	struct access_quota_root user;
	TRY(imap_space(op, args));
	TRY(imap_astring(op, args, &root));
	TRY(imap_space(op, args));
	TRY(imap_quota_parse(op, args, &limits));
	TRY(access_set_quota(op, imap_principal(session), root, limits, &user));
	log_info(op, "imap-quota-set", FIELD_ID("by", op, session->account.uuid),
		FIELD_SLICE("user", user.address), FIELD_U64("bytes", limits.bytes),
		FIELD_U64("messages", limits.count));
	/* The quota is set by now, so a failure must not be reported as "not done". */
	return error_reclassify(write_quota(op, session, &user, root), ERR_UNCERTAIN);
}
