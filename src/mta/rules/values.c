/* Reads the values in a rules file: texts, numbers, choices and patterns. */

#include "base/quantity.h"
#include "mta/rules/rule.h"

#define FILE_COST_MAX MIB(64)
#define NODE_COST 256
#define FIELD_NAME_MAX 60

struct error *parse_error(struct rule_parser *p, const yaml_node_t *node, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	const char *problem = arena_vprintf(&p->op->arena, format, args);
	va_end(args);
	return op_fail(p->op, ERR_INVALID, "line %zu: " SLICE_FMT "%s%s", node->start_mark.line + 1,
		SLICE_ARG(p->key.len ? p->key : SLICE("")), p->key.len ? ": " : "", problem);
}

struct error *parse_charge(struct rule_parser *p, const yaml_node_t *node, size_t bytes)
{
	p->cost += NODE_COST + bytes;
	if (p->cost > FILE_COST_MAX)
		return parse_fail(p, node, "the rules need more than 64 MiB of memory");
	return NULL;
}

struct slice node_text(const yaml_node_t *node)
{
	return node->type == YAML_SCALAR_NODE
		       ? slice_of(node->data.scalar.value, node->data.scalar.length)
		       : SLICE("");
}

size_t node_count(const yaml_node_t *node)
{
	if (node->type != YAML_SEQUENCE_NODE)
		return 1;
	return (size_t)(node->data.sequence.items.top - node->data.sequence.items.start);
}

const yaml_node_t *node_item(struct rule_parser *p, const yaml_node_t *node, size_t index)
{
	if (node->type != YAML_SEQUENCE_NODE)
		return node;
	return yaml_document_get_node(p->document, node->data.sequence.items.start[index]);
}

/* Joins the names as "a, b or c". */
static const char *listed(struct rule_parser *p, const char *const *names)
{
	const char *text = names[0];
	for (size_t i = 1; names[i]; i++)
		text = arena_printf(
			&p->op->arena, "%s%s%s", text, names[i + 1] ? ", " : " or ", names[i]);
	return text;
}

static bool find_name(const char *const *names, struct slice name, size_t *ret_index)
{
	for (*ret_index = 0; names[*ret_index]; ++*ret_index)
		if (slice_equal(name, slice_from_cstr(names[*ret_index])))
			return true;
	return false;
}

struct error *parse_keys(struct rule_parser *p, const yaml_node_t *node, const char *const *names,
	const yaml_node_t **ret_nodes)
{
	for (size_t i = 0; names[i]; i++)
		ret_nodes[i] = NULL;
	if (node->type != YAML_MAPPING_NODE)
		return parse_fail(p, node, "expected a mapping with the keys %s", listed(p, names));
	for (const yaml_node_pair_t *pair = node->data.mapping.pairs.start;
		pair < node->data.mapping.pairs.top; pair++) {
		const yaml_node_t *key = yaml_document_get_node(p->document, pair->key);
		size_t index;
		if (!find_name(names, node_text(key), &index))
			return parse_fail(p, key, "unknown key \"" SLICE_FMT "\"; use %s",
				SLICE_ARG(node_text(key)), listed(p, names));
		if (ret_nodes[index])
			return parse_fail(p, key, "duplicate key \"%s\"", names[index]);
		ret_nodes[index] = yaml_document_get_node(p->document, pair->value);
	}
	return NULL;
}

struct error *parse_choice(struct rule_parser *p, const yaml_node_t *node,
	const char *const *choices, size_t *ret_index)
{
	if (!find_name(choices, node_text(node), ret_index))
		return parse_fail(p, node, "expected %s", listed(p, choices));
	return parse_charge(p, node, 0);
}

struct error *parse_choices(struct rule_parser *p, const yaml_node_t *node,
	const char *const *choices, uint64_t *ret_bits)
{
	*ret_bits = 0;
	for (size_t i = 0, index; i < node_count(node); i++) {
		TRY(parse_choice(p, node_item(p, node, i), choices, &index));
		*ret_bits |= UINT64_C(1) << index;
	}
	return *ret_bits ? NULL : parse_fail(p, node, "the list is empty");
}

static struct error *parse_text(
	struct rule_parser *p, const yaml_node_t *node, bool has_lines, struct slice *ret_text)
{
	struct slice text = node_text(node);
	if (!text.len)
		return parse_fail(p, node, "expected a text");
	TRY(parse_charge(p, node, text.len));
	for (size_t i = 0; i < text.len; i++) {
		unsigned char c = (unsigned char)AT(text, i);
		if ((c < ' ' || c == 0x7f) && !(has_lines && (c == '\n' || c == '\t')))
			return parse_fail(p, node, "the text must not contain %s",
				c == '\n' ? "a line break" : "control characters");
	}
	*ret_text = arena_dup(p->arena, text);
	return NULL;
}

struct error *parse_line(struct rule_parser *p, const yaml_node_t *node, struct slice *ret_text)
{
	return parse_text(p, node, false, ret_text);
}

