/* Compares values with keys: see match.h. */

#include "format/sieve/match.h"

#include "format/text/casemap.h"
#include "format/sieve/match_regex.h"

#define KEY_COST 8
#define UNICODE_COST 16 /* steps for each byte that is case-folded */

static bool find_name(const char *const *names, size_t count, struct slice name, size_t *ret_index)
{
	for (*ret_index = 0; *ret_index < count; ++*ret_index)
		if (slice_equal_nocase(name, slice_from_cstr(names[*ret_index])))
			return true;
	return false;
}

bool match_comparator_named(struct slice name, enum match_comparator *ret_comparator)
{
	static const char *const names[] = {
		"i;ascii-casemap", "i;octet", "i;ascii-numeric", "i;unicode-casemap"};
	size_t index;
	if (!find_name(names, ARRAY_SIZE(names), name, &index))
		return false;
	*ret_comparator = (enum match_comparator)index;
	return true;
}

bool match_relation_named(struct slice name, enum match_relation *ret_relation)
{
	static const char *const names[] = {"eq", "ne", "gt", "ge", "lt", "le"};
	size_t index;
	if (!find_name(names, ARRAY_SIZE(names), name, &index))
		return false;
	*ret_relation = (enum match_relation)index;
	return true;
}

static struct slice to_upper(char *restrict out, struct slice text)
{
	const char *restrict in = text.ptr;
	for (size_t i = 0; i < text.len; i++)
		out[i] = ascii_upper(in[i]);
	return slice_of(out, text.len);
}

/* The leading digits without leading zeros. Empty stands for infinity (RFC 4790 9.1). */
static struct slice to_number(struct slice text)
{
	size_t start = 0, end = 0;
	while (end < text.len && ascii_is_digit(AT(text, end)))
		end++;
	while (start + 1 < end && AT(text, start) == '0')
		start++;
	return slice_range(text, start, end);
}

static struct slice fold(struct arena *arena, enum match_comparator comparator, struct slice text)
{
	if (comparator == COMPARATOR_ASCII_CASEMAP)
		return to_upper(arena_alloc_raw(arena, text.len), text);
	if (comparator == COMPARATOR_UNICODE_CASEMAP)
		return casemap_key(arena, text);
	return comparator == COMPARATOR_ASCII_NUMERIC ? to_number(text) : text;
}

static size_t character_length(struct slice text, size_t at)
{
	size_t len = 1;
	while (at + len < text.len && (AT(text, at + len) & 0xc0) == 0x80 && len < 4)
		len++;
	return len;
}

const char *match_key_prepare(
	struct arena *arena, struct match_spec spec, struct slice text, struct match_key *ret_key)
{
	*ret_key = (struct match_key){.text = text};
	if (spec.comparator == COMPARATOR_ASCII_NUMERIC && spec.type != MATCH_IS &&
		spec.type != MATCH_RELATION)
		return "the comparator i;ascii-numeric cannot match substrings or patterns";
	if (spec.type == MATCH_REGEX)
		return match_regex_compile(arena, spec.comparator, text, ret_key);
	ret_key->text = fold(arena, spec.comparator, text);
	ret_key->bytes = ret_key->text.len;
	return NULL;
}

/* A pattern is matched one segment at a time; segments are separated by stars. Each takes the
 * leftmost place where it fits, so no star is ever tried again (RFC 5229 3.2). */
struct wildcard {
	struct slice pattern, value;
	bool is_unicode; /* a question mark takes a character instead of a byte */
	size_t in_pattern, in_value;
	size_t count; /* the next capture's index: the wildcards passed, plus one */
	size_t starts[MATCH_CAPTURES], ends[MATCH_CAPTURES];
};

static void capture(struct wildcard *w, size_t start, size_t end)
{
	if (w->count < MATCH_CAPTURES) {
		w->starts[w->count] = start;
		w->ends[w->count] = end;
	}
	w->count++;
}

/* Advances up to the next star. The last segment must also reach the end of the value. */
static bool take_segment(struct wildcard *w)
{
	while (w->in_pattern < w->pattern.len) {
		char c = AT(w->pattern, w->in_pattern);
		if (c == '*')
			return true;
		if (w->in_value == w->value.len)
			return false;
		w->in_pattern++;
		if (c == '?') {
			size_t len = w->is_unicode ? character_length(w->value, w->in_value) : 1;
			capture(w, w->in_value, w->in_value + len);
			w->in_value += len;
			continue;
		}
		if (c == '\\' && w->in_pattern < w->pattern.len)
			c = AT(w->pattern, w->in_pattern++);
		if (AT(w->value, w->in_value++) != c)
			return false;
	}
	return w->in_value == w->value.len;
}

