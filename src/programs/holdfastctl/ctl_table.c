#include "programs/holdfastctl/ctl_table.h"

#include <assert.h>
#include <libsmartcols.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/arena.h"
#include "base/clock.h"
#include "base/escape.h"

static json_t *field_at(json_t *item, const char *path)
{
	const char *dot;
	while (item && (dot = strchr(path, '.'))) {
		json_t *next = NULL;
		const char *name;
		json_t *value;
		json_object_foreach(item, name,
			value) if (strlen(name) == (size_t)(dot - path) &&
				   strncmp(name, path, (size_t)(dot - path)) == 0) next = value;
		item = next;
		path = dot + 1;
	}
	return item ? json_object_get(item, path) : NULL;
}

static const char *size_text(struct arena *arena, json_int_t bytes)
{
	static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
	double size = (double)bytes;
	size_t unit = 0;
	while (size >= 1024 && unit + 1 < ARRAY_SIZE(units)) {
		size /= 1024;
		unit++;
	}
	return arena_printf(arena, unit ? "%.1f %s" : "%.0f %s", size, units[unit]);
}

static const char *date_text(struct arena *arena, json_int_t us)
{
	time_t seconds = (time_t)(us / (json_int_t)US_PER_S);
	struct tm parts;
	char *text = arena_alloc(arena, 32);
	localtime_r(&seconds, &parts);
	strftime(text, 32, "%Y-%m-%d %H:%M:%S", &parts);
	return text;
}

static const char *list_text(struct arena *arena, json_t *list)
{
	const char *all = "";
	size_t at;
	json_t *item;
	json_array_foreach(list, at, item) all =
		arena_printf(arena, "%s%s%s", all, at ? ", " : "", json_string_value(item));
	return all;
}

static const char *value_text(struct arena *arena, json_t *value, int kind)
{
	if (json_is_array(value))
		return json_array_size(value) ? list_text(arena, value) : "-";
	if (json_is_boolean(value))
		return json_is_true(value) ? "yes" : "no";
	if (json_is_string(value))
		return json_string_value(value);
	if (json_is_real(value))
		return arena_printf(arena, "%.3f", json_real_value(value));
	if (!json_is_integer(value))
		return "";
	json_int_t number = json_integer_value(value);
	if (kind == CTL_DATE)
		return number ? date_text(arena, number) : "-";
	if ((kind == CTL_LIMIT || kind == CTL_SIZE_LIMIT) && number == 0)
		return "-";
	if (kind == CTL_SIZE || kind == CTL_SIZE_LIMIT)
		return size_text(arena, number);
	return arena_printf(arena, "%lld", (long long)number);
}

static void add_cell(struct libscols_line *line, size_t at, const char *text)
{
	struct arena arena = {0};
	struct buf escaped = buf_in(&arena);
	escape_text(&escaped, slice_from_cstr(text), "");
	if (scols_line_set_data(line, at, arena_cstr(&arena, buf_as_slice(&escaped)))) {
		fputs("holdfastctl: out of memory\n", stderr);
		abort();
	}
	arena_done(&arena);
}

static struct libscols_table *table_new(bool has_titles)
{
	scols_init_debug(0);
	struct libscols_table *table = scols_new_table();
	if (!table) {
		fputs("holdfastctl: out of memory\n", stderr);
		abort();
	}
	scols_table_enable_noheadings(table, !has_titles);
	return table;
}

void ctl_print_table_part(struct ctl_parts *parts, json_t *list, const struct ctl_column *columns)
{
	struct arena arena = {0};
	struct libscols_column *made[CTL_COLUMNS_MAX];
	size_t count = 0;
	struct libscols_table *table = table_new(!parts->has_begun);
	for (; columns[count].title; count++) {
		const struct ctl_column *column = &columns[count];
		if (column->is_for_terminal && !isatty(STDOUT_FILENO))
			break;
		assert(count < CTL_COLUMNS_MAX);
		made[count] = scols_table_new_column(table, column->title,
			(double)parts->widths[count],
			column->kind == CTL_TEXT || column->kind == CTL_DATE ? 0 : SCOLS_FL_RIGHT);
	}
	size_t at;
	json_t *item;
	json_array_foreach(list, at, item)
	{
		struct libscols_line *line = scols_table_new_line(table, NULL);
		for (size_t i = 0; i < count; i++)
			add_cell(line, i,
				value_text(
					&arena, field_at(item, columns[i].path), columns[i].kind));
	}
	scols_print_table(table);
	for (size_t i = 0; i < count; i++)
		parts->widths[i] = scols_column_get_width(made[i]);
	parts->has_begun = true;
	scols_unref_table(table);
	arena_done(&arena);
}

