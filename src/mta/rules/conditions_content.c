/* Conditions on the message: header fields, text, attachments and the spam score. */

#include <math.h>
#include <stdlib.h>

#include "mta/rules/rule.h"

struct error *run_parts(struct rule_run *run, struct view_part **ret_parts, size_t *ret_count)
{
	return all_parts(run->op, &run->view, ret_parts, ret_count);
}

static struct error *check_complete(struct rule_run *run)
{
	if (run->view.is_incomplete)
		return op_fail(run->op, ERR_LIMIT,
			"the message has too many header fields or addresses to be examined");
	return NULL;
}

struct error *run_match_field(
	struct rule_run *run, const struct patterns *patterns, struct slice name, bool *ret_holds)
{
	struct message_view *views[] = {&run->our_fields, &run->view};
	*ret_holds = false;
	for (size_t i = 0; i < ARRAY_SIZE(views); i++) {
		const struct view_header *header = view_header(views[i]);
		struct view_field *field = NULL;
		while (!*ret_holds && (field = view_find(header, name, field))) {
			*ret_holds = patterns_are_empty(patterns);
			if (!*ret_holds)
				TRY(run_match(
					run, patterns, view_text(views[i], field), ret_holds));
		}
	}
	return *ret_holds ? NULL : check_complete(run);
}

static struct error *parse_header(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	static const char *const keys[] = {PATTERN_KEYS, "name", NULL};
	const yaml_node_t *values[ARRAY_SIZE(keys)];
	if (node->type == YAML_SCALAR_NODE)
		return parse_field_name(p, node, &condition->text);
	TRY(parse_keys(p, node, keys, values));
	TRY(parse_pattern_groups(p, values, &condition->patterns));
	if (!values[PATTERN_CASE + 1])
		return parse_fail(p, node, "the key \"name\" is missing");
	return parse_field_name(p, values[PATTERN_CASE + 1], &condition->text);
}

static struct error *test_header(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return run_match_field(run, &condition->patterns, condition->text, ret_holds);
}

static struct error *test_from(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct message_view *views[] = {&run->our_fields, &run->view};
	*ret_holds = false;
	for (size_t i = 0; i < ARRAY_SIZE(views); i++) {
		const struct view_header *header = view_header(views[i]);
		struct view_field *field = NULL;
		while (!*ret_holds && (field = view_find(header, SLICE("From"), field))) {
			const struct view_address *addresses;
			size_t count = view_addresses(views[i], field, &addresses);
			for (size_t k = 0; k < count && !*ret_holds; k++)
				TRY(run_match(
					run, &condition->patterns, addresses[k].all, ret_holds));
		}
	}
	return *ret_holds ? NULL : check_complete(run);
}

struct error *run_match_body(struct rule_run *run, const struct patterns *patterns, bool *ret_holds)
{
	struct view_part *parts;
	size_t count;
	*ret_holds = false;
	TRY(run_parts(run, &parts, &count));
	for (size_t i = 0; i < count && !*ret_holds; i++)
		if (view_part_is_text(&parts[i]))
			TRY(run_match(
				run, patterns, view_part_text(&run->view, &parts[i]), ret_holds));
	return NULL;
}

static struct error *parse_body(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_patterns(p, node, MATCH_CONTAINS, &condition->patterns);
}

static struct error *test_body(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return run_match_body(run, &condition->patterns, ret_holds);
}

struct error *run_match_file_names(
	struct rule_run *run, const struct patterns *patterns, bool *ret_holds)
{
	struct view_part *parts;
	struct slice name = SLICE_NONE;
	size_t count;
	TRY(run_parts(run, &parts, &count));
	for (size_t i = 0; i < count && !name.len; i++)
		TRY(patterns_match_file_name(
			run->op, patterns, &run->view, &parts[i], &run->steps, &name));
	run->match = name;
	*ret_holds = name.len;
	return NULL;
}

static struct error *test_attachment_name(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	return run_match_file_names(run, &condition->patterns, ret_holds);
}

static struct error *test_attachment_type(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct view_part *parts;
	size_t count;
	*ret_holds = false;
	TRY(run_parts(run, &parts, &count));
	for (size_t i = 0; i < count && !*ret_holds; i++) {
		if (!part_is_attachment(&run->view, &parts[i]))
			continue;
		run->match = part_media_type(&run->op->arena, parts[i].mime);
		TRY(run_match(run, &condition->patterns, run->match, ret_holds));
	}
	return NULL;
}

static struct error *parse_score(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	struct slice text;
	char *end;
	TRY(parse_line(p, node, &text));
	condition->real = strtod(arena_cstr(&p->op->arena, text), &end);
	if (*end || !isfinite(condition->real))
		return parse_fail(p, node, "expected a number, such as 7.5");
	return NULL;
}

static struct error *test_score(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct rule_facts *facts = run->facts;
	*ret_holds = facts->is_spam_tested && facts->spam_score > condition->real;
	run->match = slice_printf(&run->op->arena, "%.2f", facts->spam_score);
	return NULL;
}

const struct condition_kind content_conditions[] = {
	{"header", AT_CONTENT, 0, parse_header, test_header},
	{"from", AT_CONTENT, 0, parse_pattern_condition, test_from},
	{"body", AT_CONTENT, 0, parse_body, test_body},
	{"attachment_name", AT_CONTENT, 0, parse_pattern_condition, test_attachment_name},
	{"attachment_type", AT_CONTENT, 0, parse_pattern_condition, test_attachment_type},
	{"spam_score_over", AT_STAGE(STAGE_DATA), 0, parse_score, test_score},
	{0},
};
