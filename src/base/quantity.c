/* Parses numbers with units of size or time. */

#include "base/quantity.h"

#include "base/lexer.h"

#define TEXT_MAX 100
#define FRACTION_DIGITS_MAX 6 /* 10^6 times the largest unit still fits into 64 bits */
#define MINUTE_MS UINT64_C(60000)
#define DAY_MS (MINUTE_MS * 60 * 24)

struct unit {
	const char *names; /* separated by spaces; NULL ends a table */
	uint64_t factor;
};

static const struct unit size_units[] = {
	{"b byte bytes", 1},
	{"k kb ki kib kbyte kbytes kilobyte kilobytes kibibyte kibibytes", UINT64_C(1) << 10},
	{"m mb mi mib mbyte mbytes megabyte megabytes mebibyte mebibytes", UINT64_C(1) << 20},
	{"g gb gi gib gbyte gbytes gigabyte gigabytes gibibyte gibibytes", UINT64_C(1) << 30},
	{"t tb ti tib tbyte tbytes terabyte terabytes tebibyte tebibytes", UINT64_C(1) << 40},
	{0},
};

static const struct unit duration_units[] = {
	{"ms msec msecs millisecond milliseconds", 1},
	{"s sec secs second seconds", 1000},
	{"m min mins minute minutes", MINUTE_MS},
	{"h hr hrs hour hours", 60 * MINUTE_MS},
	{"d day days", DAY_MS},
	{"w week weeks", 7 * DAY_MS},
	{"y year years", 365 * DAY_MS},
	{0},
};

/* "1.5 GB" */
struct term {
	struct slice whole, fraction, unit;
};

static uint64_t factor_of(const struct unit *units, struct slice text)
{
	for (; units->names; units++) {
		struct slice rest = slice_from_cstr(units->names), name;
		while (slice_split(&rest, ' ', &name))
			if (slice_equal_nocase(text, name))
				return units->factor;
	}
	return 0;
}

/* Text copied from a web page or a spreadsheet has no-break spaces. */
static struct slice skip_spaces(struct slice text)
{
	for (;;) {
		text = slice_trim(text);
		if (slice_starts_with(text, SLICE("\xc2\xa0")))
			text = slice_from(text, 2);
		else if (slice_starts_with(text, SLICE("\xe2\x80\xaf")))
			text = slice_from(text, 3);
		else
			return text;
	}
}

/* This and the next two functions return the cause of a failure, or NULL. */
static const char *take_term(struct slice *rest, struct term *ret_term)
{
	*ret_term = (struct term){.whole = lex_take_while(rest, ascii_is_digit)};
	if (!ret_term->whole.len)
		return "expected a number";
	if (slice_starts_with(*rest, SLICE(".")) && rest->len > 1 && ascii_is_digit(AT(*rest, 1))) {
		*rest = slice_from(*rest, 1);
		ret_term->fraction = lex_take_while(rest, ascii_is_digit);
	}
	*rest = skip_spaces(*rest);
	ret_term->unit = lex_take_while(rest, ascii_is_alpha);
	*rest = skip_spaces(*rest);
	if (rest->len && !ret_term->unit.len)
		return "write the number without thousands separators or a decimal comma";
	if (ret_term->fraction.len == 3 && ret_term->whole.len <= 3 &&
		AT(ret_term->whole, 0) != '0')
		return "the point could be a thousands separator; use a smaller unit";
	if (ret_term->fraction.len && !ret_term->unit.len)
		return "a fraction requires a unit";
	return NULL;
}

static const char *add_term(const struct term *term, uint64_t factor, uint64_t *total)
{
	uint64_t whole, value, numerator = 0, denominator = 1;
	if (term->fraction.len > FRACTION_DIGITS_MAX)
		return "it has too many decimal places";
	for (size_t i = 0; i < term->fraction.len; i++) {
		numerator = numerator * 10 + (uint64_t)(AT(term->fraction, i) - '0');
		denominator *= 10;
	}
	if (!slice_parse_u64(term->whole, &whole) ||
		__builtin_mul_overflow(whole, factor, &value) ||
		__builtin_add_overflow(value, numerator * factor / denominator, &value) ||
		__builtin_add_overflow(*total, value, total) || *total > INT64_MAX)
		return "it is too large";
	/* A fraction must not be rounded to 0, because 0 often means no limit. */
	return numerator && !value ? "it would be rounded to 0" : NULL;
}

/* Several terms must have falling units, as in "1h 30min". */
static const char *sum_duration(struct slice rest, uint64_t bare_ms, uint64_t *total)
{
	uint64_t previous = UINT64_MAX;
	do {
		struct term term;
		const char *cause = take_term(&rest, &term);
		if (cause)
			return cause;
		bool is_first = previous == UINT64_MAX;
		if (!term.unit.len && is_first && (bare_ms || slice_equal(term.whole, SLICE("0"))))
			return add_term(&term, bare_ms, total);
		if (!term.unit.len)
			return "the unit is missing";
		if (slice_equal(term.unit, SLICE("M")) ||
			slice_starts_with_nocase(term.unit, SLICE("mo")))
			return "months vary in length; use d for days or min for minutes";
		uint64_t factor = factor_of(duration_units, term.unit);
		if (!factor)
			return "the unit must be ms, s, min, h, d, w or y";
		if (factor >= previous)
			return "larger units must come first";
		previous = factor;
		cause = add_term(&term, factor, total);
		if (cause)
			return cause;
	} while (rest.len);
	return NULL;
}

static struct error *refuse(struct op *op, struct slice text, const char *kind, const char *cause)
{
	return op_fail(op, ERR_INVALID, "\"" SLICE_FMT "\" is not %s: %s",
		SLICE_ARG(slice_range(text, 0, TEXT_MAX)), kind, cause);
}

struct error *quantity_parse_size(
	struct op *op, struct slice text, uint64_t bare_bytes, uint64_t *ret_bytes)
{
	struct slice rest = skip_spaces(text);
	struct term term;
	const char *cause = take_term(&rest, &term);
	uint64_t factor = term.unit.len ? factor_of(size_units, term.unit) : bare_bytes;
	*ret_bytes = 0;
	if (!cause && (!factor || rest.len))
		cause = "the unit must be B, KB, MB, GB or TB";
	if (!cause)
		cause = add_term(&term, factor, ret_bytes);
	return cause ? refuse(op, text, "a size such as 512, 64 KiB or 2G", cause) : NULL;
}

struct error *quantity_parse_duration(
	struct op *op, struct slice text, uint64_t bare_ms, uint64_t *ret_ms)
{
	*ret_ms = 0;
	const char *cause = sum_duration(skip_spaces(text), bare_ms, ret_ms);
	return cause ? refuse(op, text, "a duration such as 250 ms, 5 min or 30 days", cause)
		     : NULL;
}
