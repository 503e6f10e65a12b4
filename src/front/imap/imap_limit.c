#include "front/imap/imap_limit.h"

uint64_t imap_message_limit;

/* Returns the lowest of the `most` highest UIDs, or 0 if the set is within the limit. */
static uint32_t lowest_kept(const struct uid_set *uids, uint64_t most)
{
	uint64_t size = uid_set_size(uids);
	struct uid_cursor cursor = {0};
	uint32_t uid = 0;
	if (!most || size <= most)
		return 0;
	for (uint64_t i = 0; i <= size - most && uid_cursor_next(uids, &cursor, &uid); i++)
		;
	return uid;
}

void imap_limit_keep(struct op *op, struct imap_args *args, struct uid_set *uids)
{
	struct uid_set highest, kept;
	uint32_t lowest = lowest_kept(uids, imap_message_limit);
	if (!lowest)
		return;
	uid_set_init(&highest, &op->arena);
	uid_set_add_range(&highest, lowest, UINT32_MAX);
	uid_set_intersect(&op->arena, uids, &highest, &kept);
	*uids = kept;
	args->limited_to = lowest;
}

/* "MESSAGELIMIT 1000 23221" (RFC 9738 3.1) */
static struct slice limit_code(struct arena *arena, uint64_t most, uint32_t lowest)
{
	struct buf code = buf_in(arena);
	buf_printf(&code, "MESSAGELIMIT %llu", (unsigned long long)most);
	if (lowest)
		buf_printf(&code, " %u", lowest);
	return buf_as_slice(&code);
}

struct error *imap_limit_refuse(
	struct op *op, struct imap_args *args, uint64_t most, uint32_t lowest)
{
	args->limited_to = 0;
	if (imap_message_limit)
		args->no_code = limit_code(&op->arena, most, lowest);
	return op_fail(op, ERR_LIMIT, "Too many messages for one command");
}

struct error *imap_limit_check(
	struct op *op, struct imap_args *args, uint64_t count, const struct uid_set *uids)
{
	if (!imap_message_limit || count <= imap_message_limit)
		return NULL;
	return imap_limit_refuse(
		op, args, imap_message_limit, uids ? lowest_kept(uids, imap_message_limit) : 0);
}

void imap_limit_report(
	struct op *op, struct imap_session *session, struct imap_args *args, bool is_ok)
{
	if (!args->limited_to)
		return;
	struct slice code = limit_code(&op->arena, imap_message_limit, args->limited_to);
	if (is_ok && !args->ok_code.len)
		args->ok_code = code;
	else
		buf_printf(session->out, "* NO [" SLICE_FMT "] Not all messages were processed\r\n",
			SLICE_ARG(code));
}
