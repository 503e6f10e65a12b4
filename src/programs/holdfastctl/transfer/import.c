/* Sends the messages of a Maildir or mbox tree to the server, each once. */

#include "programs/holdfastctl/transfer/import.h"

#include <stdlib.h>

#include "node/ahead.h"
#include "base/buf.h"
#include "base/digest.h"
#include "format/text/charset.h"
#include "format/text/encoding.h"
#include "programs/holdfastctl/ctl_client.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/files/mbox_flags.h"
#include "wire/remote/parse.h"

#define TEXT_SHOWN 2000
#define UIDLS_AT_ONCE 500
#define FIRST_BATCH_BYTES KIB(256)

struct import {
	const struct import_target *target;
	struct import_manifest manifest;
	struct manifest_origin *origin;
	struct hash_map folders;  /* folders that are known to exist */
	struct hash_map vanished; /* by identity: entries that are no longer at the source */
	struct import_counts *counts;
	uint64_t messages;
	struct ctl_progress progress;
	uint32_t kept_uidvalidity; /* of the current folder; 0: it does not keep its UIDs */
	json_t *uidls;             /* of INBOX, still to be sent */

	/* For a server with a bucket, messages wait so that it can upload them side by side. */
	uint64_t batch_bytes; /* 0: none waits */
	struct arena arena;   /* holds those that wait */
	struct file_message waiting[AHEAD_BATCH];
	size_t waiting_count, waiting_bytes;
};

static void print_text(const char *text)
{
	bool is_utf8 = utf8_is_valid(slice_from_cstr(text));
	for (size_t i = 0; text[i] && i < TEXT_SHOWN; i++) {
		uint8_t byte = (uint8_t)text[i];
		fputc(byte < ' ' || byte == 0x7f || (byte > 0x7f && !is_utf8) ? '?' : byte, stderr);
	}
}

void import_print(struct ctl_progress *progress, const char *what, const char *text)
{
	ctl_progress_end(progress);
	fputs("holdfastctl: ", stderr);
	print_text(what);
	fputs(": ", stderr);
	print_text(text);
	fputc('\n', stderr);
}

static void report_notice(void *context, const char *what, const char *text)
{
	struct import *import = context;
	import_print(&import->progress, what, text);
}

static void report_failure(void *context, const char *what, const char *why)
{
	struct import *import = context;
	import->counts->failed++;
	import_print(&import->progress, what, why);
}

static const char *hex_digest(struct arena *arena, struct slice content,
	void (*hash)(struct slice content, uint8_t ret_digest[static SHA256_SIZE]))
{
	uint8_t digest[SHA256_SIZE];
	char *hex = arena_alloc(arena, SHA256_HEX_SIZE + 1);
	hash(content, digest);
	sha256_hex(digest, hex);
	return hex;
}

struct manifest_key import_key(struct arena *arena, const struct file_message *message)
{
	return (struct manifest_key){
		message->folder, message->name, hex_digest(arena, message->content, sha256_of)};
}

struct manifest_entry *import_entry(
	struct op *op, const struct import_manifest *manifest, struct manifest_key key)
{
	struct manifest_entry *entry = import_manifest_find(op, manifest, key);
	return entry && !entry->is_replaced ? entry : NULL;
}

/* ---- Requests ---- */

struct response {
	long status;
	const char *fault; /* why the server rejected the request, or NULL */
	uint32_t uidvalidity, uid;
	bool is_repeated;
	uint64_t wanted_bytes;
};

/* Releases the body. A failure that says nothing about the message is an error. */
static struct error *post(struct op *op, const struct import *import, const char *resource,
	json_t *body, struct response *ret_response)
{
	struct ctl_reply reply = {0};
	if (!body) {
		*ret_response = (struct response){.fault = "its name is not valid UTF-8"};
		return NULL;
	}
	struct error *err = ctl_request(op, import->target->socket_path, "POST",
		arena_printf(&op->arena, "v1/users/%s/%s",
			ctl_encode(&op->arena, import->target->address), resource),
		body, &reply);
	json_decref(body);
	TRY(err);
	*ret_response = (struct response){.status = reply.status,
		.fault = ctl_fault(&reply) ? arena_printf(&op->arena, "%s", ctl_fault(&reply))
					   : NULL,
		.uidvalidity =
			(uint32_t)json_integer_value(json_object_get(reply.json, "uidvalidity")),
		.uid = (uint32_t)json_integer_value(json_object_get(reply.json, "uid")),
		.is_repeated = json_is_true(json_object_get(reply.json, "repeated")),
		.wanted_bytes =
			(uint64_t)json_integer_value(json_object_get(reply.json, "wanted_bytes"))};
	json_decref(reply.json);
	if (reply.status == 503 || reply.status == 500 || reply.status == 401 ||
		reply.status == 403)
		return op_fail(op, ERR_UNAVAILABLE, "%s", ret_response->fault);
	return NULL;
}

