/* Builds the tree of body parts, and sorts its leaves into text, HTML and attachments. */

#include "front/jmap/message/body.h"

#include "base/ascii.h"
#include "format/text/charset.h"
#include "format/text/encoded_word.h"
#include "format/mime_field.h"

/* `starred` is the name of the parameter's RFC 2231 form, which is preferred. */
static struct slice parameter_text(
	struct arena *arena, const struct mime_parameter *first, struct slice starred)
{
	struct slice label, bytes;
	const struct mime_parameter *found = mime_parameter_find(first, starred);
	if (found && encoded_parameter_split(arena, found->value, &label, &bytes))
		return charset_decode(arena, label, bytes);
	if (!found)
		found = mime_parameter_find(first, slice_range(starred, 0, starred.len - 1));
	return found ? encoded_words_decode(arena, found->value) : SLICE_NONE;
}

static struct slice name_of(struct arena *arena, const struct mime_part *mime)
{
	struct slice name = parameter_text(arena, mime->disposition_parameters, SLICE("filename*"));
	return name.len ? name : parameter_text(arena, mime->parameters, SLICE("name*"));
}

/* The MIME scanner reports an attached message that it does not open as application/octet-stream,
 * so the declared type is read again. */
static struct slice type_of(struct arena *arena, struct slice message, const struct mime_part *mime)
{
	struct mime_part declared = {0};
	if (slice_equal(mime->subtype, SLICE("octet-stream")))
		mime_read_fields(arena, mime_header(mime, message), false, &declared);
	if (slice_equal_nocase(declared.type, SLICE("message")))
		mime = &declared;
	return ascii_lower_copy(arena, slice_printf(arena, SLICE_FMT "/" SLICE_FMT,
					       SLICE_ARG(mime->type), SLICE_ARG(mime->subtype)));
}

static void add(struct part_list *list, const struct body_part *part)
{
	list->items[list->count++] = part;
}

static void read_part(struct arena *arena, struct body *body, const struct mime_part *mime,
	const char *number, struct body_part *part)
{
	*part = (struct body_part){.mime = mime,
		.type = type_of(arena, body->message, mime),
		.name = name_of(arena, mime)};
	if (mime->kind != MIME_MULTIPART) {
		part->id = *number ? number : "1";
		add(&body->leaves, part);
		return;
	}
	part->children = ARENA_ARRAY(arena, struct body_part, mime->child_count);
	for (const struct mime_part *child = mime->first_child; child; child = child->next) {
		struct body_part *next = &part->children[part->child_count++];
		read_part(arena, body, child,
			arena_printf(
				arena, "%s%s%zu", number, *number ? "." : "", part->child_count),
			next);
	}
}

/* ---- The lists ---- */

/* The multipart whose children are being sorted. A NULL list takes no further parts of this
 * multipart. */
struct level {
	struct slice type;
	bool is_in_alternative;
	struct part_list *text, *html, *attachments;
};

static bool is_media(const struct body_part *part)
{
	return slice_starts_with(part->type, SLICE("image/")) ||
	       slice_starts_with(part->type, SLICE("audio/")) ||
	       slice_starts_with(part->type, SLICE("video/"));
}

static bool is_shown(const struct level *level, const struct body_part *part, bool is_first)
{
	if (slice_equal_nocase(part->mime->disposition, SLICE("attachment")))
		return false;
	if (!is_first && slice_equal(level->type, SLICE("multipart/related")))
		return false;
	return is_media(part) || ((is_first || !part->name.len) &&
					 (slice_equal(part->type, SLICE("text/plain")) ||
						 slice_equal(part->type, SLICE("text/html"))));
}

static void sort_shown(struct level *level, const struct body_part *part)
{
	bool is_text = slice_equal(part->type, SLICE("text/plain"));
	bool is_html = slice_equal(part->type, SLICE("text/html"));
	if (slice_equal(level->type, SLICE("multipart/alternative"))) {
		struct part_list *list = is_text ? level->text : is_html ? level->html : NULL;
		add(list ? list : level->attachments, part);
		return;
	}
	if (level->is_in_alternative && is_text)
		level->html = NULL;
	if (level->is_in_alternative && is_html)
		level->text = NULL;
	if (level->text)
		add(level->text, part);
	if (level->html)
		add(level->html, part);
	if (is_media(part) ? !level->text || !level->html : !level->text && !level->html)
		add(level->attachments, part);
}

/* If an alternative added nothing to `to`, the parts that it added to `from` are added to `to` as
 * well. */
static void fill_in(
	struct part_list *to, size_t to_before, const struct part_list *from, size_t from_before)
{
	if (to->count == to_before)
		for (size_t i = from_before; i < from->count; i++)
			add(to, from->items[i]);
}

static void sort_parts(struct level level, const struct body_part *parts, size_t count)
{
	const size_t text_before = level.text ? level.text->count : 0;
	const size_t html_before = level.html ? level.html->count : 0;
	const bool is_alternative = slice_equal(level.type, SLICE("multipart/alternative"));
	level.is_in_alternative |= is_alternative;
	for (size_t i = 0; i < count; i++) {
		struct level inner = level;
		inner.type = parts[i].type;
		if (!parts[i].id)
			sort_parts(inner, parts[i].children, parts[i].child_count);
		else if (is_shown(&level, &parts[i], i == 0))
			sort_shown(&level, &parts[i]);
		else
			add(level.attachments, &parts[i]);
	}
	if (is_alternative && level.text && level.html) {
		fill_in(level.text, text_before, level.html, html_before);
		fill_in(level.html, html_before, level.text, text_before);
	}
}

struct body *body_read(struct arena *arena, struct slice message)
{
	struct body *body = ARENA_NEW(arena, struct body);
	struct part_list *lists[] = {&body->leaves, &body->text, &body->html, &body->attachments};
	const struct mime_part *root = mime_scan(arena, message);
	size_t count = 0;
	for (const struct mime_part *part = root; part; part = mime_next(root, part))
		count++;
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		lists[i]->items = ARENA_ARRAY(arena, const struct body_part *, count);
	body->message = message;
	read_part(arena, body, root, "", &body->root);
	sort_parts((struct level){.text = &body->text,
			   .html = &body->html,
			   .attachments = &body->attachments},
		&body->root, 1);
	return body;
}
