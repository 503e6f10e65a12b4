/* Exports a user's mail through the admin API: it pages through each folder's listing, and fetches
 * the messages in batches. A Maildir file is named after the message's date, UIDVALIDITY and UID,
 * so a repeated export recognises it and does not fetch it again. An mbox is always a new file, and
 * is removed if the export stops early. A message that the server refuses is reported and skipped,
 * but a lost connection ends the export. */

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "programs/holdfastctl/ctl_progress.h"
#include "programs/holdfastctl/transfer/import.h"
#include "programs/holdfastctl/ctl_run.h"
#include "jobs/migrate/files/contents.h"
#include "jobs/migrate/files/files.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/files/maildir_write.h"
#include "jobs/migrate/files/mbox_file.h"
#include "jobs/migrate/files/mbox_flags.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/digest.h"

struct export_call {
	struct op *op;
	const char *socket_path;
	const char *address;
	const char *target;
	const char *mailbox; /* NULL: all */
	const char *folder;  /* the mailbox that is being written */
	FILE *mbox;          /* NULL: the target is a Maildir */
	struct maildir_writer maildir;
	bool writes_flags;         /* an mbox gets header fields with the flags */
	struct buf keywords;       /* the mailbox's keywords, for X-IMAPbase; on the heap */
	const char *manifest_path; /* NULL: no manifest is written */
	FILE *manifest;            /* in the form of holdfastctl/transfer/import_manifest.h */
	bool must_stop;            /* the server or the manifest failed, not just one folder */
	uint64_t written, skipped, failed;
	struct ctl_progress progress;
};

struct exported {
	uint32_t uidvalidity, uid;
	uint64_t received_us, size;
	struct slice flags;
	struct slice content; /* its ptr is NULL until it is fetched */
};

typedef struct error *(*page_visitor)(
	struct op *op, struct export_call *call, struct exported *messages, size_t count);

static void report_failure(struct export_call *call, const char *what, const char *why)
{
	call->failed++;
	import_print(&call->progress, what, why);
}

/* ERR_UNAVAILABLE: the server is unreachable or has rejected the request. */
static struct error *ask(
	struct op *op, struct export_call *call, const char *path, struct ctl_reply *ret_reply)
{
	*ret_reply = (struct ctl_reply){0};
	struct error *err = ctl_request(op, call->socket_path, "GET",
		arena_printf(
			&op->arena, "v1/users/%s/%s", ctl_encode(&op->arena, call->address), path),
		NULL, ret_reply);
	call->must_stop = err != NULL;
	if (err || !ctl_fault(ret_reply))
		return err;
	err = op_fail(op, ERR_UNAVAILABLE, "%s", ctl_fault(ret_reply));
	json_decref(ret_reply->json);
	return err;
}

/* ---- Writing ---- */

static const char *name_of(struct arena *arena, const struct exported *message)
{
	return arena_printf(arena, "%llu.V%uU%u.holdfast",
		(unsigned long long)(message->received_us / US_PER_S), message->uidvalidity,
		message->uid);
}

static struct error *write_to_maildir(
	struct op *op, struct export_call *call, const struct exported *message)
{
	struct slice dropped;
	TRY(maildir_writer_add(op, &call->maildir, name_of(&op->arena, message), message->content,
		message->flags, message->received_us, &dropped));
	if (dropped.len)
		report_failure(call, call->maildir.directory,
			arena_printf(&op->arena,
				"no Maildir keyword letter is free, so UID %u is exported "
				"without " SLICE_FMT,
				message->uid, SLICE_ARG(dropped)));
	return NULL;
}

static struct error *note_keywords(
	struct op *op, struct export_call *call, struct exported *messages, size_t count)
{
	struct slice name;
	for (size_t i = 0; i < count; i++)
		while (flag_list_next(&messages[i].flags, &name))
			if (keyword_is_valid(name))
				flag_list_add(&call->keywords, name);
	return NULL;
}

