#pragma once

/* Reads a command line according to the syntax in a command's row. */

#include "programs/holdfastctl/ctl_command.h"

#define CTL_PARAMETERS_MAX 24

struct ctl_parameter {
	const char *option; /* "--since"; NULL: an argument */
	const char *type;   /* the placeholder, such as "TIME"; NULL: a flag */
	const char *field;  /* the request's field that gets the value; NULL: none */
	bool is_optional, repeats;
	bool excludes_previous;
};

struct ctl_syntax {
	struct ctl_parameter parameters[CTL_PARAMETERS_MAX];
	size_t count;
};

struct ctl_syntax ctl_syntax_of(struct arena *arena, const struct ctl_command *command);

/* The option that a word such as "--since=2h" or "--sin" names, or NULL. */
const struct ctl_parameter *ctl_find_option(
	const struct ctl_command *command, const struct ctl_syntax *syntax, const char *word);

/* Sets the command, arguments, options, query and body. ERR_NOT_FOUND: words[*ret_read] is an
 * unknown option. ERR_LIMIT: too few or too many arguments. ERR_INVALID: anything else. */
MUST_CHECK struct error *ctl_parse(
	struct ctl *ctl, const struct ctl_command *command, char **words, int count, int *ret_read);
void ctl_parse_done(struct ctl *ctl);

bool ctl_has(const struct ctl *ctl, const char *option);
/* The value of a text option; NULL if it was not given. */
const char *ctl_option(const struct ctl *ctl, const char *option);
uint64_t ctl_number(const struct ctl *ctl, const char *option, uint64_t otherwise);
