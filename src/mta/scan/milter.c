/* Applies a milter's answers to the message and its envelope. */

#include <math.h>
#include <stdlib.h>

#include "mta/scan/internal.h"

static void remove_recipient(struct scan *scan, struct slice address)
{
	size_t kept = 0;
	for (size_t i = 0; i < scan->recipient_count; i++)
		if (!slice_equal_nocase(scan->recipients[i], address))
			scan->recipients[kept++] = scan->recipients[i];
	scan->recipient_count = kept;
}

/* The list of recipients always has room for the address. */
static void add_recipient(struct scan *scan, struct slice address)
{
	remove_recipient(scan, address);
	scan->recipients[scan->recipient_count++] = address;
}

static bool number_after(
	struct arena *arena, struct slice text, struct slice key, double *ret_number)
{
	char *start = arena_cstr(arena, slice_from(text, slice_find(text, key) + key.len)), *end;
	*ret_number = strtod(start, &end);
	return end != start && isfinite(*ret_number);
}

/* The protocol has no verdict for spam, so milters report through these fields. */
static void read_report(struct scan *scan, struct slice name, struct slice value)
{
	struct arena *arena = &scan->op->arena;
	bool is_status = slice_equal_nocase(name, SLICE("X-Spam-Status"));
	double score, required;
	value = slice_trim(value);
	if ((is_status || slice_equal_nocase(name, SLICE("X-Spam-Flag")) ||
		    slice_equal_nocase(name, SLICE("X-Spam"))) &&
		slice_starts_with_nocase(value, SLICE("yes")))
		scan_decide_spam(scan, SCAN_JUNK, SLICE_NONE);
	if (is_status && number_after(arena, value, SLICE("score="), &score) &&
		number_after(arena, value, SLICE("required="), &required))
		scan_set_score(scan, score, required,
			slice_from(value, slice_find(value, SLICE("tests=")) + strlen("tests=")));
	if (!slice_equal_nocase(name, SLICE("X-Virus-Status")))
		return;
	if (slice_starts_with_nocase(value, SLICE("Infected")))
		scan->verdict.virus_level = 5;
	else if (slice_equal_nocase(value, SLICE("Clean")) && !scan->verdict.virus_level)
		scan->verdict.virus_level = 1;
}

/* Applies a milter's change to the header. The position of an insertion counts our Received field,
 * which milters do not see and which stays on top. */
static void change_header(struct scan *scan, const struct milter_reply *change, bool has_space)
{
	struct draft *draft = &scan->draft;
	struct buf out = buf_in(draft->arena);
	size_t index = MAX_OF(change->index, 1);
	if (!has_space)
		buf_append_char(&out, ' ');
	buf_append(&out, change->value);
	if (change->code == MILTER_ADD_HEADER)
		draft_insert(draft, draft->count, change->name, buf_as_slice(&out));
	else if (change->code == MILTER_INSERT_HEADER)
		draft_insert(draft, index - 1, change->name, buf_as_slice(&out));
	else if (change->value.len)
		draft_replace(draft, change->name, index, buf_as_slice(&out));
	else
		draft_remove(draft, draft_find(draft, change->name, index));
	read_report(scan, change->name, change->value);
}

static void modify(
	struct scan *scan, const struct milter_reply *change, const struct milter_result *result)
{
	struct arena *arena = &scan->op->arena;
	int code = change->code;
	switch (code) {
	case MILTER_ADD_RECIPIENT:
	case MILTER_ADD_RECIPIENT_WITH_PARAMETERS:
		add_recipient(scan, change->value);
		break;
	case MILTER_DELETE_RECIPIENT:
		remove_recipient(scan, change->value);
		break;
	case MILTER_CHANGE_SENDER:
		scan->verdict.sender = change->value;
		break;
	case MILTER_REPLACE_BODY:
		draft_replace_body(&scan->draft, buf_as_slice(&result->body));
		break;
	case MILTER_QUARANTINE:
		scan_decide(scan, SCAN_QUARANTINE, scan_printable(arena, change->value));
		break;
	default:
		change_header(scan, change, result->has_leading_space);
	}
}

struct error *milter_scan(struct scan *scan)
{
	struct milter_result result;
	TRY(milter_replay(scan, &result));
	if (result.action != SCAN_ACCEPT) {
		scan_decide(scan, result.action, result.reply);
		return NULL;
	}
	const struct scan_rejection *rejections = (const void *)result.rejections.ptr;
	for (size_t i = 0; i < result.rejections.len / sizeof(*rejections); i++)
		remove_recipient(scan, rejections[i].address);
	buf_append(&scan->rejections, buf_as_slice(&result.rejections));
	const struct milter_reply *changes = (const void *)result.modifications.ptr;
	size_t count = result.modifications.len / sizeof(*changes);
	size_t size = scan->recipient_count * sizeof(*scan->recipients);
	scan->recipients = arena_grow(
		&scan->op->arena, scan->recipients, size, size + count * sizeof(*scan->recipients));
	for (size_t i = 0; i < count; i++)
		modify(scan, &changes[i], &result);
	return NULL;
}
