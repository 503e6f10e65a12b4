/* Reads one mbox file or a tree of them: plain directories (Dovecot, UW IMAP, mutt), Thunderbird's
 * "Work" with "Work.sbd/", and Apple Mail's "Work.mbox/mbox". */

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "jobs/migrate/files/file_source.h"
#include "jobs/migrate/files/files.h"
#include "jobs/migrate/files/folder_names.h"
#include "jobs/migrate/files/gmail_labels.h"
#include "jobs/migrate/files/mbox_flags.h"
#include "jobs/migrate/files/unpack.h"

struct walk {
	const struct file_source *source;
	const struct file_visitor *visitor;
};

static void skip(const struct walk *walk, const char *what, const char *why)
{
	walk->visitor->skipped(walk->visitor->context, what, why);
}

/* ---- One file ---- */

struct mbox {
	const char *path;
	const char *destination;
	struct hash_map copies; /* how often each SHA-256 has occurred */
	size_t position;        /* of the current message, from 1 */
	size_t messages, expunged;
	bool has_labels, has_system_label;
};

/* Messages in an mbox have no names, so identical ones are numbered. */
static struct slice name_of(struct op *op, struct mbox *mbox, struct slice content)
{
	uint8_t digest[SHA256_SIZE];
	sha256_of(content, digest);
	struct slice key = slice_of(digest, sizeof(digest));
	uintptr_t number = (uintptr_t)hash_map_find(&mbox->copies, key) + 1;
	hash_map_put(&mbox->copies, key, (void *)number);
	return slice_printf(&op->arena, "%lu", (unsigned long)number);
}

static struct error *read_message(
	struct op *op, const struct walk *walk, struct mbox *mbox, const struct mbox_message *found)
{
	const struct file_visitor *visitor = walk->visitor;
	struct gmail_labels labels;
	struct slice content = mbox_content(&op->arena, found->body, found->format);
	struct mbox_state state = mbox_state_read(&op->arena, found->from, content);
	mbox->position++;
	mbox->expunged += state.is_expunged;
	if (state.is_expunged || (mbox->position == 1 && mbox_is_pseudo_message(content)))
		return NULL;
	mbox->messages++;
	struct file_message message = {
		.where = arena_printf(&op->arena, "%s, message %zu", mbox->path, mbox->position),
		.name = name_of(op, mbox, content),
		.folder = mbox->destination,
		.content = content,
		.flags = state.flags,
		.received_us = found->received * US_PER_S};
	if (!gmail_labels_read(&op->arena, found->from, content, &labels))
		return visitor->message(op, visitor->context, &message);
	mbox->has_labels = true;
	mbox->has_system_label |= labels.has_system_label;
	if (labels.is_incomplete)
		skip(walk, message.where,
			"a label is not a valid mailbox path; the message is imported without it");
	message.flags = labels.flags;
	for (size_t i = 0; i < labels.folder_count; i++) {
		message.folder =
			folder_destination(&op->arena, walk->source->into, labels.folders[i]);
		TRY(visitor->message(op, visitor->context, &message));
	}
	return NULL;
}

static struct error *read_messages(
	struct op *op, const struct walk *walk, struct mbox *mbox, struct slice rest)
{
	const struct file_visitor *visitor = walk->visitor;
	struct mbox_message found;
	while (mbox_next(&rest, walk->source->format, &found)) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(read_message(op, walk, mbox, &found));
		arena_release(&op->arena, mark);
	}
	if (mbox->expunged)
		visitor->notice(visitor->context, mbox->path,
			arena_printf(&op->arena,
				"messages left out because they were deleted in Thunderbird: %zu",
				mbox->expunged));
	if (mbox->has_labels && !mbox->has_system_label)
		visitor->notice(visitor->context, mbox->path,
			"Gmail's system labels were not recognised, so they become folders and all "
			"mail is marked as read; export with Gmail set to English");
	return mbox->messages ? NULL
			      : visitor->empty_folder(op, visitor->context, mbox->destination);
}

static bool has_cr_line_ends(struct slice bytes)
{
	struct slice line = slice_trim(slice_range(bytes, 0, slice_find_char(bytes, '\n')));
	return slice_find_char(line, '\r') < line.len;
}

/* Skips a byte order mark and empty lines, and checks that a separator follows. */
static struct error *find_start(struct op *op, const char *path, struct slice *inout_bytes)
{
	struct slice bytes = *inout_bytes;
	const char *fault = NULL;
	if (slice_starts_with(bytes, SLICE("\xef\xbb\xbf")))
		bytes = slice_from(bytes, 3);
	while (bytes.len && (AT(bytes, 0) == '\r' || AT(bytes, 0) == '\n'))
		bytes = slice_from(bytes, 1);
	if (slice_starts_with(bytes, SLICE("\xff\xfe")) ||
		slice_starts_with(bytes, SLICE("\xfe\xff")))
		fault = "it is UTF-16 text; use the original file, or convert it to UTF-8";
	else if (slice_ends_with(slice_from_cstr(path), SLICE(".emlx")))
		fault = "it is in Apple Mail's own format; use Mailbox > Export Mailbox";
	else if (bytes.len && !slice_starts_with(bytes, SLICE("From ")))
		fault = "it does not begin with \"From \"";
	else if (has_cr_line_ends(bytes))
		fault = "its lines end in CR; convert them to LF";
	*inout_bytes = bytes;
	return fault ? op_fail(op, ERR_INVALID, "%s is not an mbox: %s", path, fault) : NULL;
}

