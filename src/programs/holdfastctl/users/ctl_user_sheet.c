/* Sends a file of users and aliases, and prints what became of each row. */

#include "programs/holdfastctl/users/ctl_user_sheet.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json_text.h"
#include "format/text/encoding.h"

static const struct ctl_column row_columns[] = {{"LINE", "line", CTL_NUMBER},
	{"ADDRESS", "address", CTL_TEXT}, {"NAME", "name", CTL_TEXT},
	{"RESULT", "result", CTL_TEXT}, {"DETAIL", "detail", CTL_TEXT}, {0}};

static void print_report(json_t *report, bool is_dry_run, bool lists_rows)
{
	json_t *warnings = json_object_get(report, "warnings"),
	       *rows = json_object_get(report, "rows");
	if (lists_rows)
		ctl_print_table(rows, row_columns);
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		if (json_object_get(row, "url"))
			printf("%s %s\n", json_member_text(row, "address"),
				json_member_text(row, "url"));
	}
	printf("%s%lld added, %lld there already, %lld skipped, %lld failed.\n",
		is_dry_run ? "Nothing was changed. The rows would be: " : "Rows: ",
		ctl_number_of(report, "added"), ctl_number_of(report, "there_already"),
		ctl_number_of(report, "skipped"), ctl_number_of(report, "failed"));
	fflush(stdout);
	for (size_t i = 0; i < json_array_size(warnings); i++)
		fprintf(stderr, "holdfastctl: warning: %s\n",
			json_string_value(json_array_get(warnings, i)));
	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		if (strcmp(json_member_text(row, "result"), "failed") == 0)
			fprintf(stderr, "holdfastctl: line %lld: %s%s%s\n",
				ctl_number_of(row, "line"),
				lists_rows ? "" : json_member_text(row, "address"),
				lists_rows ? "" : ": ", json_member_text(row, "detail"));
	}
}

static json_t *base64_json(struct ctl *ctl, struct slice text)
{
	struct buf file = buf_in(&ctl->op.arena);
	base64_encode(&file, text);
	return json_string(arena_cstr(&ctl->op.arena, buf_as_slice(&file)));
}

int ctl_import_sheet(struct ctl *ctl, struct slice text, const char *format)
{
	bool is_dry_run = ctl_has(ctl, "--dry-run");
	bool is_csv = strcmp(format, "csv") == 0;
	json_decref(ctl->body);
	ctl->body = json_pack("{s:o, s:b, s:b}", "file", base64_json(ctl, text), "dry_run",
		is_dry_run, "create_domains", ctl_has(ctl, "--domains"));
	/* "format" is not sent for CSV, the default, because an older server does not know that
	 * field. */
	if (!is_csv)
		json_object_set_new(ctl->body, "format", json_string(format));
	if (ctl_has(ctl, "--invite"))
		json_object_set_new(ctl->body, "invite", json_true());
	json_auto_t *report = json_pack("{s:[], s:[]}", "rows", "warnings");
	int code = ctl_add_up(ctl, NULL, report);
	/* The report is printed after an error too, because the rows before the error have been
	 * imported. */
	if (!json_array_size(json_object_get(report, "rows")))
		return code;
	if (ctl->wants_json)
		ctl_print(ctl, report);
	else
		print_report(report, is_dry_run, is_dry_run || is_csv);
	return code || !ctl_number_of(report, "failed") ? code : EXIT_FAILURE;
}

int ctl_sync_aliases(struct ctl *ctl, struct slice text)
{
	static const struct ctl_column columns[] = {{"ACTION", "action", CTL_TEXT},
		{"ALIAS", "address", CTL_TEXT}, {"TARGETS", "targets", CTL_TEXT}, {0}};
	AUTO_REPLY(reply);
	if (!ctl->body)
		ctl->body = json_object();
	json_object_set_new(ctl->body, "file", base64_json(ctl, text));
	const int code = ctl_call(ctl, 0, NULL, &reply);
	if (code)
		return code;
	if (ctl->wants_json) {
		ctl_print(ctl, reply.json);
		return EXIT_SUCCESS;
	}

	const json_t *skipped = json_object_get(reply.json, "skipped");
	for (size_t i = 0; i < json_array_size(skipped); i++) {
		json_t *one = json_array_get(skipped, i);
		fprintf(stderr, "Line %lld is skipped, and %s stays as it is: %s.\n",
			ctl_number_of(one, "line"), json_member_text(one, "address"),
			json_member_text(one, "reason"));
	}

	json_t *changes = json_object_get(reply.json, "changes");
	const bool is_dry_run = ctl_has(ctl, "--dry-run");
	if (json_array_size(changes))
		ctl_print_table(changes, columns);
	printf("%s%zu changed, %lld unchanged, %zu kept whatever the file says.\n",
		is_dry_run ? "Nothing was changed. The aliases would be: " : "Aliases: ",
		json_array_size(changes), ctl_number_of(reply.json, "unchanged"),
		json_array_size(json_object_get(reply.json, "kept")));
	if (is_dry_run && json_is_true(json_object_get(reply.json, "needs_force")))
		puts("These removals need --force.");
	return EXIT_SUCCESS;
}
