/* Commands that import users and aliases from files, and export users. A passwd-file is parsed here
 * and sent to the server in batches, while CSV and Postfix files are passed on for the server to
 * parse. A bad line of a passwd-file is reported with its number, and the import goes on. Existing
 * users are not changed, so an interrupted import can be run again. */

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>

#include "base/ascii.h"
#include "users/auth/foreign_hash.h"
#include "users/auth/passwd_line.h"
#include "users/directory/ldap/ldap_users.h"
#include "programs/holdfastctl/ctl_progress.h"
#include "programs/holdfastctl/ctl_run.h"
#include "base/hash_map.h"
#include "base/text_file.h"
#include "format/user_sheet.h"
#include "programs/holdfastctl/users/ctl_user_sheet.h"

/* Users per request. The server adds them concurrently. */
#define BATCH_MAX 1000
/* Users with a plaintext password per request. A hash takes tens of milliseconds, and a request
 * should take only seconds. */
#define PASSWORDS_MAX 100
/* The API's limits, in characters. */
#define ADDRESS_MAX 320
#define HASH_MAX 1000
#define USERS_FILE_MAX MIB(1024)

struct user_import {
	const char *socket_path;
	const char *domain;      /* for names without a domain; NULL: they are errors */
	bool makes_domains;      /* create missing domains */
	uint64_t line;           /* the current line's number */
	struct hash_map domains; /* name -> &is_there or &is_missing */
	json_t *batch;
	uint64_t lines[BATCH_MAX]; /* the line of each user in the batch */
	struct hash_map in_batch;
	size_t passwords; /* plaintext passwords in the batch */
	uint64_t added, there, failed;
	struct ctl_progress progress;
};

static char is_there, is_missing;

static void report_failure(struct user_import *import, uint64_t line, const char *what)
{
	import->failed++;
	ctl_progress_end(&import->progress);
	fprintf(stderr, "holdfastctl: line %llu: %s\n", (unsigned long long)line, what);
}

static void warn(struct user_import *import, struct slice address, const char *what)
{
	ctl_progress_end(&import->progress);
	fprintf(stderr, "holdfastctl: warning: line %llu: " SLICE_FMT " %s\n",
		(unsigned long long)import->line, SLICE_ARG(address), what);
}

/* ---- Domains ---- */

/* *ret_fault is the server's error message, or NULL. */
static struct error *make_domain(struct op *op, const struct user_import *import,
	struct slice domain, const char **ret_fault)
{
	struct ctl_reply reply = {0};
	json_t *body = json_pack("{s:s%}", "name", domain.ptr, domain.len);
	struct error *err =
		ctl_request(op, import->socket_path, "POST", "v1/domains", body, &reply);
	json_decref(body);
	TRY(err);
	*ret_fault = ctl_fault(&reply) ? arena_printf(&op->arena, "%s", ctl_fault(&reply)) : NULL;
	json_decref(reply.json);
	return NULL;
}

static struct error *look_for_domain(
	struct op *op, struct user_import *import, struct slice domain, bool *ret_is_there)
{
	struct ctl_reply reply = {0};
	const char *fault = "it does not exist; use --domains to create it";
	TRY(ctl_request(op, import->socket_path, "GET",
		arena_printf(&op->arena, "v1/domains/%s",
			ctl_encode(&op->arena, arena_cstr(&op->arena, domain))),
		NULL, &reply));
	*ret_is_there = !ctl_fault(&reply);
	json_decref(reply.json);
	if (*ret_is_there)
		return NULL;
	if (import->makes_domains)
		TRY(make_domain(op, import, domain, &fault));
	*ret_is_there = !fault;
	if (fault)
		report_failure(import, import->line,
			arena_printf(&op->arena,
				"the domain " SLICE_FMT ": %s; its users are skipped",
				SLICE_ARG(domain), fault));
	return NULL;
}

/* Caches the result, so that each domain is looked up once and a missing one is reported once. */
static struct error *know_domain(
	struct op *op, struct user_import *import, struct slice domain, bool *ret_is_there)
{
	const char *known = hash_map_find(&import->domains, domain);
	*ret_is_there = known == &is_there;
	import->failed += known == &is_missing;
	if (known)
		return NULL;
	TRY(look_for_domain(op, import, domain, ret_is_there));
	hash_map_put(&import->domains, domain, *ret_is_there ? &is_there : &is_missing);
	return NULL;
}

