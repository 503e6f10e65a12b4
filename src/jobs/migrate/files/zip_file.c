/* The records are those of PKWARE's APPNOTE, section 4.3. */

#include "jobs/migrate/files/zip_file.h"

#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <zlib.h>

#include "base/clock.h"

#define LOCAL_SIGNATURE SLICE("PK\3\4")
#define VERSION_ZIP64 45
#define FLAG_UTF8 0x800
/* Leaves room for the field that the central directory adds. */
#define EXTRA_MAX 65000

/* Offsets in a local header. */
enum { AT_VERSION = 4, AT_SIZE = 18, AT_NAME_LEN = 26, AT_EXTRA_LEN = 28, HEADER_SIZE = 30 };

static void put(struct buf *out, size_t width, uint64_t value)
{
	for (; width; width--, value >>= 8)
		buf_u8(out, (uint8_t)value);
}

uint64_t zip_number(struct slice little_endian)
{
	uint64_t value = 0;
	for (size_t i = little_endian.len; i--;)
		value = value << 8 | (uint8_t)AT(little_endian, i);
	return value;
}

static uint64_t number_at(struct slice bytes, size_t at, size_t width)
{
	return zip_number(slice_range(bytes, at, at + width));
}

void zip_extra_add(struct buf *extra, const char id[static 2], struct slice value)
{
	buf_append(extra, slice_of(id, 2));
	put(extra, 2, value.len);
	buf_append(extra, value);
}

void zip_extra_add_number(struct buf *extra, const char id[static 2], uint64_t value)
{
	buf_append(extra, slice_of(id, 2));
	put(extra, 2, sizeof(value));
	put(extra, sizeof(value), value);
}

struct slice zip_extra_find(struct slice extra, const char id[static 2])
{
	for (; extra.len >= 4; extra = slice_from(extra, 4 + number_at(extra, 2, 2)))
		if (slice_starts_with(extra, slice_of(id, 2)))
			return slice_range(extra, 4, 4 + number_at(extra, 2, 2));
	return SLICE_NONE;
}

/* ---- The file ---- */

/* The error is permanent, because a task that waited for a full disk would keep the disk full. */
static struct error *failure(struct op *op)
{
	return op_fail(op, ERR_LIMIT, "the archive cannot be written: %m");
}

static struct error *write_at(struct op *op, int fd, uint64_t *inout_at, struct slice bytes)
{
	while (bytes.len) {
		const ssize_t len = pwrite(fd, bytes.ptr, bytes.len, (off_t)*inout_at);
		if (len <= 0)
			return failure(op);
		bytes = slice_from(bytes, (size_t)len);
		*inout_at += (uint64_t)len;
	}
	return NULL;
}

static struct error *read_at(
	struct op *op, int fd, uint64_t at, size_t len, struct slice *ret_bytes)
{
	char *bytes = arena_alloc_raw(&op->arena, len + 1);
	const ssize_t got = pread(fd, bytes, len, (off_t)at);
	*ret_bytes = slice_of(bytes, got < 0 ? 0 : (size_t)got);
	return got < 0 ? failure(op) : NULL;
}

static struct error *sync_file(struct op *op, const struct zip_file *zip)
{
	return fdatasync(zip->fd) == 0 ? NULL : failure(op);
}

struct written_entry {
	struct slice header, name, extra;
	uint64_t end; /* UINT64_MAX: there is no entry */
};

static struct error *read_entry(struct op *op, int fd, uint64_t at, struct written_entry *ret_entry)
{
	struct slice header, rest;
	*ret_entry = (struct written_entry){.end = UINT64_MAX};
	TRY(read_at(op, fd, at, HEADER_SIZE, &header));
	if (header.len < HEADER_SIZE || !slice_starts_with(header, LOCAL_SIGNATURE))
		return NULL;

	const size_t name_len = number_at(header, AT_NAME_LEN, 2);
	const size_t rest_len = name_len + number_at(header, AT_EXTRA_LEN, 2);
	TRY(read_at(op, fd, at + HEADER_SIZE, rest_len, &rest));
	at += HEADER_SIZE + rest_len;
	*ret_entry = (struct written_entry){header, slice_range(rest, 0, name_len),
		slice_from(rest, name_len), at + number_at(header, AT_SIZE, 4)};
	return NULL;
}

struct error *zip_resume(struct op *op, struct zip_file *zip,
	void (*visit)(void *context, struct slice extra), void *context)
{
	struct stat file;
	if (fstat(zip->fd, &file) != 0)
		return failure(op);

	/* A power cut may have torn the unsynced end of the file, so that part is always written
	 * again. */
	const uint64_t size = (uint64_t)file.st_size;
	const uint64_t synced = size - MIN_OF(size, ZIP_UNSYNCED_MAX);
	for (zip->end = 0;;) {
		const struct arena_mark mark = arena_mark(&op->arena);
		struct written_entry entry;
		TRY(read_entry(op, zip->fd, zip->end, &entry));
		if (entry.end > synced)
			break;
		visit(context, entry.extra);
		zip->end = entry.end;
		arena_release(&op->arena, mark);
	}
	return ftruncate(zip->fd, (off_t)zip->end) == 0 ? sync_file(op, zip) : failure(op);
}