/* Dovecot and UW IMAP accept only the keywords that the first message lists in X-IMAPbase. */
static struct error *write_to_mbox(
	struct op *op, struct export_call *call, const struct exported *message)
{
	struct slice content = message->content;
	struct buf base = buf_in(&op->arena);
	if (!call->written && call->keywords.len)
		buf_printf(&base, "%u 0000000000 " SLICE_FMT, message->uidvalidity,
			SLICE_ARG(buf_as_slice(&call->keywords)));
	if (call->writes_flags)
		content = mbox_with_flags(&op->arena, content, message->flags, buf_as_slice(&base));
	mbox_file_write(call->mbox, content, (int64_t)(message->received_us / US_PER_S));
	return ferror(call->mbox) ? file_error(op, "write", call->target) : NULL;
}

/* ---- The manifest ---- */

static struct error *note_exported(
	struct op *op, struct export_call *call, const struct exported *message)
{
	uint8_t digest[SHA256_SIZE];
	char hex[SHA256_HEX_SIZE + 1];
	if (!call->manifest)
		return NULL;
	sha256_of(message->content, digest);
	sha256_hex(digest, hex);
	json_t *line = json_pack("{s:s, s:s, s:s, s:s, s:I, s:o, s:I, s:I, s:I}", "address",
		call->address, "source", name_of(&op->arena, message), "folder", call->folder,
		"sha256", hex, "size", (json_int_t)message->content.len, "flags",
		flags_to_json(message->flags), "received_us", (json_int_t)message->received_us,
		"uidvalidity", (json_int_t)message->uidvalidity, "uid", (json_int_t)message->uid);
	call->must_stop = !import_manifest_write_line(call->manifest, line);
	return call->must_stop ? file_error(op, "write", call->manifest_path) : NULL;
}

static struct error *open_manifest(struct op *op, struct export_call *call)
{
	if (!call->manifest_path)
		return NULL;
	call->manifest = fopen(call->manifest_path, "ae");
	return call->manifest ? NULL : file_error(op, "write", call->manifest_path);
}

static struct error *close_manifest(struct op *op, struct export_call *call)
{
	if (!call->manifest)
		return NULL;
	struct error *err = fsync(fileno(call->manifest)) == 0
				    ? NULL
				    : file_error(op, "write", call->manifest_path);
	fclose(call->manifest);
	return err;
}

/* ---- Reading ---- */

/* Reports a message that the server refuses, and leaves it without content. */
static struct error *fetch_one(struct op *op, struct export_call *call, struct exported *message)
{
	struct ctl_reply reply;
	struct error *err = ask(op, call,
		arena_printf(&op->arena, "messages/%u/content?mailbox=%s", message->uid,
			ctl_encode(&op->arena, call->folder)),
		&reply);
	if (call->must_stop)
		return err;
	if (err) {
		report_failure(call,
			arena_printf(&op->arena, "UID %u in %s", message->uid, call->folder),
			err->message);
		return NULL;
	}
	message->content = reply.text.ptr ? reply.text : SLICE("");
	json_decref(reply.json);
	return NULL;
}

/* The server may leave messages out, or refuse the request. fetch_one() then finds the reason. */
static struct error *fetch_several(
	struct op *op, struct export_call *call, struct exported *messages, size_t count)
{
	struct ctl_reply reply;
	struct error *err = ask(op, call,
		arena_printf(&op->arena, "contents/%u/%u?mailbox=%s", messages->uid,
			messages[count - 1].uid, ctl_encode(&op->arena, call->folder)),
		&reply);
	if (err)
		return call->must_stop ? err : NULL;
	json_decref(reply.json);

	struct slice rest = reply.text;
	for (size_t i = 0; i < count; i++) {
		const struct slice line = slice_printf(&op->arena, "%u %llu\n", messages[i].uid,
			(unsigned long long)messages[i].size);
		if (!slice_starts_with(rest, line) || rest.len - line.len < messages[i].size)
			continue;
		messages[i].content = slice_range(rest, line.len, line.len + messages[i].size);
		rest = slice_from(rest, line.len + messages[i].size);
	}
	return NULL;
}

