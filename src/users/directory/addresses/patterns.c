/* Stores and applies a domain's rules for addresses that are neither users nor aliases: its
 * patterns and its domain alias. */

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>

#include "users/directory/addresses/targets.h"
#include "users/directory/tenants/tenants.h"

#define PATTERNS_MAX 100
#define EXPRESSION_MAX 255
#define MATCH_LIMIT 100000
#define HEAP_LIMIT_KIB 1024
#define GROUPS 10
#define PAGE_SIZE 200

struct error *patterns_decode(struct op *op, struct slice bytes, struct domain_rewriting *rewriting)
{
	struct reader reader = reader_of(bytes);
	rewriting->patterns =
		ARENA_ARRAY(&op->arena, struct address_pattern, bytes.len ? PATTERNS_MAX + 1 : 1);
	rewriting->pattern_count = 0;
	while (reader.rest.len && !reader.failed && rewriting->pattern_count < PATTERNS_MAX) {
		struct address_pattern *pattern = &rewriting->patterns[rewriting->pattern_count++];
		pattern->expression = reader_slice(&reader);
		pattern->target = reader_slice(&reader);
	}
	if (!reader_is_complete(&reader))
		return op_fail(op, ERR_CORRUPT, "the patterns of a domain cannot be read");
	return NULL;
}

static struct error *compile(struct op *op, struct slice expression, pcre2_code **ret_code)
{
	int failure;
	size_t offset;
	*ret_code = pcre2_compile((PCRE2_SPTR)expression.ptr, expression.len,
		PCRE2_ANCHORED | PCRE2_ENDANCHORED | PCRE2_CASELESS | PCRE2_UTF |
			PCRE2_NEVER_BACKSLASH_C,
		&failure, &offset, NULL);
	if (*ret_code)
		return NULL;
	PCRE2_UCHAR text[128];
	pcre2_get_error_message(failure, text, sizeof(text));
	return op_fail(
		op, ERR_INVALID, "invalid pattern at offset %zu: %s", offset, (const char *)text);
}

/* The number of the group that "$N" at this position names, or 0. */
static unsigned group_at(struct slice target, size_t at)
{
	bool is_group = AT(target, at) == '$' && at + 1 < target.len &&
			ascii_is_digit(AT(target, at + 1)) &&
			!slice_starts_with(target, ERROR_PREFIX);
	return is_group ? (unsigned)(AT(target, at + 1) - '0') : 0;
}

/* Replaces $1 to $9 in a pattern's target. The result is empty if it is not an address. */
static struct slice substitute(struct op *op, struct slice target, const struct slice *groups)
{
	struct buf out = buf_in(&op->arena);
	for (size_t i = 0; i < target.len; i++) {
		unsigned group = group_at(target, i);
		buf_append(&out, group ? groups[group] : slice_range(target, i, i + 1));
		i += group != 0;
	}
	struct slice result = buf_as_slice(&out);
	struct address parsed;
	if (slice_starts_with(result, ERROR_PREFIX))
		return result;
	if (address_normalise(op, NULL, target_text(result), &parsed))
		return SLICE_NONE;
	return slice_starts_with(result, OUTSIDE_PREFIX) ? result : parsed.text;
}

static struct error *match(struct op *op, const struct address_pattern *pattern, struct slice local,
	struct slice *ret_target)
{
	pcre2_code *code;
	struct error *err = compile(op, pattern->expression, &code);
	if (err)
		return op_fail(op, ERR_CORRUPT, "%s", err->message);
	pcre2_match_data *data = pcre2_match_data_create_from_pattern(code, NULL);
	pcre2_match_context *limits = pcre2_match_context_create(NULL);
	if (!data || !limits)
		abort();
	pcre2_set_match_limit(limits, MATCH_LIMIT);
	pcre2_set_heap_limit(limits, HEAP_LIMIT_KIB);
	int count = pcre2_match(code, (PCRE2_SPTR)local.ptr, local.len, 0, 0, data, limits);
	const size_t *offsets = pcre2_get_ovector_pointer(data);
	struct slice groups[GROUPS] = {0};
	for (int i = 1; i < MIN_OF(count, GROUPS); i++)
		if (offsets[2 * i] != PCRE2_UNSET)
			groups[i] = slice_range(local, offsets[2 * i], offsets[2 * i + 1]);
	pcre2_match_context_free(limits);
	pcre2_match_data_free(data);
	pcre2_code_free(code);
	if (count < 0 && count != PCRE2_ERROR_NOMATCH)
		return op_fail(op, ERR_UNAVAILABLE,
			"the pattern " SLICE_FMT " exceeds its match limit; simplify it",
			SLICE_ARG(pattern->expression));
	*ret_target = count > 0 ? substitute(op, pattern->target, groups) : SLICE_NONE;
	return NULL;
}