static void put_time(struct buf *out, uint64_t time_us)
{
	struct tm at = {0};
	gmtime_r(&(time_t){(time_t)(time_us / US_PER_S)}, &at);
	const int year = at.tm_year < 80 || at.tm_year > 207 ? 0 : at.tm_year - 80;
	put(out, 2, (unsigned)(at.tm_hour << 11 | at.tm_min << 5 | at.tm_sec / 2));
	put(out, 2, (unsigned)(year << 9 | (at.tm_mon + 1) << 5 | at.tm_mday));
}

static void put_name(struct buf *out, struct slice name)
{
	for (size_t i = 0; i < name.len; i++) {
		const char c = AT(name, i);
		const bool leads_out =
			c == '\\' || (!i && c == '/') || (i && c == '.' && AT(name, i - 1) == '.');
		buf_u8(out, leads_out ? '_' : (uint8_t)c);
	}
}

struct error *zip_add(struct op *op, struct zip_file *zip, const struct zip_entry *entry)
{
	if (entry->name.len > UINT16_MAX || entry->extra.len > EXTRA_MAX ||
		entry->content.len >= UINT32_MAX)
		return op_fail(op, ERR_INVALID, "its name, flags or size exceed the limits of ZIP");

	struct buf header = buf_in(&op->arena);
	buf_append(&header, LOCAL_SIGNATURE);
	put(&header, 2, VERSION_ZIP64);
	put(&header, 2, FLAG_UTF8);
	put(&header, 2, 0); /* not compressed */
	put_time(&header, entry->time_us);
	put(&header, 4, crc32_z(0, (const Bytef *)entry->content.ptr, entry->content.len));
	put(&header, 4, entry->content.len);
	put(&header, 4, entry->content.len);
	put(&header, 2, entry->name.len);
	put(&header, 2, entry->extra.len);
	put_name(&header, entry->name);
	buf_append(&header, entry->extra);

	if (zip->end + header.len + entry->content.len - zip->synced > ZIP_UNSYNCED_MAX) {
		TRY(sync_file(op, zip));
		zip->synced = zip->end;
	}
	uint64_t at = zip->end;
	TRY(write_at(op, zip->fd, &at, buf_as_slice(&header)));
	TRY(write_at(op, zip->fd, &at, entry->content));
	zip->end = at;
	return NULL;
}

/* ---- The central directory. Offsets and counts always have their ZIP64 form. ---- */

static struct slice central_record(
	struct arena *arena, const struct written_entry *entry, uint64_t at)
{
	const uint64_t mode =
		slice_ends_with(entry->name, SLICE("/")) ? S_IFDIR | 0700 : S_IFREG | 0600;
	struct buf out = buf_in(arena), extra = buf_in(arena);
	zip_extra_add_number(&extra, "\1\0", at);
	buf_append(&extra, entry->extra);

	buf_append(&out, SLICE("PK\1\2"));
	put(&out, 2, 0x300 | VERSION_ZIP64); /* made on Unix */
	buf_append(&out, slice_range(entry->header, AT_VERSION, AT_EXTRA_LEN));
	put(&out, 2, extra.len);
	put(&out, 6, 0); /* the comment, the disk and the internal attributes */
	put(&out, 4, mode << 16);
	put(&out, 4, UINT32_MAX);
	buf_append(&out, entry->name);
	buf_append(&out, buf_as_slice(&extra));
	return buf_as_slice(&out);
}

static struct slice end_records(struct arena *arena, uint64_t count, uint64_t start, uint64_t end)
{
	struct buf out = buf_in(arena);
	buf_append(&out, SLICE("PK\6\6"));
	put(&out, 8, 44); /* the length of the rest */
	put(&out, 2, VERSION_ZIP64);
	put(&out, 2, VERSION_ZIP64);
	put(&out, 8, 0); /* disk numbers */
	put(&out, 8, count);
	put(&out, 8, count);
	put(&out, 8, end - start);
	put(&out, 8, start);

	buf_append(&out, SLICE("PK\6\7"));
	put(&out, 4, 0);
	put(&out, 8, end);
	put(&out, 4, 1); /* one disk */

	buf_append(&out, SLICE("PK\5\6"));
	put(&out, 4, 0);
	put(&out, 4, UINT32_MAX);
	put(&out, 8, UINT64_MAX);
	put(&out, 2, 0); /* no comment */
	return buf_as_slice(&out);
}

struct error *zip_finish(struct op *op, const struct zip_file *zip)
{
	uint64_t end = zip->end, count = 0;
	TRY(sync_file(op, zip));
	for (uint64_t at = 0; at < zip->end; count++) {
		const struct arena_mark mark = arena_mark(&op->arena);
		struct written_entry entry;
		TRY(read_entry(op, zip->fd, at, &entry));
		if (entry.end > zip->end)
			return op_fail(op, ERR_INVALID, "another program has changed the archive");
		TRY(write_at(op, zip->fd, &end, central_record(&op->arena, &entry, at)));
		at = entry.end;
		arena_release(&op->arena, mark);
	}

	TRY(write_at(op, zip->fd, &end, end_records(&op->arena, count, zip->end, end)));
	return sync_file(op, zip);
}
