/* Checks one command or test against the grammar, and resolves its tags, arguments and keys. */

#include "format/sieve/compiler.h"
#include "format/sieve/message.h"
#include "format/sieve/values.h"

#define KEY_BYTES_MAX MIB(16)

/* Marks the problem as one that an unsupported extension could explain. */
static bool unknown(struct compiler *c, bool result)
{
	c->is_unknown = true;
	return result;
}

static bool need(struct compiler *c, enum extension extension, struct place place, const char *what)
{
	if (compile_has(c, extension))
		return true;
	struct slice name = extension_name(extension);
	return unknown(c, compile_fail(c, place,
				  "%s needs require \"" SLICE_FMT "\"; at the start of the script",
				  what, SLICE_ARG(name)));
}

static bool bind_string(struct compiler *c, struct string *string, enum value_kind kind)
{
	if (!string_resolve(c, string))
		return false;
	if (kind == VALUE_VARIABLE || kind == VALUE_VARIABLES)
		return need(c, EXT_VARIABLES, string->place, "a variable name") &&
		       string_name_variable(c, string);
	if (string->pieces) {
		if (kind == VALUE_CONSTANT || kind == VALUE_CONSTANTS || kind == VALUE_SCRIPT_NAME)
			return compile_fail(
				c, string->place, "this string cannot contain variables");
		return true;
	}
	string->name_hash = view_name_hash(string->text);
	const char *problem = value_problem(c->messages, kind, string->text);
	return !problem || unknown(c, compile_fail(c, string->place, "%s", problem));
}

static bool bind_value(
	struct compiler *c, struct argument *argument, enum value_kind kind, const char *owner)
{
	static const char *const forms[] = {"a tag", "a number", "a string", "a list"};
	unsigned wanted = kind == VALUE_NUMBER ? ARGUMENT_NUMBER
			  : kind < VALUE_LIST  ? ARGUMENT_STRING
					       : ARGUMENT_LIST;
	if (argument->form != wanted &&
		!(wanted == ARGUMENT_LIST && argument->form == ARGUMENT_STRING))
		return compile_fail(c, argument->place, "%s expects %s here, but found %s", owner,
			wanted == ARGUMENT_LIST ? "a string or a list" : forms[wanted],
			forms[argument->form]);
	argument->kind = kind;
	for (struct string *string = argument->strings; string; string = string->next)
		if (!bind_string(c, string, kind))
			return false;
	return true;
}

/* Advances *at past the tag and its value. */
static bool bind_tag(struct compiler *c, struct node *node, struct argument **at)
{
	const struct node_rule *rule = &node_rules[node->kind];
	const struct argument *argument = *at;
	enum tag tag = tag_named(argument->name);
	struct slice given = slice_range(argument->name, 0, 64);
	char name[80] = ":";
	COPY_BYTES(name + 1, sizeof(name) - 2, given);
	if (!((rule->tags | rule->own_tags) & BIT(tag)))
		return unknown(
			c, compile_fail(c, argument->place, "%s has no tag %s", rule->name, name));
	if (!(rule->own_tags & BIT(tag)) &&
		!need(c, tag_rules[tag].extension, argument->place, name))
		return false;
	uint64_t rivals = node->tags & tag_rivals(tag);
	if (rivals == BIT(tag))
		return compile_fail(c, argument->place, "%s is given twice", name);
	if (rivals)
		return compile_fail(c, argument->place, "%s cannot be used together with :%s", name,
			tag_rules[__builtin_ctzll(rivals)].name);
	node->tags |= BIT(tag);
	*at = argument->next;
	if (tag_rules[tag].value == VALUE_NONE)
		return true;
	struct argument *value = *at;
	if (!value)
		return compile_fail(c, argument->place, "%s requires a value", name);
	value->tag = tag;
	*at = value->next;
	bool are_recipients = node->kind == DO_OLD_NOTIFY && tag == TAG_OPTIONS;
	return bind_value(c, value, are_recipients ? VALUE_LIST : tag_rules[tag].value, name);
}