static struct error *export_message(
	struct op *op, struct export_call *call, struct exported message)
{
	if (!message.content.ptr)
		TRY(fetch_one(op, call, &message));
	if (!message.content.ptr)
		return NULL;
	TRY((call->mbox ? write_to_mbox : write_to_maildir)(op, call, &message));
	call->written++;
	ctl_progress_report(&call->progress, call->written, "messages");
	return note_exported(op, call, &message);
}

static struct error *export_batch(
	struct op *op, struct export_call *call, struct exported *messages, size_t count)
{
	if (count > 1)
		TRY(fetch_several(op, call, messages, count));
	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i++)
		TRY(op_release(op, mark, export_message(op, call, messages[i])));
	return NULL;
}

static bool is_exported(
	struct op *op, const struct export_call *call, const struct exported *message)
{
	return !call->mbox && maildir_writer_has(&call->maildir, name_of(&op->arena, message));
}

/* Exports the messages in batches. A batch ends at any message that is already exported, because a
 * batch is fetched as one range of UIDs. */
static struct error *export_page(
	struct op *op, struct export_call *call, struct exported *messages, size_t count)
{
	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t at = 0, end; at < count; at = end) {
		end = at + 1;
		if (is_exported(op, call, &messages[at])) {
			call->skipped++;
			continue;
		}
		for (uint64_t bytes = messages[at].size; end < MIN_OF(count, at + CONTENTS_MAX);
			end++) {
			bytes += messages[end].size;
			if (bytes > CONTENTS_BYTES_MAX || is_exported(op, call, &messages[end]))
				break;
		}
		TRY(op_release(op, mark, export_batch(op, call, messages + at, end - at)));
	}
	return NULL;
}

static struct exported listed_message(struct arena *arena, const json_t *item)
{
	return (struct exported){
		.uidvalidity = (uint32_t)json_integer_value(json_object_get(item, "uidvalidity")),
		.uid = (uint32_t)json_integer_value(json_object_get(item, "uid")),
		.received_us = (uint64_t)json_integer_value(json_object_get(item, "received_us")),
		.size = (uint64_t)json_integer_value(json_object_get(item, "bytes")),
		.flags = flags_from_json(arena, json_object_get(item, "flags"))};
}

static struct error *each_page(struct op *op, struct export_call *call, page_visitor visit)
{
	char after[32] = "";
	do {
		struct arena_mark mark = arena_mark(&op->arena);
		struct ctl_reply reply;
		TRY(ask(op, call,
			arena_printf(&op->arena, "messages?mailbox=%s%s%s",
				ctl_encode(&op->arena, call->folder), *after ? "&after=" : "",
				after),
			&reply));
		json_t *list = json_object_get(reply.json, "messages");
		const size_t count = json_array_size(list);
		struct exported *messages = ARENA_ARRAY(&op->arena, struct exported, count + 1);
		for (size_t i = 0; i < count; i++)
			messages[i] = listed_message(&op->arena, json_array_get(list, i));
		const char *next = json_string_value(json_object_get(reply.json, "next"));
		snprintf(after, sizeof(after), "%s", next ? next : "");
		json_decref(reply.json);
		TRY(op_release(op, mark, visit(op, call, messages, count)));
	} while (*after);
	return NULL;
}

/* The mailbox that --mailbox names becomes the Maildir itself. */
static struct error *export_to_maildir(struct op *op, struct export_call *call, const char *path)
{
	call->folder = path;
	struct error *err =
		maildir_writer_open(op, &call->maildir, call->target, call->mailbox ? NULL : path);
	if (!err)
		err = each_page(op, call, export_page);
	if (!err)
		err = maildir_writer_sync(op, &call->maildir);
	maildir_writer_done(&call->maildir);
	if (!err || call->must_stop || call->mailbox)
		return err;
	report_failure(call, path, err->message);
	return NULL;
}

