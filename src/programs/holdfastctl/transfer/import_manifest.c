/* The manifest is an append-only log. Opening it replays every line into a hash map, where a later
 * line replaces an earlier one that has the same key or that it names. A new line goes through the
 * same code before it is written, so memory matches what the next run will read. Lines are flushed
 * one by one but synced in batches. An interrupted last line is cut off when the manifest is next
 * opened for writing. */

#include "programs/holdfastctl/transfer/import_manifest.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/file.h"
#include "jobs/migrate/flag_list.h"

/* A power failure can lose this many lines. That causes no duplicates, because the server keeps the
 * messages' idempotency keys for a week. */
#define SYNC_EVERY 256

static const char *const format_names[] = {[MBOX_AUTO] = "auto",
	[MBOX_RD] = "mboxrd",
	[MBOX_O] = "mboxo",
	[MBOX_CL] = "mboxcl",
	[MBOX_CL2] = "mboxcl2"};

bool mbox_format_parse(const char *name, enum mbox_format *ret_format)
{
	for (size_t i = 0; i < ARRAY_SIZE(format_names); i++)
		if (strcmp(name, format_names[i]) == 0) {
			*ret_format = (enum mbox_format)i;
			return true;
		}
	return false;
}

json_t *flags_to_json(struct slice flags)
{
	json_t *array = json_array();
	struct slice name;
	while (flag_list_next(&flags, &name))
		json_array_append_new(array, json_stringn(name.ptr, name.len));
	return array;
}

struct slice flags_from_json(struct arena *arena, const json_t *array)
{
	struct buf flags = buf_in(arena);
	for (size_t i = 0; i < json_array_size(array); i++)
		flag_list_add(&flags, slice_from_cstr(json_string_value(json_array_get(array, i))));
	return buf_as_slice(&flags);
}

static struct error *fail_manifest(
	struct op *op, const char *verb, const struct import_manifest *manifest)
{
	return op_fail(
		op, ERR_UNAVAILABLE, "cannot %s %s: %s", verb, manifest->path, strerror(errno));
}

/* ---- In memory ---- */

static struct slice key_bytes(struct arena *arena, struct manifest_key key)
{
	struct buf bytes = buf_in(arena);
	buf_slice(&bytes, slice_from_cstr(key.folder));
	buf_slice(&bytes, key.source);
	buf_append(&bytes, slice_from_cstr(key.sha256));
	return buf_as_slice(&bytes);
}

struct manifest_entry *import_manifest_find(
	struct op *op, const struct import_manifest *manifest, struct manifest_key key)
{
	return hash_map_find(&manifest->by_key, key_bytes(&op->arena, key));
}

static const char *keep(struct import_manifest *manifest, const char *text)
{
	return text ? arena_cstr(&manifest->arena, slice_from_cstr(text)) : NULL;
}

struct manifest_origin *import_manifest_origin(
	struct import_manifest *manifest, const struct file_source *source)
{
	struct manifest_origin **link = &manifest->origins;
	for (; *link; link = &(*link)->next) {
		const struct file_source *other = &(*link)->source;
		if (other->is_mbox == source->is_mbox && other->format == source->format &&
			slice_equal(slice_from_cstr(other->path), slice_from_cstr(source->path)) &&
			slice_equal(slice_from_cstr(other->into), slice_from_cstr(source->into)))
			return *link;
	}
	*link = ARENA_NEW(&manifest->arena, struct manifest_origin);
	(*link)->source = (struct file_source){source->is_mbox, keep(manifest, source->path),
		keep(manifest, source->into), source->format};
	return *link;
}

static const char *text_field(const json_t *object, const char *name, const char *fallback)
{
	const char *text = json_string_value(json_object_get(object, name));
	return text ? text : fallback;
}

static uint64_t number_field(const json_t *object, const char *name)
{
	return (uint64_t)json_integer_value(json_object_get(object, name));
}

static struct manifest_key key_of(const json_t *object)
{
	return (struct manifest_key){text_field(object, "folder", ""),
		slice_from_cstr(text_field(object, "source", "")),
		text_field(object, "source_sha256", text_field(object, "sha256", ""))};
}