/* *ret_fault is NULL if the folder exists now. */
static struct error *create_folder(
	struct op *op, struct import *import, const char *folder, const char **ret_fault)
{
	struct response response;
	*ret_fault = NULL;
	if (hash_map_find(&import->folders, slice_from_cstr(folder)))
		return NULL;
	TRY(post(op, import, "folders", json_pack("{s:s}", "path", folder), &response));
	if (response.fault && response.status != 409)
		*ret_fault = arena_printf(
			&op->arena, "cannot create the folder %s: %s", folder, response.fault);
	else
		hash_map_put(&import->folders, slice_from_cstr(folder), import);
	return NULL;
}

static struct error *import_empty_folder(struct op *op, void *context, const char *folder)
{
	const char *fault;
	TRY(create_folder(op, context, folder, &fault));
	if (fault)
		report_failure(context, folder, fault);
	return NULL;
}

/* ---- Keeping UIDs ---- */

static void report_not_kept(struct import *import, const char *folder)
{
	import->kept_uidvalidity = 0;
	report_failure(import, folder,
		"its UIDs are not kept, because the folder has, or has had, other mail; it has a "
		"new UIDVALIDITY");
}

static struct error *send_uidls(struct op *op, struct import *import)
{
	struct response response;
	json_t *uidls = import->uidls;
	if (!uidls)
		return NULL;
	import->uidls = NULL;
	TRY(post(op, import, "imports/uidls", json_pack("{s:o}", "uidls", uidls), &response));
	if (response.fault)
		report_failure(import, "POP3 UIDLs", response.fault);
	return NULL;
}

/* Also for a message that an interrupted run has imported. */
static struct error *note_uidl(
	struct op *op, struct import *import, const struct file_message *message)
{
	if (!message->uidl.len || strcmp(message->folder, "INBOX") != 0)
		return NULL;
	const struct manifest_entry *entry =
		import_entry(op, &import->manifest, import_key(&op->arena, message));
	if (!entry || !entry->uid)
		return NULL;
	if (!uidl_is_valid(message->uidl)) {
		report_failure(import, message->where, "its POP3 UIDL is invalid, and is not kept");
		return NULL;
	}
	if (!import->uidls)
		import->uidls = json_array();
	json_array_append_new(
		import->uidls, json_sprintf("%u " SLICE_FMT, entry->uid, SLICE_ARG(message->uidl)));
	return json_array_size(import->uidls) < UIDLS_AT_ONCE ? NULL : send_uidls(op, import);
}

static struct error *keep_uids(struct op *op, void *context, const char *folder,
	uint32_t uidvalidity, uint32_t uidnext, bool is_complete)
{
	struct import *import = context;
	struct response response;
	const char *fault;
	bool is_wanted = !is_complete || import->kept_uidvalidity;
	import->kept_uidvalidity = 0;
	TRY(send_uidls(op, import));
	TRY(create_folder(op, import, folder, &fault));
	/* Each message reports that fault. */
	if (fault || !is_wanted)
		return NULL;
	TRY(post(op, import, "imports/uids",
		json_pack("{s:s, s:I, s:I, s:b}", "mailbox", folder, "uidvalidity",
			(json_int_t)uidvalidity, "uidnext", (json_int_t)uidnext, "complete",
			is_complete),
		&response));
	if (response.fault)
		report_failure(import, folder, response.fault);
	else if (response.uidvalidity != uidvalidity)
		report_not_kept(import, folder);
	else if (!is_complete)
		import->kept_uidvalidity = uidvalidity;
	return NULL;
}

/* ---- Messages ---- */

/* The server stores a message once per idempotency key. A message that returns to a folder from
 * which it was moved needs a new key. */
