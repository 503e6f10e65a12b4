#include "programs/holdfastctl/james/xml_tree.h"

#include <expat.h>

#include "base/buf.h"
#include "format/text/charset.h"

#define DEPTH_MAX 24
#define ELEMENTS_MAX 20000

struct level {
	struct element *element, **end;
	struct buf text;
	bool keeps_space;
};

struct builder {
	XML_Parser parser;
	struct arena *arena;
	const char *file, *problem;
	struct level levels[DEPTH_MAX + 1];
	size_t depth, count;
};

static unsigned long line_of(XML_Parser parser)
{
#if XML_MAJOR_VERSION > 2 || XML_MINOR_VERSION >= 9
	return XML_GetCurrentLineNumber64(parser);
#else
	return XML_GetCurrentLineNumber(parser);
#endif
}

static void refuse(struct builder *b, const char *problem)
{
	b->problem = problem;
	XML_StopParser(b->parser, XML_FALSE);
}

static struct element *append(struct builder *b, const char *prefix, const char *name)
{
	struct level *level = &b->levels[b->depth];
	struct element *element = ARENA_NEW(b->arena, struct element);
	*element = (struct element){
		b->file, arena_printf(b->arena, "%s%s", prefix, name), "", line_of(b->parser)};
	*level->end = element;
	level->end = &element->next;
	if (++b->count > ELEMENTS_MAX)
		refuse(b, "there are more than 20,000 elements and attributes");
	return element;
}

static void on_start(void *context, const char *name, const char **attributes)
{
	struct builder *b = context;
	if (b->depth == DEPTH_MAX)
		refuse(b, "the elements are nested more than 24 deep");
	if (b->problem)
		return;
	struct element *element = append(b, "", name);
	struct level *level = &b->levels[++b->depth];
	*level = (struct level){
		element, &element->children, buf_in(b->arena), level[-1].keeps_space};
	for (; *attributes && !b->problem; attributes += 2) {
		if (strcmp(attributes[0], "xml:space") == 0)
			level->keeps_space = strcmp(attributes[1], "preserve") == 0;
		else
			append(b, "@", attributes[0])->text =
				arena_cstr(b->arena, slice_from_cstr(attributes[1]));
	}
}

static void on_text(void *context, const char *text, int len)
{
	struct builder *b = context;
	buf_append(&b->levels[b->depth].text, slice_of(text, (size_t)len));
}

static void on_end(void *context, const char *name)
{
	struct builder *b = context;
	if (b->problem)
		return;
	const struct level *level = &b->levels[b->depth--];
	const struct slice text = buf_as_slice(&level->text);
	level->element->text = arena_cstr(b->arena, level->keeps_space ? text : slice_trim(text));
}

static void on_doctype(
	void *context, const char *name, const char *system, const char *public, int has_subset)
{
	refuse(context, "a DOCTYPE is not supported; remove it, and write its entities out");
}

static int on_unknown_encoding(void *label, const char *name, XML_Encoding *encoding)
{
	buf_append(label, slice_from_cstr(name));
	return XML_STATUS_ERROR;
}

/* Parses the bytes. `encoding`, unless NULL, overrides the encoding that the file declares. If
 * Expat does not know the declared encoding, the call fails and puts its name into `label`. */
static struct error *parse_as(struct op *op, const char *file, struct slice bytes,
	const char *encoding, struct buf *label, struct element **ret_root)
{
	struct builder b = {XML_ParserCreate(encoding), &op->arena, file};
	if (!b.parser)
		return op_fail(op, ERR_INTERNAL, "cannot initialise Expat");
	b.levels[0] = (struct level){.end = ret_root, .text = buf_in(&op->arena)};
	XML_SetUnknownEncodingHandler(b.parser, on_unknown_encoding, label);
	XML_SetUserData(b.parser, &b);
	XML_SetElementHandler(b.parser, on_start, on_end);
	XML_SetCharacterDataHandler(b.parser, on_text);
	XML_SetStartDoctypeDeclHandler(b.parser, on_doctype);
	struct error *err = NULL;
	if (XML_Parse(b.parser, bytes.ptr, (int)bytes.len, XML_TRUE) != XML_STATUS_OK)
		err = op_fail(op, ERR_INVALID, "%s:%lu: %s", file, line_of(b.parser),
			b.problem ? b.problem : XML_ErrorString(XML_GetErrorCode(b.parser)));
	XML_ParserFree(b.parser);
	return err;
}

struct error *xml_tree_parse(
	struct op *op, const char *file, struct slice bytes, struct element **ret_root)
{
	if (bytes.len > XML_TREE_BYTES_MAX)
		return op_fail(op, ERR_INVALID, "%s is larger than 1 MiB", file);

	struct buf label = buf_in(&op->arena);
	struct error *err = parse_as(op, file, bytes, NULL, &label, ret_root);
	if (!label.len || !charset_to_utf8(&op->arena, buf_as_slice(&label), bytes, &bytes))
		return err;
	return parse_as(op, file, bytes, "UTF-8", &label, ret_root);
}

struct element *element_next(struct element *from, const char *name)
{
	while (from && strcmp(from->name, name) != 0)
		from = from->next;
	return from;
}
