/* Sends the messages of a Maildir or mbox tree to the server, each once. A manifest file records
 * what has been imported, and idempotency keys cover an interruption before the manifest is
 * written. New messages are sent in batches. A repeated import first reads the whole source to find
 * the messages that have vanished, so that it can apply moves and flag changes instead of adding
 * copies. */

#include "programs/holdfastctl/transfer/import.h"

#include <signal.h>
#include <stdlib.h>

#include "node/ahead.h"
#include "base/buf.h"
#include "base/digest.h"
#include "base/world.h"
#include "format/text/charset.h"
#include "format/text/encoding.h"
#include "programs/holdfastctl/ctl_client.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/files/mbox_flags.h"
#include "wire/remote/parse.h"

#define TEXT_SHOWN 2000
#define UIDLS_AT_ONCE 500
#define FIRST_BATCH_BYTES KIB(512)

/* A new message that waits for its batch to fill. */
struct waiting {
	struct file_message message;
	struct manifest_entry entry;
};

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
	json_t *uidls;             /* the POP3 UIDLs of INBOX that are still to be sent */

	uint64_t batch_bytes; /* the limit on the bytes of the waiting messages */
	struct arena arena;   /* holds the messages that wait */
	struct waiting waiting[AHEAD_BATCH];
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
};

static struct response response_of(const json_t *json)
{
	return (struct response){
		.uidvalidity = (uint32_t)json_integer_value(json_object_get(json, "uidvalidity")),
		.uid = (uint32_t)json_integer_value(json_object_get(json, "uid")),
		.is_repeated = json_is_true(json_object_get(json, "repeated"))};
}

/* Sends a POST, and releases `body`. A failed connection is an error, and so is a response that
 * concerns the whole import, such as 503 or 403. The caller releases the reply, also after an
 * error. */
static struct error *send_post(struct op *op, const struct import *import, const char *resource,
	json_t *body, struct ctl_reply *ret_reply)
{
	struct error *err = ctl_request(op, import->target->socket_path, "POST",
		arena_printf(&op->arena, "v1/users/%s/%s",
			ctl_encode(&op->arena, import->target->address), resource),
		body, ret_reply);
	json_decref(body);
	TRY(err);
	const long status = ret_reply->status;
	if (status == 503 || status == 500 || status == 401 || status == 403)
		return op_fail(op, ERR_UNAVAILABLE, "%s", ctl_fault(ret_reply));
	return NULL;
}

