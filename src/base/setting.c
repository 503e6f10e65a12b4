#include "base/setting.h"

#include <stdio.h>

#include "base/buf.h"
#include "base/quantity.h"

struct unit {
	struct slice name;
	uint64_t factor;
};

static const struct unit byte_units[] = {
	{SLICE_INIT("KiB"), 1024},
	{SLICE_INIT("MiB"), 1024 * 1024},
	{SLICE_INIT("GiB"), 1024 * 1024 * 1024},
	{SLICE_INIT("TiB"), 1024ULL * 1024 * 1024 * 1024},
	{SLICE_INIT(""), 1},
};

static const struct unit duration_units[] = {
	{SLICE_INIT("ms"), 1},
	{SLICE_INIT("s"), 1000},
	{SLICE_INIT("min"), 60 * 1000},
	{SLICE_INIT("h"), 3600 * 1000},
	{SLICE_INIT("d"), 24 * 3600 * 1000},
};

static struct unit largest_exact_unit(uint64_t value, const struct unit *units, size_t count)
{
	struct unit best = {SLICE(""), 1};
	for (size_t i = 0; i < count; i++) {
		bool fits = units[i].factor == 1 || (value && value % units[i].factor == 0);
		if (fits && units[i].factor >= best.factor)
			best = units[i];
	}
	return best;
}

struct setting_text setting_format(const struct setting *setting, uint64_t value)
{
	struct setting_text text;
	struct unit unit = {SLICE(""), 1};
	if (setting->type == SETTING_BYTES)
		unit = largest_exact_unit(value, byte_units, ARRAY_SIZE(byte_units));
	else if (setting->type == SETTING_DURATION)
		unit = largest_exact_unit(value, duration_units, ARRAY_SIZE(duration_units));
	snprintf(text.chars, sizeof(text.chars), "%llu%s" SLICE_FMT,
		(unsigned long long)(value / unit.factor), unit.name.len ? " " : "",
		SLICE_ARG(unit.name));
	return text;
}

static struct error *parse_number(
	struct op *op, const struct setting *setting, struct slice text, uint64_t *ret_value)
{
	if (setting->type == SETTING_BYTES)
		return quantity_parse_size(op, text, 1, ret_value);
	if (setting->type == SETTING_DURATION)
		return quantity_parse_duration(op, text, 0, ret_value);
	if (slice_parse_u64(slice_trim(text), ret_value))
		return NULL;
	return op_fail(op, ERR_INVALID, "\"" SLICE_FMT "\" is not an integer", SLICE_ARG(text));
}

static struct error *store_number(struct op *op, const struct setting *setting, struct slice value)
{
	uint64_t number = 0;
	struct error *err = parse_number(op, setting, value, &number);
	if (err)
		return op_fail(op, ERR_INVALID, "%s: %s", setting->name, err->message);
	if (number < setting->min || number > setting->max)
		return op_fail(op, ERR_INVALID, "%s must be between %s and %s (got " SLICE_FMT ")",
			setting->name, setting_format(setting, setting->min).chars,
			setting_format(setting, setting->max).chars, SLICE_ARG(value));
	*(uint64_t *)setting->target = number;
	return NULL;
}

/* Ignores case, surrounding spaces, and the difference between - and _. */
static bool is_spelling_of(struct slice text, const char *name)
{
	text = slice_trim(text);
	if (text.len != strlen(name))
		return false;
	for (size_t i = 0; i < text.len; i++)
		if (ascii_lower(AT(text, i)) != ascii_lower(name[i]) &&
			!(memchr("-_", AT(text, i), 2) && memchr("-_", name[i], 2)))
			return false;
	return true;
}

static struct error *store_choice(struct op *op, const struct setting *setting, struct slice value)
{
	const char *all = "";
	for (int i = 0; setting->choices[i]; i++) {
		if (is_spelling_of(value, setting->choices[i])) {
			*(int *)setting->target = i;
			return NULL;
		}
		all = arena_printf(&op->arena, "%s%s%s", all, i ? ", " : "", setting->choices[i]);
	}
	return op_fail(op, ERR_INVALID, "%s: \"" SLICE_FMT "\" must be one of %s", setting->name,
		SLICE_ARG(value), all);
}

/* String values are never freed, because other threads may still use the old one after a reload. */
struct kept_text {
	struct kept_text *next;
	char text[];
};
static struct kept_text *kept_texts;

static const char *keep_text(struct slice value)
{
	struct kept_text *kept = heap_alloc(sizeof(struct kept_text) + value.len + 1);
	memcpy(kept->text, value.ptr, value.len);
	kept->next = kept_texts;
	kept_texts = kept;
	return kept->text;
}

/* The booleans of YAML 1.1, and digits. */
static struct error *store_bool(struct op *op, const struct setting *setting, struct slice value)
{
	static const char *const words[][2] = {
		{"no", "yes"}, {"false", "true"}, {"off", "on"}, {"n", "y"}, {"0", "1"}};
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		for (size_t truth = 0; truth < 2; truth++)
			if (is_spelling_of(value, words[i][truth])) {
				*(bool *)setting->target = truth;
				return NULL;
			}
	return op_fail(op, ERR_INVALID, "%s: \"" SLICE_FMT "\" must be yes or no", setting->name,
		SLICE_ARG(value));
}

/* Commas separate words too. */
static struct slice as_words(struct op *op, struct slice value)
{
	struct buf words = buf_in(&op->arena);
	for (size_t i = 0; i < value.len; i++) {
		if (!memchr(", \t\n", AT(value, i), 4))
			buf_append_char(&words, AT(value, i));
		else if (words.len && AT(words, words.len - 1) != ' ')
			buf_append_char(&words, ' ');
	}
	return slice_trim(buf_as_slice(&words));
}

bool setting_is_text(const struct setting *setting)
{
	return setting->type == SETTING_TEXT || setting->type == SETTING_LIST ||
	       setting->type == SETTING_WORDS || setting_is_file(setting);
}

bool setting_is_file(const struct setting *setting)
{
	return setting->type >= SETTING_FILE;
}

struct error *setting_check_text(struct op *op, const struct setting *setting, struct slice value)
{
	if (!setting->check)
		return NULL;
	struct error *err =
		setting->check(op, setting->type == SETTING_WORDS ? as_words(op, value) : value);
	return err ? op_fail(op, ERR_INVALID, "%s: %s", setting->name, err->message) : NULL;
}

struct error *setting_store(struct op *op, const struct setting *setting, struct slice value)
{
	if (setting->type == SETTING_WORDS)
		value = as_words(op, value);
	switch (setting->type) {
	case SETTING_BOOL:
		return store_bool(op, setting, value);
	case SETTING_LIST:
	case SETTING_WORDS:
	case SETTING_TEXT:
	case SETTING_FILE:
	case SETTING_SECRET_FILE:
	case SETTING_CERTIFICATE_FILE:
	case SETTING_KEY_FILE:
		*(const char **)setting->target = value.len ? keep_text(value) : NULL;
		return NULL;
	case SETTING_CHOICE:
		return store_choice(op, setting, value);
	case SETTING_NUMBER:
	case SETTING_BYTES:
	case SETTING_DURATION:
		return store_number(op, setting, value);
	}
	return op_fail(op, ERR_INTERNAL, "%s: unknown type", setting->name);
}
