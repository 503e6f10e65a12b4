/* holdfastctl dead-letter. */

#include <stdio.h>
#include <stdlib.h>

#include "programs/holdfastctl/ctl_run.h"

static const struct ctl_column columns[] = {{"LETTER", "id", CTL_TEXT},
	{"ADDRESS", "address", CTL_TEXT}, {"MAILBOX", "mailbox", CTL_TEXT},
	{"UID", "uid", CTL_NUMBER}, {"ATTEMPTS", "attempts", CTL_NUMBER},
	{"FAILED FIRST", "first_failed_us", CTL_DATE}, {"LAST", "failed_us", CTL_DATE},
	{"ERROR", "error", CTL_TEXT}, {0}};

static int list_letters(struct ctl *ctl)
{
	json_auto_t *answer = json_pack("{s:[]}", "dead_letters");
	json_auto_t *totals = json_copy(answer); /* a shallow copy: it shares the list */
	int code = ctl_add_up(ctl, NULL, totals);
	/* Print nothing after an error, because a partial list would look complete. */
	if (!code)
		ctl_print(ctl, answer);
	return code;
}

static int change_letters(struct ctl *ctl)
{
	bool deletes = strcmp(ctl->command->verb, "delete") == 0;
	const char *outcome = deletes ? "deleted" : "redelivered";
	json_auto_t *totals = json_object();
	json_int_t done = 0;
	int worst = ctl->argument_count ? EXIT_SUCCESS : ctl_add_up(ctl, NULL, totals);
	for (char **letter = ctl->arguments; *letter; letter++) {
		int code = ctl_add_up(ctl, *letter, totals);
		done += !code;
		worst = code ? code : worst;
	}
	/* The deletion of a single letter returns no count. */
	if (!deletes || !ctl->argument_count)
		done = ctl_number_of(totals, outcome);
	json_int_t failed = ctl_number_of(totals, "failed");
	printf(ctl->wants_json ? "{\"%s\": %lld, \"failed\": %lld}\n" : "%s: %lld, failed: %lld\n",
		outcome, done, failed);
	return !worst && failed ? EXIT_FAILURE : worst;
}

/* clang-format off */
const struct ctl_command ctl_letter_commands[] = {
	{"dead-letter", "list", "[--consumer NAME{consumer}] [--domain DOMAIN{domain}] [--address ADDRESS{address}]",
		{"GET /v1/dead-letters"},
		"Lists events that failed permanently, and messages that could not be indexed.",
		"--consumer search", .run = list_letters, .list = "dead_letters", .columns = columns},
	{"dead-letter", "show", "LETTER", {"GET /v1/dead-letters/{letter}"},
		"Shows one dead letter and why it failed.",
		"LETTER", .run = ctl_run_once},
	{"dead-letter", "redeliver", "LETTER...", {"POST /v1/dead-letters/{letter}/redeliver"},
		"Retries dead letters and deletes those that succeed. Exits with 1 if any fails.",
		"LETTER", .run = change_letters},
	{"dead-letter", "redeliver", "--all [--consumer NAME{consumer}] [--domain DOMAIN{domain}] [--address ADDRESS{address}]",
		{"POST /v1/redeliver-dead-letters"},
		"Does the same for all that match.",
		"--all --consumer search", .run = change_letters},
	{"dead-letter", "delete", "LETTER...", {"DELETE /v1/dead-letters/{letter}"},
		"Deletes dead letters without retrying them.",
		"LETTER", .run = change_letters},
	{"dead-letter", "delete", "--all [--consumer NAME{consumer}] [--domain DOMAIN{domain}] [--address ADDRESS{address}]",
		{"POST /v1/delete-dead-letters"},
		"Does the same for all that match.",
		"--all --domain example.org", .run = change_letters},
	{0},
};
/* clang-format on */
