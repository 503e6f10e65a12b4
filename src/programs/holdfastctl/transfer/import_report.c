#include "programs/holdfastctl/transfer/import_report.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/clock.h"
#include "base/escape.h"
#include "base/json_text.h"

struct reporting {
	struct ctl *ctl;
	json_t *users; /* collects the users for --json; NULL: each is printed at once */
	json_t *findings;
	size_t user_count;
	bool is_incomplete;
};

static void append_time(struct buf *line, json_int_t us)
{
	const time_t seconds = (time_t)(us / (json_int_t)US_PER_S);
	struct tm parts;
	char text[32];
	if (gmtime_r(&seconds, &parts) && strftime(text, sizeof(text), "%F %T UTC", &parts))
		buf_append(line, slice_from_cstr(text));
}

/* Prints the line with its control characters escaped, because folder names and reasons are
 * untrusted text. */
static void print_line(struct arena *arena, const struct buf *line)
{
	struct buf escaped = buf_in(arena);
	escape_text(&escaped, buf_as_slice(line), "");
	printf(SLICE_FMT "\n", SLICE_ARG(escaped));
}

static void print_finding(struct arena *arena, const json_t *finding)
{
	struct buf line = buf_in(arena);
	const char *folder = json_member_text(finding, "folder");
	buf_printf(&line, "  %-9s %s", json_member_text(finding, "result"), folder);
	if (ctl_number_of(finding, "uid"))
		buf_printf(&line, " UID %lld", ctl_number_of(finding, "uid"));
	if (ctl_number_of(finding, "received_us")) {
		buf_append(&line, SLICE(" of "));
		append_time(&line, ctl_number_of(finding, "received_us"));
	}
	buf_printf(&line, "%s%s", *folder ? ": " : "", json_member_text(finding, "reason"));
	print_line(arena, &line);
}

static void print_user(struct arena *arena, const json_t *user)
{
	struct buf line = buf_in(arena);
	const char *name;
	json_t *count;
	buf_printf(&line, "%s", json_member_text(user, "address"));
	if (*json_member_text(user, "old_name"))
		buf_printf(&line, " (from %s)", json_member_text(user, "old_name"));
	buf_printf(&line, ": %s", json_member_text(user, "state"));
	json_object_foreach(json_object_get(user, "counts"), name, count)
	{
		if (json_integer_value(count))
			buf_printf(&line, ", %s %lld", name, json_integer_value(count));
	}
	if (ctl_number_of(user, "retry_us")) {
		buf_append(&line, SLICE("; waits until "));
		append_time(&line, ctl_number_of(user, "retry_us"));
		buf_printf(&line, ": %s", json_member_text(user, "error"));
	}
	print_line(arena, &line);
}

static struct error *take_findings(struct op *op, json_t *page, void *context)
{
	struct reporting *reporting = context;
	json_t *findings = json_object_get(page, "findings");
	if (reporting->users)
		json_array_extend(reporting->findings, findings);
	for (size_t i = 0; !reporting->users && i < json_array_size(findings); i++)
		print_finding(&op->arena, json_array_get(findings, i));
	return NULL;
}

static struct error *take_users(struct op *op, json_t *page, void *context)
{
	struct reporting *reporting = context;
	json_t *users = json_object_get(page, "users");
	for (size_t i = 0; i < json_array_size(users); i++) {
		json_t *user = json_array_get(users, i);
		const json_t *counts = json_object_get(user, "counts");
		const bool has_findings = ctl_number_of(user, "findings") != 0;
		const char *state = json_member_text(user, "state");
		reporting->user_count++;
		reporting->is_incomplete |=
			(strcmp(state, "done") != 0 && strcmp(state, "skipped") != 0) ||
			ctl_number_of(counts, "failed") || ctl_number_of(counts, "differences");
		if (reporting->users) {
			json_object_set_new(user, "findings", reporting->findings = json_array());
			json_array_append(reporting->users, user);
		} else {
			print_user(&op->arena, user);
		}
		if (has_findings)
			TRY(ctl_each_page(op, reporting->ctl->socket_path, "GET",
				arena_printf(&op->arena, "v1/users/%s/imports/findings?",
					ctl_encode(&op->arena, json_member_text(user, "address"))),
				NULL, take_findings, reporting));
	}
	return NULL;
}

int import_report_print(struct ctl *ctl)
{
	json_auto_t *report = json_pack("{s:[]}", "users");
	struct reporting reporting = {
		ctl, ctl->wants_json ? json_object_get(report, "users") : NULL};
	const int code = ctl_visit_pages(ctl, take_users, &reporting);
	if (code)
		return code;
	if (ctl->wants_json)
		ctl_print_json(report);
	else if (!reporting.user_count)
		puts("No user of the domain has been part of `holdfastctl import domain`.");
	return reporting.is_incomplete || !reporting.user_count ? EXIT_FAILURE : EXIT_SUCCESS;
}