/* As send_post(), for a response about one message or folder. */
static struct error *post(struct op *op, const struct import *import, const char *resource,
	json_t *body, struct response *ret_response)
{
	struct ctl_reply reply = {0};
	if (!body) {
		*ret_response = (struct response){.fault = "its name is not valid UTF-8"};
		return NULL;
	}
	struct error *err = send_post(op, import, resource, body, &reply);
	*ret_response = response_of(reply.json);
	ret_response->status = reply.status;
	if (ctl_fault(&reply))
		ret_response->fault = arena_printf(&op->arena, "%s", ctl_fault(&reply));
	json_decref(reply.json);
	return err;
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

/* Queues the POP3 UIDL of a message in INBOX to be sent. This is also done for a message that an
 * interrupted run has imported. */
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
	/* A folder that cannot be created is not reported here, because each of its messages will
	 * report that. */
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

/* Asks the server to bring the stored message of `earlier` to the folder and flags of `entry`. */
static struct error *post_change(struct op *op, const struct import *import,
	const struct manifest_entry *entry, const struct manifest_entry *earlier,
	struct response *ret_response)
{
	return post(op, import, "imports/changes",
		json_pack("{s:s, s:I, s:s, s:I, s:o, s:o, s:s}", "mailbox", earlier->key.folder,
			"uid", (json_int_t)earlier->uid, "sha256", earlier->sha256, "bytes",
			(json_int_t)earlier->size, "old_flags", flags_to_json(earlier->flags),
			"flags", flags_to_json(entry->flags), "destination", entry->key.folder),
		ret_response);
}

/* The server already had the message, with the flags that an interrupted import has sent. They may
 * have changed at the source since then. If several imports have sent the message, any of them may
 * have stored it. */
static struct error *record_repeated(struct op *op, struct import *import,
	const struct file_message *message, const struct manifest_entry *entry)
{
	struct manifest_entry stored = *entry;
	struct response response = {0};
	for (const struct sent_flags *sent =
			import_manifest_find_sent(op, &import->manifest, entry->key);
		sent && !response.fault; sent = sent->next) {
		stored.flags = sent->flags;
		if (!flag_list_equal(stored.flags, entry->flags))
			TRY(post_change(op, import, entry, &stored, &response));
	}

	if (response.fault)
		report_failure(import, message->where, response.fault);
	else if (response.uid)
		import->counts->updated++;
	else
		import->counts->there++;
	return import_manifest_add(op, &import->manifest, response.fault ? &stored : entry, NULL);
}

static struct error *record_added(struct op *op, struct import *import,
	const struct file_message *message, struct manifest_entry *entry, struct response response)
{
	entry->uidvalidity = response.uidvalidity;
	entry->uid = response.uid;
	if (response.is_repeated)
		return record_repeated(op, import, message, entry);

	if (import->kept_uidvalidity && response.uidvalidity != import->kept_uidvalidity)
		report_not_kept(import, entry->key.folder);
	import->counts->added++;
	return import_manifest_add(op, &import->manifest, entry, NULL);
}

static struct error *add_alone(struct op *op, struct import *import,
	const struct file_message *message, struct manifest_entry *entry)
{
	static const struct slice system_flags =
		SLICE_INIT("\\Seen \\Answered \\Flagged \\Deleted \\Draft");
	struct slice keywords = flag_list_without(&op->arena, entry->flags, system_flags);
	struct response response;
	TRY(post(op, import, "messages", message_body(op, import, message, entry), &response));
	const char *fault = response.fault;
	/* A refused message is sent again without its keywords, in case it has too many. */
	if (fault && keywords.len) {
		entry->flags = flag_list_without(&op->arena, entry->flags, keywords);
		TRY(import_manifest_add_sent(op, &import->manifest, entry));
		TRY(post(op, import, "messages", message_body(op, import, message, entry),
			&response));
		fault = response.fault
				? response.fault
				: arena_printf(&op->arena, "imported without keywords: %s", fault);
	}
	if (fault)
		report_failure(import, message->where, fault);
	return response.fault ? NULL : record_added(op, import, message, entry, response);
}

/* ---- Batches ---- */

/* The server stops at the first message that it refuses, and an older one refuses the request. The
 * rest is then sent singly, which gives each message its own reason. */
static struct error *send_batch(struct op *op, struct import *import, struct ctl_reply *reply)
{
	json_t *bodies = json_array();
	for (const struct waiting *one = import->waiting;
		one < import->waiting + import->waiting_count; one++)
		if (json_array_append_new(
			    bodies, message_body(op, import, &one->message, &one->entry)) != 0)
			break;
	TRY(send_post(
		op, import, "imports/messages", json_pack("{s:o}", "messages", bodies), reply));
	if (!ctl_fault(reply))
		import->batch_bytes =
			(uint64_t)json_integer_value(json_object_get(reply->json, "wanted_bytes"));
	return NULL;
}

/* `added` is the server's response for this message; NULL: the batch has not stored it. */
static struct error *finish_waiting(
	struct op *op, struct import *import, struct waiting *one, const json_t *added)
{
	TRY(added ? record_added(op, import, &one->message, &one->entry, response_of(added))
		  : add_alone(op, import, &one->message, &one->entry));
	return note_uidl(op, import, &one->message);
}

static struct error *store_waiting(struct op *op, struct import *import)
{
	const struct arena_mark mark = arena_mark(&op->arena);
	struct ctl_reply reply = {0};
	struct error *err = import->waiting_count > 1
				    ? op_release(op, mark, send_batch(op, import, &reply))
				    : NULL;
	const json_t *added = json_object_get(reply.json, "messages");
	for (size_t i = 0; !err && i < import->waiting_count; i++)
		err = op_release(op, mark,
			finish_waiting(op, import, &import->waiting[i], json_array_get(added, i)));

	json_decref(reply.json);
	arena_done(&import->arena);
	import->waiting_count = import->waiting_bytes = 0;
	return err;
}

static volatile sig_atomic_t delayed_signal;

static void delay_signal(int number)
{
	delayed_signal = number;
}

/* Sends the batch, and records it in the manifest. A signal ends the command only after that, or
 * else the next run would import the batch's messages again if they have moved at the source. A
 * second signal ends the command at once, in case the server hangs. */
static struct error *send_waiting(struct op *op, struct import *import)
{
	static const int signals[] = {SIGINT, SIGTERM, SIGHUP};
	const struct sigaction delaying = {
		.sa_handler = delay_signal, .sa_flags = (int)(SA_RESTART | SA_RESETHAND)};
	struct sigaction former[ARRAY_SIZE(signals)];
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++)
		sigaction(signals[i], &delaying, &former[i]);
	struct error *err = store_waiting(op, import);
	for (size_t i = 0; i < ARRAY_SIZE(signals); i++)
		sigaction(signals[i], &former[i], NULL);
	if (delayed_signal)
		raise(delayed_signal);
	delayed_signal = 0;
	return err;
}