/* ---- Users ---- */

static void report_failed_users(struct op *op, struct user_import *import, const json_t *failed)
{
	for (size_t i = 0; i < json_array_size(failed); i++) {
		const json_t *item = json_array_get(failed, i);
		json_int_t index = json_integer_value(json_object_get(item, "index"));
		if (index >= 0 && index < BATCH_MAX)
			report_failure(import, import->lines[index],
				arena_printf(&op->arena, "%s: %s",
					json_member_text(
						json_array_get(import->batch, (size_t)index),
						"address"),
					json_member_text(item, "error")));
	}
}

static struct error *send_batch(struct op *op, struct user_import *import)
{
	struct ctl_reply reply = {0};
	struct arena_mark mark = arena_mark(&op->arena);
	if (!json_array_size(import->batch))
		return NULL;
	json_t *body = json_pack("{s:O}", "users", import->batch);
	struct error *err =
		ctl_request(op, import->socket_path, "POST", "v1/user-records", body, &reply);
	json_decref(body);
	if (!err && ctl_fault(&reply))
		err = op_fail(op, ERR_UNAVAILABLE, "%s", ctl_fault(&reply));
	if (err) {
		json_decref(reply.json);
		return op_wrap(op, err, "the import stopped before line %llu; run it again",
			(unsigned long long)import->line);
	}
	import->added += (uint64_t)json_integer_value(json_object_get(reply.json, "added"));
	import->there += (uint64_t)json_integer_value(json_object_get(reply.json, "there_already"));
	report_failed_users(op, import, json_object_get(reply.json, "failed"));
	json_decref(reply.json);
	json_array_clear(import->batch);
	import->passwords = 0;
	hash_map_done(&import->in_batch);
	hash_map_init(&import->in_batch);
	arena_release(&op->arena, mark);
	ctl_progress_report(
		&import->progress, import->added + import->there + import->failed, "users");
	return NULL;
}

static struct error *add_to_batch(struct op *op, struct user_import *import, struct slice address,
	const struct passwd_line *line)
{
	struct slice hash;
	bool is_password = false;
	struct error *err = slice_equal(line->hash, LDAP_PASSWORD_MARK)
				    ? NULL
				    : foreign_hash_parse(op, line->hash, &hash, &is_password);
	if (line->dropped.len)
		warn(import, address,
			arena_printf(&op->arena, "is imported without " SLICE_FMT,
				SLICE_ARG(line->dropped)));
	/* A user with an unusable hash is still added, without a password, so that the user's mail
	 * arrives. */
	if (err)
		warn(import, address,
			arena_printf(&op->arena, "cannot log in until you set a password: %s",
				line->hash.len ? err->message : "the hash is missing"));
	json_t *user = json_pack("{s:s%, s:{s:I, s:I}, s:b}", "address", address.ptr, address.len,
		"quota", "bytes", (json_int_t)line->quota.bytes, "count",
		(json_int_t)line->quota.count, "enabled", !line->is_disabled);
	if (!user) {
		report_failure(import, import->line, "it is not UTF-8");
		return NULL;
	}
	if (!err)
		json_object_set_new(
			user, "password_hash", json_stringn(line->hash.ptr, line->hash.len));
	err = NULL;
	/* The server adds a batch concurrently, so a repeated address must go into the next
	 * batch. */
	if (json_array_size(import->batch) == BATCH_MAX || import->passwords == PASSWORDS_MAX ||
		hash_map_find(&import->in_batch, address))
		err = send_batch(op, import);
	if (err) {
		json_decref(user);
		return err;
	}
	import->passwords += is_password;
	import->lines[json_array_size(import->batch)] = import->line;
	json_array_append_new(import->batch, user);
	hash_map_put(&import->in_batch, address, import);
	return NULL;
}

static bool is_utf8(struct slice text)
{
	json_t *json = json_stringn(text.ptr, text.len);
	bool is_valid = json && !memchr(text.ptr, '\0', text.len);
	json_decref(json);
	return is_valid;
}