/* *ret_unread says why the file cannot be read as an mbox. Other errors are the visitor's. */
static struct error *read_file(struct op *op, const struct walk *walk, const char *path,
	const char *folder, bool may_be_empty, struct error **ret_unread)
{
	struct mbox mbox = {.path = path,
		.destination = folder_destination(&op->arena, walk->source->into, folder)};
	struct buf scratch = buf_heap();
	struct slice bytes;
	struct slice plain = SLICE_NONE;
	struct error *err = NULL;
	*ret_unread = file_map(op, path, &bytes);
	if (!*ret_unread)
		*ret_unread = unpack(op, bytes, UNPACKED_MBOX_MAX, &scratch, &plain);
	if (!*ret_unread)
		*ret_unread = find_start(op, path, &plain);
	if (!*ret_unread && (plain.len || may_be_empty))
		err = read_messages(op, walk, &mbox, plain);
	hash_map_done(&mbox.copies);
	buf_done(&scratch);
	file_unmap(bytes);
	return err;
}

/* ---- The tree ---- */

static struct slice without_suffix(struct slice name, const char *suffix)
{
	size_t length = strlen(suffix);
	if (name.len > length && slice_ends_with(name, slice_from_cstr(suffix)))
		name.len -= length;
	return name;
}

static bool path_of(
	struct op *op, const struct file_entry *entry, const char *parent, const char **ret_path)
{
	static const char *const suffixes[] = {".gz", ".bz2", ".xz", ".zst", ".mbox"};
	struct slice name = slice_from_cstr(entry->name);
	struct slice level;
	if (S_ISDIR(entry->mode))
		name = without_suffix(without_suffix(name, ".sbd"), ".mbox");
	for (size_t i = 0; !S_ISDIR(entry->mode) && i < ARRAY_SIZE(suffixes); i++)
		name = without_suffix(name, suffixes[i]);
	if (!folder_name_decode(&op->arena, name, false, &level))
		return false;
	*ret_path = folder_path_join(&op->arena, parent, level);
	return true;
}

static struct error *read_entry(struct op *op, const struct walk *walk,
	const struct file_entry *entry, const char *parent, bool is_in_bundle, unsigned depth);

static struct error *read_directory(struct op *op, const struct walk *walk, const char *directory,
	const char *path, unsigned depth, struct error **ret_unread)
{
	struct file_list entries = {0};
	/* The path may be "." or end in a slash. */
	char *resolved = realpath(directory, NULL);
	bool is_bundle = slice_ends_with(slice_from_cstr(resolved), SLICE(".mbox"));
	free(resolved);
	*ret_unread = depth > FILE_SOURCE_DEPTH_MAX
			      ? op_fail(op, ERR_LIMIT, "skipped: the folder is nested too deeply")
			      : file_list_add(op, directory, &entries);
	for (size_t i = 0; !*ret_unread && i < entries.count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(read_entry(op, walk, &entries.items[i], path, is_bundle, depth + 1));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

/* A file with a bookkeeping name is still imported if it is an mbox, such as a folder "dovecot". */
static struct error *read_entry(struct op *op, const struct walk *walk,
	const struct file_entry *entry, const char *parent, bool is_in_bundle, unsigned depth)
{
	bool is_directory = S_ISDIR(entry->mode);
	bool is_bookkeeping = file_is_bookkeeping(entry->name, is_directory);
	bool is_parents_mail = is_in_bundle && !is_directory && strcmp(entry->name, "mbox") == 0;
	struct error *unread = NULL;
	const char *path = parent;
	if (is_bookkeeping && !S_ISREG(entry->mode))
		return NULL;
	if (!is_directory && !S_ISREG(entry->mode))
		unread = op_fail(op, ERR_INVALID, "%s", file_skip_reason(entry));
	else if (!is_parents_mail && !path_of(op, entry, parent, &path))
		unread = op_fail(op, ERR_INVALID,
			"skipped: the folder name is not a valid mailbox path; rename it");
	else if (is_directory)
		TRY(read_directory(op, walk, entry->path, path, depth, &unread));
	else
		TRY(read_file(op, walk, entry->path, path, !is_bookkeeping, &unread));
	if (unread && !(is_bookkeeping && unread->kind == ERR_INVALID))
		skip(walk, entry->path, unread->message);
	return NULL;
}

struct error *mbox_read(
	struct op *op, const struct file_source *source, const struct file_visitor *visitor)
{
	const struct walk walk = {source, visitor};
	struct error *unread = NULL;
	if (file_is_directory(op, source->path, "."))
		TRY(read_directory(op, &walk, source->path, NULL, 0, &unread));
	else
		TRY(read_file(op, &walk, source->path, NULL, true, &unread));
	/* Thunderbird keeps a folder's children beside its file. */
	const char *children = arena_printf(&op->arena, "%s.sbd", source->path);
	if (!unread && file_is_directory(op, children, "."))
		visitor->notice(visitor->context, children,
			"these subfolders are not part of this import; import the parent directory "
			"to include them");
	return unread;
}