static bool is_waiting(const struct import *import, struct manifest_key key)
{
	for (size_t i = 0; i < import->waiting_count; i++) {
		const struct manifest_key *other = &import->waiting[i].entry.key;
		if (strcmp(other->sha256, key.sha256) == 0 &&
			slice_equal(other->source, key.source) &&
			strcmp(other->folder, key.folder) == 0)
			return true;
	}
	return false;
}

/* Adds the message to the batch, or sends it alone if it is too large for a batch. */
static struct error *add(struct op *op, struct import *import, const struct file_message *message,
	struct manifest_entry *entry)
{
	if (import->waiting_count == BATCH_LIMIT(AHEAD_BATCH) ||
		import->waiting_bytes + message->content.len > import->batch_bytes)
		TRY(send_waiting(op, import));
	TRY(import_manifest_add_sent(op, &import->manifest, entry));
	if (message->content.len > import->batch_bytes)
		return add_alone(op, import, message, entry);

	struct arena *arena = &import->arena;
	struct waiting *copy = &import->waiting[import->waiting_count++];
	*copy = (struct waiting){*message, *entry};
	copy->message.where = arena_printf(arena, "%s", message->where);
	copy->message.content = arena_dup(arena, message->content);
	copy->message.uidl = arena_dup(arena, message->uidl);
	copy->entry.key.folder = copy->message.folder = arena_printf(arena, "%s", message->folder);
	copy->entry.key.source = copy->message.name = arena_dup(arena, message->name);
	copy->entry.flags = copy->message.flags = arena_dup(arena, message->flags);
	copy->entry.key.sha256 = copy->entry.sha256 = arena_printf(arena, "%s", entry->sha256);
	copy->entry.identity = arena_printf(arena, "%s", entry->identity);
	import->waiting_bytes += message->content.len;
	return NULL;
}

/* ---- Changes ---- */

/* Brings the stored message of `earlier` to the folder and flags of `entry`. */
static struct error *change(struct op *op, struct import *import,
	const struct file_message *message, struct manifest_entry *entry,
	const struct manifest_entry *earlier)
{
	struct response response = {.uidvalidity = earlier->uidvalidity, .uid = earlier->uid};
	bool moves = strcmp(earlier->key.folder, entry->key.folder) != 0;
	bool updates = !flag_list_equal(earlier->flags, entry->flags);
	/* The waiting messages are sent before a move, so that the destination's UIDs follow the
	 * order of the source. */
	if (moves)
		TRY(send_waiting(op, import));
	if (moves || updates)
		TRY(post_change(op, import, entry, earlier, &response));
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

/* Problems are ignored in the first pass over the source, because the second pass reports them. */
static void ignore_report(void *context, const char *what, const char *text)
{
}

/* Reads the whole source to find the manifest's entries that are no longer there. Only such a
 * complete pass can distinguish a move from a copy. */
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

/* Takes a vanished entry with this identity. It prefers one in the same folder, because a flag
 * change in an mbox alters the message's bytes, and so makes its old entry vanish. */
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
	/* If the batch has the same message, it is sent first, so that the manifest lists that
	 * message. A Maildir can have one file in both new and cur. */
	if (is_waiting(import, key))
		TRY(send_waiting(op, import));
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
	/* In a folder that keeps the source's UIDs, the message is added instead of moved, because
	 * a move would give it the next free UID. */
	if (!earlier && import->kept_uidvalidity && message->uid)
		return add_in_place_of(op, import, message, &entry);
	if (!earlier)
		earlier = take_vanished(import, entry.identity, message->folder);
	/* Manifest lines without an origin have no identity, so they are found by their SHA-256. */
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

static struct error *take_uids(struct op *op, void *context, const char *folder,
	uint32_t uidvalidity, uint32_t uidnext, bool is_complete)
{
	TRY(send_waiting(op, context));
	return keep_uids(op, context, folder, uidvalidity, uidnext, is_complete);
}

/* ---- A whole source ---- */

static struct error *import_all(
	struct op *op, struct import *import, const struct file_source *source)
{
	const struct file_visitor visitor = {import_message, import_empty_folder, report_failure,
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
	struct error *unsent = send_waiting(op, import);
	err = err ? err : unsent;
	/* The source is not left marked as incomplete if its path was mistyped, because
	 * verification would then look for it. */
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
