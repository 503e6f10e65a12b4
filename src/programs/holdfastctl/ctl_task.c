/* Waits for a task, shows its progress, and prints its result. */

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/escape.h"
#include "programs/holdfastctl/ctl_progress.h"
#include "programs/holdfastctl/ctl_run.h"

#define POLL_NS (150 * NS_PER_MS)

static bool is_in_state(const json_t *task, const char *state)
{
	return strcmp(json_member_text(task, "state"), state) == 0;
}

/* Returns a text such as " (accounts: 3, messages: 120)", without the counts that are 0. */
static const char *counts_text(struct arena *arena, const json_t *task)
{
	struct buf text = buf_in(arena);
	const char *name;
	json_t *count;
	json_object_foreach(json_object_get(task, "counts"), name, count)
	{
		if (json_integer_value(count))
			buf_printf(&text, "%s%s: %lld", text.len ? ", " : " (", name,
				json_integer_value(count));
	}
	return text.len ? arena_printf(arena, SLICE_FMT ")", SLICE_ARG(text)) : "";
}

/* Prints the text with its control characters escaped, because errors and findings can quote users'
 * text. */
static void print_escaped(struct arena *arena, FILE *out, const char *prefix, const char *text)
{
	struct buf escaped = buf_in(arena);
	escape_text(&escaped, slice_from_cstr(text), "");
	if (escaped.len)
		fprintf(out, "%s" SLICE_FMT "\n", prefix, SLICE_ARG(escaped));
}

struct error *ctl_follow_task(struct ctl *ctl, const char *path, struct ctl_reply *ret_reply)
{
	struct arena *arena = &ctl->op.arena;
	struct arena_mark mark = arena_mark(arena);
	struct ctl_progress line = {0};
	json_auto_t *previous = NULL;
	for (;; clock_sleep_ns(POLL_NS)) {
		*ret_reply = (struct ctl_reply){0};
		struct error *err =
			ctl_request(&ctl->op, ctl->socket_path, "GET", path, NULL, ret_reply);
		json_t *task = ret_reply->json;
		if (err || !(is_in_state(task, "queued") || is_in_state(task, "running"))) {
			ctl_progress_end(&line);
			return err;
		}
		const char *error = json_member_text(task, "error");
		if (isatty(STDERR_FILENO) &&
			strcmp(error, json_member_text(previous, "error")) != 0) {
			ctl_progress_end(&line);
			print_escaped(arena, stderr, "Current error: ", error);
		}
		ctl_progress_show(
			&line, arena_printf(arena, "%s%s", json_member_text(task, "state"),
				       counts_text(arena, task)));
		json_decref(previous);
		previous = task;
		arena_release(arena, mark);
	}
}

/* Returns true if the task is done and its counters show no problem. The state "done" alone means
 * only that the task has tried everything. */
static bool has_succeeded(const json_t *task)
{
	static const char *const problems[] = {"failed", "differences", "content_lost", "rows_lost",
		"suspect", "counts_wrong", "lost", "busy", "set_aside", "refused"};
	const json_t *counts = json_object_get(task, "counts");
	for (size_t i = 0; i < ARRAY_SIZE(problems); i++)
		if (ctl_number_of(counts, problems[i]))
			return false;
	/* "unreadable" is a failure only in a task without the counter "rows_lost". `check` and
	 * `repair` count lost mail separately, so their "unreadable" may be mere attachments that
	 * Tika can never read. */
	const bool counts_losses = json_object_get(counts, "rows_lost");
	const json_int_t unreadable = ctl_number_of(counts, "unreadable");
	/* The tasks `reindex-failed` and `reindex` count a message as "unreadable" even if they
	 * then index it, and as "fixed" too. */
	const char *kind = json_member_text(task, "kind");
	const bool has_fixed_all =
		(strcmp(kind, "reindex-failed") == 0 || strcmp(kind, "reindex") == 0) &&
		ctl_number_of(counts, "fixed") >= unreadable;
	return is_in_state(task, "done") && (counts_losses || !unreadable || has_fixed_all);
}

static void print_summary(struct arena *arena, const json_t *task)
{
	const json_t *findings = json_object_get(task, "findings");
	const char *outcome = has_succeeded(task) ? "finished" : "finished with problems";
	if (!is_in_state(task, "done"))
		outcome = is_in_state(task, "cancelled") ? "was cancelled" : "failed";
	printf("The %s task %s%s.\n", json_member_text(task, "kind"), outcome,
		counts_text(arena, task));
	for (size_t i = 0; i < json_array_size(findings); i++)
		print_escaped(arena, stdout, "- ", json_string_value(json_array_get(findings, i)));
	if (ctl_number_of(task, "findings_left_out"))
		printf("- and %lld more\n", ctl_number_of(task, "findings_left_out"));
	print_escaped(arena, stdout, "Last error: ", json_member_text(task, "error"));
}

int ctl_await_task(struct ctl *ctl, const char *id)
{
	struct arena *arena = &ctl->op.arena;
	AUTO_REPLY(reply);
	struct error *err = ctl_follow_task(
		ctl, arena_printf(arena, "v1/tasks/%s", ctl_encode(arena, id)), &reply);
	if (err)
		return ctl_complain(&ctl->op, err);
	if (ctl_fault(&reply) && !ctl->wants_json)
		fprintf(stderr, "holdfastctl: %s\n", ctl_fault(&reply));
	else if (ctl_is_interactive(ctl))
		print_summary(arena, reply.json);
	else
		ctl_print(ctl, reply.json);
	return has_succeeded(reply.json) ? EXIT_SUCCESS : EXIT_FAILURE;
}

const char *ctl_announce_task(const struct ctl *ctl, const json_t *task)
{
	const char *id = json_member_text(task, "id");
	if (!ctl->wants_json)
		fprintf(stderr,
			"Waiting for task %s. It continues if you interrupt this command.\n", id);
	return id;
}
