/* The content store on a local file system. Each file begins with the SHA-256 of its content, which
 * this layer verifies only when the whole content is read. A put is refused unless it leaves a
 * reserve of free space for the row store. There is no index: listing and cleaning up walk all
 * 65,536 folders in a fixed order, so both can resume where they stopped. */

#include "storage/blob/blob_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/health.h"
#include "base/log.h"
#include "storage/blob/blob_defaults.h"

HEALTH_SIGNAL(reads_fail, HEALTH_STORAGE, 3,
	"content files cannot be read; check the disk and the permissions of the data directory",
	.traits = HEALTH_IS_OUTAGE);

/* Stores each blob in a file, in two levels of 256 folders named by the id's last two bytes. The
 * first bytes are a timestamp, and would not spread the files. A file is written under a temporary
 * name, synced and renamed, and then its folder is synced, so it is either complete or absent. */

/* A file's header is a magic string and the SHA-256. With `named_magic`, the blob's id follows
 * them, because a file that was renamed to another blob's name would still pass its checksum. */
static const struct slice magic = SLICE_INIT("holdblob");
static const struct slice named_magic = SLICE_INIT("holdblid");
#define TEMPORARY ".new"
#define LOSS_ACCEPTED "loss-accepted"
#define HEADER_SIZE (8 + SHA256_SIZE)

struct blob_file {
	struct blob_store store;
	char *folder;
	uint64_t min_free;
	_Atomic uint64_t pending_bytes; /* bytes of puts in progress */
	uint64_t next_clean_up_us;      /* unlocked: only one thread cleans up */
	unsigned cleaned;               /* folders finished in the current cleanup */
	/* Whether this process has synced each folder's directory entry: 256 for the first level,
	 * then 65,536 for the second. */
	atomic_bool is_synced[256 + 65536];
};

static const struct blob_file *self(struct blob_store *store)
{
	return (const struct blob_file *)store;
}

static const char *folder_of(struct op *op, struct blob_store *store, struct blob_id id)
{
	return arena_printf(&op->arena, "%s/%02x/%02x", self(store)->folder, id.uuid.bytes[15],
		id.uuid.bytes[14]);
}

static const char *path_of(struct op *op, struct blob_store *store, struct blob_id id)
{
	return arena_printf(
		&op->arena, "%s/%s", folder_of(op, store, id), uuid_text(&op->arena, id.uuid));
}

static struct error *fail_io(
	struct op *op, enum error_kind kind, const char *what, const char *path)
{
	return op_fail(op, kind, "cannot %s %s: %s", what, path, strerror(errno));
}

static struct error *sync_folder(struct op *op, const char *path)
{
	struct error *err = file_sync(op, path);
	if (err)
		error_reclassify(err, ERR_UNCERTAIN);
	return err;
}

/* Creates both levels of folders. A folder that exists may not be durable yet, so its parent is
 * synced unless this process has done so before. */
static struct error *make_folders(struct op *op, struct blob_store *store, struct blob_id id)
{
	const char *first =
		arena_printf(&op->arena, "%s/%02x", self(store)->folder, id.uuid.bytes[15]);
	const char *second = folder_of(op, store, id);
	const char *const levels[] = {first, second};
	const char *parent = self(store)->folder;
	atomic_bool *const is_synced[] = {
		&((struct blob_file *)store)->is_synced[id.uuid.bytes[15]],
		&((struct blob_file *)store)
			 ->is_synced[256 + (id.uuid.bytes[15] << 8 | id.uuid.bytes[14])]};
	for (size_t i = 0; i < ARRAY_SIZE(levels); i++) {
		bool is_new = mkdir(levels[i], 0700) == 0;
		if (!is_new && errno != EEXIST)
			return fail_io(op, ERR_UNAVAILABLE, "make", levels[i]);
		if (is_new || !*is_synced[i])
			TRY(sync_folder(op, parent));
		*is_synced[i] = true;
		parent = levels[i];
	}
	return NULL;
}

/* Leaves `min_free` bytes for the engine. Content is useless without its rows, and even garbage
 * collection needs to write one. */
