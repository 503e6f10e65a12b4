/* holdfastctl sieve: manages a user's scripts, and imports those of Dovecot. */

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/file_list.h"
#include "base/text_file.h"
#include "programs/holdfastctl/ctl_run.h"

#define SUFFIX SLICE(".sieve")

static const struct ctl_column columns[] = {{"NAME", "name", CTL_TEXT},
	{"ACTIVE", "active", CTL_TEXT}, {"SIZE", "size", CTL_SIZE}, {0}};

static void print_source(json_t *script)
{
	fputs(json_member_text(script, "source"), stdout);
}

static int put(struct ctl *ctl, const char *script, const char *path, bool activates)
{
	struct slice source;
	struct error *err =
		strcmp(path, "-") == 0
			? text_stream_read(&ctl->op, stdin, "standard input", MIB(1), &source)
			: text_file_read(&ctl->op, path, MIB(1), &source);
	if (err) {
		fprintf(stderr, "holdfastctl: %s\n", err->message);
		return EX_NOINPUT;
	}
	json_decref(ctl->body);
	ctl->body =
		json_pack("{s:s%, s:b}", "source", source.ptr, source.len, "activate", activates);
	if (!ctl->body) {
		fprintf(stderr, "holdfastctl: %s is not UTF-8\n", path);
		return EX_DATAERR;
	}
	AUTO_REPLY(reply);
	int code = ctl_call(ctl, 0, script, &reply);
	if (!code && reply.json)
		ctl_print(ctl, reply.json);
	return code;
}

static int put_script(struct ctl *ctl)
{
	return put(ctl, ctl->arguments[1], ctl->arguments[2], ctl_has(ctl, "--activate"));
}

static int import_file(struct ctl *ctl, const char *file, const char *path, bool activates)
{
	struct slice stem = slice_from_cstr(file);
	stem.len -= slice_ends_with(stem, SUFFIX) ? SUFFIX.len : 0;
	const char *name = arena_cstr(&ctl->op.arena, stem);
	int code = put(ctl, name, path, activates);
	if (code != EXIT_SUCCESS)
		fprintf(stderr, "holdfastctl: %s was not imported\n", path);
	else if (!ctl->wants_json)
		printf("%s%s\n", name, activates ? " (active)" : "");
	return code;
}

/* Dovecot marks the active script by the link .dovecot.sieve, in or beside the directory. Only the
 * target's file name counts, because the home directory may have been copied. */
static const char *find_active(struct arena *arena, const char *directory, const char **ret_file)
{
	static const char *const places[] = {".dovecot.sieve", "../.dovecot.sieve"};
	char target[PATH_MAX];
	struct stat status;
	*ret_file = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
		const char *path = arena_printf(arena, "%s/%s", directory, places[i]);
		if (lstat(path, &status) != 0)
			continue;
		ssize_t length = readlink(path, target, sizeof(target) - 1);
		if (length < 0) {
			*ret_file = path;
			return NULL;
		}
		target[length] = '\0';
		const char *slash = strrchr(target, '/');
		return arena_printf(arena, "%s", slash ? slash + 1 : target);
	}
	return NULL;
}

static int import(struct ctl *ctl)
{
	const char *given = ctl->arguments[1];
	struct arena *arena = &ctl->op.arena;
	const char *inner = arena_printf(arena, "%s/sieve", given), *single;
	const char *directory = access(inner, X_OK) == 0 ? inner : given;
	const char *active = find_active(arena, directory, &single);
	const char **paths;
	size_t count;
	int code = EXIT_SUCCESS;
	struct error *err = file_list(&ctl->op, directory, SUFFIX.ptr, &paths, &count);
	if (err) {
		fprintf(stderr, "holdfastctl: %s\n", err->message);
		return EX_NOINPUT;
	}
	for (size_t i = 0; i < count; i++) {
		const char *slash = strrchr(paths[i], '/'), *file = slash ? slash + 1 : paths[i];
		bool is_active = active && strcmp(file, active) == 0;
		int one = import_file(ctl, file, paths[i], is_active);
		code = code ? code : one;
		active = is_active ? NULL : active;
	}
	int last = single ? import_file(ctl, "dovecot.orig.sieve", single, true) : EXIT_SUCCESS;
	if (active)
		fprintf(stderr, "holdfastctl: the active script %s is not in %s\n", active,
			directory);
	else if (!count && !single)
		fprintf(stderr, "holdfastctl: %s has no *.sieve files\n", directory);
	else
		return code ? code : last;
	return EX_NOINPUT;
}