static bool bind_positions(struct compiler *c, struct node *node, struct argument *first)
{
	const struct node_rule *rule = &node_rules[node->kind];
	size_t wanted = 0, given = 0;
	while (wanted < POSITIONS_MAX && rule->positions[wanted])
		wanted++;
	for (const struct argument *argument = first; argument; argument = argument->next) {
		if (argument->form == ARGUMENT_TAG)
			return compile_fail(c, argument->place,
				"tags must come before the other arguments of %s", rule->name);
		if (++given > wanted)
			return compile_fail(c, argument->place, "too many arguments: %s takes %s",
				rule->name, rule->usage ? rule->usage : "none");
	}
	if (given + (rule->optional != OPTIONAL_NONE) < wanted)
		return compile_fail(c, node->place, "%s requires %s", rule->name, rule->usage);
	size_t at = given < wanted && rule->optional == OPTIONAL_FIRST;
	for (struct argument *argument = first; argument; argument = argument->next, at++) {
		node->at[at] = argument;
		if (!bind_value(c, argument, rule->positions[at], rule->name))
			return false;
		if (argument->kind == VALUE_KEYS)
			node->keys = argument;
	}
	return true;
}

static bool bind_comparator(struct compiler *c, struct node *node)
{
	const struct argument *name = node_value(node, TAG_COMPARATOR);
	if (!name)
		return true;
	if (!match_comparator_named(name->strings->text, &node->spec.comparator))
		return unknown(c, compile_fail(c, name->place, "unknown comparator %s",
					  shown(c->messages, name->strings->text)));
	if (node->spec.comparator == COMPARATOR_ASCII_NUMERIC)
		return need(c, EXT_NUMERIC, name->place, "this comparator");
	return node->spec.comparator != COMPARATOR_UNICODE_CASEMAP ||
	       need(c, EXT_UNICODE, name->place, "this comparator");
}

static bool bind_match_type(struct compiler *c, struct node *node)
{
	const struct argument *relation =
		node_value(node, node_has(node, TAG_COUNT) ? TAG_COUNT : TAG_VALUE);
	node->spec.type = relation                       ? MATCH_RELATION
			  : node_has(node, TAG_CONTAINS) ? MATCH_CONTAINS
			  : node_has(node, TAG_MATCHES)  ? MATCH_WILDCARD
			  : node_has(node, TAG_REGEX)    ? MATCH_REGEX
							 : MATCH_IS;
	if (relation && !match_relation_named(relation->strings->text, &node->spec.relation))
		return compile_fail(c, relation->place,
			"unknown relation %s; use \"gt\", \"ge\", \"lt\", \"le\", \"eq\" or \"ne\"",
			shown(c->messages, relation->strings->text));
	return true;
}

static bool bind_keys(struct compiler *c, struct node *node)
{
	if (!node->keys)
		return true;
	struct match_key *keys = compile_alloc(c, node->keys->count * sizeof(*keys)), *key = keys;
	bool is_constant = true;
	size_t bytes = 0;
	for (const struct string *string = node->keys->strings; string; string = string->next) {
		is_constant &= !string->pieces;
		const char *problem = match_key_prepare(&c->program->arena, node->spec,
			string->pieces ? SLICE("") : string->text, key);
		if (problem)
			return compile_fail(c, string->place, "%s", problem);
		bytes += key++->bytes;
		if (bytes > KEY_BYTES_MAX)
			return compile_fail(
				c, string->place, "the keys need more than 16 MiB of memory");
	}
	c->program->bytes += bytes;
	node->prepared_keys = is_constant ? keys : NULL;
	return true;
}

static uint64_t with_implied(enum extension extension)
{
	if (extension == EXT_VACATION_SECONDS)
		return BIT(extension) | BIT(EXT_VACATION);
	if (extension == EXT_IMAPFLAGS)
		return BIT(extension) | BIT(EXT_IMAP4FLAGS);
	return BIT(extension) | (extension == EXT_SPAMTESTPLUS ? BIT(EXT_SPAMTEST) : 0);
}

static bool bind_require(struct compiler *c, const struct node *node)
{
	if (c->is_past_requires)
		return compile_fail(c, node->place, "require must come before all other commands");
	for (const struct string *name = node->at[0]->strings; name; name = name->next) {
		enum extension extension = extension_named(name->text);
		if (extension == EXT_COUNT)
			return compile_fail(c, name->place, "the extension %s is not supported",
				shown(c->messages, name->text));
		c->extensions |= with_implied(extension);
	}
	return true;
}

