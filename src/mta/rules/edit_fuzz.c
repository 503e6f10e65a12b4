/* Edits arbitrary messages. A footer must not change the structure, no attachment may survive
 * stripping, and no value may add a second field. */

#include <assert.h>

#include "format/header.h"
#include "mta/rules/edit_parts.h"
#include "mta/rules/links.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static struct slice edited(struct op *op, struct slice content, struct edit edit)
{
	struct slice result;
	struct error *err = edits_apply(op, &(struct edits){&edit, 1}, content, &result);
	assert(!err || err->kind == ERR_LIMIT);
	return err ? SLICE("") : result;
}

static size_t count_parts(struct op *op, struct slice content, size_t *ret_attachments)
{
	struct message_view view = message_view_of(&op->arena, content);
	struct link_domains domains = {0};
	struct view_part *parts;
	size_t count = view_parts(&view, &parts);
	*ret_attachments = 0;
	for (size_t i = 0; i < count; i++) {
		const struct mime_part *mime = parts[i].mime;
		link_domains_add(&view, &parts[i], &domains);
		*ret_attachments += part_is_attachment(&view, &parts[i]) &&
				    !part_is_protected(mime) &&
				    !(mime->parent && part_is_protected(mime->parent));
	}
	return count;
}

static size_t count_fields(struct slice header)
{
	struct header_field field;
	size_t count = 0;
	while (header_next(&header, &field))
		count++;
	return count;
}

/* A replaced part reads back as its new content, and the other parts stay where they were. */
static void replace_last_part(struct op *op, struct slice input, size_t count)
{
	const struct slice text = SLICE("--b\r\nSoci\xc3\xa9t\xc3\xa9 ");
	struct edit edit = {.kind = EDIT_REPLACE_PART, .text = text, .part = count - 1};
	struct slice result = edited(op, input, edit);
	struct message_view view = message_view_of(&op->arena, result);
	struct view_part *parts;
	assert(view_parts(&view, &parts) == count);
	assert(result.ptr == input.ptr ||
		slice_equal(view_part_content(&view, &parts[count - 1]), text));
	edit.is_attachment = true;
	edited(op, input, edit);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const struct slice input = slice_of(bytes, size), plain = SLICE("To: a\r\n\r\nText\r\n");
	const struct slice footers[] = {SLICE("--b\n-- \nLtd."), SLICE("Société")};
	size_t before, after, count = count_parts(&op, input, &before);
	for (size_t i = 0; i < ARRAY_SIZE(footers); i++) {
		struct slice result =
			edited(&op, input, (struct edit){.kind = EDIT_FOOTER, .text = footers[i]});
		assert(count_parts(&op, result, &after) == count && after == before);
	}
	count_parts(&op, edited(&op, input, (struct edit){.kind = EDIT_STRIP}), &after);
	assert(!after);
	replace_last_part(&op, input, count);
	edited(&op, input, (struct edit){.kind = EDIT_PREFIX_SUBJECT, .text = SLICE("[é]")});
	edited(&op, input, (struct edit){EDIT_SET_FIELD, SLICE("To"), SLICE("b")});
	struct slice result = edited(&op, plain, (struct edit){EDIT_ADD_FIELD, SLICE("X"), input});
	assert(count_fields(result) == 2 && slice_ends_with(result, plain));
	return 0;
}
