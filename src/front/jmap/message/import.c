/* Email/import (RFC 8621 section 4.8). */

#include "front/jmap/message/import.h"

#include "base/clock.h"
#include "format/date.h"
#include "format/header.h"
#include "format/mbox.h"
#include "front/jmap/blob/blob.h"
#include "front/jmap/core/set.h"
#include "front/jmap/mail/emails.h"
#include "front/jmap/mail/state.h"
#include "front/jmap/message/methods.h"

bool looks_like_message(struct slice bytes)
{
	struct header_field field;
	for (int i = 0; i < 3 && header_next(&bytes, &field); i++)
		if (field.name.len)
			return true;
	return false;
}

/* The date of the topmost Received field, which is the most recent one; 0 if there is none. */
static uint64_t received_at_us(struct arena *arena, struct slice content)
{
	struct header_field field;
	struct date date;
	if (!header_find(content, SLICE("Received"), &field))
		return 0;
	const char *semicolon = memrchr(field.value.ptr, ';', field.value.len);
	if (!semicolon)
		return 0;
	struct slice text = slice_from(field.value, (size_t)(semicolon - field.value.ptr) + 1);
	if (!date_parse_rfc5322(header_unfold(arena, text), &date) || date.seconds < 0)
		return 0;
	return (uint64_t)date.seconds * US_PER_S;
}

/* Line ends are not converted if the message has a binary part other than text, in which an LF is
 * data. */
static struct slice with_proper_lines(struct arena *arena, struct slice content)
{
	const struct mime_part *root = mime_scan(arena, content);
	for (const struct mime_part *part = root; part; part = mime_next(root, part))
		if (part->kind == MIME_LEAF &&
			slice_equal_nocase(part->encoding, SLICE("binary")) &&
			!slice_equal_nocase(part->type, SLICE("text")))
			return content;
	return lines_with_crlf(arena, content);
}

/* *ret_content stays empty if the blob is not a message. */
static struct error *load_message(struct jmap_call *call, const struct jmap_blob *blob,
	struct buf *ret_content, uint64_t *ret_received_at_us)
{
	struct slice bytes;
	TRY(jmap_blob_load(call, blob, &bytes));
	if (looks_like_message(bytes))
		buf_append(ret_content, with_proper_lines(&call->op->arena, bytes));
	*ret_received_at_us = received_at_us(&call->op->arena, buf_as_slice(ret_content));
	return NULL;
}

static struct error *import_email(
	struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	const char *blob_id = json_string_value(json_object_get(object, "blobId"));
	struct buf *content = context;
	struct jmap_blob blob;
	uint64_t at_us = 0;
	TRY(jmap_check_writable(call, NULL, object, "blobId mailboxIds keywords receivedAt"));
	if (!blob_id)
		return jmap_fail_property(call, "blobId", "blobId must be the id of a blob");
	content->len = 0;
	struct error *err = jmap_blob_find(call, call->account, blob_id, &blob);
	struct arena_mark mark = arena_mark(&call->op->arena);
	if (!err)
		err = op_release(call->op, mark, load_message(call, &blob, content, &at_us));
	if (err)
		return err->kind == ERR_NOT_FOUND
			       ? jmap_fail_property(call, "blobId", "No such blob")
			       : err;
	if (!content->len)
		return jmap_fail(
			call, "invalidEmail", "The blob does not begin with a header field");
	return jmap_email_add(call, object, buf_as_slice(content), at_us, report);
}

struct error *jmap_email_import(struct jmap_call *call)
{
	static const struct jmap_setter setter = {.state = jmap_email_state,
		.create = import_email,
		.has_only_own_changes = jmap_has_only_own_commits,
		.is_arena_scratch = true};
	/* One buffer serves all messages, so that memory does not grow with their number. */
	struct buf content = buf_heap();
	struct error *err = jmap_set_creations(call, "emails", &setter, &content);
	buf_done(&content);
	return err;
}
