/* Translates POSIX extended regular expressions for PCRE2, and runs them within a budget. */

#include "format/sieve/match_regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>

#include "base/buf.h"

#define GROUP_DEPTH_MAX 50
#define REPEAT_MAX 255 /* POSIX's RE_DUP_MAX */
#define HEAP_LIMIT_KIB 16384
#define DEPTH_LIMIT 100000
#define START_COST 200
#define ITEM_COST 24
#define NO_ATOM SIZE_MAX

struct match_regex {
	pcre2_code *code;
	unsigned item_cost;
};

struct translation {
	struct slice rest;
	struct buf out;
	size_t groups[GROUP_DEPTH_MAX]; /* where each open group starts in `out` */
	size_t depth;
	size_t atom; /* where the last thing that can be repeated starts */
	bool is_repeated;
	uint32_t largest_count;
};

static char take(struct translation *t)
{
	char c = AT(t->rest, 0);
	t->rest = slice_from(t->rest, 1);
	return c;
}

static bool take_if(struct translation *t, char c)
{
	if (!t->rest.len || AT(t->rest, 0) != c)
		return false;
	take(t);
	return true;
}

static void put_literal(struct translation *t, char c)
{
	if (ascii_is_alpha(c) || ascii_is_digit(c) || (c & 0x80))
		buf_append_char(&t->out, c);
	else
		buf_printf(&t->out, "\\x%02x", (unsigned)c);
}

/* "[:alpha:]", "[.-.]" or "[=a=]", after its "[". */
static const char *translate_class(struct translation *t)
{
	const char end[] = {take(t), ']'};
	size_t len = slice_find(t->rest, slice_of(end, 2));
	if (len == t->rest.len)
		return "a character class is not closed";
	struct slice name = slice_range(t->rest, 0, len);
	t->rest = slice_from(t->rest, len + 2);
	if (end[0] != ':') {
		if (len != 1)
			return "a collating element must be one character";
		put_literal(t, AT(name, 0));
		return NULL;
	}
	for (size_t i = 0; i < len; i++)
		if (!ascii_is_alpha(AT(name, i)))
			return "unknown character class";
	buf_printf(&t->out, "[:" SLICE_FMT ":]", SLICE_ARG(name));
	return NULL;
}

/* A backslash is an ordinary character between brackets. */
static const char *translate_brackets(struct translation *t)
{
	buf_append(&t->out, take_if(t, '^') ? SLICE("[^") : SLICE("["));
	for (bool is_first = true; t->rest.len; is_first = false) {
		char c = take(t);
		if (c == ']' && !is_first) {
			buf_append_char(&t->out, c);
			return NULL;
		}
		if (c == '[' && t->rest.len && memchr(":.=", AT(t->rest, 0), 3)) {
			const char *problem = translate_class(t);
			if (problem)
				return problem;
		} else if (c == '-') {
			buf_append_char(&t->out, c);
		} else {
			put_literal(t, c);
		}
	}
	return "a [ is not closed";
}

static const char *translate_escape(struct translation *t)
{
	if (!t->rest.len)
		return "it ends with a backslash";
	char c = take(t);
	if (c >= '1' && c <= '9')
		return "back-references are not supported";
	if (memchr("bB<>", c, 4))
		t->atom = NO_ATOM;
	if (memchr("wWsSdDbB", c, 8))
		buf_printf(&t->out, "\\%c", c);
	else if (c == '<' || c == '>')
		buf_append(&t->out, c == '<' ? SLICE("\\b(?=\\w)") : SLICE("\\b(?!\\w)"));
	else
		put_literal(t, c);
	return NULL;
}

static const char *translate_interval(struct translation *t)
{
	size_t len = slice_find_char(t->rest, '}');
	if (len == t->rest.len)
		return "a { is not closed";
	struct slice high = slice_range(t->rest, 0, len), low;
	t->rest = slice_from(t->rest, len + 1);
	slice_split(&high, ',', &low);
	uint32_t from = 0, to = 0;
	if (!len || (low.len && !slice_parse_u32(low, &from)) ||
		(high.len && !slice_parse_u32(high, &to)) || MAX_OF(from, to) > REPEAT_MAX)
		return "a count in { } must be a number from 0 to 255";
	t->largest_count = MAX_OF(t->largest_count, from);
	if (high.len)
		buf_printf(&t->out, "{%u,%u}", from, to);
	else
		buf_printf(&t->out, high.ptr ? "{%u,}" : "{%u}", from);
	return NULL;
}

static const char *translate_repeat(struct translation *t, char c)
{
	if (t->atom == NO_ATOM)
		return "there is nothing to repeat before *, +, ? or {";
	/* "a+?" is "(a+)?" in POSIX, but a lazy repeat in PCRE2. */
	if (t->is_repeated) {
		const size_t len = t->out.len - t->atom;
		buf_append(&t->out, SLICE("(?:"));
		COPY_BYTES(SPAN(t->out, t->atom + 3, len), len,
			slice_of(SPAN(t->out, t->atom, len), len));
		COPY_BYTES(SPAN(t->out, t->atom, 3), 3, SLICE("(?:"));
		buf_append_char(&t->out, ')');
	}
	t->is_repeated = true;
	if (c == '{')
		return translate_interval(t);
	buf_append_char(&t->out, c);
	return NULL;
}