static struct manifest_origin *learn_origin(struct import_manifest *manifest, const json_t *object)
{
	struct file_source source = {.is_mbox = strcmp(text_field(object, "kind", ""), "mbox") == 0,
		.path = text_field(object, "path", NULL),
		.into = text_field(object, "into", NULL)};
	if (!source.path ||
		!mbox_format_parse(text_field(object, "format", "auto"), &source.format))
		return NULL;
	return import_manifest_origin(manifest, &source);
}

/* Returns false if the line names no message. */
static bool learn_line(struct op *op, struct import_manifest *manifest, const json_t *line)
{
	struct manifest_origin *origin = learn_origin(manifest, json_object_get(line, "origin"));
	const json_t *replaces = json_object_get(line, "replaces");
	const char *sha256 = text_field(line, "sha256", "");
	if (!*sha256)
		return false;
	struct manifest_entry *replaced =
		replaces ? import_manifest_find(op, manifest, key_of(replaces)) : NULL;
	if (replaced) {
		replaced->is_replaced = true;
		replaced->departures++;
	}
	struct manifest_key key = key_of(line);
	struct manifest_entry *entry = ARENA_NEW(&manifest->arena, struct manifest_entry);
	*entry = (struct manifest_entry){
		.key = {keep(manifest, key.folder), arena_dup(&manifest->arena, key.source),
			keep(manifest, key.sha256)},
		.flags = arena_dup(&manifest->arena,
			flags_from_json(&op->arena, json_object_get(line, "flags"))),
		.size = number_field(line, "size"),
		.received_us = number_field(line, "received_us"),
		.uidvalidity = (uint32_t)number_field(line, "uidvalidity"),
		.uid = (uint32_t)number_field(line, "uid"),
		.origin = origin};
	entry->sha256 =
		strcmp(sha256, key.sha256) == 0 ? entry->key.sha256 : keep(manifest, sha256);
	entry->identity = keep(manifest, text_field(line, "identity", NULL));
	if (!entry->identity)
		entry->identity = entry->sha256;
	struct manifest_entry *earlier =
		hash_map_put(&manifest->by_key, key_bytes(&op->arena, key), entry);
	if (earlier) {
		earlier->is_replaced = true;
		entry->departures = earlier->departures;
	}
	*(manifest->last ? &manifest->last->next : &manifest->first) = entry;
	manifest->last = entry;
	return true;
}

/* ---- MANIFEST.sent ---- */

static const char *sent_path(struct op *op, const struct import_manifest *manifest)
{
	return arena_printf(&op->arena, "%s.sent", manifest->path);
}

static const char *key_hash(struct arena *arena, struct manifest_key key)
{
	const struct slice bytes = key_bytes(arena, key);
	return arena_printf(
		arena, "%016llx", (unsigned long long)XXH3_64bits(bytes.ptr, bytes.len));
}

/* A line that an interruption has cut short is skipped, because its message was not sent. */
static struct error *read_sent(struct op *op, struct import_manifest *manifest)
{
	const char *path = sent_path(op, manifest);
	char *text = NULL;
	size_t room = 0;
	FILE *file = fopen(path, "re");
	if (!file)
		return errno == ENOENT ? NULL : file_fail(op, "read", path);

	for (ssize_t len; (len = getline(&text, &room, file)) > 0;) {
		json_auto_t *line = json_loadb(text, (size_t)len, 0, NULL);
		const char *hash = json_string_value(json_array_get(line, 0));
		if (!hash)
			continue;
		struct sent_flags *sent = ARENA_NEW(&manifest->arena, struct sent_flags);
		sent->flags = flags_from_json(&manifest->arena, json_array_get(line, 1));
		sent->next = hash_map_put(&manifest->sent, slice_from_cstr(hash), sent);
	}
	struct error *err = ferror(file) ? file_fail(op, "read", path) : NULL;
	fclose(file);
	free(text);
	return err;
}

