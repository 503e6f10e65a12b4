/* Runs a script on a message; a line "%%" separates them. Every extension is required beforehand.
 * Composed messages must have only the expected header fields, and lines that SMTP can carry. */

#include <assert.h>

#include "base/buf.h"
#include "format/header.h"
#include "format/sieve/values.h"

#define FIELDS                                                                               \
	"Date Message-ID From To Cc Subject Keywords In-Reply-To References Auto-Submitted " \
	"Precedence "                                                                        \
	"X-Auto-Response-Suppress MIME-Version Importance X-Priority"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static void check_composed(struct slice message)
{
	struct slice rest = message, line;
	struct header_field field;
	while (header_next(&rest, &field))
		assert(slice_has_word(SLICE(FIELDS), field.name) ||
			slice_starts_with_nocase(field.name, SLICE("Content-")));
	assert(slice_find_char(message, '\0') == message.len);
	while (message.len && slice_split(&message, '\n', &line))
		assert(line.len < 1000 && slice_find_char(line, '\r') + 1 == line.len);
}

static void check_result(struct arena *arena, const struct sieve_result *result)
{
	size_t stores = 0, rejects = 0;
	for (size_t i = 0; i < result->count; i++) {
		const struct sieve_action *action = &result->actions[i];
		struct slice text = sieve_action_text(arena, action);
		assert(text.len && slice_find_char(text, '\n') == text.len);
		stores += action->kind == SIEVE_STORE;
		rejects += action->kind == SIEVE_REJECT;
		for (size_t j = 0; j < action->recipient_count; j++)
			assert(address_is_valid(action->recipients[j]));
		if (action->kind != SIEVE_STORE && action->kind != SIEVE_REDIRECT)
			check_composed(action->content);
	}
	assert(stores <= 32 && rejects + (stores > 0) <= 1);
	assert(!result->problem.text || stores + rejects > 0);
}

static struct error *include_same(struct op *op, void *context, struct slice name, bool is_global,
	const struct sieve_program **ret_program)
{
	*ret_program = is_global ? NULL : context;
	return NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice all = slice_of(bytes, size);
	size_t split = slice_find(all, SLICE("\n%%\n"));
	struct buf source = buf_in(&op.arena);
	struct slice rest = slice_from_cstr(sieve_extensions), name;
	while (slice_split(&rest, ' ', &name))
		buf_printf(&source, "require \"" SLICE_FMT "\";", SLICE_ARG(name));
	buf_append(&source, slice_range(all, 0, split));
	struct sieve_problem problem;
	struct sieve_program *program = sieve_compile(&op, buf_as_slice(&source), &problem);
	if (!program)
		return 0;
	struct sieve_program *included = sieve_compile(&op, buf_as_slice(&source), &problem);
	const struct sieve_host host = {.include = include_same, .context = included};
	const struct sieve_script scripts[] = {
		{SLICE("a"), program}, {SLICE("b"), program}, {SLICE("c"), program, true}};
	const struct sieve_input input = {.scripts = scripts,
		.script_count = 1 + size % ARRAY_SIZE(scripts),
		.content = slice_from(all, split + 4),
		.sender = SLICE("ann@example.net"),
		.recipient = SLICE("user+tag@example.org"),
		.user = SLICE("user@example.org"),
		.server_name = SLICE("mx.example.org"),
		.max_redirects = 4,
		.may_send = true,
		.host = &host,
		.max_steps = 2000000};
	struct sieve_result result;
	struct error *err = sieve_run(&op, &input, &result);
	assert(!err);
	sieve_program_unref(program);
	sieve_program_unref(included);
	check_result(&op.arena, &result);
	return 0;
}