static struct error *refuse_when_full(struct op *op, const struct blob_file *files, uint64_t size)
{
	struct statvfs disk;
	if (statvfs(files->folder, &disk) != 0)
		return fail_io(op, ERR_UNAVAILABLE, "look at the disk of", files->folder);
	return (uint64_t)disk.f_bavail * disk.f_frsize >= files->min_free + size
		       ? NULL
		       : op_fail(op, ERR_UNAVAILABLE, "the disk is full");
}

static struct slice header_of(struct op *op, struct blob_id id, struct slice sha256)
{
	struct buf header = buf_in(&op->arena);
	buf_append(&header, named_magic);
	buf_append(&header, sha256);
	buf_append(&header, ID_SLICE(id));
	return buf_as_slice(&header);
}

static struct error *write_file(struct op *op, struct blob_store *store, struct blob_id id,
	struct slice content, struct slice sha256)
{
	const char *path = path_of(op, store, id);
	/* The name includes the thread id, because a restore may put one shared blob from several
	 * threads at once. */
	const char *temporary = arena_printf(&op->arena, "%s.%d" TEMPORARY, path, gettid());
	TRY(make_folders(op, store, id));
	int file = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (file < 0)
		return fail_io(op, ERR_UNAVAILABLE, "make", temporary);
	bool written = file_write_all(file, header_of(op, id, sha256)) &&
		       file_write_all(file, content) && fdatasync(file) == 0;
	struct error *err = written ? NULL : fail_io(op, ERR_UNAVAILABLE, "write", temporary);
	close(file);
	if (!err && rename(temporary, path) != 0)
		err = fail_io(op, ERR_UNAVAILABLE, "name", path);
	if (err) {
		unlink(temporary);
		return err;
	}
	return sync_folder(op, folder_of(op, store, id));
}

static struct error *file_put(struct blob_store *store, struct op *op, struct blob_id id,
	struct slice content, struct slice sha256, struct mutations *staged)
{
	struct blob_file *files = (struct blob_file *)store;
	/* Count the other puts in progress too, so that they do not all claim the same free
	 * space. */
	uint64_t size = atomic_fetch_add(&files->pending_bytes, content.len) + content.len;
	struct error *err = refuse_when_full(op, files, size);
	if (!err)
		err = write_file(op, store, id, content, sha256);
	atomic_fetch_sub(&files->pending_bytes, content.len);
	return err;
}

static struct error *read_part(struct op *op, int file, const char *path, uint64_t from,
	uint64_t length, struct slice *ret_bytes)
{
	char *bytes = arena_alloc_raw(&op->arena, length);
	for (uint64_t done = 0; done < length;) {
		ssize_t got = pread(file, bytes + done, length - done, (off_t)(from + done));
		if (got < 0 && errno == EINTR)
			continue;
		if (got < 0)
			return fail_io(op, ERR_UNAVAILABLE, "read", path);
		if (got == 0)
			return op_fail(op, ERR_CORRUPT, "%s is truncated", path);
		done += (uint64_t)got;
	}
	*ret_bytes = slice_of(bytes, length);
	return NULL;
}

static struct error *read_header(struct op *op, int file, const char *path, struct blob_id id,
	uint64_t file_size, struct slice *ret_header)
{
	struct slice start = SLICE_NONE;
	TRY(read_part(op, file, path, 0, MIN_OF(file_size, HEADER_SIZE + sizeof(id)), &start));
	if (start.len >= HEADER_SIZE && slice_starts_with(start, magic)) {
		*ret_header = slice_range(start, 0, HEADER_SIZE);
		return NULL;
	}

	struct blob_id named;
	if (!slice_starts_with(start, named_magic) ||
		!uuid_from_slice(slice_from(start, HEADER_SIZE), &named.uuid))
		return op_fail(op, ERR_CORRUPT, "%s is not a content file", path);
	if (!ID_EQUAL(named, id))
		return op_fail(op, ERR_CORRUPT, "%s was stored as content %s", path,
			uuid_text(&op->arena, named.uuid));
	*ret_header = start;
	return NULL;
}