/* clang-format off */
const struct ctl_command ctl_sieve_commands[] = {
	{"sieve", "list", "ADDRESS", {"GET /v1/users/{address}/sieve"},
		"Lists a user's scripts.",
		"alice@example.org", .run = ctl_run_once, .list = "scripts", .columns = columns},
	{"sieve", "get", "ADDRESS SCRIPT", {"GET /v1/users/{address}/sieve/{script}"},
		"Prints a script.",
		"alice@example.org main", .run = ctl_run_once, .print = print_source},
	{"sieve", "put", "ADDRESS SCRIPT FILE [--activate]", {"PUT /v1/users/{address}/sieve/{script}"},
		"Checks and stores a script. FILE may be - for standard input.",
		"alice@example.org main main.sieve --activate", .run = put_script, .done = "Stored the script $2."},
	{"sieve", "activate", "ADDRESS SCRIPT{active}", {"PUT /v1/users/{address}/sieve"},
		"Makes a script the one that filters incoming mail.",
		"alice@example.org main", .run = ctl_run_once, .done = "Activated the script $2."},
	{"sieve", "deactivate", "ADDRESS", {"PUT /v1/users/{address}/sieve"},
		"Leaves the user without an active script.",
		"alice@example.org",
		.defaults = CTL_JSON({"active": ""}), .run = ctl_run_once, .done = "$1 now has no active script."},
	{"sieve", "remove", "ADDRESS SCRIPT", {"DELETE /v1/users/{address}/sieve/{script}"},
		"Deletes a script that is not active.",
		"alice@example.org old", .run = ctl_run_once, .done = "Deleted the script $2."},
	{"sieve", "clear", "ADDRESS", {"DELETE /v1/users/{address}/sieve"},
		"Deletes all scripts and the out-of-office reply, even if they are damaged.",
		"alice@example.org", .run = ctl_run_once, .done = "Deleted the scripts and the out-of-office reply of $1."},
	{"sieve", "import", "ADDRESS DIRECTORY", {"PUT /v1/users/{address}/sieve/{script}"},
		"Imports the scripts in a Dovecot home or sieve directory, and activates the one that .dovecot.sieve names.",
		"alice@example.org /srv/vmail/alice", .run = import},
	{"sieve", "quota", "ADDRESS", {"GET /v1/users/{address}/sieve-quota"},
		"Shows the total size that a user's scripts may have.",
		"alice@example.org"},
	{"sieve", "quota", "ADDRESS BYTES{bytes}", {"PUT /v1/users/{address}/sieve-quota"},
		"Sets that size.",
		"alice@example.org 2M", .done = "Set the Sieve quota of $1."},
	{"sieve", "quota", "ADDRESS --reset", {"DELETE /v1/users/{address}/sieve-quota"},
		"Returns it to the default.",
		"alice@example.org --reset", .done = "Reset the Sieve quota of $1."},
	{"sieve", "default-quota", "", {"GET /v1/sieve-quota"},
		"Shows the Sieve quota of users who have none of their own.",
		""},
	{"sieve", "default-quota", "BYTES{bytes}", {"PUT /v1/sieve-quota"},
		"Sets that quota for all nodes, in place of sieve.quota.",
		"2M", .done = "Set the default Sieve quota."},
	{"sieve", "default-quota", "--reset", {"DELETE /v1/sieve-quota"},
		"Returns it to sieve.quota.",
		"--reset", .done = "Reset the default Sieve quota."},
	{"sieve", "apply", "ADDRESS SCRIPT FOLDER{folder} [--discard{discard}]",
		{"POST /v1/users/{address}/sieve/{script}/apply"},
		"Starts a task that moves, copies and flags the mail in a folder as the script says. Only with --discard does it expunge discarded mail.",
		"alice@example.org main INBOX",
		.defaults = CTL_JSON({"discard": false}), .needs_whole_options = true, .run = ctl_run_once, .done = "Submitted the task. Follow it with `holdfastctl task await`."},
	{"vacation", "show", "ADDRESS", {"GET /v1/users/{address}/vacation"},
		"Shows the out-of-office reply.",
		"alice@example.org", .run = ctl_run_once},
	{"vacation", "set", "ADDRESS [--subject TEXT{subject}] [--text TEXT{text}] [--html TEXT{html}] [--from START{from_us}] [--until END{to_us}]",
		{"PUT /v1/users/{address}/vacation"},
		"Replaces and enables the out-of-office reply. START and END are local dates, such as 2027-08-01 or \"2027-08-01 18:00\", or durations from now. The last day is included.",
		"alice@example.org --text 'Back on Monday.' --until 2027-08-01",
		.defaults = CTL_JSON({"enabled": true}), .allows_empty = true, .run = ctl_run_once, .done = "Set the out-of-office reply of $1."},
	{"vacation", "remove", "ADDRESS", {"DELETE /v1/users/{address}/vacation"},
		"Deletes the out-of-office reply.",
		"alice@example.org", .run = ctl_run_once, .done = "Deleted the out-of-office reply of $1."},
	{0},
};
/* clang-format on */
