/* Tags, flags and the priority: the actions that set them, and the conditions that test them. */

#include "mail/model/flags.h"
#include "mta/rules/rule.h"

#define MARKS_MAX 16
#define PRIORITY_MAX 9

/* ---- Tags ---- */

static struct error *parse_tags(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	action->count = node_count(node);
	if (!action->count || action->count > MARKS_MAX)
		return parse_fail(p, node, "expected 1 to %d tags", MARKS_MAX);
	struct slice *names = ARENA_ARRAY(p->arena, struct slice, action->count);
	for (size_t i = 0; i < action->count; i++)
		TRY(parse_template(p, node_item(p, node, i), &names[i]));
	action->data = names;
	return NULL;
}

void run_tag(struct rule_run *run, struct slice name)
{
	struct rule_tag *tag = ARENA_NEW(&run->op->arena, struct rule_tag);
	*tag = (struct rule_tag){name, run->tags};
	run->tags = tag;
}

static struct error *apply_tags(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	const struct slice *names = action->data;
	for (size_t i = 0; i < action->count; i++)
		run_tag(run, template_expand(run, names[i]));
	return NULL;
}

static struct error *parse_untag(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	struct patterns *patterns = ARENA_NEW(p->arena, struct patterns);
	action->data = patterns;
	return parse_patterns(p, node, MATCH_WILDCARD, patterns);
}

static struct error *apply_untag(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	const struct rule_tag *tag = run->tags;
	for (run->tags = NULL; tag; tag = tag->next) {
		bool is_removed;
		TRY(run_match(run, action->data, tag->name, &is_removed));
		if (!is_removed)
			run_tag(run, tag->name);
	}
	return NULL;
}

static struct error *test_tagged(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	*ret_holds = false;
	for (const struct rule_tag *tag = run->tags; tag && !*ret_holds; tag = tag->next) {
		TRY(run_match(run, &condition->patterns, tag->name, ret_holds));
		run->match = tag->name;
	}
	return NULL;
}

/* ---- Flags ---- */

static struct slice joined(struct arena *arena, struct slice list, struct slice more)
{
	struct buf out = buf_in(arena);
	buf_append(&out, list);
	if (list.len)
		buf_append_char(&out, ' ');
	buf_append(&out, more);
	return buf_as_slice(&out);
}

static struct error *parse_flags(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	if (!node_count(node) || node_count(node) > MARKS_MAX)
		return parse_fail(p, node, "expected 1 to %d flags", MARKS_MAX);
	for (size_t i = 0; i < node_count(node); i++) {
		const yaml_node_t *item = node_item(p, node, i);
		struct slice name;
		TRY(parse_line(p, item, &name));
		if (!message_flag_named(name) && !keyword_is_valid(name))
			return parse_fail(p, item,
				"expected a flag such as '\\Seen', or a keyword such as $Label1");
		action->text = joined(p->arena, action->text, name);
	}
	return NULL;
}

static struct error *apply_flags(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	decision->flags = joined(&run->op->arena, decision->flags, action->text);
	return NULL;
}

/* ---- The priority ---- */

/* Parses a priority. *ret_level is the priority plus PRIORITY_MAX, so it is never negative. */
static struct error *parse_level(
	struct rule_parser *p, const yaml_node_t *node, uint64_t *ret_level)
{
	struct slice text = node_text(node);
	bool is_negative = slice_starts_with(text, SLICE("-"));
	uint32_t size;
	if (!slice_parse_u32(slice_from(text, is_negative), &size) || size > PRIORITY_MAX)
		return parse_fail(p, node, "expected a priority from -9 to 9");
	*ret_level = is_negative ? PRIORITY_MAX - size : PRIORITY_MAX + size;
	return NULL;
}

static struct error *parse_priority(
	struct rule_parser *p, const yaml_node_t *node, struct rule_action *action)
{
	return parse_level(p, node, &action->number);
}

static struct error *apply_priority(
	struct rule_run *run, const struct rule_action *action, struct rule_decision *decision)
{
	decision->has_priority = true;
	decision->priority = (int)action->number - PRIORITY_MAX;
	return NULL;
}

static struct error *parse_priority_over(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_level(p, node, &condition->number);
}

static struct error *test_priority_over(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	int priority = run->decision->has_priority ? run->decision->priority : run->facts->priority;
	*ret_holds = priority + PRIORITY_MAX > (int)condition->number;
	return NULL;
}

/* clang-format off */
const struct condition_kind mark_conditions[] = {
	{"tagged", AT_ALL, CONDITION_RECIPIENT, parse_pattern_condition, test_tagged},
	{"priority_over", AT_CONTENT, CONDITION_RECIPIENT, parse_priority_over, test_priority_over},
	{0},
};

const struct action_kind mark_actions[] = {
	{"tag", AT_ALL | AT_RESULT, 0, parse_tags, apply_tags},
	{"untag", AT_ALL | AT_RESULT, 0, parse_untag, apply_untag},
	{"flags", AT_STAGE(STAGE_DATA), 0, parse_flags, apply_flags},
	{"priority", AT_STAGE(STAGE_DATA), 0, parse_priority, apply_priority},
	{0},
};
/* clang-format on */
