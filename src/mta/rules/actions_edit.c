/* The actions that change a message. They only record the change; edit.c makes it. */

#include "mta/rules/edit_parts.h"
#include "mta/rules/rule.h"

#define FOOTER_MAX KIB(16)

/* action->data is an array of action->count edits. */
static struct error *apply_edits(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	const struct edit *edits = action->data;
	for (size_t i = 0; i < action->count; i++) {
		struct edit edit = edits[i];
		if (edit.kind != EDIT_FOOTER && edit.text.len)
			edit.text = template_expand(run, edit.text);
		edits_append(&run->op->arena, &decision->edits, &edit, 1);
	}
	return NULL;
}

static struct edit *new_edits(struct rule_parser *p, struct rule_action *action, size_t count)
{
	struct edit *edits = ARENA_ARRAY(p->arena, struct edit, count);
	for (size_t i = 0; i < count; i++)
		edits[i].kind = (enum edit_kind)action->kind->variant;
	action->data = edits;
	action->count = count;
	return edits;
}

static struct error *parse_editable_name(
	struct rule_parser *p, const yaml_node_t *node, struct slice *ret_name)
{
	TRY(parse_field_name(p, node, ret_name));
	if (slice_equal_nocase(*ret_name, SLICE("Content-Type")) ||
		slice_equal_nocase(*ret_name, SLICE("Content-Transfer-Encoding")) ||
		slice_equal_nocase(*ret_name, SLICE("MIME-Version")))
		return parse_fail(p, node,
			"changing " SLICE_FMT " would make the message unreadable",
			SLICE_ARG(*ret_name));
	return NULL;
}

static struct error *parse_fields(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	const yaml_node_pair_t *pairs = node->data.mapping.pairs.start;
	if (node->type != YAML_MAPPING_NODE || node->data.mapping.pairs.top == pairs)
		return parse_fail(p, node, "expected header fields, such as {X-Checked: \"yes\"}");
	struct edit *edits = new_edits(p, action, (size_t)(node->data.mapping.pairs.top - pairs));
	for (size_t i = 0; i < action->count; i++) {
		TRY(parse_editable_name(
			p, yaml_document_get_node(p->document, pairs[i].key), &edits[i].name));
		TRY(parse_template(
			p, yaml_document_get_node(p->document, pairs[i].value), &edits[i].text));
	}
	return NULL;
}

static struct error *parse_removal(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	if (!node_count(node))
		return parse_fail(p, node, "the list is empty");
	struct edit *edits = new_edits(p, action, node_count(node));
	for (size_t i = 0; i < action->count; i++)
		TRY(parse_editable_name(p, node_item(p, node, i), &edits[i].name));
	return NULL;
}

static struct error *parse_prefix(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	return parse_template(p, node, &new_edits(p, action, 1)->text);
}

static struct error *parse_footer(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	static const char *const keys[] = {"text", "html", NULL};
	const yaml_node_t *values[ARRAY_SIZE(keys)] = {node};
	struct edit *edit = new_edits(p, action, 1);
	if (node->type == YAML_MAPPING_NODE)
		TRY(parse_keys(p, node, keys, values));
	if (!values[0])
		return parse_fail(p, node, "the key \"text\" is missing");
	TRY(parse_lines(p, values[0], &edit->text));
	if (values[1])
		TRY(parse_lines(p, values[1], &edit->html));
	if (edit->text.len > FOOTER_MAX || edit->html.len > FOOTER_MAX)
		return parse_fail(p, node, "a footer can have at most 16 KiB");
	return NULL;
}

static struct error *parse_strip(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	static const char *const keys[] = {"name", "type", NULL};
	const yaml_node_t *values[ARRAY_SIZE(keys)];
	struct edit *edit = new_edits(p, action, 1);
	if (!node)
		return NULL;
	struct attachment_filter *filter = ARENA_NEW(p->arena, struct attachment_filter);
	edit->filter = filter;
	TRY(parse_keys(p, node, keys, values));
	if (!values[0] && !values[1])
		return parse_fail(p, node, "expected the key name or type");
	if (values[0])
		TRY(parse_patterns(p, values[0], MATCH_WILDCARD, &filter->names));
	return values[1] ? parse_patterns(p, values[1], MATCH_WILDCARD, &filter->types) : NULL;
}

const struct action_kind edit_actions[] = {
	{"add_header", AT_CONTENT, 0, parse_fields, apply_edits, EDIT_ADD_FIELD},
	{"set_header", AT_CONTENT, 0, parse_fields, apply_edits, EDIT_SET_FIELD},
	{"remove_header", AT_CONTENT, 0, parse_removal, apply_edits, EDIT_REMOVE_FIELD},
	{"prefix_subject", AT_CONTENT, 0, parse_prefix, apply_edits, EDIT_PREFIX_SUBJECT},
	{"footer", AT_CONTENT, 0, parse_footer, apply_edits, EDIT_FOOTER},
	{"strip_attachments", AT_CONTENT, ACTION_IS_BARE, parse_strip, apply_edits, EDIT_STRIP},
	{0},
};