const struct sent_flags *import_manifest_find_sent(
	struct op *op, const struct import_manifest *manifest, struct manifest_key key)
{
	return hash_map_find(&manifest->sent, slice_from_cstr(key_hash(&op->arena, key)));
}

struct error *import_manifest_add_sent(
	struct op *op, struct import_manifest *manifest, const struct manifest_entry *entry)
{
	const char *path = sent_path(op, manifest);
	/* The first line must not continue one that an interruption has cut short. */
	if (!manifest->sent_file && (manifest->sent_file = fopen(path, "ae")))
		fputc('\n', manifest->sent_file);
	if (!manifest->sent_file || !import_manifest_write_line(manifest->sent_file,
					    json_pack("[s, o]", key_hash(&op->arena, entry->key),
						    flags_to_json(entry->flags))))
		return file_fail(op, "write", path);
	return NULL;
}

/* ---- Reading ---- */

/* A last line without a line end was interrupted. *ret_whole is the length without it. */
static struct error *read_lines(
	struct op *op, struct import_manifest *manifest, bool checks_address, long *ret_whole)
{
	char *text = NULL;
	size_t room = 0;
	struct error *err = NULL;
	*ret_whole = 0;
	for (ssize_t len; !err && (len = getline(&text, &room, manifest->file)) > 0;) {
		struct arena_mark mark = arena_mark(&op->arena);
		json_t *line = json_loadb(text, (size_t)len, JSON_REJECT_DUPLICATES, NULL);
		const char *address = text_field(line, "address", "");
		bool is_whole = text[len - 1] == '\n';
		if (text[0] != '{' || (is_whole && !learn_line(op, manifest, line)))
			err = op_fail(op, ERR_INVALID, "invalid manifest line: \"%.60s\"", text);
		else if (checks_address && *address && strcasecmp(address, manifest->address) != 0)
			err = op_fail(op, ERR_INVALID, "%s is the manifest of %s", manifest->path,
				address);
		json_decref(line);
		*ret_whole += is_whole ? len : 0;
		if (!err)
			arena_release(&op->arena, mark);
	}
	if (!err && ferror(manifest->file))
		err = fail_manifest(op, "read", manifest);
	free(text);
	return err;
}

static const char *incomplete_path(struct op *op, const struct import_manifest *manifest)
{
	return arena_printf(&op->arena, "%s.incomplete", manifest->path);
}

static struct error *read_incomplete(struct op *op, struct import_manifest *manifest)
{
	const char *path = incomplete_path(op, manifest);
	json_error_t fault;
	if (access(path, F_OK) != 0)
		return NULL;
	json_t *origins = json_load_file(path, JSON_REJECT_DUPLICATES, &fault);
	if (!origins)
		return op_fail(op, ERR_INVALID, "cannot read %s: %s", path, fault.text);
	for (size_t i = 0; i < json_array_size(origins); i++) {
		struct manifest_origin *origin = learn_origin(manifest, json_array_get(origins, i));
		if (origin)
			origin->is_incomplete = true;
	}
	json_decref(origins);
	return NULL;
}

struct error *import_manifest_open(struct op *op, struct import_manifest *manifest,
	const char *path, const char *address, bool for_writing)
{
	long whole;
	*manifest = (struct import_manifest){.path = path, .address = address};
	arena_init(&manifest->arena);
	hash_map_init(&manifest->by_key);
	manifest->file = fopen(path, for_writing ? "a+e" : "re");
	if (!manifest->file)
		return fail_manifest(op, for_writing ? "write" : "read", manifest);
	rewind(manifest->file);
	TRY(read_lines(op, manifest, for_writing, &whole));
	if (for_writing && ftruncate(fileno(manifest->file), whole) != 0)
		return fail_manifest(op, "write", manifest);
	if (for_writing)
		TRY(read_sent(op, manifest));
	return read_incomplete(op, manifest);
}

/* ---- Writing ---- */

static struct error *sync_lines(struct op *op, struct import_manifest *manifest)
{
	manifest->unsynced = 0;
	return fsync(fileno(manifest->file)) == 0 ? NULL : fail_manifest(op, "write", manifest);
}