static enum match_result take_star(struct wildcard *w, uint64_t *steps)
{
	const size_t segment = ++w->in_pattern, start = w->in_value, count = w->count;
	bool is_last = segment == w->pattern.len;
	bool is_plain = !is_last && !memchr("*?\\", AT(w->pattern, segment), 3);
	for (size_t at = is_last ? w->value.len : start; at <= w->value.len;
		at += w->is_unicode ? character_length(w->value, at) : 1) {
		if (is_plain)
			at += slice_find_char(slice_from(w->value, at), AT(w->pattern, segment));
		w->in_pattern = segment;
		w->in_value = at;
		w->count = count;
		capture(w, start, at);
		bool fits = take_segment(w);
		if (!match_spend(steps, KEY_COST + 2 * (w->in_pattern - segment)))
			return MATCH_TOO_COSTLY;
		if (fits)
			return MATCH_YES;
	}
	return MATCH_NO;
}

/* The offset in the text that corresponds to one in its i;unicode-casemap key. */
static size_t unfolded_offset(struct arena *arena, struct slice text, size_t offset)
{
	size_t at = 0;
	for (size_t folded = 0; folded < offset && at < text.len;) {
		struct slice one = slice_range(text, at, at + character_length(text, at));
		struct arena_mark mark = arena_mark(arena);
		folded += one.len == 1 && !(AT(one, 0) & 0x80) ? 1 : casemap_key(arena, one).len;
		arena_release(arena, mark);
		at += one.len;
	}
	return at;
}

struct subject {
	struct match_spec spec;
	struct slice value, folded;
	struct arena scratch;
};

static enum match_result match_wildcard(struct subject *subject, struct slice pattern,
	uint64_t *steps, struct match_captures *ret_captures)
{
	struct wildcard w = {.pattern = pattern,
		.value = subject->folded,
		.is_unicode = subject->spec.comparator == COMPARATOR_UNICODE_CASEMAP,
		.count = 1};
	enum match_result result = take_segment(&w) ? MATCH_YES : MATCH_NO;
	while (result == MATCH_YES && w.in_pattern < pattern.len)
		result = take_star(&w, steps);
	if (result != MATCH_YES || !ret_captures)
		return result;
	*ret_captures = (struct match_captures){.parts = {subject->value}};
	for (size_t i = 1; i < MIN_OF(w.count, MATCH_CAPTURES); i++) {
		if (w.is_unicode) {
			if (!match_spend(steps, 2 * UNICODE_COST * w.ends[i]))
				return MATCH_TOO_COSTLY;
			w.starts[i] =
				unfolded_offset(&subject->scratch, subject->value, w.starts[i]);
			w.ends[i] = unfolded_offset(&subject->scratch, subject->value, w.ends[i]);
		}
		ret_captures->parts[i] = slice_range(subject->value, w.starts[i], w.ends[i]);
	}
	return MATCH_YES;
}

static bool is_related(struct match_spec spec, struct slice value, struct slice key)
{
	int order;
	if (spec.comparator != COMPARATOR_ASCII_NUMERIC || value.len == key.len)
		order = slice_compare(value, key);
	else
		order = !value.len || (key.len && value.len > key.len) ? 1 : -1;
	switch (spec.relation) {
	case RELATION_EQ:
		return order == 0;
	case RELATION_NE:
		return order != 0;
	case RELATION_GT:
		return order > 0;
	case RELATION_GE:
		return order >= 0;
	case RELATION_LT:
		return order < 0;
	case RELATION_LE:
		return order <= 0;
	}
	return false;
}

static enum match_result match_one(struct subject *subject, const struct match_key *key,
	uint64_t *steps, struct match_captures *ret_captures)
{
	enum match_type type = subject->spec.type;
	struct slice value = subject->folded;
	if (type == MATCH_REGEX)
		return match_regex_run(key->regex, value, steps, ret_captures);
	bool scans = type == MATCH_CONTAINS || type == MATCH_WILDCARD;
	if (!match_spend(steps, KEY_COST + key->text.len + (scans ? value.len : 0)))
		return MATCH_TOO_COSTLY;
	if (type == MATCH_WILDCARD)
		return match_wildcard(subject, key->text, steps, ret_captures);
	bool matches;
	if (type == MATCH_IS)
		matches = slice_equal(value, key->text);
	else if (type == MATCH_CONTAINS)
		matches = !key->text.len || slice_find(value, key->text) < value.len;
	else
		matches = is_related(subject->spec, value, key->text);
	return matches ? MATCH_YES : MATCH_NO;
}

enum match_result match_any(struct match_spec spec, const struct match_key *keys, size_t key_count,
	struct slice value, uint64_t *steps, struct match_captures *ret_captures)
{
	char small[512];
	struct subject subject = {.spec = spec, .value = value, .folded = value};
	if (spec.type != MATCH_REGEX) {
		bool is_unicode = spec.comparator == COMPARATOR_UNICODE_CASEMAP;
		if (!match_spend(steps, KEY_COST + value.len * (is_unicode ? UNICODE_COST : 1)))
			return MATCH_TOO_COSTLY;
		if (spec.comparator == COMPARATOR_ASCII_CASEMAP && value.len <= sizeof(small))
			subject.folded = to_upper(small, value);
		else
			subject.folded = fold(&subject.scratch, spec.comparator, value);
	}
	enum match_result result = MATCH_NO;
	for (size_t i = 0; i < key_count && result == MATCH_NO; i++)
		result = match_one(&subject, &keys[i], steps, ret_captures);
	arena_done(&subject.scratch);
	return result;
}
