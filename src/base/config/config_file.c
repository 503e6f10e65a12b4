#include "base/config/config_file.h"

#include "base/buf.h"
#include "base/yaml_file.h"

struct parse {
	struct op *op;
	const char *path;
	struct slice text;
	const struct config_reader *reader;
	yaml_parser_t parser;
	struct slice section; /* ptr is NULL at the top level */
	struct slice key;     /* ptr NULL: a key comes next */
	struct buf list;      /* the items so far */
	size_t list_line;     /* 0: no list is open */
	bool in_document;     /* the top-level mapping has begun */
	bool is_over;
};

static struct error *fault(struct parse *parse, size_t line, const char *what)
{
	const char *stray = yaml_stray_space(parse->text, &line);
	return op_fail(
		parse->op, ERR_INVALID, "%s:%zu: %s", parse->path, line, stray ? stray : what);
}

static struct slice full_name(struct parse *parse)
{
	if (!parse->section.ptr)
		return parse->key;
	return slice_printf(&parse->op->arena, SLICE_FMT "." SLICE_FMT, SLICE_ARG(parse->section),
		SLICE_ARG(parse->key));
}

static struct error *take_value(struct parse *parse, const struct config_value *value)
{
	struct slice name = full_name(parse);
	parse->key = SLICE_NONE;
	if (!parse->section.ptr && value->is_null &&
		parse->reader->is_section(parse->reader->context, name))
		return NULL; /* a section whose settings are all commented out */
	struct error *err = parse->reader->value(parse->op, parse->reader->context, name, value);
	return err ? fault(parse, value->line, err->message) : NULL;
}

static struct error *take_scalar(struct parse *parse, const yaml_event_t *event, size_t line)
{
	struct slice text = arena_dup(
		&parse->op->arena, slice_of(event->data.scalar.value, event->data.scalar.length));
	bool is_null = event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
		       (!text.len || slice_equal(text, SLICE("~")) ||
			       slice_equal_nocase(text, SLICE("null")));
	if (event->data.scalar.anchor || event->data.scalar.tag)
		return fault(parse, line, "YAML anchors and tags are not supported");
	if (!parse->in_document)
		return is_null ? NULL : fault(parse, line, "expected \"name: value\"");
	if (parse->list_line) {
		if (is_null || !text.len)
			return fault(parse, line, "a list item is empty");
		buf_append(&parse->list, parse->list.len ? SLICE(", ") : SLICE(""));
		buf_append(&parse->list, text);
		return NULL;
	}
	if (!parse->key.ptr) {
		parse->key = text;
		return NULL;
	}
	return take_value(
		parse, &(struct config_value){.text = text, .is_null = is_null, .line = line});
}

static struct error *bad_item(struct parse *parse, size_t line)
{
	return fault(parse, line,
		"a list item must be one value; put an address in brackets in quotes, such as "
		"\"[::1]:143\"");
}

static struct error *open_list(struct parse *parse, const yaml_event_t *event, size_t line)
{
	if (event->data.sequence_start.anchor || event->data.sequence_start.tag)
		return fault(parse, line, "YAML anchors and tags are not supported");
	if (parse->list_line)
		return bad_item(parse, line);
	if (!parse->key.ptr)
		return fault(parse, line, "expected \"name: value\"");
	parse->list = buf_in(&parse->op->arena);
	parse->list_line = line;
	return NULL;
}

static struct error *close_list(struct parse *parse)
{
	const struct config_value value = {
		.text = parse->list.len ? buf_as_slice(&parse->list) : SLICE(""),
		.is_list = true,
		.line = parse->list_line};
	parse->list_line = 0;
	return take_value(parse, &value);
}

static struct error *open_mapping(struct parse *parse, const yaml_event_t *event, size_t line)
{
	if (event->data.mapping_start.anchor || event->data.mapping_start.tag)
		return fault(parse, line, "YAML anchors and tags are not supported");
	if (!parse->in_document) {
		parse->in_document = true;
		return NULL;
	}
	if (parse->list_line)
		return bad_item(parse, line);
	if (parse->section.ptr || !parse->key.ptr)
		return fault(parse, line, "expected a value, not a section");
	if (!parse->reader->is_section(parse->reader->context, parse->key))
		return fault(parse, line > 1 ? line - 1 : line,
			arena_printf(&parse->op->arena, "unknown section \"" SLICE_FMT "\"",
				SLICE_ARG(parse->key)));
	parse->section = parse->key;
	parse->key = SLICE_NONE;
	return NULL;
}

static struct error *take_event(struct parse *parse, const yaml_event_t *event)
{
	size_t line = event->start_mark.line + 1;
	switch (event->type) {
	case YAML_SCALAR_EVENT:
		return take_scalar(parse, event, line);
	case YAML_MAPPING_START_EVENT:
		return open_mapping(parse, event, line);
	case YAML_MAPPING_END_EVENT:
		parse->section = SLICE_NONE;
		return NULL;
	case YAML_ALIAS_EVENT:
		return fault(parse, line, "YAML anchors and tags are not supported");
	case YAML_SEQUENCE_START_EVENT:
		return open_list(parse, event, line);
	case YAML_SEQUENCE_END_EVENT:
		return close_list(parse);
	case YAML_DOCUMENT_START_EVENT:
		if (parse->in_document)
			return fault(parse, line, "the file must contain only one YAML document");
		return NULL;
	case YAML_STREAM_END_EVENT:
		parse->is_over = true;
		return NULL;
	case YAML_NO_EVENT:
	case YAML_STREAM_START_EVENT:
	case YAML_DOCUMENT_END_EVENT:
		break;
	}
	return NULL;
}

static struct error *parse_all(struct parse *parse)
{
	while (!parse->is_over) {
		yaml_event_t event;
		if (!yaml_parser_parse(&parse->parser, &event)) {
			size_t line;
			const char *problem = yaml_problem(&parse->parser, parse->text, &line);
			return fault(parse, line, problem);
		}
		struct error *err = take_event(parse, &event);
		yaml_event_delete(&event);
		if (err)
			return err;
	}
	return NULL;
}

struct error *config_file_parse(
	struct op *op, const char *path, struct slice text, const struct config_reader *reader)
{
	struct parse parse = {.op = op, .path = path, .text = text, .reader = reader};
	if (!yaml_parser_initialize(&parse.parser))
		return op_fail(op, ERR_INTERNAL, "cannot initialise libyaml");
	yaml_parser_set_input_string(&parse.parser, (const unsigned char *)text.ptr, text.len);
	struct error *err = parse_all(&parse);
	yaml_parser_delete(&parse.parser);
	return err;
}
