#pragma once

/* Prints help, usage errors and suggestions. `words` is the command line without global options. */

#include <stdbool.h>
#include <stdio.h>

/* Lists all groups, or only those of daily use. */
void help_print_overview(FILE *out, bool lists_all);

/* Prints the help of the command or group that the words start with. Returns the exit code. */
int help_print(char *const *words, int count);

/* Returns true if the words are `help ...` or `GROUP help`. */
bool help_is_requested(char *const *words, int count);

/* Prints the usage of one command to standard error, or that of the whole group if `verb` is NULL.
 * Returns EX_USAGE. */
int help_usage_error(const char *group, const char *verb);

/* Reports an unknown first or second word, with a suggestion if one is close. False, with nothing
 * printed, if the words name a command. */
bool help_reports_unknown(char *const *words, int count);

void help_report_option(const char *group, const char *verb, const char *word);
/* Prints nothing unless the word is close to a verb of the group. */
void help_suggest_verb(const char *group, const char *word);

void help_print_wrapped(const char *indent, const char *text);

/* Does a command or setting have all the words, in any case? Settings for tests never match. */
bool help_matches(const char *name, const char *description, char *const *words, size_t count);
