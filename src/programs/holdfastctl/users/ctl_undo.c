/* Prints the journal, and previews and runs an undo. */

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "programs/holdfastctl/ctl_run.h"

/* Subjects and names are users' text, which must not control the terminal. */
static void print_text(const char *before, const char *text)
{
	fputs(before, stdout);
	for (const unsigned char *at = (const unsigned char *)text; *at; at++) {
		bool is_c1 = at[0] == 0xc2 && at[1] && at[1] < 0xa0;
		putchar(*at < ' ' || *at == 0x7f || is_c1 ? '?' : *at);
		at += is_c1;
	}
}

/* ---- The journal ---- */

static void print_time(const json_t *us)
{
	time_t seconds = (time_t)((uint64_t)json_integer_value(us) / US_PER_S);
	struct tm parts;
	char text[32] = "";
	if (localtime_r(&seconds, &parts))
		(void)strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S", &parts);
	fputs(text, stdout);
}

static void print_event(const struct ctl *ctl, const json_t *event)
{
	const json_t *messages = json_object_get(event, "messages");
	print_time(json_object_get(event, "at_us"));
	print_text("  ", json_member_text(json_object_get(event, "actor"), "text"));
	print_text(" ", json_member_text(event, "text"));
	if (strcasecmp(json_member_text(event, "account"), ctl->arguments[0]) != 0)
		print_text(", in the account of ", json_member_text(event, "account"));
	for (size_t i = 0; i < json_array_size(messages); i++) {
		print_text("\n    \"", json_member_text(json_array_get(messages, i), "subject"));
		print_text("\" from ", json_member_text(json_array_get(messages, i), "from"));
	}
	putchar('\n');
}

static void print_journal(const struct ctl *ctl, const json_t *journal)
{
	const json_t *events = json_object_get(journal, "events");
	const json_t *begins = json_object_get(journal, "log_begins_us");
	if (json_is_integer(begins)) {
		fputs("The log no longer has the changes up to ", stdout);
		print_time(begins);
		puts(".");
	}
	for (size_t i = json_array_size(events); i-- > 0;)
		print_event(ctl, json_array_get(events, i));
	if (!json_array_size(events))
		puts("No change was found.");
	if (json_is_true(json_object_get(journal, "has_more")))
		fputs("holdfastctl: there may be earlier changes; use --limit or --until\n",
			stderr);
}

static int show_journal(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	int code = ctl_call(ctl, 0, NULL, &reply);
	if (!code && ctl->wants_json)
		ctl_print_json(reply.json);
	else if (!code)
		print_journal(ctl, reply.json);
	return code;
}

/* ---- Undo ---- */

/* Returns the number of lines. */
static size_t print_lines(const json_t *preview, const char *kind, const char *title)
{
	const json_t *lines = json_object_get(preview, "lines");
	size_t count = 0;
	for (size_t i = 0; i < json_array_size(lines); i++) {
		if (strcmp(json_member_text(json_array_get(lines, i), "kind"), kind) != 0)
			continue;
		if (!count++)
			puts(title);
		print_text("  ", json_member_text(json_array_get(lines, i), "text"));
		putchar('\n');
	}
	return count;
}

static void print_rest(const json_t *preview, const char *kind, const char *title)
{
	size_t shown = print_lines(preview, kind, title);
	json_int_t all =
		json_integer_value(json_object_get(json_object_get(preview, "counts"), kind));
	if (shown >= 100 && all > (json_int_t)shown)
		printf("  and %lld more\n", (long long)all - (long long)shown);
}

static void print_preview(const json_t *preview)
{
	if (!(print_lines(preview, "change", "The undo will:") +
		    print_lines(preview, "grant", "It can give access again:")))
		puts("There is nothing to take back.");
	print_rest(preview, "kept", "These stay, because of a later change:");
	print_rest(preview, "lost", "These cannot be taken back:");
}

/* Returns the code with which the undo gives revoked access again, if the operator has confirmed
 * that by --grant or at a prompt. Otherwise it returns NULL. */
static const char *confirm_grants(const struct ctl *ctl, const json_t *preview)
{
	const char *code = json_string_value(json_object_get(preview, "grant_code"));
	const char *given = ctl_option(ctl, "--grant");
	char answer[8];
	if (!code || (given && strcmp(given, code) == 0))
		return code;
	(void)fflush(stdout);
	if (!given && !ctl_has(ctl, "--dry-run") && !ctl->wants_json && isatty(STDIN_FILENO)) {
		fputs("Give this access again? [y/N] ", stderr);
		if (fgets(answer, sizeof(answer), stdin) && ascii_lower(answer[0]) == 'y')
			return code;
	}
	if (!ctl->wants_json)
		printf("To give this access again, repeat the command with --grant %s\n", code);
	return NULL;
}

static int start(struct ctl *ctl, const json_t *preview, const char *grant_code)
{
	AUTO_REPLY(started);
	AUTO_REPLY(ended);
	json_auto_t *body = json_pack("{s:O, s:s*}", "until_us",
		json_object_get(preview, "until_us"), "grant_code", grant_code);
	json_object_update_missing(body, ctl->query);
	(void)fflush(stdout);
	int code =
		ctl_ask(&ctl->op, ctl->socket_path, "POST", ctl_path(ctl, 1, NULL), body, &started);
	if (code)
		return code;
	const char *id = ctl_announce_task(ctl, started.json);
	struct error *err = ctl_follow_task(ctl, ctl_path(ctl, 2, id), &ended);
	return err ? ctl_complain(&ctl->op, err) : ctl_await_task(ctl, id);
}

static int undo(struct ctl *ctl)
{
	AUTO_REPLY(preview);
	bool is_dry_run = ctl_has(ctl, "--dry-run");
	int code = ctl_call(ctl, 0, NULL, &preview);
	if (code)
		return code;
	if (!ctl->wants_json)
		print_preview(preview.json);
	else if (is_dry_run)
		ctl_print_json(preview.json);
	const char *grant_code = confirm_grants(ctl, preview.json);
	return is_dry_run ? EXIT_SUCCESS : start(ctl, preview.json, grant_code);
}

/* clang-format off */
const struct ctl_command ctl_undo_commands[] = {
	{"journal", "", "ACCOUNT [--since TIME{since_us}] [--until TIME{until_us}] [--by ACTOR{by}] [--folder PATH{mailbox}] [--subject WORDS{subject}] [--limit N{limit}]",
		{"GET /v1/users/{account}/journal"},
		"Shows the latest changes of an account, and who made them. A TIME is a duration before now, such as 2h, or a date, such as yesterday. An ACTOR is a login, the name of an app password or token, a protocol, an IP address, the kind or id of a task, or one of password, admin, script and rule.",
		"alice@example.org --since 2d --subject invoice", .run = show_journal},
	{"undo", "", "ADDRESS --since TIME{since_us} [--until TIME{until_us}] [--by ACTOR{by}] [--folder PATH{mailbox}] [--dry-run] [--grant CODE]",
		{"GET /v1/users/{address}/undo", "POST /v1/users/{address}/undo", "GET /v1/users/{address}/undo/{task}"},
		"Takes back deletions, moves, flag changes, and deletions, renames and ACL changes of folders. New mail and later changes by other actors stay. It gives access again only after a confirmation, or with the CODE that it has shown.",
		"alice@example.org --since 2h --by phone --dry-run", .run = undo},
	{0},
};
/* clang-format on */