static struct error *import_line(struct op *op, struct user_import *import, struct slice text)
{
	struct passwd_line line;
	bool has_user, has_domain;
	struct error *err = passwd_line_parse(op, text, &has_user, &line);
	if (err)
		report_failure(import, import->line, err->message);
	if (err || !has_user)
		return NULL;
	if (!is_utf8(line.user) || !is_utf8(line.hash)) {
		report_failure(import, import->line, "it is not UTF-8; save the file as UTF-8");
		return NULL;
	}
	struct slice address = ascii_lower_copy(&op->arena, line.user);
	bool is_whole = slice_find_char(address, '@') < address.len;
	if (!is_whole && !import->domain) {
		report_failure(import, import->line, "the user has no domain; use --domain");
		return NULL;
	}
	/* A locked entry that has never had a password is skipped. In /etc/shadow, such entries are
	 * the system's own accounts. */
	if (!is_whole && line.is_disabled && line.hash.len <= 1) {
		report_failure(
			import, import->line, "the account is locked and has never had a password");
		return NULL;
	}
	if (!is_whole)
		address = slice_printf(
			&op->arena, SLICE_FMT "@%s", SLICE_ARG(address), import->domain);
	if (address.len > ADDRESS_MAX || line.hash.len > HASH_MAX) {
		report_failure(import, import->line, "the user or the hash is too long");
		return NULL;
	}
	TRY(know_domain(
		op, import, slice_from(address, slice_find_char(address, '@') + 1), &has_domain));
	return has_domain ? add_to_batch(op, import, address, &line) : NULL;
}

static struct error *import_lines(struct op *op, struct user_import *import, struct slice text)
{
	struct slice line;
	while (text.len && slice_split(&text, '\n', &line)) {
		struct arena_mark mark = arena_mark(&op->arena);
		import->line++;
		TRY(import_line(op, import, line));
		arena_release(&op->arena, mark);
	}
	return send_batch(op, import);
}

static struct error *read_file(struct op *op, const char *path, struct slice *ret_text)
{
	bool is_input = strcmp(path, "-") == 0;
	FILE *file = is_input ? stdin : fopen(path, "re");
	if (!file)
		return op_fail(op, errno == ENOENT ? ERR_NOT_FOUND : ERR_UNAVAILABLE,
			"cannot read %s: %s", path, strerror(errno));
	struct error *err = text_stream_read(
		op, file, is_input ? "standard input" : path, USERS_FILE_MAX, ret_text);
	if (!is_input)
		fclose(file);
	return err ? op_fail(op, ERR_UNAVAILABLE, "%s", err->message) : NULL;
}

static struct error *import_text(struct op *op, struct user_import *import, struct slice text)
{
	if (!slice_trim(text).len)
		fputs("holdfastctl: warning: the list of users is empty\n", stderr);
	import->batch = json_array();
	hash_map_init(&import->domains);
	hash_map_init(&import->in_batch);
	struct error *err = import_lines(op, import, text);
	text_wipe(text);
	hash_map_done(&import->in_batch);
	hash_map_done(&import->domains);
	json_decref(import->batch);
	ctl_progress_end(&import->progress);
	return err;
}

/* ---- Export ---- */

static struct error *print_page(struct op *op, json_t *page, void *context)
{
	struct buf text = buf_in(&op->arena);
	const json_t *users = json_object_get(page, "users");
	for (size_t i = 0; i < json_array_size(users); i++) {
		const json_t *user = json_array_get(users, i);
		const json_t *quota = json_object_get(user, "quota");
		const struct passwd_line line = {.user = json_member_slice(user, "address"),
			.hash = json_member_slice(user, "password_hash"),
			.quota = {(uint64_t)json_integer_value(json_object_get(quota, "bytes")),
				(uint64_t)json_integer_value(json_object_get(quota, "count"))},
			.is_disabled = json_is_false(json_object_get(user, "enabled"))};
		passwd_line_write(&text, &line);
	}
	if (text.len && (fwrite(text.ptr, 1, text.len, stdout) != text.len || fflush(stdout) != 0))
		return op_fail(op, ERR_UNAVAILABLE, "cannot write: %s", strerror(errno));
	return NULL;
}

/* ---- Commands ---- */

