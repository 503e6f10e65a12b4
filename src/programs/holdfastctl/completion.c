/* Generates shell completion scripts from the command table. */

#include "programs/holdfastctl/completion.h"

#include <stdlib.h>
#include <string.h>

#include "programs/holdfastctl/help.h"
#include "programs/holdfastctl/ctl_syntax.h"

#define GLOBAL_OPTIONS "--config --data --socket --json --help --version"

static bool is_first_form(const struct ctl_command *command)
{
	struct ctl_cursor first = {0};
	return ctl_next_command(&first, command->group, command->verb) && first.command == command;
}

static void print_options(const struct ctl_command *command)
{
	AUTO_OP(op, "completion");
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, command->group, command->verb);) {
		const struct ctl_syntax syntax = ctl_syntax_of(&op.arena, at.command);
		for (size_t i = 0; i < syntax.count; i++)
			if (syntax.parameters[i].option)
				printf(" %s", syntax.parameters[i].option);
	}
}

static void print_cases(void)
{
	fputs("\t\"\") names=\"", stdout);
	for (const struct ctl_group *group = ctl_groups; group->name; group++)
		printf(" %s", group->name);
	fputs("\" ;;\n", stdout);
	for (const struct ctl_group *group = ctl_groups; group->name; group++) {
		printf("\t\" %s\") names=\"", group->name);
		for (struct ctl_cursor at = {0}; ctl_next_command(&at, group->name, NULL);)
			if (at.command->help && is_first_form(at.command))
				printf(" %s", at.command->verb);
		fputs("\" ;;\n", stdout);
	}
}

/* Prints the shell's `case` branches for the commands with a verb, or for those without. Those with
 * a verb must be printed first, because a group's pattern would match them too. */
static void print_option_cases(bool has_verb)
{
	for (struct ctl_cursor at = {0}; ctl_next_command(&at, NULL, NULL);) {
		const struct ctl_command *command = at.command;
		if ((*command->verb != '\0') != has_verb || !is_first_form(command))
			continue;
		printf("\t\" %s%s%s \"*) options=\"", command->group, has_verb ? " " : "",
			command->verb);
		print_options(command);
		fputs("\" ;;\n", stdout);
	}
}

/* Prints a shell function that both bash and zsh use. Its arguments are the word being typed and
 * the words before it. */
static void print_candidates_function(void)
{
	fputs("_holdfastctl_candidates() {\n"
	      "\tlocal current=$1 typed= names= options= is_value= word\n"
	      "\tshift\n"
	      "\tfor word in \"$@\"; do\n"
	      "\t\tif [ -n \"$is_value\" ]; then is_value= && continue; fi\n"
	      "\t\tcase $word in\n"
	      "\t\t--config | --data | --socket) is_value=yes ;;\n"
	      "\t\t-*) ;;\n"
	      "\t\t*) typed=\"$typed $word\" ;;\n"
	      "\t\tesac\n"
	      "\tdone\n"
	      "\t[ -z \"$is_value\" ] || return 0\n"
	      "\tcase $typed in\n",
		stdout);
	print_cases();
	fputs("\tesac\n\tcase \"$typed \" in\n", stdout);
	print_option_cases(true);
	print_option_cases(false);
	fputs("\tesac\n"
	      "\tcase $current in\n"
	      "\t-*) echo \"" GLOBAL_OPTIONS "$options\" ;;\n"
	      "\t*) echo \"$names\" ;;\n"
	      "\tesac\n"
	      "}\n",
		stdout);
}

static const char bash_ending[] =
	"_holdfastctl() {\n"
	"\tlocal current=${COMP_WORDS[COMP_CWORD]} candidates\n"
	"\tcandidates=$(_holdfastctl_candidates \"$current\" \"${COMP_WORDS[@]:1:COMP_CWORD-1}\")\n"
	"\tmapfile -t COMPREPLY < <(compgen -W \"$candidates\" -- \"$current\")\n"
	"}\n"
	"complete -o default -F _holdfastctl holdfastctl\n";

static const char zsh_ending[] = "_holdfastctl() {\n"
				 "\tcompadd -- $(_holdfastctl_candidates \"$PREFIX\" "
				 "\"${(@)words[2,CURRENT-1]}\") || _files\n"
				 "}\n"
				 "if [ \"$funcstack[1]\" = _holdfastctl ]; then\n"
				 "\t_holdfastctl \"$@\"\n"
				 "else\n"
				 "\tcompdef _holdfastctl holdfastctl\n"
				 "fi\n";

int completion_print(struct ctl *ctl)
{
	const char *shell = ctl->arguments[0];
	bool is_zsh = strcmp(shell, "zsh") == 0;
	if (!is_zsh && strcmp(shell, "bash") != 0)
		return help_usage_error("completion", NULL);
	if (is_zsh)
		puts("#compdef holdfastctl");
	print_candidates_function();
	fputs(is_zsh ? zsh_ending : bash_ending, stdout);
	return EXIT_SUCCESS;
}
