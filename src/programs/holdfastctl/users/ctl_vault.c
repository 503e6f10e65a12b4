/* holdfastctl vault: searches, restores, exports and purges deleted mail. */

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/clock.h"
#include "jobs/migrate/files/mbox_file.h"
#include "programs/holdfastctl/ctl_run.h"

#define PAGE_MESSAGES 5000
/* Up to this many messages are purged with one request each, which avoids the wait for a task
 * worker. */
#define PURGED_SINGLY_MAX 100

static const struct ctl_column columns[] = {{"ID", "id", CTL_TEXT},
	{"DELETED", "deleted_us", CTL_DATE}, {"MAILBOX", "mailbox", CTL_TEXT},
	{"FROM", "from", CTL_TEXT}, {"SUBJECT", "subject", CTL_TEXT}, {"SIZE", "bytes", CTL_SIZE},
	{0}};

static void report_unreadable(json_t *messages)
{
	size_t at;
	json_t *message;
	json_array_foreach(messages, at, message)
	{
		if (json_is_true(json_object_get(message, "unreadable")))
			fprintf(stderr,
				"holdfastctl: %s is unreadable: its content is damaged or "
				"missing\n",
				json_string_value(json_object_get(message, "id")));
	}
}

static int list_mail(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	int code = ctl_call(ctl, 0, NULL, &reply);
	if (!code && ctl->wants_json)
		printf(SLICE_FMT, SLICE_ARG(reply.text));
	else if (!code)
		ctl_print_table(json_object_get(reply.json, "messages"), columns);
	if (!code && !ctl->wants_json)
		report_unreadable(json_object_get(reply.json, "messages"));
	if (!code && json_is_true(json_object_get(reply.json, "has_more")))
		fprintf(stderr,
			"holdfastctl: more messages match; use --limit, --since or --until\n");
	return code;
}

static int join_terms(struct ctl *ctl)
{
	struct buf terms = buf_in(&ctl->op.arena);
	for (int i = 1; i < ctl->argument_count; i++)
		buf_printf(&terms, "%s%s", i > 1 ? "\n" : "", ctl->arguments[i]);
	json_object_set_new(ctl->query, "terms",
		json_string_nocheck(arena_cstr(&ctl->op.arena, buf_as_slice(&terms))));
	return EXIT_SUCCESS;
}

static int restore_named(struct ctl *ctl)
{
	int worst = EXIT_SUCCESS;
	for (char **id = ctl->arguments + 1; *id; id++) {
		AUTO_REPLY(reply);
		int code = ctl_call(ctl, 0, *id, &reply);
		if (code)
			worst = code;
		else if (ctl->wants_json)
			printf(SLICE_FMT, SLICE_ARG(reply.text));
		else
			printf("%s is UID %lld in %s\n", *id, ctl_number_of(reply.json, "uid"),
				json_member_text(reply.json, "mailbox"));
	}
	return worst;
}

static int purge_named(struct ctl *ctl)
{
	int worst = EXIT_SUCCESS;
	for (char **id = ctl->arguments + 1; *id; id++) {
		AUTO_REPLY(reply);
		int code = ctl_call(ctl, 0, *id, &reply);
		worst = code ? code : worst;
	}
	return worst;
}

static int call_for_page(struct ctl *ctl, const json_t *messages, FILE *mbox, size_t *inout_done)
{
	int worst = EXIT_SUCCESS;
	struct arena_mark mark = arena_mark(&ctl->op.arena);
	for (size_t i = 0; i < json_array_size(messages); i++) {
		AUTO_REPLY(reply);
		const json_t *message = json_array_get(messages, i);
		int code = ctl_call(ctl, 1, json_member_text(message, "id"), &reply);
		if (!code && mbox)
			mbox_file_write(mbox, reply.text,
				ctl_number_of(message, "received_us") / (json_int_t)US_PER_S);
		arena_release(&ctl->op.arena, mark);
		*inout_done += !code;
		worst = code ? code : worst;
	}
	return worst;
}

