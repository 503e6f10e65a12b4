#include "front/imap/cmd/imap_append.h"

#include "mta/envelope/memory_budget.h"
#include "users/access/messages.h"
#include "front/imap/parse/imap_framer.h"
#include "front/imap/imap_limit.h"

/* Messages built by CATENATE, on the heap until they are appended. */
struct assembled {
	struct buf contents[APPEND_BATCH_MAX];
	size_t count;
};

/* Returns a message's content, and enforces the limits on its size and on the total. */
static struct error *assemble(struct op *op, struct imap_session *session, struct imap_args *args,
	const struct append_message *message, uint64_t *inout_left, struct assembled *assembled,
	struct slice *ret_content)
{
	if (!message->is_catenated) {
		*ret_content = message->parts->text;
	} else {
		struct buf *content = &assembled->contents[assembled->count++];
		*content = buf_heap();
		TRY(imap_catenate(op, session, args, message,
			MIN_OF(imap_limits.message_bytes, *inout_left), content));
		*ret_content = buf_as_slice(content);
	}
	if (ret_content->len == 0)
		return op_fail(op, ERR_INVALID, "The message is empty");
	*inout_left -= MIN_OF(*inout_left, ret_content->len);
	return NULL;
}

static struct error *find_target(struct op *op, struct imap_session *session,
	struct imap_args *args, struct slice name, struct access_target *ret_target)
{
	struct imap_mailbox_ref place;
	struct error *err = imap_resolve_mailbox(op, session, name, &place);
	if (!err)
		err = access_find_target(
			op, imap_principal(session), imap_access_name(&place), ret_target);
	if (err && err->kind == ERR_NOT_FOUND)
		args->no_code = SLICE("TRYCREATE");
	return err;
}

static struct error *make_requests(struct op *op, struct imap_session *session,
	struct imap_args *args, const struct append_args *append, struct assembled *assembled,
	struct append_request **ret_requests)
{
	struct append_request *requests =
		ARENA_ARRAY(&op->arena, struct append_request, append->count);
	uint64_t left = MAX_OF(imap_limits.append_bytes, imap_limits.message_bytes);
	for (size_t i = 0; i < append->count; i++) {
		const struct append_message *message = &append->messages[i];
		requests[i] = (struct append_request){.flags = message->flags.flags,
			.keywords = message->flags.keywords,
			.keyword_count = message->flags.keyword_count,
			.internal_date_us = message->internal_date_us};
		TRY(assemble(op, session, args, message, &left, assembled, &requests[i].content));
	}
	*ret_requests = requests;
	return NULL;
}

/* "APPENDUID 38505 3955:3957" (RFC 4315 3) */
static struct slice uid_code(struct op *op, const struct append_result *results, size_t count)
{
	struct uid_set uids;
	struct buf code = buf_in(&op->arena);
	uid_set_init(&uids, &op->arena);
	for (size_t i = 0; i < count; i++)
		uid_set_add(&uids, results[i].uid);
	buf_printf(&code, "APPENDUID %u ", results->uidvalidity);
	uid_set_print(&uids, &code);
	return buf_as_slice(&code);
}

/* The target is normally looked up by the commit. If the command fails before that, a missing
 * target still takes precedence over the other error. */
static struct error *prefer_trycreate(struct op *op, struct imap_session *session,
	struct imap_args *args, struct slice name, struct error *err)
{
	struct imap_found found;
	struct error *missing = imap_find(op, session, name, ACCESS_APPEND, &found);
	if (!missing || missing->kind != ERR_NOT_FOUND)
		return err;
	args->no_code = SLICE("TRYCREATE");
	return missing;
}

static struct error *run(struct op *op, struct imap_session *session, struct imap_args *args,
	const struct append_args *append, struct access_append *batch, struct assembled *assembled,
	struct slice *ret_code)
{
	struct append_request *requests = NULL;
	struct append_result *results =
		ARENA_ARRAY(&op->arena, struct append_result, append->count);
	struct error *err = make_requests(op, session, args, append, assembled, &requests);
	if (err)
		return prefer_trycreate(op, session, args, append->path, err);
	batch->requests = requests;
	batch->count = append->count;
	struct memory_reservation memory;
	uint64_t bytes = 0;
	for (size_t i = 0; i < append->count; i++)
		bytes += requests[i].content.len;
	if (!memory_reserve(&memory, MEMORY_INCOMING, session_tenant(session->session), bytes,
		    MEMORY_CLIENT_WAIT_NS))
		return op_fail(op, ERR_UNAVAILABLE, "Too many large messages are being stored");
	err = access_append(op, imap_principal(session), batch, results);
	memory_release(&memory);
	if (err && err->kind == ERR_NOT_FOUND)
		args->no_code =
			batch->replaced_is_gone ? SLICE("EXPUNGEISSUED") : SLICE("TRYCREATE");
	else if (err && err->kind == ERR_LIMIT)
		args->no_code = SLICE("OVERQUOTA");
	TRY(err);
	/* RFC 4315 3: no APPENDUID for a client that may not select the mailbox. */
	*ret_code = access_allows(&batch->target->mailbox, ACCESS_READ)
			    ? uid_code(op, results, append->count)
			    : SLICE_NONE;
	return NULL;
}

static struct error *append_messages(struct op *op, struct imap_session *session,
	struct imap_args *args, const struct append_args *append, struct access_append *batch,
	struct slice *ret_code)
{
	struct assembled *assembled = ARENA_NEW(&op->arena, struct assembled);
	struct error *err = run(op, session, args, append, batch, assembled, ret_code);
	for (size_t i = 0; i < assembled->count; i++)
		buf_done(&assembled->contents[i]);
	return err;
}

/* APPEND (RFC 9051 6.3.12, RFC 3502, RFC 4469, RFC 4315): all messages or none. */
IMAP_HANDLER(imap_append)
{
	struct append_args append;
	struct access_target target;
	struct access_append batch = {.target = &target};
	TRY(imap_append_parse(op, args, session->has_utf8, &append));
	TRY(imap_limit_check(op, args, append.count, NULL));
	TRY(find_target(op, session, args, append.path, &target));
	return append_messages(op, session, args, &append, &batch, &args->ok_code);
}

/* REPLACE (RFC 8508): appending the new message and expunging the old one are one commit. */
IMAP_HANDLER(imap_replace)
{
	struct imap_sequence sequence;
	struct append_args append;
	struct uid_set uids;
	struct slice code;
	TRY(imap_space(op, args));
	TRY(imap_sequence(op, args, &sequence));
	TRY(imap_append_parse(op, args, session->has_utf8, &append));
	if (sequence.is_saved || sequence.count != 1 ||
		sequence.ranges->first != sequence.ranges->last || append.count != 1)
		return imap_bad(op, args, "REPLACE takes exactly one message");
	TRY(imap_view_uids(op, args, session->view, &sequence, args->is_uid, &uids));
	TRY(access_check(op, &session->selected, ACCESS_WRITE));
	if (uid_set_is_empty(&uids))
		return op_fail(op, ERR_NOT_FOUND, "No such message");
	struct access_target target;
	TRY(find_target(op, session, args, append.path, &target));
	struct access_append batch = {.target = &target,
		.replaced_in = &session->selected,
		.replaced_uid = uids.ranges->first};
	TRY(access_check_append(op, &batch));
	TRY(append_messages(op, session, args, &append, &batch, &code));
	if (code.len)
		buf_printf(session->out, "* OK [" SLICE_FMT "] Replacement message stored\r\n",
			SLICE_ARG(code));
	return NULL;
}