void ctl_print_table(json_t *list, const struct ctl_column *columns)
{
	struct ctl_parts whole = {0};
	ctl_print_table_part(&whole, list, columns);
}

static void add_field(struct libscols_table *table, const char *title, const char *text)
{
	struct libscols_line *line = scols_table_new_line(table, NULL);
	add_cell(line, 0, title);
	add_cell(line, 1, text);
}

/* An array of sentences, such as findings, is printed one per line. */
static bool has_sentences(json_t *value)
{
	const char *first = json_string_value(json_array_get(value, 0));
	return first && strchr(first, ' ');
}

static void add_value(
	struct arena *arena, struct libscols_table *table, const char *name, json_t *value)
{
	struct slice title = slice_from_cstr(name);
	int kind = CTL_NUMBER;
	if (slice_starts_with(title, SLICE("quota.")) || slice_starts_with(title, SLICE("limit.")))
		kind = CTL_LIMIT;
	if (slice_ends_with(title, SLICE("_us"))) {
		title = slice_range(title, 0, title.len - strlen("_us"));
		kind = CTL_DATE;
	}
	if (!has_sentences(value)) {
		add_field(table, arena_cstr(arena, title), value_text(arena, value, kind));
		return;
	}
	size_t at;
	json_t *sentence;
	json_array_foreach(value, at, sentence)
	{
		add_field(table, at ? "" : arena_cstr(arena, title), json_string_value(sentence));
	}
}

static void add_fields(
	struct arena *arena, struct libscols_table *table, json_t *object, const char *prefix)
{
	const char *name;
	json_t *value;
	json_object_foreach(object, name, value)
	{
		const char *full = arena_printf(arena, "%s%s", prefix, name);
		size_t at;
		json_t *item;
		if (json_is_object(value)) {
			add_fields(arena, table, value, arena_printf(arena, "%s.", full));
		} else if (json_is_object(json_array_get(value, 0))) {
			json_array_foreach(value, at, item)
			{
				add_fields(arena, table, item,
					arena_printf(arena, "%s.%zu.", full, at + 1));
			}
		} else {
			add_value(arena, table, full, value);
		}
	}
}

void ctl_print_fields(json_t *object)
{
	struct arena arena = {0};
	struct libscols_table *table = table_new(false);
	scols_table_new_column(table, "NAME", 0, 0);
	scols_table_new_column(table, "VALUE", 0, 0);
	add_fields(&arena, table, object, "");
	scols_print_table(table);
	scols_unref_table(table);
	arena_done(&arena);
}

void ctl_print_json(json_t *json)
{
	char *text = json_dumps(json, JSON_INDENT(2));
	printf("%s\n", text ? text : "{}");
	free(text);
}

static void print_value(const json_t *value)
{
	char *text = json_dumps(value, JSON_INDENT(2) | JSON_ENCODE_ANY);
	fputs(text ? text : "null", stdout);
	free(text);
}

void ctl_print_json_part(
	struct ctl_parts *parts, const char *name, const json_t *list, json_t *rest)
{
	const char *field;
	json_t *value;
	if (!parts->has_begun)
		printf("{\"%s\": [\n", name);
	for (size_t i = 0; i < json_array_size(list); i++) {
		fputs(parts->has_begun || i ? ",\n" : "", stdout);
		print_value(json_array_get(list, i));
	}
	parts->has_begun = true;
	if (!rest)
		return;
	fputs("\n]", stdout);
	json_object_foreach(rest, field, value)
	{
		if (strcmp(field, name) == 0)
			continue;
		printf(",\n\"%s\": ", field);
		print_value(value);
	}
	fputs("}\n", stdout);
}
