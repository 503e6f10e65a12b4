/* addheader and deleteheader (RFC 5293). They change the view's list of fields; the message is
 * rebuilt only when an action needs it. */

#include "format/header.h"
#include "base/writer.h"
#include "format/compose.h"
#include "format/sieve/run.h"

#define ADDED_FIELDS_MAX 100
#define VALUE_BYTES_MAX KIB(32)
#define FIELD_COST 20

/* Loop detection depends on these. */
#define UNDELETABLE SLICE("Received Auto-Submitted X-Sieve-Redirected-From")
#define UNADDABLE SLICE("Received Auto-Submitted")

/* Each script edits a copy, so that a runtime error can restore the header. */
static struct view_header *editable_header(struct run *run)
{
	struct view_header *header = view_header(&run->view);
	if (!run->script.header_room) {
		run->script.header_room = header->count + ADDED_FIELDS_MAX;
		struct view_field *fields =
			arena_alloc_raw(run->arena, run->script.header_room * sizeof(*fields));
		header->fields = memcpy(fields, header->fields, header->count * sizeof(*fields));
	}
	return header;
}

static void record_change(struct run *run, const struct view_header *header)
{
	run->outcome.header = *header;
	run->outcome.content = SLICE_NONE;
}

void do_addheader(struct run *run, const struct node *node)
{
	struct slice name = run_string(run, node->at[0]), value = run_string(run, node->at[1]);
	if (value.len > VALUE_BYTES_MAX)
		run_fail(run, "the value of the header field is longer than 32 KiB");
	if (run->has_failed || slice_has_word(UNADDABLE, name))
		return;
	struct view_header *header = editable_header(run);
	if (header->count == run->script.header_room)
		run_fail(run, "the script adds more than %d header fields", ADDED_FIELDS_MAX);
	struct buf text = buf_in(&run->scratch);
	compose_script_field(&text, name, value);
	if (!run_use_memory(run, 2 * text.len) ||
		!run_spend(run, (header->count + text.len) * FIELD_COST))
		return;
	struct slice raw = arena_dup(run->arena, buf_as_slice(&text));
	size_t at = node_has(node, TAG_LAST) ? header->count : 0;
	/* A leading line that begins with white space would continue the new field. */
	if (!at && header->count && memchr(" \t", AT(header->fields[0].raw, 0), 2))
		at = 1;
	memmove(&header->fields[at + 1], &header->fields[at],
		(header->count++ - at) * sizeof(*header->fields));
	header->fields[at] = (struct view_field){.name = slice_range(raw, 0, name.len),
		.value = slice_range(raw, name.len + 1, raw.len - 2),
		.raw = raw,
		.name_hash = view_name_hash(name)};
	run->outcome.size += raw.len;
	record_change(run, header);
}

/* Marks a field for removal by emptying it. */
static bool delete_if_matching(struct matcher *matcher, struct view_field *field)
{
	struct run *run = matcher->run;
	if (matcher->node->keys)
		matcher_offer(matcher, view_text(&run->view, field));
	if (!matcher->node->keys || matcher->has_matched) {
		run->outcome.size -= field->raw.len;
		field->raw.len = 0;
	}
	return run->has_failed;
}

void do_deleteheader(struct run *run, const struct node *node)
{
	if (slice_has_word(UNDELETABLE, run_string(run, node->at[0])) || run->has_failed)
		return;
	struct view_header *header = editable_header(run);
	struct matcher matcher =
		node->keys ? matcher_begin(run, node) : (struct matcher){run, node};
	fields_walk((struct field_walk){run, node, node->at[0], delete_if_matching, &matcher,
		node_number(node, TAG_INDEX, 0)});
	size_t count = header->count;
	run_spend(run, count * FIELD_COST);
	header->count = 0;
	for (size_t i = 0; i < count; i++)
		if (header->fields[i].raw.len)
			header->fields[header->count++] = header->fields[i];
	if (header->count < count)
		record_change(run, header);
}

struct slice run_content(struct run *run)
{
	struct outcome *outcome = &run->outcome;
	if (outcome->content.ptr || !outcome->header.fields)
		return outcome->content;
	struct slice rest = run->input->content;
	struct header_field skipped;
	while (header_next(&rest, &skipped))
		continue;
	struct byte_writer content = writer_in(run->arena, outcome->size + 2);
	for (size_t i = 0; i < outcome->header.count; i++) {
		struct slice raw = outcome->header.fields[i].raw;
		PUT_BYTES(&content, raw);
		if (!slice_ends_with(raw, SLICE("\n"))) /* the message ended in this field */
			PUT_BYTES(&content, SLICE("\r\n"));
	}
	PUT_BYTES(&content, rest);
	run->kept_bytes += outcome->size;
	outcome->content = written(&content);
	return outcome->content;
}