static json_t *message_body(struct op *op, const struct import *import,
	const struct file_message *message, const struct manifest_entry *entry)
{
	const struct manifest_entry *earlier =
		import_manifest_find(op, &import->manifest, entry->key);
	struct buf content = buf_in(&op->arena);
	struct buf key = buf_in(&op->arena);
	buf_printf(&key, SLICE_FMT, SLICE_ARG(message->name));
	if (earlier)
		buf_printf(&key, "/%u", earlier->departures);
	buf_reserve(&content, message->content.len / 3 * 4 + 4);
	base64_encode(&content, message->content);
	json_t *body = json_pack("{s:s, s:s%, s:o, s:s%}", "mailbox", message->folder, "content",
		content.ptr, content.len, "flags", flags_to_json(entry->flags), "source", key.ptr,
		key.len);
	if (body && import->kept_uidvalidity && message->uid)
		json_object_set_new(body, "uid", json_integer(message->uid));
	if (body && message->received_us)
		json_object_set_new(
			body, "received_us", json_integer((json_int_t)message->received_us));
	return body;
}

static struct error *add(struct op *op, struct import *import, const struct file_message *message,
	struct manifest_entry *entry)
{
	static const struct slice system_flags =
		SLICE_INIT("\\Seen \\Answered \\Flagged \\Deleted \\Draft");
	struct slice keywords = flag_list_without(&op->arena, entry->flags, system_flags);
	struct response response;
	TRY(post(op, import, "messages", message_body(op, import, message, entry), &response));
	const char *fault = response.fault;
	/* Too many keywords must not cost the message. */
	if (fault && keywords.len) {
		entry->flags = flag_list_without(&op->arena, entry->flags, keywords);
		TRY(post(op, import, "messages", message_body(op, import, message, entry),
			&response));
		fault = response.fault
				? response.fault
				: arena_printf(&op->arena, "imported without keywords: %s", fault);
	}
	if (fault)
		report_failure(import, message->where, fault);
	if (response.fault)
		return NULL;
	if (import->kept_uidvalidity && !response.is_repeated &&
		response.uidvalidity != import->kept_uidvalidity)
		report_not_kept(import, message->folder);
	import->counts->there += response.is_repeated;
	import->counts->added += !response.is_repeated;
	entry->uidvalidity = response.uidvalidity;
	entry->uid = response.uid;
	return import_manifest_add(op, &import->manifest, entry, NULL);
}

/* Brings the stored message of `earlier` to the folder and flags of `entry`. */
static struct error *change(struct op *op, struct import *import,
	const struct file_message *message, struct manifest_entry *entry,
	const struct manifest_entry *earlier)
{
	struct response response = {.uidvalidity = earlier->uidvalidity, .uid = earlier->uid};
	bool moves = strcmp(earlier->key.folder, entry->key.folder) != 0;
	bool updates = !flag_list_equal(earlier->flags, entry->flags);
	if (moves || updates)
		TRY(post(op, import, "imports/changes",
			json_pack("{s:s, s:I, s:s, s:I, s:o, s:o, s:s}", "mailbox",
				earlier->key.folder, "uid", (json_int_t)earlier->uid, "sha256",
				earlier->sha256, "bytes", (json_int_t)earlier->size, "old_flags",
				flags_to_json(earlier->flags), "flags", flags_to_json(entry->flags),
				"destination", entry->key.folder),
			&response));
	if (response.fault) {
		report_failure(import, message->where, response.fault);
		return NULL;
	}
	if (response.uid && moves)
		import->counts->moved++;
	else if (response.uid && updates)
		import->counts->updated++;
	else
		import->counts->there++;
	entry->sha256 = earlier->sha256;
	entry->size = earlier->size;
	entry->received_us = earlier->received_us;
	entry->uidvalidity = response.uidvalidity;
	entry->uid = response.uid;
	return import_manifest_add(op, &import->manifest, entry, earlier);
}

/* ---- Finding moves ---- */

static struct error *mark_message(struct op *op, void *context, const struct file_message *message)
{
	struct import *import = context;
	struct manifest_entry *entry =
		import_entry(op, &import->manifest, import_key(&op->arena, message));
	ctl_progress_report(&import->progress, ++import->messages, "messages compared");
	if (entry)
		entry->is_at_source = true;
	if (entry && entry->origin)
		entry->origin->is_current = true;
	return NULL;
}

static struct error *ignore_folder(struct op *op, void *context, const char *folder)
{
	return NULL;
}

/* The second pass reports the same problems. */
static void ignore_report(void *context, const char *what, const char *text)
{
}