struct error *patterns_apply(
	struct op *op, struct slice bytes, struct slice local, struct slice *ret_target)
{
	struct domain_rewriting list;
	*ret_target = SLICE_NONE;
	TRY(patterns_decode(op, bytes, &list));
	for (size_t i = 0; i < list.pattern_count && !ret_target->len; i++)
		TRY(match(op, &list.patterns[i], local, ret_target));
	return NULL;
}

struct error *domain_get_rewriting(struct op *op, struct accounts *accounts, struct slice domain,
	struct domain_rewriting *ret_rewriting)
{
	struct domain row;
	TRY(domain_normalise(op, domain, &domain));
	TRY(domain_must_exist(op, accounts, domain, &row));
	TRY(patterns_decode(op, row.patterns, ret_rewriting));
	ret_rewriting->alias_of = row.alias_of;
	for (size_t i = 0; i < ret_rewriting->pattern_count; i++)
		ret_rewriting->patterns[i].target = target_text(ret_rewriting->patterns[i].target);
	return NULL;
}

struct edit {
	struct accounts *accounts;
	struct slice domain, alias_of;
	struct address_pattern pattern;
};

static struct error *check_name(
	struct op *op, const struct edit *edit, const struct domain *row, struct slice name)
{
	if (!name.len || slice_starts_with(name, ERROR_PREFIX))
		return NULL;
	return resolve_check_loop(op, edit->accounts,
		&(struct loop_check){.name = name, .domain_name = edit->domain, .domain = row});
}

