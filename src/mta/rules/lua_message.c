/* Serves a Lua function from the run's view, so a part is decoded once for all recipients. */

#include "mta/rules/lua_message.h"

#include "format/text/charset.h"
#include "mta/rules/edit_parts.h"

#define REPLACEMENTS_MAX 1000 /* in one call */
/* The distinct replacement texts for one mail may together exceed the mail's size by this much. */
#define GROWTH_MAX MIB(16)
#define TEXT_OVERHEAD KIB(1)

struct kept_text {
	struct slice text;
	struct kept_text *next;
};

static struct rule_message *rule_message(struct extension_message *message)
{
	return (struct rule_message *)message;
}

static struct view_part *part_of(struct extension_message *message, size_t index)
{
	struct view_part *parts;
	view_parts(&rule_message(message)->run->view, &parts);
	return &parts[index];
}

static const struct edit *last_replacement(const struct rule_message *message, size_t part)
{
	const struct edit *edit = replacement_find(&message->added, part);
	return edit || !message->earlier ? edit : replacement_find(message->earlier, part);
}

static struct error *read_range(struct op *op, struct extension_message *message, uint64_t from,
	uint64_t to, struct slice *ret_bytes)
{
	*ret_bytes = slice_range(rule_message(message)->run->facts->content, from, to);
	return NULL;
}

static struct error *examine(
	struct op *op, struct extension_message *message, struct message_view **ret_view)
{
	struct rule_message *own = rule_message(message);
	struct view_part *parts;
	size_t count;
	*ret_view = &own->run->view;
	if (!own->is_examined)
		TRY(run_parts(own->run, &parts, &count));
	own->is_examined = true;
	return NULL;
}

static uint64_t body_size(struct extension_message *message, size_t index)
{
	const struct mime_part *part = part_of(message, index)->mime;
	return part->body_end - part->body_start;
}

/* An action sees the replacements of earlier actions. Otherwise its own replacement would silently
 * undo them. */
static struct error *decode(
	struct op *op, struct extension_message *message, size_t index, struct slice *ret_content)
{
	struct rule_message *own = rule_message(message);
	const struct edit *edit = last_replacement(own, index);
	*ret_content =
		edit ? edit->text : view_part_content(&own->run->view, part_of(message, index));
	return NULL;
}

/* Recipients that get the same text share one copy. */
static struct error *keep(struct rule_run *run, struct slice text, struct slice *ret_kept)
{
	uint64_t bytes = text.len;
	for (const struct kept_text *kept = run->replacements; kept; kept = kept->next) {
		*ret_kept = kept->text;
		if (slice_equal(kept->text, text))
			return NULL;
		bytes += kept->text.len + TEXT_OVERHEAD;
	}
	if (bytes > run->facts->content.len + GROWTH_MAX)
		return op_fail(run->op, ERR_LIMIT, "the replaced parts are too large");
	struct kept_text *added = ARENA_NEW(&run->op->arena, struct kept_text);
	*added = (struct kept_text){arena_dup(&run->op->arena, text), run->replacements};
	run->replacements = added;
	*ret_kept = added->text;
	return NULL;
}

static struct error *replace(struct op *op, struct extension_message *message,
	const struct extension_replacement *replacement, bool *ret_is_replaced)
{
	struct rule_message *own = rule_message(message);
	struct view_part *part = part_of(message, replacement->part);
	const struct edit *last = last_replacement(own, replacement->part);
	struct edit edit =
		last ? *last : (struct edit){.kind = EDIT_REPLACE_PART, .part = replacement->part};
	*ret_is_replaced = part_is_replaceable(&own->run->view, part);
	if (!*ret_is_replaced)
		return NULL;
	if (own->added.count == REPLACEMENTS_MAX)
		return op_fail(
			op, ERR_LIMIT, "a call can replace %d parts at most", REPLACEMENTS_MAX);
	if (replacement->type.len)
		edit.type = arena_dup(&op->arena, replacement->type);
	if (replacement->file_name.len)
		edit.name = arena_dup(&op->arena, replacement->file_name);
	edit.is_attachment |= replacement->is_attachment;
	if (replacement_is_text(&edit, part) && !utf8_is_valid(replacement->content))
		return op_fail(op, ERR_INTERNAL, "the content of a text part must be UTF-8");
	TRY(keep(own->run, replacement->content, &edit.text));
	*ARENA_PUSH(&op->arena, own->added.items, own->added.count) = edit;
	return NULL;
}

struct rule_message rule_message_of(struct rule_run *run, const struct rule_decision *decision)
{
	return (struct rule_message){
		.base = {.size = run->facts->content.len,
			.read = read_range,
			.examine = examine,
			.body_size = body_size,
			.decode = decode,
			.replace = decision && run->stage != STAGE_RESULT ? replace : NULL},
		.run = run,
		.earlier = decision ? &decision->edits : NULL};
}

void rule_message_finish(const struct rule_message *message, struct rule_decision *decision)
{
	edits_append(&message->run->op->arena, &decision->edits, message->added.items,
		message->added.count);
}