/* Only a complete pass over the source can distinguish a move from a copy. */
static struct error *find_vanished(
	struct op *op, struct import *import, const struct file_source *source)
{
	const struct file_visitor visitor = {
		mark_message, ignore_folder, ignore_report, ignore_report, import};
	import->origin->is_current = true;
	TRY(file_source_read(op, source, &visitor));
	ctl_progress_end(&import->progress);
	import->messages = 0;
	for (struct manifest_entry *entry = import->manifest.first; entry; entry = entry->next)
		if (!entry->is_replaced && !entry->is_at_source &&
			(!entry->origin || entry->origin->is_current))
			entry->twin = hash_map_put(
				&import->vanished, slice_from_cstr(entry->identity), entry);
	return NULL;
}

/* Prefers an entry in the same folder: a flag change in an mbox alters the message's bytes. */
static struct manifest_entry *take_vanished(
	struct import *import, const char *identity, const char *folder)
{
	struct manifest_entry *first = hash_map_find(&import->vanished, slice_from_cstr(identity));
	struct manifest_entry **chosen = &first;
	if (!first)
		return NULL;
	for (struct manifest_entry **link = &first; *link; link = &(*link)->twin)
		if (strcmp((*link)->key.folder, folder) == 0) {
			chosen = link;
			break;
		}
	struct manifest_entry *taken = *chosen;
	*chosen = taken->twin;
	hash_map_put(&import->vanished, slice_from_cstr(identity), first);
	return taken;
}

/* ---- Importing ---- */

/* A manifest without origins comes from a release that ignored Gmail labels. */
static bool was_imported_without_labels(struct op *op, const struct import *import,
	const struct file_message *message, struct manifest_key key)
{
	key.folder = message->file_folder;
	const struct manifest_entry *entry = import_entry(op, &import->manifest, key);
	return entry && !entry->origin;
}

static struct error *add_in_place_of(struct op *op, struct import *import,
	const struct file_message *message, struct manifest_entry *entry)
{
	const struct manifest_entry *moved =
		take_vanished(import, entry->identity, message->folder);
	if (moved)
		report_notice(import, message->where,
			arena_printf(&op->arena, "copied to keep its UID; it also stays in %s",
				moved->key.folder));
	return add(op, import, message, entry);
}

static struct error *import_content(
	struct op *op, struct import *import, const struct file_message *message)
{
	struct manifest_key key = import_key(&op->arena, message);
	const struct manifest_entry *earlier = import_entry(op, &import->manifest, key);
	const char *fault = utf8_is_valid(message->name) ? NULL : "its name is not valid UTF-8";
	ctl_progress_report(&import->progress, ++import->messages, "messages");
	if (earlier && flag_list_equal(earlier->flags, message->flags)) {
		import->counts->there++;
		return NULL;
	}
	if (!fault && !earlier)
		TRY(create_folder(op, import, message->folder, &fault));
	if (fault) {
		report_failure(import, message->where, fault);
		return NULL;
	}
	struct manifest_entry entry = {.key = key,
		.sha256 = key.sha256,
		.identity = hex_digest(&op->arena, message->content, mbox_identity),
		.flags = message->flags,
		.size = message->content.len,
		.received_us = message->received_us,
		.origin = import->origin};
	/* A move would give the message the next UID instead of its own. */
	if (!earlier && import->kept_uidvalidity && message->uid)
		return add_in_place_of(op, import, message, &entry);
	if (!earlier)
		earlier = take_vanished(import, entry.identity, message->folder);
	/* Lines without an origin have no identity either. */
	if (!earlier)
		earlier = take_vanished(import, entry.sha256, message->folder);
	return earlier ? change(op, import, message, &entry, earlier)
		       : add(op, import, message, &entry);
}

static struct error *import_message(
	struct op *op, void *context, const struct file_message *message)
{
	TRY(import_content(op, context, message));
	return note_uidl(op, context, message);
}

/* ---- Uploading ahead ---- */

static bool is_new(struct op *op, const struct import *import, const struct file_message *message)
{
	const struct manifest_key key = import_key(&op->arena, message);
	return message->content.len && !import_entry(op, &import->manifest, key) &&
	       !was_imported_without_labels(op, import, message, key) &&
	       !hash_map_find(&import->vanished,
		       slice_from_cstr(hex_digest(&op->arena, message->content, mbox_identity)));
}