static struct error *edit_patterns(struct op *op, void *row, bool found, void *context)
{
	const struct edit *edit = context;
	struct domain *domain = row;
	struct domain_rewriting list;
	if (!found || domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no such domain");
	TRY(patterns_decode(op, domain->patterns, &list));
	size_t at = 0;
	while (at < list.pattern_count &&
		!slice_equal(list.patterns[at].expression, edit->pattern.expression))
		at++;
	if (at == list.pattern_count && !edit->pattern.target.len)
		return op_fail(op, ERR_NOT_FOUND, "the domain has no such pattern");
	if (at == PATTERNS_MAX)
		return op_fail(op, ERR_INVALID, "a domain can have %d patterns", PATTERNS_MAX);
	list.patterns[at] = edit->pattern;
	struct buf out = buf_in(&op->arena);
	for (size_t i = 0; i < MAX_OF(list.pattern_count, at + 1); i++)
		if (list.patterns[i].target.len) {
			buf_slice(&out, list.patterns[i].expression);
			buf_slice(&out, list.patterns[i].target);
		}
	domain->patterns = buf_as_slice(&out);
	/* The loop check cannot try every address, so it tries a sample. Mail in a loop that the
	 * sample misses is refused. */
	struct slice sample[GROUPS];
	for (size_t i = 0; i < GROUPS; i++)
		sample[i] = SLICE("x");
	return check_name(op, edit, domain, substitute(op, edit->pattern.target, sample));
}

static struct error *check_expression(struct op *op, const struct address_pattern *pattern)
{
	pcre2_code *code;
	uint32_t groups = 0;
	if (!pattern->expression.len || pattern->expression.len > EXPRESSION_MAX)
		return op_fail(
			op, ERR_INVALID, "a pattern must have 1 to %d bytes", EXPRESSION_MAX);
	TRY(compile(op, pattern->expression, &code));
	pcre2_pattern_info(code, PCRE2_INFO_CAPTURECOUNT, &groups);
	pcre2_code_free(code);
	for (size_t i = 0; i < pattern->target.len; i++)
		if (group_at(pattern->target, i) > groups)
			return op_fail(op, ERR_INVALID, "the pattern has no group %u",
				group_at(pattern->target, i));
	return NULL;
}

struct error *domain_set_pattern(struct op *op, struct accounts *accounts, struct slice domain,
	struct address_pattern pattern)
{
	struct edit edit = {.accounts = accounts, .pattern = pattern};
	struct domain row;
	TRY(domain_normalise(op, domain, &edit.domain));
	if (pattern.target.len) {
		TRY(check_expression(op, &pattern));
		TRY(target_encode(op, accounts, pattern.target, &edit.pattern.target));
	}
	return domain_change(op, accounts, edit.domain, edit_patterns, &edit, &row);
}

/* Checks that a domain alias creates no loop. Any loop passes through a name that nothing defines,
 * or through an alias of the target domain, so those names are tried. */
static struct error *check_alias(struct op *op, const struct edit *edit, const struct domain *row)
{
	TRY(check_name(op, edit, row, join_texts(op, SLICE(" @"), edit->domain)));
	struct list_part part = {.domain = edit->alias_of, .limit = PAGE_SIZE};
	do {
		struct alias_info *aliases;
		size_t count;
		TRY(alias_list_stored(op, edit->accounts, &part, &aliases, &count));
		for (size_t i = 0; i < count; i++) {
			struct slice name = aliases[i].address;
			if (slice_starts_with(name, FORWARD_PREFIX))
				name = slice_from(name, FORWARD_PREFIX.len);
			struct arena_mark mark = arena_mark(&op->arena);
			name = slice_range(name, 0, slice_find_char(name, '@') + 1);
			TRY(op_release(op, mark,
				check_name(op, edit, row, join_texts(op, name, edit->domain))));
		}
		part.after = part.last;
	} while (part.has_more);
	return NULL;
}

static struct error *edit_alias(struct op *op, void *row, bool found, void *context)
{
	const struct edit *edit = context;
	struct domain *domain = row;
	if (!found || domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "no such domain");
	domain->alias_of = edit->alias_of;
	struct error *err = edit->alias_of.len ? check_alias(op, edit, domain) : NULL;
	if (err && err->kind == ERR_INVALID)
		return op_fail(op, ERR_INVALID,
			"this would create a loop: " SLICE_FMT " leads back to " SLICE_FMT,
			SLICE_ARG(edit->alias_of), SLICE_ARG(edit->domain));
	return err;
}

static struct error *mark_target(struct op *op, void *row, bool found, void *context)
{
	struct domain *domain = row;
	if (!found || domain->state != RECORD_LIVE)
		return op_fail(op, ERR_NOT_FOUND, "the target is not a local domain; add it first");
	domain->may_have_aliases = true;
	return NULL;
}

struct error *domain_set_alias(
	struct op *op, struct accounts *accounts, struct slice domain, struct slice target)
{
	struct edit edit = {.accounts = accounts};
	struct domain row;
	TRY(domain_normalise(op, domain, &edit.domain));
	if (target.len) {
		TRY(domain_normalise(op, target, &edit.alias_of));
		TRY(domain_change(op, accounts, edit.alias_of, mark_target, NULL, &row));
	}
	return domain_change(op, accounts, edit.domain, edit_alias, &edit, &row);
}

/* The following functions are visitors for directory_each(). They never set *ret_taken, so one call
 * visits every domain. */

static struct error *refuse_alias(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct domain row;
	struct error *err = domain_must_exist(op, accounts, name, &row);
	if (!err && slice_equal(row.alias_of, *(struct slice *)context))
		return op_fail(op, ERR_INVALID,
			SLICE_FMT " is an alias of the domain; remove that alias first",
			SLICE_ARG(name));
	return err && (err->kind == ERR_NOT_FOUND || engine_skip_damaged(op, &domain_table, err))
		       ? NULL
		       : err;
}

static struct error *drop_patterns(
	struct op *op, struct accounts *accounts, struct slice name, void *context, bool *ret_taken)
{
	struct domain_rewriting list = {0};
	struct error *err = domain_get_rewriting(op, accounts, name, &list);
	for (size_t i = 0; !err && i < list.pattern_count; i++)
		if (slice_equal(list.patterns[i].target, *(struct slice *)context))
			err = domain_set_pattern(op, accounts, name,
				(struct address_pattern){
					.expression = list.patterns[i].expression});
	return err && (err->kind == ERR_NOT_FOUND || engine_skip_damaged(op, &domain_table, err))
		       ? NULL
		       : err;
}

struct error *domain_must_have_no_alias(
	struct op *op, struct accounts *accounts, struct slice domain)
{
	struct domain row;
	struct error *err = domain_must_exist(op, accounts, domain, &row);
	if (err || !row.may_have_aliases)
		return err && err->kind == ERR_NOT_FOUND ? NULL : err;
	struct list_part all = {.limit = 1};
	return directory_each(op, accounts, DIRECTORY_DOMAIN, &all, refuse_alias, &domain);
}

struct error *patterns_remove_target(struct op *op, struct accounts *accounts, struct slice address)
{
	struct list_part all = {.limit = 1};
	TRY(tenant_confine(op, accounts, address, &all));
	return directory_each(op, accounts, DIRECTORY_DOMAIN, &all, drop_patterns, &address);
}