struct error *parse_lines(struct rule_parser *p, const yaml_node_t *node, struct slice *ret_text)
{
	return parse_text(p, node, true, ret_text);
}

struct error *parse_field_name(
	struct rule_parser *p, const yaml_node_t *node, struct slice *ret_name)
{
	TRY(parse_line(p, node, ret_name));
	bool is_valid = ret_name->len <= FIELD_NAME_MAX;
	for (size_t i = 0; i < ret_name->len; i++) {
		unsigned char c = (unsigned char)AT(*ret_name, i);
		is_valid &= c > ' ' && c < 0x7f && c != ':';
	}
	if (!is_valid)
		return parse_fail(p, node,
			"a header name has at most %d ASCII characters, and no space or colon",
			FIELD_NAME_MAX);
	return NULL;
}

struct error *parse_address(
	struct rule_parser *p, const yaml_node_t *node, struct slice *ret_address)
{
	struct address address;
	TRY(parse_line(p, node, ret_address));
	struct error *err = address_normalise(p->op, NULL, *ret_address, &address);
	if (err)
		return parse_fail(p, node, "%s", err->message);
	if (strpbrk(arena_cstr(&p->op->arena, *ret_address), " <>,"))
		return parse_fail(p, node, "expected one address without a name or brackets");
	return NULL;
}

struct error *parse_number(struct rule_parser *p, const yaml_node_t *node, uint64_t *ret_number)
{
	uint32_t number;
	if (!slice_parse_u32(node_text(node), &number))
		return parse_fail(p, node, "expected a whole number");
	*ret_number = number;
	return NULL;
}

struct error *parse_size(struct rule_parser *p, const yaml_node_t *node, uint64_t *ret_bytes)
{
	struct error *err = quantity_parse_size(p->op, node_text(node), 1, ret_bytes);
	return err ? parse_fail(p, node, "%s", err->message) : NULL;
}

struct error *parse_duration(
	struct rule_parser *p, const yaml_node_t *node, uint64_t max_ms, uint64_t *ret_ms)
{
	struct error *err = quantity_parse_duration(p->op, node_text(node), 0, ret_ms);
	if (err)
		return parse_fail(p, node, "%s", err->message);
	if (!*ret_ms || *ret_ms > max_ms)
		return parse_fail(p, node, "the time must be above 0 and at most %s",
			setting_format(&(struct setting){.type = SETTING_DURATION}, max_ms).chars);
	return NULL;
}

struct error *parse_pattern_group(struct rule_parser *p, const yaml_node_t *node,
	enum match_type type, struct patterns *patterns)
{
	size_t count = node_count(node);
	if (!count)
		return parse_fail(p, node, "the list is empty");
	struct match_key *keys = ARENA_ARRAY(p->arena, struct match_key, count);
	for (size_t i = 0; i < count; i++) {
		const yaml_node_t *item = node_item(p, node, i);
		struct slice text;
		TRY(parse_line(p, item, &text));
		const char *problem = match_key_prepare(
			p->arena, pattern_spec(type, patterns->is_case_sensitive), text, &keys[i]);
		if (problem)
			return parse_fail(p, item, "%s", problem);
		TRY(parse_charge(p, item, keys[i].bytes));
	}
	patterns->by_type[type].keys = keys;
	patterns->by_type[type].count = count;
	return NULL;
}

struct error *parse_pattern_groups(
	struct rule_parser *p, const yaml_node_t *const *values, struct patterns *patterns)
{
	if (values[PATTERN_CASE]) {
		struct rule_condition flag = {0};
		TRY(parse_flag_condition(p, values[PATTERN_CASE], &flag));
		patterns->is_case_sensitive = flag.expected;
	}
	for (int type = 0; type <= MATCH_REGEX; type++)
		if (values[type])
			TRY(parse_pattern_group(p, values[type], (enum match_type)type, patterns));
	return NULL;
}

struct error *parse_patterns(struct rule_parser *p, const yaml_node_t *node, enum match_type plain,
	struct patterns *ret_patterns)
{
	static const char *const types[] = {PATTERN_KEYS, NULL};
	const yaml_node_t *groups[ARRAY_SIZE(types)];
	if (node->type != YAML_MAPPING_NODE)
		return parse_pattern_group(p, node, plain, ret_patterns);
	TRY(parse_keys(p, node, types, groups));
	TRY(parse_pattern_groups(p, groups, ret_patterns));
	return patterns_are_empty(ret_patterns) ? parse_fail(p, node, "expected a pattern") : NULL;
}

struct error *parse_flag_condition(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	static const char *const words[] = {"yes", "no", "true", "false", NULL};
	size_t index;
	TRY(parse_choice(p, node, words, &index));
	condition->expected = index % 2 == 0;
	return NULL;
}

struct error *parse_pattern_condition(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	return parse_patterns(p, node, MATCH_WILDCARD, &condition->patterns);
}
