#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "programs/holdfastctl/ctl_password.h"
#include "programs/holdfastctl/transfer/import_manifest.h"
#include "programs/holdfastctl/ctl_run.h"
#include "programs/holdfastctl/transfer/import_report.h"
#include "base/text_file.h"
#include "format/text/encoding.h"
#include "format/user_sheet.h"

/* Enough for the CA certificates of one server, but not for a system's bundle. */
#define CERTIFICATES_MAX KIB(16)
#define TOKEN_MAX KIB(16)

static bool set_certificates(json_t *body, const char *path)
{
	AUTO_OP(op, "certificates");
	struct slice pem;
	struct error *err = text_file_read(&op, path, CERTIFICATES_MAX, &pem);
	json_t *text = pem.len ? json_stringn(pem.ptr, pem.len) : NULL;
	if (err)
		fprintf(stderr, "holdfastctl: %s\n", err->message);
	else if (!text)
		fprintf(stderr, "holdfastctl: %s is empty or not in PEM format\n", path);
	return text && json_object_set_new(body, "certificates", text) == 0;
}

static bool set_password(json_t *body)
{
	char password[CTL_PASSWORD_SIZE];
	if (!ctl_read_password(password, false))
		return false;
	json_object_set_new(body, "password", json_string(password));
	explicit_bzero(password, sizeof(password));
	return true;
}

/* Reads an access token from standard input into the body. ctl_read_password() cannot be used,
 * because a token may exceed its limit. */
static bool set_token(json_t *body)
{
	AUTO_OP(op, "token");
	struct slice line = SLICE_NONE;
	struct error *err = text_stream_read_line(&op, stdin, "the token", TOKEN_MAX, &line);
	struct slice token = slice_trim(slice_range(line, 0, slice_find_char(line, '\n')));
	json_t *text = !err && token.len ? json_stringn(token.ptr, token.len) : NULL;
	if (!text)
		fprintf(stderr, "holdfastctl: %s\n",
			err ? err->message : "expected an access token on standard input");
	text_wipe(line);
	return text && json_object_set_new(body, "access_token", text) == 0;
}

/* Reads a service account's key file from standard input into the body. */
static bool set_key(json_t *body)
{
	AUTO_OP(op, "key");
	struct slice key = SLICE_NONE;
	struct error *err =
		text_stream_read(&op, stdin, "the service account's key", TOKEN_MAX, &key);
	json_t *text = !err && key.len ? json_stringn(key.ptr, key.len) : NULL;
	if (!text)
		fprintf(stderr, "holdfastctl: %s\n",
			err ? err->message
			    : "expected the service account's JSON key on standard input");
	text_wipe(key);
	return text && json_object_set_new(body, "password", text) == 0;
}

static bool set_secret(struct ctl *ctl)
{
	return (ctl_has(ctl, "--google")  ? set_key
		: ctl_has(ctl, "--oauth") ? set_token
					  : set_password)(ctl->body);
}

static int add_connection(struct ctl *ctl)
{
	const char *authorities = ctl_option(ctl, "--ca");
	if ((authorities && !set_certificates(ctl->body, authorities)) || !set_secret(ctl))
		return EX_USAGE;
	if (ctl_has(ctl, "--starttls"))
		json_object_set_new(ctl->body, "security", json_string("starttls"));
	if (ctl_has(ctl, "--clear"))
		json_object_set_new(ctl->body, "security", json_string("clear"));
	if (ctl_has(ctl, "--no-pop3"))
		json_object_set_new(ctl->body, "pop3_port", json_integer(0));
	return EXIT_SUCCESS;
}

static int start_import(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	int code = ctl_call(ctl, 0, ctl->arguments[2], &reply);
	if (!code)
		ctl_print(ctl, reply.json);
	return code;
}

/* ---- A whole domain ---- */

static int add_users_and_connection(struct ctl *ctl)
{
	const char *path = ctl_option(ctl, "--users");
	struct buf file = buf_in(&ctl->op.arena);
	struct slice text;
	if (!path)
		return add_connection(ctl);
	struct error *err = text_file_read(&ctl->op, path, USER_SHEET_BYTES_MAX, &text);
	if (err)
		return ctl_complain(&ctl->op, err);
	base64_encode(&file, text);
	json_object_set_new(
		ctl->body, "users", json_string(arena_cstr(&ctl->op.arena, buf_as_slice(&file))));
	return add_connection(ctl);
}

static int import_domain(struct ctl *ctl)
{
	AUTO_REPLY(reply);
	const int code = ctl_call(ctl, 0, NULL, &reply);
	return code ? code : ctl_await_task(ctl, ctl_announce_task(ctl, reply.json));
}

