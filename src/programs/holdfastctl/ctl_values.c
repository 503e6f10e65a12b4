#include "programs/holdfastctl/ctl_values.h"

#include <math.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/quantity.h"

enum grammar { TEXT, COUNT, REAL, SIZE, UNITS, AGE, PAST, START, END, RIGHTS };

static const struct type {
	const char *name;
	enum grammar grammar;
	uint64_t unit_ms;
} types[] = {{"N", COUNT}, {"BITS", COUNT}, {"MESSAGES", COUNT}, {"RECIPIENTS", COUNT},
	{"ROWS-PER-SECOND", COUNT}, {"NUMBER", REAL}, {"BYTES", SIZE}, {"DAYS", UNITS, CTL_DAY_MS},
	{"MINUTES", UNITS, CTL_MINUTE_MS}, {"AGE", AGE}, {"AGE|never", AGE}, {"TIME", PAST},
	{"START", START}, {"END", END}, {"RIGHTS", RIGHTS}, {NULL, TEXT}};

/* Returns the start of the local day that is `days` days from today. */
static uint64_t midnight_us(int days)
{
	const time_t now = (time_t)(clock_realtime_us() / US_PER_S);
	struct tm today;
	localtime_r(&now, &today);
	struct tm day = {.tm_year = today.tm_year,
		.tm_mon = today.tm_mon,
		.tm_mday = today.tm_mday + days,
		.tm_isdst = -1};
	return (uint64_t)mktime(&day) * US_PER_S;
}

/* Parses a date in local time. With `is_end`, a date without a time means the end of that day. */
static bool parse_date(const char *text, bool is_end, uint64_t *ret_us)
{
	static const char *const formats[] = {"%Y-%m-%d", "%Y-%m-%d %H:%M", "%Y-%m-%dT%H:%M",
		"%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S"};
	static const char *const days[] = {"yesterday", "today", "tomorrow"};
	if (text[0] == '@')
		return slice_parse_u64(slice_from_cstr(text + 1), ret_us);
	for (int day = -1; day <= 1; day++) {
		if (strcasecmp(text, days[day + 1]) == 0) {
			*ret_us = midnight_us(is_end ? day + 1 : day);
			return true;
		}
	}
	for (size_t i = 0; i < ARRAY_SIZE(formats); i++) {
		struct tm parts = {.tm_isdst = -1};
		const char *end = strptime(text, formats[i], &parts);
		parts.tm_mday += is_end && i == 0;
		time_t seconds = end && !*end ? mktime(&parts) : -1;
		*ret_us = (uint64_t)seconds * US_PER_S;
		if (seconds >= 0)
			return true;
	}
	return false;
}

/* Parses a duration, which must be a whole multiple of `unit_ms`. Otherwise "6m", meant as months,
 * would expire everything older than six minutes. */
static struct error *parse_duration(
	struct op *op, const char *text, uint64_t unit_ms, uint64_t *ret_ms)
{
	TRY(quantity_parse_duration(op, slice_from_cstr(text), unit_ms, ret_ms));
	if (unit_ms && *ret_ms % unit_ms)
		return op_fail(op, ERR_INVALID, "\"%s\" is not a whole number of %s", text,
			unit_ms == CTL_DAY_MS ? "days" : "minutes");
	return NULL;
}

static struct error *parse_time(
	struct op *op, enum grammar grammar, const char *text, uint64_t unit_ms, uint64_t *ret_us)
{
	uint64_t ms, now_ms = clock_realtime_us() / 1000;
	const char *trimmed = arena_cstr(&op->arena, slice_trim(slice_from_cstr(text)));
	if (parse_date(trimmed, grammar == END, ret_us))
		return NULL;
	if (quantity_parse_duration(op, slice_from_cstr(text), unit_ms, &ms) ||
		(grammar != PAST && ms > INT64_MAX / 1000))
		return op_fail(op, ERR_INVALID,
			"\"%s\" is not a time; use 2h, today, 2026-01-31 or 2026-01-31 23:30",
			text);
	*ret_us = (grammar == PAST ? now_ms - MIN_OF(ms, now_ms) : now_ms + ms) * 1000;
	return NULL;
}

static struct error *parse_age(struct op *op, const char *text, uint64_t unit_ms, uint64_t *ret_s)
{
	uint64_t us, ms, now_us = clock_realtime_us();
	if (!unit_ms && parse_date(text, false, &us))
		ms = (now_us - MIN_OF(us, now_us)) / 1000;
	else
		TRY(parse_duration(op, text, unit_ms, &ms));
	/* An age below one second is refused, because a filter with the age 0 would select
	 * everything. */
	if (!unit_ms && (ms < 1000 || ms > 3650 * CTL_DAY_MS))
		return op_fail(op, ERR_INVALID, "\"%s\" is not between 1s and 3650d ago", text);
	*ret_s = (ms + 999) / 1000;
	return NULL;
}

/* Translates an access level, as the console, `user summary` and `user leave` name it, into ACL
 * letters. Any other text is returned unchanged. */
static const char *rights_letters(const char *text)
{
	static const char *const levels[][2] = {{"read", "lrs"}, {"write", "lrswite"},
		{"full", "lrswipkxtea"}, {"all", "lrswipkxtea"}};
	for (size_t i = 0; i < ARRAY_SIZE(levels); i++)
		if (strcasecmp(text, levels[i][0]) == 0)
			return levels[i][1];
	return text;
}

static struct error *parse_real(struct op *op, const char *text, json_t **ret_value)
{
	char *end;
	double real = strtod(text, &end);
	if (!*text || *end || !isfinite(real))
		return op_fail(op, ERR_INVALID, "\"%s\" is not a number", text);
	*ret_value = json_real(real);
	return NULL;
}

struct error *ctl_value_parse(
	struct op *op, const char *type, const char *text, uint64_t unit_ms, json_t **ret_value)
{
	const struct type *known = types;
	uint64_t number = 0;
	while (known->name && strcmp(known->name, type) != 0)
		known++;
	switch (known->grammar) {
	case TEXT:
	case RIGHTS:
		/* The text is not validated, because it may be a file name, which need not be
		 * UTF-8. */
		*ret_value =
			json_string_nocheck(known->grammar == TEXT ? text : rights_letters(text));
		return NULL;
	case REAL:
		return parse_real(op, text, ret_value);
	case COUNT:
		if (!slice_parse_u64(slice_from_cstr(text), &number))
			return op_fail(op, ERR_INVALID, "\"%s\" is not a number%s", text,
				strcmp(type, "MESSAGES") == 0
					? "; write a size as one argument, such as 2G"
					: "");
		break;
	case SIZE:
		TRY(quantity_parse_size(op, slice_from_cstr(text), 1, &number));
		break;
	case UNITS:
		TRY(parse_duration(op, text, known->unit_ms, &number));
		number /= known->unit_ms;
		break;
	case AGE:
		if (!strstr(type, "|never") || strcmp(text, "never") != 0)
			TRY(parse_age(op, text, unit_ms, &number));
		break;
	case PAST:
	case START:
	case END:
		TRY(parse_time(op, known->grammar, text, unit_ms, &number));
		break;
	}
	if (number > INT64_MAX)
		return op_fail(op, ERR_INVALID, "\"%s\" is too large", text);
	*ret_value = json_integer((json_int_t)number);
	return NULL;
}
