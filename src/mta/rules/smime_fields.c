#include "mta/rules/smime_fields.h"

#include "format/header.h"
#include "mta/rules/edit_parts.h"

#define PREFIX "X-SMIME-"
#define STATUS_FIELD PREFIX "Status"
#define DETAILS_FIELD PREFIX "Details"

/* Some programs also end a line at a bare CR, so a field may hide inside another. */
static bool looks_like_ours(struct slice raw)
{
	for (struct slice line; slice_split(&raw, '\r', &line);)
		if (slice_starts_with_nocase(line, SLICE(STATUS_FIELD)) ||
			slice_starts_with_nocase(line, SLICE(DETAILS_FIELD)))
			return true;
	return false;
}

static struct slice without_ours(struct arena *arena, struct slice text)
{
	struct rewrite rewrite = {.content = text, .out = buf_in(arena)};
	struct header_field field;
	for (struct slice rest = text; header_next(&rest, &field);) {
		if (!looks_like_ours(field.raw))
			continue;
		size_t end = text.len - rest.len;
		buf_append(&rewrite.out, slice_range(text, rewrite.copied, end - field.raw.len));
		rewrite.copied = end;
		rewrite.has_changed = true;
	}
	struct slice result = rewrite_finish(&rewrite);
	return result.len ? result : SLICE("");
}

struct smime_verdict smime_fields_renew(
	struct op *op, struct slice *inout_our_fields, struct slice *inout_content)
{
	/* These are James's status texts, which filters and mail programs made for James expect. */
	static const char *const statuses[] = {[SMIME_PASS] = "Good signature",
		[SMIME_FAIL] = "Bad signature",
		[SMIME_UNTRUSTED] = "Bad signature",
		[SMIME_MISMATCH] = "Signer mismatch",
		[SMIME_TEMPERROR] = "Not checked"};
	struct arena *arena = &op->arena;
	if (!smime_config.ca_file || fields_end_header(*inout_our_fields))
		return (struct smime_verdict){SMIME_NONE};
	/* Mail from a repository has the fields of its first arrival. */
	*inout_our_fields = without_ours(arena, *inout_our_fields);
	*inout_content = without_ours(arena, *inout_content);
	struct smime_verdict verdict = smime_verify(op, *inout_content);
	if (verdict.result == SMIME_NONE)
		return verdict;
	const char *details = arena_printf(arena, "%s; " SLICE_FMT,
		smime_result_names[verdict.result], SLICE_ARG(verdict.detail));
	/* The S/MIME fields go first, because white space at the start of the content continues the
	 * last of our fields. */
	struct buf fields = field_of(arena, SLICE(DETAILS_FIELD), slice_from_cstr(details));
	buf_printf(&fields, "\r\n" STATUS_FIELD ": %s\r\n",
		verdict.lacks_crl ? "Revocation not checked" : statuses[verdict.result]);
	buf_append(&fields, *inout_our_fields);
	*inout_our_fields = buf_as_slice(&fields);
	return verdict;
}