static struct error *read_open(struct op *op, int file, const char *path, struct blob_id id,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct stat status;
	struct slice header;
	if (fstat(file, &status) != 0)
		return fail_io(op, ERR_UNAVAILABLE, "look at", path);
	TRY(read_header(op, file, path, id, (uint64_t)status.st_size, &header));

	uint64_t size = (uint64_t)status.st_size - header.len;
	uint64_t from = MIN_OF(offset, size);
	uint64_t count = MIN_OF(length, size - from);
	TRY(read_part(op, file, path, header.len + from, count, ret_bytes));
	if (count != size)
		return NULL;

	uint8_t digest[SHA256_SIZE];
	sha256_of(*ret_bytes, digest);
	if (!slice_equal(
		    slice_of(digest, sizeof(digest)), slice_range(header, magic.len, HEADER_SIZE)))
		return op_fail(op, ERR_CORRUPT, "%s fails its checksum", path);
	return NULL;
}

static struct error *read_file(struct blob_store *store, struct op *op, struct blob_id id,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	const char *path = path_of(op, store, id);
	int file = open(path, O_RDONLY | O_CLOEXEC);
	if (file < 0)
		return errno == ENOENT ? op_fail(op, ERR_NOT_FOUND, "content %s not found",
						 uuid_text(&op->arena, id.uuid))
				       : fail_io(op, ERR_UNAVAILABLE, "open", path);
	struct error *err = read_open(op, file, path, id, offset, length, ret_bytes);
	close(file);
	return err;
}

static struct error *file_read(struct blob_store *store, struct op *op, struct blob_id id,
	uint64_t offset, uint64_t length, struct slice *ret_bytes)
{
	struct error *err = read_file(store, op, id, offset, length, ret_bytes);
	if (!err || err->kind == ERR_UNAVAILABLE)
		health_record(&reads_fail, op, err);
	return err;
}

/* Checks that a missing file is really lost, and not on an unmounted volume. Subfolders are never
 * removed, so the file's subfolder exists if the file was ever stored here. */
struct error *blob_file_confirm_missing(struct op *op, struct blob_store *files, struct blob_id id)
{
	const char *folder = self(files)->folder;
	if (access(folder_of(op, files, id), F_OK) == 0 ||
		access(arena_printf(&op->arena, "%s/" LOSS_ACCEPTED, folder), F_OK) == 0)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"mail needs it, but %s has no trace of it. If that folder is on a volume, stop "
		"the server, move any files from the mount point onto the volume, and mount it. If "
		"the content is lost, stop the server and run "
		"`holdfastctl store accept-loss`",
		folder);
}

/* Records that the operator accepts the loss. The marker file is inside the content folder, so it
 * disappears if the volume is unmounted. */
struct error *blob_file_accept_loss(struct op *op, const char *folder)
{
	const char *path = arena_printf(&op->arena, "%s/" LOSS_ACCEPTED, folder);
	const int file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (file < 0)
		return fail_io(op, ERR_UNAVAILABLE, "make", path);
	close(file);
	return sync_folder(op, folder);
}

static struct error *file_remove(struct blob_store *store, struct op *op, struct blob_id id)
{
	const char *path = path_of(op, store, id);
	if (unlink(path) != 0 && errno != ENOENT)
		return fail_io(op, ERR_UNAVAILABLE, "remove", path);
	return NULL;
}

/* The order of the listing is that of the folders: last byte, last but one, then the id. */
static int compare_by_folder(struct blob_id a, struct blob_id b)
{
	for (int i = 15; i >= 14; i--)
		if (a.uuid.bytes[i] != b.uuid.bytes[i])
			return a.uuid.bytes[i] < b.uuid.bytes[i] ? -1 : 1;
	return uuid_compare(a.uuid, b.uuid);
}

static int compare_ids(const void *left, const void *right)
{
	return compare_by_folder(*(const struct blob_id *)left, *(const struct blob_id *)right);
}

/* A lack of permission is not reported as a temporary error, because a retry would not help. */
static struct error *fail_listing(struct op *op, const char *path)
{
	return fail_io(op, errno == EACCES ? ERR_DENIED : ERR_UNAVAILABLE, "list", path);
}

static struct error *list_folder(struct op *op, const char *path, const struct blob_id *after,
	struct blob_id **inout_ids, size_t *inout_count)
{
	DIR *folder = opendir(path);
	size_t from = *inout_count;
	if (!folder)
		return errno == ENOENT ? NULL : fail_listing(op, path);

