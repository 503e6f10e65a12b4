/* holdfastctl import: the commands for Maildir and mbox. */

#include <stdlib.h>

#include "jobs/migrate/files/dovecot_uidlist.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/transfer/import.h"

static int read_source_options(struct ctl *ctl, struct file_source *source)
{
	const char *format = ctl_has(ctl, "--mboxo") ? "mboxo" : ctl_option(ctl, "--format");
	struct slice uidl;
	source->into = ctl_option(ctl, "--into");
	source->uidl_format = ctl_option(ctl, "--uidl-format");
	if (format && !mbox_format_parse(format, &source->format))
		return ctl_refuse(ctl, "--format must be auto, mboxrd, mboxo, mboxcl or mboxcl2");
	if (source->uidl_format &&
		!uidl_expand(&ctl->op.arena, slice_from_cstr(source->uidl_format), 1, 1, SLICE("f"),
			&uidl))
		return ctl_refuse(ctl, "this --uidl-format is not supported");
	if (!source->uidl_format && ctl_has(ctl, "--keep-uids"))
		source->uidl_format = UIDL_FORMAT_DEFAULT;
	return EXIT_SUCCESS;
}

static int import_mail(struct ctl *ctl)
{
	const struct import_target target = {
		ctl->socket_path, ctl->arguments[1], ctl_option(ctl, "--manifest")};
	struct file_source source = {
		.path = ctl->arguments[0], .is_mbox = strcmp(ctl->command->verb, "mbox") == 0};
	struct import_counts counts;
	int code = read_source_options(ctl, &source);
	if (code)
		return code;
	struct error *err = import_files(&ctl->op, &target, &source, &counts);
	const bool shows_changes = counts.updated || counts.moved || ctl_has(ctl, "--sync");
	json_auto_t *report = json_pack("{s:I, s:I, s:o*, s:o*, s:I}", "added",
		(json_int_t)counts.added, "there_already", (json_int_t)counts.there, "updated",
		shows_changes ? json_integer((json_int_t)counts.updated) : NULL, "moved",
		shows_changes ? json_integer((json_int_t)counts.moved) : NULL, "failed",
		(json_int_t)counts.failed);
	ctl_print(ctl, report);
	if (err)
		return ctl_complain(&ctl->op, err);
	return counts.failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

static int verify(struct ctl *ctl)
{
	const struct import_target target = {
		ctl->socket_path, ctl->arguments[1], ctl->arguments[0]};
	struct file_source source = {.is_mbox = ctl_has(ctl, "--mbox")};
	struct import_verdict verdict;
	source.path = ctl_option(ctl, source.is_mbox ? "--mbox" : "--maildir");
	int code = read_source_options(ctl, &source);
	if (code)
		return code;
	if (!source.path && (source.into || ctl_has(ctl, "--format") || ctl_has(ctl, "--mboxo")))
		return ctl_refuse(ctl, "--into and --format require --maildir or --mbox");
	struct error *err =
		import_verify(&ctl->op, &target, source.path ? &source : NULL, &verdict);
	if (err)
		return ctl_complain(&ctl->op, err);
	json_auto_t *report = json_pack("{s:I, s:I}", "messages", (json_int_t)verdict.messages,
		"differences", (json_int_t)verdict.differences);
	ctl_print(ctl, report);
	return verdict.differences ? EXIT_FAILURE : EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_import_commands[] = {
	{"import", "maildir", "FOLDER ADDRESS --manifest FILE [--into PATH] [--sync] [--keep-uids] [--uidl-format FORMAT]",
		{"POST /v1/users/{address}/messages", "POST /v1/users/{address}/imports/changes", "POST /v1/users/{address}/imports/uids", "POST /v1/users/{address}/imports/uidls", "POST /v1/users/{address}/imports/messages"},
		"Imports a Maildir tree (Maildir++ or nested directories) with flags, keywords and dates. Messages listed in the manifest are skipped, so the command can be repeated. A repetition applies flag changes and moves, with or without --sync. --keep-uids takes UIDs and POP3 UIDLs from dovecot-uidlist; --uidl-format does the same with Dovecot's pop3_uidl_format.",
		"/home/alice/Maildir alice@example.org --manifest alice.manifest",
		.allows_empty = true, .run = import_mail, .done = "Imported $1."},
	{"import", "mbox", "FILE|FOLDER ADDRESS --manifest FILE [--into PATH] [--sync] [--format NAME|--mboxo]",
		{"POST /v1/users/{address}/messages", "POST /v1/users/{address}/imports/changes", "POST /v1/users/{address}/imports/messages"},
		"Imports an mbox file into INBOX or PATH, or a directory of mbox files as a folder tree, with flags, keywords and Gmail labels. The format is auto, mboxrd, mboxo, mboxcl or mboxcl2; --mboxo means --format mboxo. A repetition applies flag changes and moves, with or without --sync.",
		"old.mbox alice@example.org --manifest alice.manifest",
		.allows_empty = true, .run = import_mail, .done = "Imported $1."},
	{"import", "verify", "MANIFEST ADDRESS [--maildir FOLDER|--mbox FILE] [--into PATH] [--format NAME|--mboxo]",
		{"GET /v1/users/{address}/messages/{uid}"},
		"Compares the account with the manifest and with the source, and names every message or folder that is missing or differs. Exits with 1 if there is any. The options name a source that has moved, or that the manifest does not record.",
		"alice.manifest alice@example.org",
		.allows_empty = true, .run = verify, .done = "The account matches the manifest."},
	{"import", "forget", "ADDRESS", {"DELETE /v1/users/{address}/imports"},
		"Clears the record of copied mail, so that the next import copies it again. The mail is kept.",
		"alice@example.org", .done = "Cleared the record of mail copied for $1."},
	{0},
};
/* clang-format on */