/* A server that refuses the request, such as an older one, uploads each message in its turn. */
static struct error *upload_waiting(struct op *op, struct import *import)
{
	json_t *contents = json_array();
	for (size_t i = 0; i < import->waiting_count; i++) {
		struct buf text = buf_in(&op->arena);
		if (!is_new(op, import, &import->waiting[i]))
			continue;
		base64_encode(&text, import->waiting[i].content);
		json_array_append_new(contents, json_stringn(text.ptr, text.len));
	}
	if (json_array_size(contents) < 2) {
		json_decref(contents);
		return NULL;
	}

	struct response response;
	TRY(post(op, import, "imports/uploads", json_pack("{s:o}", "contents", contents),
		&response));
	import->batch_bytes = response.wanted_bytes;
	return NULL;
}

static struct error *import_waiting(struct op *op, struct import *import)
{
	const struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = op_release(op, mark, upload_waiting(op, import));
	for (size_t i = 0; !err && i < import->waiting_count; i++)
		err = op_release(op, mark, import_message(op, import, &import->waiting[i]));

	arena_done(&import->arena);
	arena_init(&import->arena);
	import->waiting_count = import->waiting_bytes = 0;
	return err;
}

static struct error *take_message(struct op *op, void *context, const struct file_message *message)
{
	struct import *import = context;
	if (!import->batch_bytes || message->content.len > AHEAD_MESSAGE_MAX) {
		TRY(import_waiting(op, import));
		return import_message(op, import, message);
	}

	struct arena *arena = &import->arena;
	struct file_message *copy = &import->waiting[import->waiting_count++];
	*copy = *message;
	copy->where = arena_printf(arena, "%s", message->where);
	copy->folder = arena_printf(arena, "%s", message->folder);
	copy->file_folder = arena_printf(arena, "%s", message->file_folder);
	copy->name = arena_dup(arena, message->name);
	copy->content = arena_dup(arena, message->content);
	copy->flags = arena_dup(arena, message->flags);
	copy->uidl = arena_dup(arena, message->uidl);

	import->waiting_bytes += message->content.len;
	const bool is_full =
		import->waiting_count == AHEAD_BATCH ||
		(import->waiting_count > 1 && import->waiting_bytes >= import->batch_bytes);
	return is_full ? import_waiting(op, import) : NULL;
}

static struct error *take_uids(struct op *op, void *context, const char *folder,
	uint32_t uidvalidity, uint32_t uidnext, bool is_complete)
{
	TRY(import_waiting(op, context));
	return keep_uids(op, context, folder, uidvalidity, uidnext, is_complete);
}

/* ---- A whole source ---- */

static struct error *import_all(
	struct op *op, struct import *import, const struct file_source *source)
{
	const struct file_visitor visitor = {take_message, import_empty_folder, report_failure,
		report_notice, import, take_uids};
	struct file_source absolute = *source;
	char *path = realpath(source->path, NULL);
	absolute.path = path ? path : source->path;
	import->origin = import_manifest_origin(&import->manifest, &absolute);
	free(path);
	if (import->manifest.first)
		TRY(find_vanished(op, import, source));
	bool was_incomplete = import->origin->is_incomplete;
	TRY(import_manifest_set_incomplete(op, &import->manifest, import->origin, true));
	struct error *err = file_source_read(op, source, &visitor);
	struct error *unsent = import_waiting(op, import);
	err = err ? err : unsent;
	/* A mistyped path is not a source that verification should look for. */
	bool is_no_source = err && (err->kind == ERR_INVALID || err->kind == ERR_NOT_FOUND);
	if (err ? is_no_source && !was_incomplete : !import->counts->failed)
		TRY(import_manifest_set_incomplete(op, &import->manifest, import->origin, false));
	return err;
}

struct error *import_files(struct op *op, const struct import_target *target,
	const struct file_source *source, struct import_counts *ret_counts)
{
	struct import import = {
		.target = target, .counts = ret_counts, .batch_bytes = FIRST_BATCH_BYTES};
	*ret_counts = (struct import_counts){0};
	struct error *err = import_manifest_open(
		op, &import.manifest, target->manifest_path, target->address, true);
	if (!err)
		err = import_all(op, &import, source);
	ctl_progress_end(&import.progress);
	struct error *unsynced = import_manifest_close(op, &import.manifest);
	json_decref(import.uidls);
	hash_map_done(&import.vanished);
	hash_map_done(&import.folders);
	return err ? err : unsynced;
}