static const char *translate_item(struct translation *t)
{
	char c = take(t);
	if (memchr("*+?{", c, 4))
		return translate_repeat(t, c);
	t->is_repeated = false;
	if ((c & 0xc0) != 0x80 || t->atom == NO_ATOM)
		t->atom = t->out.len;
	if (c == '[')
		return translate_brackets(t);
	if (c == '\\')
		return translate_escape(t);
	if (c == '(') {
		if (t->depth == GROUP_DEPTH_MAX)
			return "its groups are nested too deeply";
		t->groups[t->depth++] = t->out.len;
	}
	if (memchr("(|^$", c, 4)) {
		t->atom = NO_ATOM;
	} else if (c == ')' && t->depth) {
		t->atom = t->groups[--t->depth];
	} else if (c != '.') {
		put_literal(t, c);
		return NULL;
	}
	buf_append_char(&t->out, c);
	return NULL;
}

struct pool {
	struct arena *arena;
	size_t bytes;
};

static void *pool_alloc(size_t size, void *context)
{
	struct pool *pool = context;
	pool->bytes += size;
	return arena_alloc_raw(pool->arena, size);
}

static void pool_free(void *memory, void *context)
{
}

/* Compiles the pattern into the pool's arena. PCRE2 never calls that allocator again for the
 * compiled code. Returns NULL or an error message. */
static const char *compile(
	struct pool *pool, struct slice pattern, uint32_t options, pcre2_code **ret_code)
{
	pcre2_general_context *memory = pcre2_general_context_create(pool_alloc, pool_free, pool);
	int failure;
	size_t offset;
	*ret_code = pcre2_compile((PCRE2_SPTR)(pattern.len ? pattern.ptr : ""), pattern.len,
		options, &failure, &offset, pcre2_compile_context_create(memory));
	if (*ret_code)
		return NULL;
	PCRE2_UCHAR text[128];
	pcre2_get_error_message(failure, text, sizeof(text));
	return arena_printf(pool->arena, "%s", (const char *)text);
}

const char *match_regex_compile(struct arena *arena, enum match_comparator comparator,
	struct slice expression, struct match_key *key)
{
	if (expression.len > MATCH_REGEX_MAX)
		return "the regular expression is longer than 4096 bytes";
	struct translation t = {.rest = expression, .out = buf_heap(), .atom = NO_ATOM};
	const char *problem = NULL;
	while (t.rest.len && !problem)
		problem = translate_item(&t);
	if (!problem && t.depth)
		problem = "a ( is not closed";

	uint32_t options = PCRE2_DOTALL | PCRE2_DOLLAR_ENDONLY | PCRE2_AUTO_CALLOUT;
	if (comparator != COMPARATOR_OCTET)
		options |= PCRE2_CASELESS;
	if (comparator == COMPARATOR_UNICODE_CASEMAP)
		options |= PCRE2_UTF | PCRE2_UCP | PCRE2_MATCH_INVALID_UTF;
	struct pool pool = {.arena = arena};
	struct match_regex *regex = pool_alloc(sizeof(*regex), &pool);
	regex->item_cost = ITEM_COST + t.largest_count;
	if (!problem)
		problem = compile(&pool, buf_as_slice(&t.out), options, &regex->code);
	buf_done(&t.out);
	key->regex = regex;
	key->bytes = pool.bytes;
	return problem ? arena_printf(arena, "invalid regular expression: %s", problem) : NULL;
}

struct meter {
	uint64_t *steps;
	size_t position;
	unsigned item_cost;
};

/* PCRE2's match limit starts again at each position of the subject, and does not count the bytes
 * that a repeat scans. This callout, before each item of the pattern, counts both. */
static int charge_item(pcre2_callout_block *block, void *context)
{
	struct meter *meter = context;
	size_t at = block->current_position;
	size_t moved = at > meter->position ? at - meter->position : 0;
	meter->position = at;
	return match_spend(meter->steps, meter->item_cost + 2 * moved) ? 0 : PCRE2_ERROR_CALLOUT;
}

enum match_result match_regex_run(const struct match_regex *regex, struct slice value,
	uint64_t *steps, struct match_captures *ret_captures)
{
	if (!match_spend(steps, START_COST + value.len))
		return MATCH_TOO_COSTLY;
	pcre2_match_data *data = pcre2_match_data_create(MATCH_CAPTURES, NULL);
	pcre2_match_context *limits = pcre2_match_context_create(NULL);
	if (!data || !limits)
		abort();
	struct meter meter = {.steps = steps, .item_cost = regex->item_cost};
	pcre2_set_callout(limits, charge_item, &meter);
	pcre2_set_match_limit(limits, (uint32_t)MIN_OF(*steps, UINT32_MAX));
	pcre2_set_depth_limit(limits, DEPTH_LIMIT);
	pcre2_set_heap_limit(limits, HEAP_LIMIT_KIB);
	int count = pcre2_match(regex->code, (PCRE2_SPTR)(value.len ? value.ptr : ""), value.len, 0,
		0, data, limits);
	if (count >= 0 && ret_captures) {
		const size_t *offsets = pcre2_get_ovector_pointer(data);
		*ret_captures = (struct match_captures){0};
		for (int i = 0; i < (count ? count : MATCH_CAPTURES); i++)
			if (offsets[2 * i] != PCRE2_UNSET)
				ret_captures->parts[i] =
					slice_range(value, offsets[2 * i], offsets[2 * i + 1]);
	}
	pcre2_match_context_free(limits);
	pcre2_match_data_free(data);
	if (count >= 0)
		return MATCH_YES;
	return count == PCRE2_ERROR_NOMATCH ? MATCH_NO : MATCH_TOO_COSTLY;
}