	struct dirent *entry;
	while (errno = 0, (entry = readdir(folder))) {
		struct blob_id id;
		if (!uuid_parse(slice_from_cstr(entry->d_name), &id.uuid) ||
			(after && compare_by_folder(id, *after) <= 0))
			continue;
		*ARENA_PUSH(&op->arena, *inout_ids, *inout_count) = id;
	}
	struct error *err = errno ? fail_listing(op, path) : NULL;
	closedir(folder);

	if (*inout_count > from)
		qsort(*inout_ids + from, *inout_count - from, sizeof(struct blob_id), compare_ids);
	return err;
}

static struct error *file_list(struct blob_store *store, struct op *op, struct slice after,
	size_t limit, struct blob_id **ret_ids, size_t *ret_count)
{
	struct blob_id last = {0};
	bool has_last = after.len && uuid_from_slice(after, &last.uuid);
	unsigned first = has_last ? (unsigned)last.uuid.bytes[15] << 8 | last.uuid.bytes[14] : 0;
	*ret_ids = NULL;
	*ret_count = 0;
	for (unsigned place = first; place < 65536 && *ret_count < limit; place++)
		TRY(list_folder(op,
			arena_printf(&op->arena, "%s/%02x/%02x", self(store)->folder, place >> 8,
				place & 0xff),
			has_last && place == first ? &last : NULL, ret_ids, ret_count));
	*ret_count = MIN_OF(*ret_count, limit);
	return NULL;
}

static size_t clean_folder(struct op *op, const char *path, uint64_t before_us)
{
	DIR *folder = opendir(path);
	struct dirent *entry;
	size_t removed = 0;
	while (folder && (entry = readdir(folder))) {
		struct stat status;
		if (!slice_ends_with(slice_from_cstr(entry->d_name), SLICE(TEMPORARY)) ||
			fstatat(dirfd(folder), entry->d_name, &status, 0) != 0 ||
			(uint64_t)status.st_mtim.tv_sec * US_PER_S >= before_us)
			continue;
		if (unlinkat(dirfd(folder), entry->d_name, 0) == 0)
			removed++;
		else
			log_warn(op, "content-half-written-left", FIELD_TEXT("folder", path));
	}
	if (folder)
		closedir(folder);
	return removed;
}

/* Removes the temporary files of interrupted puts. A new pass starts only once `before_us` has
 * reached the end of the previous one. A pass stops at the operation's deadline, and the next call
 * resumes it. */
static struct error *file_clean_up(
	struct blob_store *store, struct op *op, uint64_t before_us, size_t *ret_removed)
{
	struct blob_file *files = (struct blob_file *)store;
	*ret_removed = 0;
	if (before_us < files->next_clean_up_us)
		return NULL;
	for (; files->cleaned < 65536; files->cleaned++) {
		unsigned place = files->cleaned;
		if (op_time_left_ns(op) == 0)
			return NULL;
		struct arena_mark mark = arena_mark(&op->arena);
		*ret_removed += clean_folder(op,
			arena_printf(&op->arena, "%s/%02x/%02x", files->folder, place >> 8,
				place & 0xff),
			before_us);
		arena_release(&op->arena, mark);
	}
	files->cleaned = 0;
	files->next_clean_up_us = clock_realtime_us();
	return NULL;
}

static void file_close(struct blob_store *store)
{
	free(((struct blob_file *)store)->folder);
	free(store);
}

static const struct blob_ops file_ops = {
	.name = "file",
	.put = file_put,
	.read = file_read,
	.remove = file_remove,
	.list = file_list,
	.clean_up = file_clean_up,
	.replace = blob_replace_via_put,
	.close = file_close,
};

struct error *blob_file_open(
	struct op *op, const char *folder, uint64_t min_free, struct blob_store **ret_store)
{
	if (mkdir(folder, 0700) != 0 && errno != EEXIST)
		return fail_io(op, ERR_UNAVAILABLE, "make", folder);
	TRY(sync_folder(op, arena_printf(&op->arena, "%s/..", folder)));
	struct blob_file *store = HEAP_NEW(struct blob_file);
	store->store = (struct blob_store){.ops = &file_ops, .is_outside_engine = true};
	store->folder = heap_cstr(slice_from_cstr(folder));
	store->min_free = min_free;
	*ret_store = &store->store;
	return NULL;
}