/* Purges the mail with a task. Returns false if the server does not start the task, as an older
 * release does not. */
static bool purge_by_task(struct ctl *ctl, const char *path, size_t *ret_done, int *ret_code)
{
	struct arena *arena = &ctl->op.arena;
	AUTO_REPLY(started);
	AUTO_REPLY(ended);
	if (ctl_request(&ctl->op, ctl->socket_path, "POST", path, NULL, &started) ||
		ctl_fault(&started))
		return false;
	const char *id = ctl_announce_task(ctl, started.json);
	struct error *err = ctl_follow_task(
		ctl, arena_printf(arena, "v1/tasks/%s", ctl_encode(arena, id)), &ended);
	if (!err && ctl_fault(&ended))
		err = op_fail(&ctl->op, ERR_INTERNAL, "%s", ctl_fault(&ended));
	else if (!err && strcmp(json_member_text(ended.json, "state"), "done") != 0)
		err = op_fail(&ctl->op, ERR_INTERNAL, "the task ended as %s. %s",
			json_member_text(ended.json, "state"),
			json_member_text(ended.json, "error"));
	*ret_done = (size_t)ctl_number_of(json_object_get(ended.json, "counts"), "purged");
	*ret_code = err ? ctl_complain(&ctl->op, err) : EXIT_SUCCESS;
	return true;
}

/* Calls the second route for each message that the first lists. `mbox` may be NULL. */
static int call_for_listed(struct ctl *ctl, FILE *mbox, size_t *ret_done)
{
	int worst = EXIT_SUCCESS;
	struct arena_mark mark = arena_mark(&ctl->op.arena);
	*ret_done = 0;
	if (!json_object_get(ctl->query, "limit")) {
		json_object_set_new(ctl->query, "limit", json_integer(PAGE_MESSAGES));
		json_object_set_new(ctl->query, "after", json_string("start"));
	}
	for (;; arena_release(&ctl->op.arena, mark)) {
		AUTO_REPLY(listing);
		int code = ctl_call(ctl, 0, NULL, &listing);
		if (code)
			return code;
		const json_t *messages = json_object_get(listing.json, "messages");
		code = call_for_page(ctl, messages, mbox, ret_done);
		worst = code ? code : worst;
		json_t *next = json_object_get(listing.json, "next");
		if (!json_is_string(next))
			return worst;
		json_object_set(ctl->query, "after", next);
	}
}

/* Finds out whether more than PURGED_SINGLY_MAX messages match. The listing is limited, so that the
 * server need not read the whole vault. */
static int check_for_many(struct ctl *ctl, bool *ret_are_many)
{
	AUTO_REPLY(listing);
	json_object_set_new(ctl->query, "limit", json_integer(PURGED_SINGLY_MAX));
	int code = ctl_call(ctl, 0, NULL, &listing);
	json_object_del(ctl->query, "limit");
	*ret_are_many = !code && json_is_true(json_object_get(listing.json, "has_more"));
	return code;
}

static int purge_all(struct ctl *ctl)
{
	size_t count = 0;
	bool are_many = false;
	const char *filter = strchr(ctl_path(ctl, 0, NULL), '?');
	const char *task_path =
		arena_printf(&ctl->op.arena, "%s%s", ctl_path(ctl, 2, NULL), filter ? filter : "");

	int code = json_object_get(ctl->query, "limit") ? EXIT_SUCCESS
							: check_for_many(ctl, &are_many);
	if (!code && !(are_many && purge_by_task(ctl, task_path, &count, &code)))
		code = call_for_listed(ctl, NULL, &count);
	if (ctl_is_interactive(ctl))
		printf("Purged %zu message%s.\n", count, count == 1 ? "" : "s");
	return code;
}

static int cannot_write(const char *name)
{
	fprintf(stderr, "holdfastctl: cannot write %s: %s\n", name, strerror(errno));
	return EX_CANTCREAT;
}