/* ihave cannot enable an extension that changes how strings are read (RFC 5463 4). */
static bool bind_ihave(struct compiler *c, struct node *node)
{
	uint64_t wanted = 0;
	for (const struct string *name = node->at[0]->strings; name; name = name->next)
		wanted |= with_implied(extension_named(name->text));
	bool has = !(wanted & (BIT(EXT_COUNT) | BIT(EXT_VARIABLES) | BIT(EXT_ENCODED_CHARACTER)));
	node->kind = has ? TEST_TRUE : TEST_FALSE;
	c->extensions |= has ? wanted : 0;
	c->has_failed_ihave |= !has;
	return true;
}

static bool bind_global(struct compiler *c, const struct node *node)
{
	if (!need(c, EXT_VARIABLES, node->place, "global"))
		return false;
	for (const struct string *name = node->at[0]->strings; name; name = name->next)
		if (!string_declare_global(c, name))
			return false;
	return true;
}

static bool bind_break(struct compiler *c, struct node *node)
{
	const struct argument *wanted = node_value(node, TAG_NAME);
	for (size_t i = c->loop_count; i-- > 0;) {
		const struct argument *name = node_value(c->loops[i], TAG_NAME);
		node->loop = c->loops[i];
		if (!wanted || (name && slice_equal(name->strings->text, wanted->strings->text)))
			return true;
	}
	return compile_fail(c, node->place, "break must be inside a foreverypart loop%s",
		wanted ? " with this name" : "");
}

static bool check_combinations(struct compiler *c, const struct node *node)
{
	uint64_t mime_options = node->tags & (BIT(TAG_ANYCHILD) | tag_rivals(TAG_TYPE));
	if (mime_options && !node_has(node, TAG_MIME))
		return compile_fail(c, node->place, ":%s requires :mime",
			tag_rules[__builtin_ctzll(mime_options)].name);
	if (node_number(node, TAG_INDEX, 1) == 0)
		return compile_fail(c, node->place, ":index counts from 1");
	if (node_has(node, TAG_LAST) && !node_has(node, TAG_INDEX) && node->kind != DO_ADDHEADER &&
		node->kind != TEST_DUPLICATE)
		return compile_fail(c, node->place, ":last requires :index");
	const struct argument *method = node_value(node, TAG_METHOD);
	if (method && !slice_equal_nocase(method->strings->text, SLICE("mailto")))
		return compile_fail(c, method->place, "only the method \"mailto\" is supported");
	if (node->kind == TEST_SIZE && !node->tags)
		return compile_fail(c, node->place, "size requires :over or :under");
	if (node->kind == DO_EXTRACTTEXT && !c->loop_count)
		return compile_fail(
			c, node->place, "extracttext must be inside a foreverypart loop");
	return true;
}

bool bind_node(struct compiler *c, struct node *node, struct slice name, bool is_test)
{
	node->kind = node_kind_named(name);
	if (node->kind == DO_NOTIFY && compile_has(c, EXT_NOTIFY) && !compile_has(c, EXT_ENOTIFY))
		node->kind = DO_OLD_NOTIFY;
	c->is_past_requires |= node->kind != DO_REQUIRE;
	if (node->kind == NODE_UNSUPPORTED)
		return unknown(c, compile_fail(c, node->place, "unknown %s %s",
					  is_test ? "test" : "command", shown(c->messages, name)));
	const struct node_rule *rule = &node_rules[node->kind];
	if (is_test != (node->kind >= TEST_TRUE))
		return compile_fail(c, node->place, "%s is a %s", rule->name,
			is_test ? "command, but a test is expected here"
				: "test, but a command is expected here");
	if (!need(c, rule->extension, node->place, rule->name))
		return false;
	struct argument *argument = node->arguments;
	while (argument && argument->form == ARGUMENT_TAG)
		if (!bind_tag(c, node, &argument))
			return false;
	if (!bind_positions(c, node, argument) || !check_combinations(c, node))
		return false;
	if (node->kind == DO_REQUIRE)
		return bind_require(c, node);
	if (node->kind == TEST_IHAVE)
		return bind_ihave(c, node);
	if (node->kind == DO_GLOBAL)
		return bind_global(c, node);
	if (node->kind == DO_BREAK)
		return bind_break(c, node);
	return bind_comparator(c, node) && bind_match_type(c, node) && bind_keys(c, node);
}
