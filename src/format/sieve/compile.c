/* Parses a script into a tree (RFC 5228 8.2), and manages the life of the compiled program. */

#include <stdlib.h>

#include "format/sieve/compiler.h"
#include "format/sieve/values.h"

#define PROGRAM_BYTES_MAX MIB(32)

bool compile_fail(struct compiler *c, struct place place, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	c->problem = (struct sieve_problem){
		place.line, place.column, arena_vprintf(c->messages, format, args)};
	va_end(args);
	return false;
}

void *compile_alloc(struct compiler *c, size_t size)
{
	c->program->bytes += size;
	return arena_alloc(&c->program->arena, size);
}

static bool advance(struct compiler *c)
{
	if (c->program->bytes > PROGRAM_BYTES_MAX)
		return compile_fail(
			c, c->token.place, "the script needs more than 32 MiB of memory");
	return lexer_advance(c);
}

static bool is_at(const struct compiler *c, char symbol)
{
	return c->token.kind == TOKEN_SYMBOL && AT(c->token.text, 0) == symbol;
}

static bool fail_expecting(struct compiler *c, const char *expected)
{
	static const char *const kinds[] = {[TOKEN_END] = "the end of the script",
		[TOKEN_TAG] = "a tag",
		[TOKEN_NUMBER] = "a number",
		[TOKEN_STRING] = "a string",
		[TOKEN_SYMBOL] = NULL};
	const char *found = kinds[c->token.kind];
	return compile_fail(c, c->token.place, "expected %s, but found %s", expected,
		found ? found : shown(c->messages, c->token.text));
}

static bool parse_strings(struct compiler *c, struct argument *argument)
{
	bool is_list = is_at(c, '[');
	argument->form = is_list ? ARGUMENT_LIST : ARGUMENT_STRING;
	struct string **end = &argument->strings;
	do {
		if (is_list && !advance(c))
			return false;
		if (c->token.kind != TOKEN_STRING)
			return fail_expecting(c, "a string");
		*end = compile_alloc(c, sizeof(**end));
		**end = (struct string){.text = c->token.text, .place = c->token.place};
		end = &(*end)->next;
		argument->count++;
		if (!advance(c))
			return false;
	} while (is_list && is_at(c, ','));
	if (!is_list)
		return true;
	return is_at(c, ']') ? advance(c) : fail_expecting(c, "\",\" or \"]\"");
}

static bool parse_arguments(struct compiler *c, struct node *node)
{
	for (struct argument **end = &node->arguments;; end = &(*end)->next) {
		const struct token token = c->token;
		bool is_strings = token.kind == TOKEN_STRING || is_at(c, '[');
		if (!is_strings && token.kind != TOKEN_TAG && token.kind != TOKEN_NUMBER)
			return true;
		*end = compile_alloc(c, sizeof(**end));
		**end = (struct argument){
			.form = token.kind == TOKEN_TAG ? ARGUMENT_TAG : ARGUMENT_NUMBER,
			.tag = TAG_NONE,
			.place = token.place,
			.name = token.text,
			.number = token.number};
		if (!(is_strings ? parse_strings(c, *end) : advance(c)))
			return false;
	}
}

static struct node *parse_node(struct compiler *c, bool is_test, unsigned depth);

static bool parse_tests(struct compiler *c, struct node *node, unsigned depth)
{
	bool is_list = is_at(c, '(');
	if (node->kind == NODE_UNSUPPORTED) {
		if (!is_list && c->token.kind != TOKEN_WORD)
			return true;
	} else if (node_rules[node->kind].tests == TESTS_NONE) {
		return true;
	} else if (is_list != (node_rules[node->kind].tests == TESTS_LIST)) {
		return fail_expecting(c, is_list ? "one test without parentheses"
						 : "a list of tests in parentheses");
	}
	struct node **end = &node->tests;
	do {
		if (is_list && !advance(c))
			return false;
		*end = parse_node(c, true, depth + 1);
		if (!*end)
			return false;
		end = &(*end)->next;
	} while (is_list && is_at(c, ','));
	if (!is_list)
		return true;
	return is_at(c, ')') ? advance(c) : fail_expecting(c, "\",\" or \")\"");
}

/* After an ihave test has failed, an unknown command or tag becomes an error only if it is executed
 * (RFC 5463). Returns true if the problem was deferred in this way. */
