/* Help is generated from the rows that also drive the parsing of commands, so a usage line cannot
 * differ from what a command accepts. A search matches words against the names and descriptions of
 * both commands and settings. For a mistyped command or option, the nearest name by edit distance
 * is suggested if it is close enough; it is never run in place of what was typed. */

#include "programs/holdfastctl/help.h"

#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "base/slice.h"
#include "programs/holdfastctl/ctl_syntax.h"
#include "programs/runtime/all_settings.h"

#define WIDTH 80
#define LONGEST_WORD 31

static const char *suggest(const char *group, const char *word);

/* ---- Help ---- */

static void print_line(
	FILE *out, const char *prefix, const struct ctl_command *command, const char *arguments)
{
	fprintf(out, "%sholdfastctl %s%s%s%s", prefix, command->group, *command->verb ? " " : "",
		command->verb, *arguments ? " " : "");
	for (const char *at = arguments; *at; at++) {
		/* The names in braces, which are the request's fields, are not shown. */
		if (*at == '{' && arguments == command->syntax)
			at = strchr(at, '}');
		else
			fputc(*at, out);
	}
	fputc('\n', out);
}

void help_print_wrapped(const char *indent, const char *text)
{
	size_t width = WIDTH - strlen(indent);
	while (*text) {
		size_t length = strlen(text);
		const char *space = length > width ? memrchr(text, ' ', width + 1) : NULL;
		if (space)
			length = (size_t)(space - text);
		printf("%s%.*s\n", indent, (int)length, text);
		text += length + (space ? 1 : 0);
	}
}

/* Prints a command's help text. If the text explains more than four options, each gets its own
 * line, as in the reference. */
static void print_description(const struct ctl_command *command)
{
	AUTO_OP(op, "help");
	const struct slice mark = SLICE(". --");
	struct slice rest = slice_from_cstr(command->help);
	size_t options = 0;
	for (size_t i = 0; i < rest.len; i++)
		options += slice_starts_with(slice_from(rest, i), mark);

	while (rest.len) {
		const size_t end = options > 4 ? slice_find(rest, mark) + 1 : rest.len;
		help_print_wrapped("    ", arena_cstr(&op.arena, slice_range(rest, 0, end)));
		rest = slice_from(rest, end + 1);
	}
}

/* NULL matches any word. */
static void print_commands(const char *group, const char *verb)
{
	const char *separator = "";
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, group, verb);) {
		if (!at.command->help && !group)
			continue;
		const struct ctl_command *command = at.command->help ? at.command : at.command - 1;
		print_line(stdout, separator, command, command->syntax);
		print_description(command);
		print_line(stdout, "    Example: ", command, command->example);
		separator = "\n";
	}
}

void help_print_overview(FILE *out, bool lists_all)
{
	const char *heading = NULL;
	fputs("Usage: holdfastctl [OPTION]... COMMAND [ARGUMENT]...\n", out);
	for (const struct ctl_group *group = ctl_groups; group->name; group++) {
		heading = group->heading ? group->heading : heading;
		if (!lists_all && !group->is_common)
			continue;
		if (heading)
			fprintf(out, "\n%s:\n", heading);
		heading = NULL;
		fprintf(out, "  %-17s%s\n", group->name, group->summary);
	}
	fputs("\nOptions:\n"
	      "  --config FILE   Read the server's settings from FILE\n"
	      "  --data DIR      Use the server whose data directory is DIR\n"
	      "  --socket PATH   Use the control socket at PATH\n"
	      "  --json          Print JSON instead of tables\n"
	      "  --version       Print the version\n"
	      "\nRun `holdfastctl COMMAND --help` for details and examples,\n"
	      "`holdfastctl help commands` for all commands, and `help WORD` to search.\n",
		out);
}

/* Prints the group's commands, and then refers to the commands of other groups whose verb is the
 * group's name, such as "user quota" for "quota". */
static void print_group(const char *group)
{
	const char *heading = "\nSee also:\n";
	print_commands(group, NULL);
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, NULL, NULL);) {
		if (!at.command->help || strcmp(at.command->verb, group) != 0)
			continue;
		fputs(heading, stdout);
		heading = "";
		print_line(stdout, "    ", at.command, at.command->syntax);
	}
}

struct word_search {
	char *const *words;
	size_t count;
	size_t commands, settings; /* the numbers of matches so far */
};

bool help_matches(const char *name, const char *description, char *const *words, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (!strcasestr(name, words[i]) && !strcasestr(description, words[i]))
			return false;
	return !slice_starts_with(slice_from_cstr(name), SLICE("tests."));
}

static void print_matching_setting(void *context, const struct setting *row)
{
	struct word_search *search = context;
	if (!help_matches(row->name, row->help, search->words, search->count))
		return;
	if (!search->settings++)
		printf("%sSettings, whose values `holdfastctl config NAME` shows:\n\n",
			search->commands ? "\n" : "");
	puts(row->name);
	help_print_wrapped("    ", row->help);
}

static void print_matching_settings(struct word_search *search)
{
	struct config *config = server_config_new();
	config_each(config, print_matching_setting, search);
	config_free(config);
}

/* Prints the commands and settings that have all the words. Returns false if there are none. */
static bool print_matches(char *const *words, size_t count)
{
	AUTO_OP(op, "help");
	struct word_search search = {words, count};
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, NULL, NULL);) {
		const struct ctl_command *command = at.command;
		const char *name = arena_printf(&op.arena, "%s %s", command->group, command->verb);
		if (!command->help || !help_matches(name, command->help, words, count))
			continue;
		search.commands++;
		print_line(stdout, "", command, command->syntax);
		print_description(command);
	}

	print_matching_settings(&search);
	return search.commands || search.settings;
}