static struct error *run_maildir(struct op *op, struct export_call *call)
{
	struct ctl_reply reply;
	struct error *err = NULL;
	if (call->mailbox)
		return export_to_maildir(op, call, call->mailbox);
	if (mkdir(call->target, 0700) != 0 && errno != EEXIST)
		return file_error(op, "create", call->target);
	TRY(ask(op, call, "folders", &reply));
	json_t *list = json_object_get(reply.json, "folders");
	for (size_t i = 0; !err && i < json_array_size(list); i++)
		err = export_to_maildir(op, call,
			json_string_value(json_object_get(json_array_get(list, i), "path")));
	json_decref(reply.json);
	return err;
}

/* Never overwrites an existing file, and removes an incomplete one. */
static struct error *run_mbox(struct op *op, struct export_call *call)
{
	int file = open(call->target, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	call->mbox = file < 0 ? NULL : fdopen(file, "w");
	if (!call->mbox)
		return file_error(op, "create", call->target);
	call->folder = call->mailbox;
	struct error *err = call->writes_flags ? each_page(op, call, note_keywords) : NULL;
	if (!err)
		err = each_page(op, call, export_page);
	if (!err && (fflush(call->mbox) != 0 || fsync(file) != 0))
		err = file_error(op, "write", call->target);
	if (fclose(call->mbox) != 0 && !err)
		err = file_error(op, "write", call->target);
	if (err)
		unlink(call->target);
	return err;
}

static int end(struct export_call *call, bool wants_json, const struct error *err)
{
	ctl_progress_end(&call->progress);
	json_t *json = json_pack("{s:I, s:I, s:I}", "written", (json_int_t)call->written,
		"there_already", (json_int_t)call->skipped, "failed", (json_int_t)call->failed);
	if (wants_json)
		ctl_print_json(json);
	else
		ctl_print_fields(json);
	json_decref(json);
	if (!err)
		return call->failed ? EXIT_FAILURE : EXIT_SUCCESS;
	fprintf(stderr, "holdfastctl: %s\n", error_chain(&call->op->arena, err));
	return EXIT_FAILURE;
}

static int export_mail(struct ctl *ctl)
{
	struct op *op = &ctl->op;
	struct export_call call = {.op = op,
		.socket_path = ctl->socket_path,
		.address = ctl->arguments[0],
		.target = ctl->arguments[1],
		.mailbox = ctl_option(ctl, "--folder"),
		.manifest_path = ctl_option(ctl, "--manifest"),
		.writes_flags = ctl_has(ctl, "--flags")};
	bool is_mbox = strcmp(ctl->command->verb, "mbox") == 0;
	struct error *err = open_manifest(op, &call);
	if (!err)
		err = is_mbox ? run_mbox(op, &call) : run_maildir(op, &call);
	struct error *unsynced = close_manifest(op, &call);
	buf_done(&call.keywords);
	return end(&call, ctl->wants_json, err ? err : unsynced);
}

/* clang-format off */
const struct ctl_command ctl_export_commands[] = {
	{"export", "maildir", "ADDRESS FOLDER [--folder PATH] [--flags] [--manifest FILE]",
		{"GET /v1/users/{address}/messages", "GET /v1/users/{address}/messages/{uid}/content", "GET /v1/users/{address}/contents/{uid}/{last_uid}"},
		"Writes a user's mail as a Maildir++ tree, with its flags even without --flags. Files from an earlier export are kept.",
		"alice@example.org /srv/export/alice", .run = export_mail, .done = "Exported the mail to $2."},
	{"export", "mbox", "ADDRESS FILE --folder PATH [--flags] [--manifest FILE]",
		{"GET /v1/users/{address}/messages", "GET /v1/users/{address}/messages/{uid}/content", "GET /v1/users/{address}/contents/{uid}/{last_uid}"},
		"Writes one mailbox to a new mbox file (mboxrd). --flags adds Status, X-Status and X-Keywords fields to the messages.",
		"alice@example.org inbox.mbox --folder INBOX", .run = export_mail, .done = "Exported the mail to $2."},
	{0},
};
/* clang-format on */
