/* For a syntax error, this file finds the line, and then the likely cause on that line. */

#include "base/yaml_file.h"

#define NO_BREAK_SPACE "\xc2\xa0"

/* A value or list item such as [::1]:143, which YAML takes for a list. */
static bool has_unquoted_ipv6(struct slice line)
{
	struct slice before = slice_range(line, 0, slice_find(line, SLICE("]:")));
	return before.len < line.len && slice_find_char(before, '[') < before.len &&
	       slice_find_char(before, '"') == before.len &&
	       slice_find_char(before, '\'') == before.len;
}

/* The first line that has a no-break space where YAML needs a space; 0: none. */
static size_t find_no_break_space(struct slice text)
{
	struct slice line;
	for (size_t number = 1; slice_split(&text, '\n', &line); number++) {
		line = slice_trim(slice_range(line, 0, slice_find_char(line, '#')));
		if (slice_starts_with(line, SLICE(NO_BREAK_SPACE)) ||
			slice_starts_with(line, SLICE("-" NO_BREAK_SPACE)) ||
			slice_starts_with(slice_from(line, slice_find_char(line, ':') + 1),
				SLICE(NO_BREAK_SPACE)))
			return number;
	}
	return 0;
}

const char *yaml_stray_space(struct slice text, size_t *ret_line)
{
	size_t line = find_no_break_space(text);
	if (!line)
		return NULL;
	*ret_line = line;
	return "this line has a no-break space (U+00A0); replace it with an ordinary space";
}

const char *yaml_problem(const yaml_parser_t *parser, struct slice text, size_t *ret_line)
{
	/* libyaml reports a byte offset for an encoding error, and a line for any other. */
	bool is_encoding = parser->error == YAML_READER_ERROR;
	struct slice rest = is_encoding ? slice_range(text, 0, parser->problem_offset) : text;
	struct slice line = SLICE("");
	size_t number = 0;
	while ((is_encoding || number <= parser->problem_mark.line) &&
		slice_split(&rest, '\n', &line))
		number++;
	*ret_line = MAX_OF(number, (size_t)1);
	if (is_encoding)
		return "this line is not UTF-8 or has a control character; save the file as UTF-8";
	const char *stray = yaml_stray_space(text, ret_line);
	if (stray)
		return stray;
	if (has_unquoted_ipv6(line))
		return "put an address in brackets in quotes, such as \"[::1]:143\"";
	if (slice_starts_with(line, SLICE("```")))
		return "remove the Markdown code fence (```)";
	size_t indent = 0;
	while (indent < line.len && AT(line, indent) == ' ')
		indent++;
	if (indent < line.len && AT(line, indent) == '\t')
		return "YAML does not allow tabs for indentation; use spaces";
	if ((parser->context && strstr(parser->context, "alias")) ||
		(parser->problem && strstr(parser->problem, "alias")))
		return "unknown YAML alias; put a pattern that starts with * in quotes";
	return parser->problem ? parser->problem : "invalid YAML";
}

static struct error *load_next(
	struct op *op, yaml_parser_t *parser, struct slice text, yaml_document_t *ret_document)
{
	size_t line;
	if (yaml_parser_load(parser, ret_document))
		return NULL;
	const char *problem = yaml_problem(parser, text, &line);
	return op_fail(op, ERR_INVALID, "line %zu: %s", line, problem);
}

static struct error *check_end(struct op *op, yaml_parser_t *parser, struct slice text)
{
	yaml_document_t next;
	TRY(load_next(op, parser, text, &next));
	const yaml_node_t *root = yaml_document_get_root_node(&next);
	struct error *err =
		root ? op_fail(op, ERR_INVALID, "line %zu: the file must be one YAML document",
			       root->start_mark.line + 1)
		     : NULL;
	yaml_document_delete(&next);
	return err;
}

struct error *yaml_file_load(struct op *op, struct slice text, yaml_document_t *ret_document)
{
	yaml_parser_t parser;
	if (!yaml_parser_initialize(&parser))
		return op_fail(op, ERR_INTERNAL, "cannot initialise libyaml");
	yaml_parser_set_input_string(
		&parser, (const unsigned char *)(text.len ? text.ptr : ""), text.len);
	struct error *err = load_next(op, &parser, text, ret_document);
	if (!err && (err = check_end(op, &parser, text)))
		yaml_document_delete(ret_document);
	yaml_parser_delete(&parser);
	return err;
}