/* Returns true if the file is to be read as CSV. A file named *.csv counts even if its content is
 * not recognised, so that it gets the CSV reader's errors, unless its first line has the colons of
 * a passwd-file. */
static bool is_sheet(struct op *op, const char *path, struct slice text)
{
	struct slice extension = slice_from_cstr(strrchr(path, '.'));
	if (user_sheet_is_recognised(op, text) || slice_starts_with(text, SLICE("PK\3\4")))
		return true;
	return slice_equal_nocase(extension, SLICE(".csv")) &&
	       slice_find_char(text, ':') > slice_find_char(text, '\n');
}

static int import_users(struct ctl *ctl)
{
	struct user_import import = {.socket_path = ctl->socket_path,
		.domain = ctl_option(ctl, "--domain"),
		.makes_domains = ctl_has(ctl, "--domains")};
	struct slice text = SLICE_NONE;
	struct error *err = read_file(&ctl->op, ctl->arguments[0], &text);
	if (!err && (ctl_has(ctl, "--dry-run") || ctl_has(ctl, "--invite") ||
			    is_sheet(&ctl->op, ctl->arguments[0], text)))
		return ctl_import_sheet(ctl, text, "csv");
	if (!err)
		err = import_text(&ctl->op, &import, text);
	/* The counts are printed after an error too, because those users have been added. */
	json_auto_t *counts = json_pack("{s:I, s:I, s:I}", "added", (json_int_t)import.added,
		"there_already", (json_int_t)import.there, "failed", (json_int_t)import.failed);
	ctl_print(ctl, counts);
	if (err)
		return ctl_complain(&ctl->op, err);
	return import.failed ? EXIT_FAILURE : EXIT_SUCCESS;
}

static int import_aliases(struct ctl *ctl)
{
	struct slice text = SLICE_NONE;
	struct error *err = read_file(&ctl->op, ctl->arguments[0], &text);
	return err ? ctl_complain(&ctl->op, err) : ctl_import_sheet(ctl, text, "postfix");
}

static int sync_aliases(struct ctl *ctl)
{
	struct slice text = SLICE_NONE;
	struct error *err = read_file(&ctl->op, ctl->arguments[1], &text);
	return err ? ctl_complain(&ctl->op, err) : ctl_sync_aliases(ctl, text);
}

static int export_users(struct ctl *ctl)
{
	return ctl_visit_pages(ctl, print_page, NULL);
}

/* clang-format off */
const struct ctl_command ctl_user_file_commands[] = {
	{"user", "import", "FILE|- [--domain DOMAIN{?domain}] [--domains] [--dry-run] [--invite]", {"POST /v1/user-sheet", "POST /v1/user-records"},
		"Creates users and aliases from CSV with a header row, or users from a Dovecot passwd-file or docker-mailserver's account file, keeping password hashes and quotas. Existing users are not changed. --domain applies to names without a domain; --domains creates missing domains. --dry-run previews a CSV file. --invite invites its users who have no password, by mail if the column \"Invite to\" has an address.",
		"/etc/dovecot/users --domains", .run = import_users, .allows_empty = true},
	{"alias", "import", "FILE|- [--domain DOMAIN{?domain}] [--domains] [--dry-run]", {"POST /v1/user-sheet"},
		"Creates aliases, forwards, catch-alls and domain aliases from Postfix's virtual or aliases file. Import the users first. --domain applies to names without a domain; --domains creates missing domains.",
		"/etc/postfix/virtual --domains", .run = import_aliases, .allows_empty = true},
	{"alias", "sync", "DOMAIN FILE|- [--dry-run{dry_run}] [--force{force}]", {"POST /v1/domains/{domain}/alias-sync"},
		"Makes a domain's aliases equal to those in a generated file, which has the format of Postfix's virtual or aliases. A file that is empty, has a bad line or lacks its final newline changes nothing. Removing more than five aliases and more than a tenth needs --force, as does any removal if every line has an unknown target.",
		"example.org /etc/postfix/virtual --dry-run", .run = sync_aliases},
	{"user", "export", "[DOMAIN{domain}]", {"GET /v1/user-records"},
		"Prints users in passwd-file format, including password hashes.",
		"example.org", .run = export_users},
	{0},
};
/* clang-format on */
