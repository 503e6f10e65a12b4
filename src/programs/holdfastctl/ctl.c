/* holdfastctl: finds the command that a command line names, and runs it. */

#include <locale.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/help.h"
#include "programs/holdfastctl/mail/sendmail.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/version.h"

/* Accepts both "--name=value" and "--name value". */
static bool take_value(const char *name, char **argv, int argc, int *at, const char **ret_value)
{
	size_t len = strlen(name);
	const char *given = argv[*at];
	if (strncmp(given, name, len) != 0 || (given[len] && given[len] != '='))
		return false;
	if (!given[len] && *at + 1 == argc) {
		fprintf(stderr, "holdfastctl: %s requires a value\n", name);
		exit(EX_USAGE);
	}
	*ret_value = given[len] ? given + len + 1 : argv[++*at];
	return true;
}

/* Removes the global options from any position in argv, and returns how many arguments are left for
 * the command. */
static int take_options(struct ctl *ctl, int argc, char **argv)
{
	int left = 0;
	for (int i = 0; i < argc; i++) {
		if (take_value("--data", argv, argc, &i, &ctl->data))
			ctl->socket_path = arena_printf(&ctl->op.arena, "%s/control", ctl->data);
		else if (take_value("--socket", argv, argc, &i, &ctl->socket_path) ||
			 take_value("--config", argv, argc, &i, &ctl->config_path))
			continue;
		else if (strcmp(argv[i], "--json") == 0)
			ctl->wants_json = true;
		else if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0)
			ctl->wants_help = true;
		else if (strcmp(argv[i], "--version") == 0)
			ctl->wants_version = true;
		else
			argv[left++] = argv[i];
	}
	return left;
}

/* Finds the control socket in the data directory that the configuration names. */
static const char *find_socket(struct ctl *ctl)
{
	struct config *config = server_config_new();
	struct error *err = config_load(&ctl->op, config, config_find(ctl->config_path));
	/* The default file may be readable only by the server, so only an explicit --config must
	 * load. */
	if (err && ctl->config_path) {
		fprintf(stderr, "%s\n", error_chain(&ctl->op.arena, err));
		config_free(config);
		exit(EX_CONFIG);
	}
	const char *path = arena_printf(&ctl->op.arena, "%s/control",
		err ? "/var/lib/holdfast" : config_value(config, "data"));
	config_free(config);
	return path;
}

static bool takes_value(struct ctl *ctl, const char *group, const char *word)
{
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, group, NULL);) {
		const struct ctl_syntax syntax = ctl_syntax_of(&ctl->op.arena, at.command);
		const struct ctl_parameter *option = ctl_find_option(at.command, &syntax, word);
		if (option)
			return option->type && !strchr(word, '=');
	}
	return false;
}

/* Finds the verb, which may follow options as in `backup --full run`, and moves it to words[1].
 * Returns "" if there is no verb. */
static const char *find_verb(struct ctl *ctl, char **words, int count)
{
	int at = 1;
	while (at < count && words[at][0] == '-')
		at += 1 + takes_value(ctl, words[0], words[at]);
	if (at >= count || !*words[at] || !ctl_command_exists(words[0], words[at]))
		return "";
	char *verb = words[at];
	for (; at > 1; at--)
		words[at] = words[at - 1];
	return words[1] = verb;
}

/* Parses the words by the first form of the command that fits. If none fits, it reports the mistake
 * of the form whose parsing got furthest. */
static int parse_command(struct ctl *ctl, char **words, int count)
{
	const char *group = words[0], *verb = find_verb(ctl, words, count);
	const struct error *mistake = NULL;
	int skipped = *verb ? 2 : 1, furthest = -1;
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, group, verb);) {
		int read;
		struct error *err =
			ctl_parse(ctl, at.command, words + skipped, count - skipped, &read);
		if (!err)
			return EXIT_SUCCESS;
		if (read > furthest || (read == furthest && err->kind == ERR_INVALID)) {
			furthest = read;
			mistake = err;
		}
	}
	if (mistake && mistake->kind == ERR_INVALID) {
		fprintf(stderr, "holdfastctl: %s\n", mistake->message);
		return EX_USAGE;
	}
	if (mistake && mistake->kind == ERR_NOT_FOUND)
		help_report_option(group, verb, words[skipped + furthest]);
	else if (!*verb && count > 1)
		help_suggest_verb(group, words[1]);
	return help_usage_error(group, *verb ? verb : NULL);
}

static void print_done(const struct ctl *ctl)
{
	for (const char *at = ctl->command->done; *at; at++) {
		if (*at == '$')
			fputs(ctl->arguments[*++at - '1'], stdout);
		else
			putchar(*at);
	}
	putchar('\n');
}

/* Returns true if --until is not later than --since. Such a search would find nothing, which would
 * look like a real result. */
static bool has_empty_period(const struct ctl *ctl)
{
	const json_t *since = json_object_get(ctl->options, "--since");
	const json_t *until = json_object_get(ctl->options, "--until");
	return since && until && json_integer_value(since) >= json_integer_value(until);
}

static int run_command(struct ctl *ctl)
{
	const struct ctl_command *command = ctl->command;
	if (!ctl->socket_path && !command->ignores_settings)
		ctl->socket_path = find_socket(ctl);
	if (has_empty_period(ctl))
		return ctl_refuse(ctl,
			"--until must be later than --since. A date means the start of that day, "
			"so give the next day to include it, as in --since today --until tomorrow");
	int code = command->prepare ? command->prepare(ctl) : EXIT_SUCCESS;
	if (!code)
		code = command->run ? command->run(ctl) : ctl_run_request(ctl);
	if (!code && command->done && ctl_is_interactive(ctl))
		print_done(ctl);
	return code;
}

static int start(struct ctl *ctl, int count, char **words)
{
	if (ctl->wants_version) {
		printf("holdfastctl %s\n", program_version);
		return EXIT_SUCCESS;
	}
	if (ctl->wants_help || (count && help_is_requested(words, count)))
		return help_print(words, count);
	if (!count) {
		help_print_overview(stderr, false);
		return EX_USAGE;
	}
	if (words[0][0] == '-') {
		fprintf(stderr, "holdfastctl: unknown option \"%s\"\n", words[0]);
		return EX_USAGE;
	}
	/* A group's own options may come before its verb. */
	if (help_reports_unknown(words, count > 1 && words[1][0] == '-' ? 1 : count))
		return EX_USAGE;
	int code = parse_command(ctl, words, count);
	return code ? code : run_command(ctl);
}

int main(int argc, char **argv)
{
	struct ctl ctl = {0};
	if (sendmail_is_program(argv[0]))
		return sendmail_main(argc, argv);
	/* Without a locale, libsmartcols prints non-ASCII characters as \x escapes. */
	setlocale(LC_ALL, "");
	op_init(&ctl.op, "holdfastctl");
	int count = take_options(&ctl, argc - 1, argv + 1);
	int code = start(&ctl, count, argv + 1);
	/* A write error fails the command, so that output which a full disk has cut off does not
	 * look complete. */
	if (!code && (fflush(stdout) != 0 || ferror(stdout))) {
		fputs("holdfastctl: the output cannot be written\n", stderr);
		code = EXIT_FAILURE;
	}
	ctl_parse_done(&ctl);
	op_done(&ctl.op);
	return code;
}