/* Never overwrites an existing file. */
static int export_mail(struct ctl *ctl)
{
	const char *name = ctl->arguments[1];
	size_t count;
	bool to_stdout = strcmp(name, "-") == 0;
	int file = to_stdout ? dup(STDOUT_FILENO)
			     : open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	FILE *out = file < 0 ? NULL : fdopen(file, "w");
	if (!out)
		return cannot_write(name);
	int code = call_for_listed(ctl, out, &count);
	bool is_written = fflush(out) == 0 && !ferror(out) && (to_stdout || fsync(file) == 0);
	if (!is_written)
		code = cannot_write(name);
	if (fclose(out) != 0 && is_written)
		code = cannot_write(name);
	if (!code && !to_stdout && ctl_is_interactive(ctl))
		printf("Wrote %zu message%s to %s.\n", count, count == 1 ? "" : "s", name);
	return code;
}

#define FILTERS                                              \
	"[--since TIME{since_us}] [--until TIME{until_us}] " \
	"[--folder PATH{mailbox}] [--limit N{limit}]"

/* clang-format off */
const struct ctl_command ctl_vault_commands[] = {
	{"vault", "list", "ACCOUNT " FILTERS, {"GET /v1/users/{account}/vault"},
		"Lists deleted mail, newest deletion first. ACCOUNT is an address or an account id. Dates are local time; --until is exclusive. The default limit is 1000.",
		"alice@example.org --since 2026-01-31",
		.defaults = CTL_JSON({"limit": 1000}), .allows_empty = true, .run = list_mail},
	{"vault", "search", "ACCOUNT TERM... " FILTERS, {"GET /v1/users/{account}/vault"},
		"Lists deleted mail that matches every term. A term may start with subject:, from:, to:, date: or text:.",
		"alice@example.org from:bob subject:invoice",
		.defaults = CTL_JSON({"limit": 1000}), .allows_empty = true, .prepare = join_terms, .run = list_mail},
	{"vault", "restore", "ACCOUNT MESSAGE... [--folder PATH{mailbox}] [--to ADDRESS{to}]",
		{"POST /v1/users/{account}/vault/{message}/restore"},
		"Restores deleted messages to --folder, by default Restored-Messages. --to names another user.",
		"alice@example.org 0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f",
		.defaults = CTL_JSON({"mailbox": "Restored-Messages"}), .run = restore_named},
	{"vault", "restore", "ACCOUNT --all [--folder PATH{mailbox}] [--to ADDRESS{to}] [--since TIME{?since_us}] [--until TIME{?until_us}] [--from PATH{?mailbox}]",
		{"POST /v1/users/{account}/restore-vault"},
		"Restores all that match --since, --until and --from, by default each to where it was.",
		"alice@example.org --all --since 2h", .run = ctl_run_once, .starts_task = true},
	{"vault", "export", "ACCOUNT FILE|- [--all] " FILTERS,
		{"GET /v1/users/{account}/vault", "GET /v1/users/{account}/vault/{message}"},
		"Writes deleted mail to a new mbox file or to standard output.",
		"alice@example.org deleted.mbox", .run = export_mail},
	{"vault", "purge", "ACCOUNT MESSAGE...", {"DELETE /v1/users/{account}/vault/{message}"},
		"Removes messages from the vault. They cannot be restored afterwards.",
		"alice@example.org 0190c3a2-7b1e-7c3d-9f4a-5e6b7c8d9e0f", .run = purge_named, .done = "Purged the messages."},
	{"vault", "purge", "ACCOUNT --all " FILTERS,
		{"GET /v1/users/{account}/vault", "DELETE /v1/users/{account}/vault/{message}", "POST /v1/users/{account}/purge-vault"},
		"Does the same for all that match. Without --limit, a task purges more than 100.",
		"alice@example.org --all --until 30d", .run = purge_all},
	{0},
};
/* clang-format on */
