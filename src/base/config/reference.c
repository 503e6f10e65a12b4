#include "base/config/reference.h"

#include "base/hash_map.h"

struct printer {
	FILE *out;
	struct slice section; /* of the previous row; ptr is NULL at first */
};

static struct slice section_of(const struct setting *row)
{
	struct slice name = slice_from_cstr(row->name);
	size_t dot = slice_find_char(name, '.');
	return dot < name.len ? slice_range(name, 0, dot) : SLICE("");
}

static const char *key_of(const struct setting *row)
{
	struct slice section = section_of(row);
	return row->name + (section.len ? section.len + 1 : 0);
}

/* True when the row begins a section. */
static bool enter_section(struct printer *printer, const struct setting *row)
{
	struct slice section = section_of(row);
	if (printer->section.ptr && slice_equal(section, printer->section))
		return false;
	printer->section = section;
	return true;
}

struct section_walk {
	const struct config *config;
	void (*visit)(void *context, const struct setting *row);
	void *context;
	struct slice section;
	struct hash_map seen;
};

static void visit_if_in_section(void *context, const struct setting *row)
{
	const struct section_walk *walk = context;
	if (slice_equal(section_of(row), walk->section))
		walk->visit(walk->context, row);
}

static void visit_new_section(void *context, const struct setting *row)
{
	struct section_walk *walk = context;
	walk->section = section_of(row);
	if (hash_map_find(&walk->seen, walk->section))
		return;
	hash_map_put(&walk->seen, walk->section, walk);
	config_each(walk->config, visit_if_in_section, walk);
}

/* Several modules may add to one section, but YAML allows a key only once. */
static void each_by_section(const struct config *config,
	void (*visit)(void *context, const struct setting *row), void *context)
{
	struct section_walk walk = {.config = config, .visit = visit, .context = context};
	config_each(config, visit_new_section, &walk);
	hash_map_done(&walk.seen);
}

/* Quotes text that does not begin like a word or a path, or that YAML could take for syntax. */
static void print_default(FILE *out, const struct setting *row)
{
	const char *text = row->default_value;
	bool is_plain = (ascii_is_alpha(*text) || *text == '/') && !strpbrk(text, ":#");
	if (is_plain || !setting_is_text(row)) {
		fputs(text, out);
		return;
	}
	fputc('"', out);
	for (; *text; text++)
		fprintf(out, "%s%c", strchr("\"\\", *text) ? "\\" : "", *text);
	fputc('"', out);
}

static void print_sample_row(void *context, const struct setting *row)
{
	struct printer *printer = context;
	if (slice_equal(section_of(row), SLICE("tests")))
		return;
	bool is_new = enter_section(printer, row);
	const char *indent = printer->section.len ? "  " : "";
	if (is_new && printer->section.len)
		fprintf(printer->out, "\n" SLICE_FMT ":\n", SLICE_ARG(printer->section));
	fprintf(printer->out, "%s# %s\n", indent, row->help);
	fprintf(printer->out, "%s#%s: ", indent, key_of(row));
	print_default(printer->out, row);
	fputc('\n', printer->out);
}

void reference_print_sample(const struct config *config, FILE *out)
{
	struct printer printer = {.out = out};
	fputs("# Holdfast's settings with their defaults. See holdfast.conf(5).\n"
	      "# Run `holdfastd --check` after changing this file.\n\n",
		out);
	each_by_section(config, print_sample_row, &printer);
}

static const char *type_text(const struct setting *row)
{
	switch (row->type) {
	case SETTING_BOOL:
		return "yes or no";
	case SETTING_NUMBER:
		return "number";
	case SETTING_BYTES:
		return "size";
	case SETTING_DURATION:
		return "duration";
	case SETTING_TEXT:
		return "text";
	case SETTING_FILE:
	case SETTING_SECRET_FILE:
	case SETTING_CERTIFICATE_FILE:
	case SETTING_KEY_FILE:
		return "file";
	case SETTING_LIST:
	case SETTING_WORDS:
		return "list";
	case SETTING_CHOICE:
		return "one of";
	}
	return "text";
}

/* scdoc reads underscores and asterisks as emphasis. */
static void print_plain(FILE *out, const char *text)
{
	for (; *text; text++) {
		if (strchr("_*\\#.<>[]`", *text))
			fputc('\\', out);
		fputc(*text, out);
	}
}

static void print_limits(FILE *out, const struct setting *row)
{
	if (row->type == SETTING_CHOICE) {
		for (size_t i = 0; row->choices[i]; i++) {
			fputs(i ? ", " : " ", out);
			print_plain(out, row->choices[i]);
		}
	} else if (row->type == SETTING_NUMBER || row->type == SETTING_BYTES ||
		   row->type == SETTING_DURATION) {
		fprintf(out, ", %s to %s", setting_format(row, row->min).chars,
			setting_format(row, row->max).chars);
	}
}

static void print_manual_row(void *context, const struct setting *row)
{
	struct printer *printer = context;
	if (enter_section(printer, row))
		fprintf(printer->out, "# %s" SLICE_FMT "\n\n",
			printer->section.len ? "SECTION " : "TOP", SLICE_ARG(printer->section));
	fputc('*', printer->out);
	print_plain(printer->out, key_of(row));
	fprintf(printer->out, "* (%s", type_text(row));
	print_limits(printer->out, row);
	fputs("; default ", printer->out);
	print_plain(printer->out, *row->default_value ? row->default_value : "empty");
	fputs(row->reloadable ? "; reloaded)\n\t" : ")\n\t", printer->out);
	print_plain(printer->out, row->help);
	fputs("\n\n", printer->out);
}

void reference_print_manual(const struct config *config, FILE *out)
{
	struct printer printer = {.out = out};
	fputs("holdfast.conf(5)\n\n"
	      "# NAME\n\n"
	      "holdfast.conf - settings of the Holdfast mail server\n\n"
	      "# DESCRIPTION\n\n"
	      "The file is YAML, with settings grouped in sections. An unknown or repeated name,\n"
	      "an invalid value, an anchor or a tag stops the server from starting, with\n"
	      "an error that gives the file and line. *holdfastd --check* only validates the "
	      "file.\n\n"
	      "A size is a number of bytes, optionally followed by K, M, G or T. These, and\n"
	      "spellings such as MB and MiB, are powers of 1,024. A duration is a number followed\n"
	      "by ms, s, min, h, d, w or y, or by a word such as days. For yes and no, true, "
	      "false,\n"
	      "on and off work too. A list is a YAML list, or text with commas between the "
	      "values.\n"
	      "Settings marked _reloaded_ take effect\n"
	      "on SIGHUP; the others require a restart.\n\n",
		out);
	each_by_section(config, print_manual_row, &printer);
	fputs("# EXAMPLE\n\n"
	      "```\nuser: holdfast\n\nlog:\n  level: debug\n```\n\n"
	      "# SEE ALSO\n\n*holdfastd*(8), *holdfastctl*(8)\n",
		out);
}