struct error *import_manifest_close(struct op *op, struct import_manifest *manifest)
{
	struct error *err = manifest->unsynced ? sync_lines(op, manifest) : NULL;
	if (manifest->file)
		fclose(manifest->file);
	if (manifest->sent_file)
		fclose(manifest->sent_file);
	hash_map_done(&manifest->sent);
	hash_map_done(&manifest->by_key);
	arena_done(&manifest->arena);
	return err;
}

bool import_manifest_write_line(FILE *file, json_t *line)
{
	char *text = line ? json_dumps(line, JSON_COMPACT) : NULL;
	json_decref(line);
	bool is_written = text && fprintf(file, "%s\n", text) > 0 && fflush(file) == 0;
	free(text);
	return is_written;
}

/* Appends the line to the manifest, and releases it. */
static struct error *append(struct op *op, struct import_manifest *manifest, json_t *line)
{
	learn_line(op, manifest, line);
	if (!import_manifest_write_line(manifest->file, line))
		return fail_manifest(op, "write", manifest);
	return ++manifest->unsynced < SYNC_EVERY ? NULL : sync_lines(op, manifest);
}

static json_t *origin_json(const struct manifest_origin *origin)
{
	const struct file_source *source = &origin->source;
	return json_pack("{s:s, s:s, s:s*, s:s*}", "kind", source->is_mbox ? "mbox" : "maildir",
		"path", source->path, "into", source->into, "format",
		source->format == MBOX_AUTO ? NULL : format_names[source->format]);
}

static const char *unless_equal(const char *text, const char *other)
{
	return strcmp(text, other) == 0 ? NULL : text;
}

struct error *import_manifest_add(struct op *op, struct import_manifest *manifest,
	const struct manifest_entry *entry, const struct manifest_entry *replaced)
{
	json_t *replaces = NULL;
	if (replaced && replaced != import_manifest_find(op, manifest, entry->key))
		replaces = json_pack("{s:s, s:s, s:s}", "folder", replaced->key.folder, "source",
			arena_cstr(&op->arena, replaced->key.source), "sha256",
			replaced->key.sha256);
	return append(op, manifest,
		json_pack("{s:s, s:s, s:s, s:s, s:I, s:o, s:I, s:I, s:I, s:o*, s:s*, s:s*, s:o*}",
			"address", manifest->address, "source",
			arena_cstr(&op->arena, entry->key.source), "folder", entry->key.folder,
			"sha256", entry->sha256, "size", (json_int_t)entry->size, "flags",
			flags_to_json(entry->flags), "received_us", (json_int_t)entry->received_us,
			"uidvalidity", (json_int_t)entry->uidvalidity, "uid",
			(json_int_t)entry->uid, "origin", origin_json(entry->origin), "identity",
			unless_equal(entry->identity, entry->sha256), "source_sha256",
			unless_equal(entry->key.sha256, entry->sha256), "replaces", replaces));
}

struct error *import_manifest_set_incomplete(struct op *op, struct import_manifest *manifest,
	struct manifest_origin *origin, bool is_incomplete)
{
	const char *path = incomplete_path(op, manifest);
	if (manifest->unsynced)
		TRY(sync_lines(op, manifest));
	origin->is_incomplete = is_incomplete;
	json_t *origins = json_array();
	/* A path that is not UTF-8 is left out; verification then asks for the source. */
	for (const struct manifest_origin *each = manifest->origins; each; each = each->next)
		if (each->is_incomplete)
			json_array_append_new(origins, origin_json(each));
	struct error *err;
	if (json_array_size(origins)) {
		char *text = json_dumps(origins, 0);
		err = text ? file_replace(op, path, slice_from_cstr(text))
			   : file_fail(op, "write", path);
		free(text);
	} else if (unlink(path) == 0 || errno == ENOENT) {
		if (!is_incomplete)
			(void)unlink(sent_path(op, manifest));
		err = file_sync_name(op, path);
	} else {
		err = file_fail(op, "write", path);
	}
	json_decref(origins);
	return err;
}
