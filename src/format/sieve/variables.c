/* Variables at run time (RFC 5229): their storage, their expansion, set and extracttext. */

#include <stdlib.h>

#include "base/hex.h"
#include "base/utf8.h"
#include "format/sieve/run.h"

#define PIECE_COST 10

struct slice run_expand_with(struct run *run, const struct argument *argument,
	const struct string *string, variable_writer write)
{
	if (!string->pieces)
		return run_spend(run, PIECE_COST + string->text.len) ? string->text : SLICE("");
	struct frame *frame = run->frame;
	struct buf out = buf_in(&run->scratch);
	for (const struct piece *piece = string->pieces; piece; piece = piece->next) {
		size_t before = out.len;
		if (piece->kind == PIECE_TEXT)
			buf_append(&out, piece->text);
		else
			write(&out, buf_as_slice(piece->kind == PIECE_CAPTURE
							 ? &frame->captures[piece->index]
							 : frame->variables[piece->index]));
		/* A custom writer may scan all the output so far, so it is charged for that
		 * length. */
		if (!run_use_scratch(run, out.len - before) ||
			!run_spend(run, PIECE_COST + (write == buf_append ? 0 : out.len)))
			return SLICE("");
	}
	struct slice text = out.len ? buf_as_slice(&out) : SLICE("");
	const char *problem = value_problem(&run->scratch, argument->kind, text);
	if (problem)
		run_fail(run, "%s", problem);
	return problem ? SLICE("") : text;
}

static struct buf *global_variable(struct run *run, struct slice name)
{
	struct script_state *script = &run->script;
	run_spend(run, script->global_count * name.len);
	for (struct global_variable *global = script->globals; global; global = global->next)
		if (slice_equal_nocase(global->name, name))
			return &global->value;
	if (script->global_count++ == VARIABLES_MAX)
		run_fail(run, "the scripts have more than %d global variables", VARIABLES_MAX);
	struct global_variable *global = ARENA_NEW(run->arena, struct global_variable);
	*global = (struct global_variable){.name = name, .next = script->globals};
	script->globals = global;
	return &global->value;
}

void variables_begin(struct run *run, struct frame *frame)
{
	const struct sieve_program *program = frame->program;
	if (!program->variable_count)
		return;
	frame->locals = heap_alloc(program->variable_count * sizeof(struct buf));
	frame->variables = heap_alloc(program->variable_count * sizeof(struct buf *));
	for (unsigned i = 0; i < program->variable_count; i++)
		frame->variables[i] = program->variables[i].is_global
					      ? global_variable(run, program->variables[i].name)
					      : &frame->locals[i];
}

void variables_end(struct frame *frame)
{
	for (unsigned i = 0; i < frame->program->variable_count; i++)
		buf_done(&frame->locals[i]);
	for (size_t i = 0; i < MATCH_CAPTURES; i++)
		buf_done(&frame->captures[i]);
	free(frame->locals);
	free(frame->variables);
}

/* RFC 5229 6: a value that is too long is truncated, and that is not an error. */
void variable_assign(struct run *run, struct buf *variable, struct slice value)
{
	variable->len = 0;
	buf_append(variable, slice_truncate_utf8(value, VARIABLE_BYTES_MAX));
	run_spend(run, variable->len);
}

static struct slice change_case(struct arena *arena, const struct node *node, struct slice value)
{
	char *text = arena_cstr(arena, value);
	for (size_t i = 0; i < value.len && node_has(node, TAG_LOWER); i++)
		text[i] = ascii_lower(text[i]);
	for (size_t i = 0; i < value.len && node_has(node, TAG_UPPER); i++)
		text[i] = ascii_upper(text[i]);
	if (node_has(node, TAG_LOWERFIRST))
		text[0] = ascii_lower(text[0]);
	if (node_has(node, TAG_UPPERFIRST))
		text[0] = ascii_upper(text[0]);
	return slice_of(text, value.len);
}

static struct slice quote(struct arena *arena, struct slice value, struct slice special)
{
	struct buf out = buf_in(arena);
	for (size_t i = 0; i < value.len; i++) {
		if (slice_find_char(special, AT(value, i)) < special.len)
			buf_append_char(&out, '\\');
		buf_append_char(&out, AT(value, i));
	}
	return buf_as_slice(&out);
}

static struct slice encode_url(struct arena *arena, struct slice value)
{
	struct buf out = buf_in(arena);
	percent_encode(&out, value, URI_UNRESERVED);
	return buf_as_slice(&out);
}

static struct slice length_of(struct arena *arena, struct slice value)
{
	return slice_printf(arena, "%zu", utf8_count(value));
}

/* Applies the modifiers in the order of their precedence. */
static void assign_modified(struct run *run, const struct node *node, struct slice value)
{
	struct arena *arena = &run->scratch;
	if (!node_has(node, TAG_LENGTH))
		value = slice_truncate_utf8(value, VARIABLE_BYTES_MAX);
	if (node->tags) {
		if (!run_use_scratch(run, value.len) || !run_spend(run, PIECE_COST * value.len))
			return;
		value = change_case(arena, node, value);
	}
	if (node_has(node, TAG_QUOTEWILDCARD))
		value = quote(arena, value, SLICE("*?\\"));
	if (node_has(node, TAG_QUOTEREGEX))
		value = quote(arena, value, SLICE("\\^$.[]|()?*+{}"));
	if (node_has(node, TAG_ENCODEURL))
		value = encode_url(arena, value);
	if (node_has(node, TAG_LENGTH))
		value = length_of(arena, value);
	variable_assign(run, run->frame->variables[node->at[0]->strings->variable], value);
}

void do_set(struct run *run, const struct node *node)
{
	assign_modified(run, node, run_string(run, node->at[1]));
}

void do_extracttext(struct run *run, const struct node *node)
{
	struct slice text = slice_truncate_utf8(
		view_part_text(&run->view, run->script.part), VARIABLE_BYTES_MAX);
	assign_modified(
		run, node, first_characters(text, node_number(node, TAG_FIRST, UINT64_MAX)));
}