/* ---- The manifest: in the form of holdfastctl/transfer/import_manifest.h ---- */

static bool print_line(const char *address, const json_t *item)
{
	json_t *line = json_pack("{s:s, s:O, s:O, s:O, s:O, s:O, s:O, s:O, s:O}", "address",
		address, "source", json_object_get(item, "source"), "folder",
		json_object_get(item, "mailbox"), "sha256", json_object_get(item, "sha256"), "size",
		json_object_get(item, "bytes"), "flags", json_object_get(item, "flags"),
		"received_us", json_object_get(item, "received_us"), "uidvalidity",
		json_object_get(item, "uidvalidity"), "uid", json_object_get(item, "uid"));
	return import_manifest_write_line(stdout, line);
}

static int print_manifest(struct ctl *ctl)
{
	for (struct arena_mark mark = arena_mark(&ctl->op.arena);;
		arena_release(&ctl->op.arena, mark)) {
		AUTO_REPLY(reply);
		int code = ctl_call(ctl, 0, NULL, &reply);
		json_t *list = json_object_get(reply.json, "messages");
		for (size_t i = 0; !code && i < json_array_size(list); i++)
			code = print_line(ctl->arguments[0], json_array_get(list, i)) ? 0
										      : EX_IOERR;
		if (code || !*json_member_text(reply.json, "next"))
			return code;
		json_object_set(ctl->query, "after", json_object_get(reply.json, "next"));
	}
}

/* clang-format off */
const struct ctl_command ctl_imap_commands[] = {
	{"import", "imap", "HOST{host} USER{user} ADDRESS [--port N{port}] [--starttls|--clear] [--ca FILE] [--act-as USER{act_as}] [--oauth] [--into PATH{into}] [--folder PATTERN{mailboxes}]... [--compare{compare}] [--sync{sync}] [--keep-uids{keep_uids} [--pop3-port N{pop3_port}|--no-pop3]] [--rate N{rate}]",
		{"POST /v1/users/{address}/imports"},
		"Starts a task that copies mail, ACLs and METADATA from another IMAP server. The password, or with --oauth an access token, is read from standard input. The default is TLS on port 993. A pattern that starts with ! excludes mailboxes; --compare only reports differences; --keep-uids keeps UIDVALIDITY, UIDs and POP3 UIDLs. A repetition applies flag changes and moves, with or without --sync.",
		"imap.example.net alice alice@example.org",
		.allows_empty = true, .prepare = add_connection, .run = start_import, .done = "Submitted the task. Follow it with `holdfastctl task await`."},
	{"import", "domain", "DOMAIN HOST{host} [--master USER{master}|--microsoft TENANT{tenant}|--google{google}] [--client-id ID{client_id}] [--token-url URL{token_url}] [--users FILE] [--skip ADDRESS{skip}]... [--port N{port}] [--starttls|--clear] [--ca FILE] [--into PATH{into}] [--folder PATTERN{mailboxes}]... [--compare{compare}] [--at-once N{at_once}] [--rate N{rate}]",
		{"POST /v1/domains/{domain}/imports", "GET /v1/tasks/{task}"},
		"Imports all users of a domain from another IMAP service in one task, and waits for it. Standard input is the master user's password, Microsoft's client secret, or Google's service account key. --users names a CSV file of old names and new addresses, and --skip a user who has no mail there. Repeated, it applies what has changed at the source.",
		"example.org imap.gmail.com --google",
		.prepare = add_users_and_connection, .run = import_domain},
	{"import", "report", "DOMAIN", {"GET /v1/domains/{domain}/imports", "GET /v1/users/{address}/imports/findings"},
		"Prints each user's counts from the last `import domain`, and each message that did not come. Exits with 1 unless everything has come.",
		"example.org", .run = import_report_print},
	{"import", "manifest", "ADDRESS", {"GET /v1/users/{address}/imports"},
		"Prints the manifest of mail copied from and to other IMAP servers.",
		"alice@example.org", .run = print_manifest},
	{"export", "imap", "ADDRESS HOST{host} USER{user} [--port N{port}] [--starttls|--clear] [--ca FILE] [--act-as USER{act_as}] [--oauth] [--into PATH{into}] [--folder PATTERN{mailboxes}]... [--compare{compare}] [--rate N{rate}]",
		{"POST /v1/users/{address}/exports"},
		"Starts a task that copies a user's mail to another IMAP server. The options are those of `import imap`, except --sync.",
		"alice@example.org imap.example.net alice",
		.allows_empty = true, .prepare = add_connection, .run = ctl_run_once, .done = "Submitted the task. Follow it with `holdfastctl task await`."},
	{0},
};
/* clang-format on */