/* Handles `help WORD...`. If the first word is a group, and no command or setting matches all the
 * words, the group's commands are printed. */
static int search_help(char *const *words, size_t count)
{
	const bool is_group = ctl_command_exists(words[0], NULL);
	if ((!is_group || count > 1) && print_matches(words, count))
		return EXIT_SUCCESS;
	if (is_group) {
		print_group(words[0]);
		print_matching_settings(&(struct word_search){words, 1, .commands = 1});
		return EXIT_SUCCESS;
	}

	const char *close = suggest(NULL, words[0]);
	fputs("holdfastctl: no command or setting matches; ", stderr);
	if (close)
		fprintf(stderr, "did you mean \"%s\"?\n", close);
	else
		fputs("see `holdfastctl --help`\n", stderr);
	return EX_USAGE;
}

bool help_is_requested(char *const *words, int count)
{
	return strcmp(words[0], "help") == 0 || (count == 2 && strcmp(words[1], "help") == 0);
}

int help_print(char *const *words, int count)
{
	const bool may_search = count > 0 && strcmp(words[0], "help") == 0;
	if (may_search) {
		words++;
		count--;
	}
	if (count == 0 || strcmp(words[0], "commands") == 0)
		help_print_overview(stdout, count > 0);
	else if (count > 1 && ctl_command_exists(words[0], words[1]))
		print_commands(words[0], words[1]);
	else if (strcmp(words[0], "all") == 0)
		print_commands(NULL, NULL);
	else if (may_search)
		return search_help(words, (size_t)count);
	else if (help_reports_unknown(words, 1))
		return EX_USAGE;
	else
		print_group(words[0]);
	return EXIT_SUCCESS;
}

/* ---- Mistakes ---- */

int help_usage_error(const char *group, const char *verb)
{
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, group, verb);)
		print_line(stderr, "usage: ", at.command, at.command->syntax);
	return EX_USAGE;
}

/* Counts the insertions, deletions, substitutions and swaps of neighbours that turn `a` into `b`.
 * Neither may be longer than LONGEST_WORD. */
static size_t edit_distance(struct slice a, struct slice b)
{
	size_t costs[LONGEST_WORD + 1][LONGEST_WORD + 1] = {{0}};
	for (size_t i = 0; i <= a.len; i++) {
		for (size_t j = 0; j <= b.len; j++) {
			if (!i || !j) {
				costs[i][j] = i + j;
				continue;
			}
			size_t cost = costs[i - 1][j - 1] + (AT(a, i - 1) != AT(b, j - 1));
			size_t gap = MIN_OF(costs[i - 1][j], costs[i][j - 1]) + 1;
			cost = MIN_OF(cost, gap);
			if (i > 1 && j > 1 && AT(a, i - 1) == AT(b, j - 2) &&
				AT(a, i - 2) == AT(b, j - 1))
				cost = MIN_OF(cost, costs[i - 2][j - 2] + 1);
			costs[i][j] = cost;
		}
	}
	return costs[a.len][b.len];
}

/* Returns `name` if it is close to the word and closer than `best`, which may be NULL. */
static const char *closer(struct slice word, const char *name, const char *best)
{
	size_t limit = word.len > 4 ? 3 : 2;
	if (!name || !*name || word.len > LONGEST_WORD)
		return best;
	if (best)
		limit = edit_distance(word, slice_from_cstr(best));
	return edit_distance(word, slice_from_cstr(name)) < limit ? name : best;
}

/* The closest verb of `group`, or the closest group if that is NULL. NULL if none is close. */
static const char *suggest(const char *group, const char *word)
{
	const char *best = NULL;
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, group, NULL);)
		best = closer(
			slice_from_cstr(word), group ? at.command->verb : at.command->group, best);
	return best;
}

void help_suggest_verb(const char *group, const char *word)
{
	const char *close = suggest(group, word);
	if (close)
		fprintf(stderr, "holdfastctl: did you mean \"%s %s\"?\n", group, close);
}

void help_report_option(const char *group, const char *verb, const char *word)
{
	AUTO_OP(op, "help");
	struct slice name = slice_of(word, strcspn(word, "="));
	const char *best = closer(name, "--json", NULL);
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, group, verb);) {
		const struct ctl_syntax syntax = ctl_syntax_of(&op.arena, at.command);
		for (size_t i = 0; i < syntax.count; i++)
			best = closer(name, syntax.parameters[i].option, best);
	}
	fprintf(stderr, "holdfastctl: " SLICE_FMT " is not an option of this command",
		SLICE_ARG(name));
	if (best && !slice_equal(name, slice_from_cstr(best)))
		fprintf(stderr, "; did you mean %s?\n", best);
	else
		fputs(best ? " in this form\n" : "\n", stderr);
}

bool help_reports_unknown(char *const *words, int count)
{
	const char *group = ctl_command_exists(words[0], NULL) ? words[0] : NULL;
	if (group &&
		(count < 2 || ctl_command_exists(group, "") || ctl_command_exists(group, words[1])))
		return false;
	const char *word = group ? words[1] : words[0];
	const char *close = suggest(group, word);
	const char *prefix = group ? group : "";
	const char *space = group ? " " : "";
	fprintf(stderr, "holdfastctl: unknown command \"%s%s%s\"; ", prefix, space, word);
	if (close)
		fprintf(stderr, "did you mean \"%s%s%s\"?\n", prefix, space, close);
	else
		fprintf(stderr, "see `holdfastctl %s%s--help`\n", prefix, space);
	return true;
}