static bool defer_problem(struct compiler *c, struct node *node)
{
	if (!c->has_failed_ihave || !c->is_unknown)
		return false;
	node->kind = NODE_UNSUPPORTED;
	node->problem = arena_cstr(&c->program->arena, slice_from_cstr(c->problem.text));
	c->program->bytes += strlen(node->problem);
	c->is_unknown = false;
	return true;
}

/* A test, or a command up to its semicolon or block. */
static struct node *parse_node(struct compiler *c, bool is_test, unsigned depth)
{
	if (c->token.kind != TOKEN_WORD) {
		fail_expecting(c, is_test ? "a test" : "a command");
		return NULL;
	}
	if (depth > NESTING_MAX) {
		compile_fail(c, c->token.place, "tests are nested more than %d deep", NESTING_MAX);
		return NULL;
	}
	struct node *node = compile_alloc(c, sizeof(*node));
	struct slice name = c->token.text;
	node->place = c->token.place;
	bool is_valid = advance(c) && parse_arguments(c, node) &&
			(bind_node(c, node, name, is_test) || defer_problem(c, node)) &&
			parse_tests(c, node, depth);
	return is_valid ? node : NULL;
}

static bool parse_commands(struct compiler *c, struct node **end, unsigned depth);

static bool parse_ending(struct compiler *c, struct node *node, unsigned depth)
{
	if (node->kind == NODE_UNSUPPORTED ? !is_at(c, '{') : !node_rules[node->kind].has_block)
		return is_at(c, ';') ? advance(c) : fail_expecting(c, "\";\"");
	if (!is_at(c, '{'))
		return fail_expecting(c, "\"{\"");
	struct place start = c->token.place;
	if (depth == NESTING_MAX)
		return compile_fail(c, start, "blocks are nested more than %d deep", NESTING_MAX);
	bool is_loop = node->kind == DO_FOREVERYPART;
	if (is_loop && c->loop_count == LOOP_NESTING_MAX)
		return compile_fail(
			c, start, "loops are nested more than %d deep", LOOP_NESTING_MAX);
	if (is_loop)
		c->loops[c->loop_count++] = node;
	if (!advance(c) || !parse_commands(c, &node->block, depth + 1))
		return false;
	c->loop_count -= is_loop;
	if (!is_at(c, '}'))
		return compile_fail(c, start, "the block is not closed with \"}\"");
	return advance(c);
}

static bool parse_commands(struct compiler *c, struct node **end, unsigned depth)
{
	struct node *previous = NULL;
	while (c->token.kind != TOKEN_END && !(depth && is_at(c, '}'))) {
		struct node *node = parse_node(c, false, 0);
		if (!node)
			return false;
		if (node->kind != DO_ELSIF && node->kind != DO_ELSE) {
			*end = node;
			end = &node->next;
		} else if (previous && (previous->kind == DO_IF || previous->kind == DO_ELSIF)) {
			previous->otherwise = node;
		} else {
			return compile_fail(c, node->place, "%s must follow if or elsif",
				node_rules[node->kind].name);
		}
		if (!parse_ending(c, node, depth))
			return false;
		previous = node;
	}
	return true;
}

static bool parse_script(struct compiler *c, struct slice source)
{
	if (source.len > SIEVE_SCRIPT_MAX)
		return compile_fail(c, c->place, "the script is larger than 1 MiB");
	if (slice_starts_with(source, SLICE("\xef\xbb\xbf")))
		source = slice_from(source, 3);
	struct sieve_program *program = c->program;
	c->rest = arena_dup(&program->arena, source);
	program->bytes = sizeof(*program) + source.len;
	if (!advance(c) || !parse_commands(c, &program->commands, 0))
		return false;
	size_t bytes = program->variable_count * sizeof(struct variable_name);
	program->variables = memcpy(compile_alloc(c, bytes), c->variables, bytes);
	return true;
}

struct sieve_program *sieve_compile(
	struct op *op, struct slice source, struct sieve_problem *ret_problem)
{
	struct sieve_program *program = HEAP_NEW(struct sieve_program);
	struct compiler c = {.messages = &op->arena,
		.program = program,
		.place = {1, 1},
		.extensions = BIT(EXT_BASE)};
	*ret_problem = (struct sieve_problem){0};
	if (parse_script(&c, source))
		return program;
	*ret_problem = c.problem;
	sieve_program_unref(program);
	return NULL;
}

void sieve_program_unref(struct sieve_program *program)
{
	if (!program)
		return;
	arena_done(&program->arena);
	free(program);
}

size_t sieve_program_bytes(const struct sieve_program *program)
{
	return program->bytes;
}
