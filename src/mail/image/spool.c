#include "mail/image/spool.h"

#include <sodium.h>
#include <unistd.h>

#include "base/keyring.h"
#include "base/random.h"
#include "node/disk_room.h"

#define MEMORY_BYTES MIB(1)

void row_spool_done(struct row_spool *spool)
{
	buf_done(&spool->memory);
	if (spool->fd >= 0)
		close(spool->fd);
}

/* Moves the buffered rows to the scratch file. If that fails, they stay in memory. */
static void move_to_file(struct op *op, struct row_spool *spool)
{
	const size_t length = spool->memory.len;
	if (disk_require_room(op, NULL, length))
		return;
	if (spool->fd < 0)
		spool->fd = disk_open_scratch_file(NULL);
	if (spool->fd < 0 || pwrite(spool->fd, spool->memory.ptr, length,
				     (off_t)spool->file_bytes) != (ssize_t)length)
		return;
	spool->file_bytes += length;
	spool->memory.len = 0;
}

/* Encrypts or decrypts the page at this offset, because the rows of an encrypted store must not
 * reach the disk in clear. The key exists only in memory. */
static void apply_cipher(const struct row_spool *spool, uint64_t offset, char *bytes, size_t length)
{
	static_assert(
		sizeof(offset) == crypto_stream_chacha20_NONCEBYTES, "the offset is the nonce");
	if (length && keyring_first(&content_keyring))
		crypto_stream_chacha20_xor((uint8_t *)bytes, (const uint8_t *)bytes, length,
			(const uint8_t *)&offset, spool->key);
}

void row_spool_add(struct op *op, struct row_spool *spool, const struct mutations *page)
{
	struct buf bytes = buf_in(&op->arena);
	if (!page->count)
		return;
	for (const struct mutation *row = page->items; row != page->items + page->count; row++) {
		buf_u8(&bytes, row->table->id);
		buf_slice(&bytes, row->partition);
		buf_slice(&bytes, row->key);
		buf_slice(&bytes, row->value);
		buf_u64(&bytes, row->version);
	}
	if (!spool->file_bytes && !spool->memory.len)
		random_bytes(spool->key, sizeof(spool->key));
	buf_u32(&spool->memory, (uint32_t)bytes.len);
	apply_cipher(spool, spool->file_bytes + spool->memory.len, bytes.ptr, bytes.len);
	buf_append(&spool->memory, buf_as_slice(&bytes));
	if (spool->memory.len >= MEMORY_BYTES)
		move_to_file(op, spool);
}

static struct error *take(
	struct op *op, struct row_spool *spool, size_t length, struct reader *ret_bytes)
{
	const uint64_t from = spool->read_bytes;
	spool->read_bytes += length;
	if (from >= spool->file_bytes) {
		*ret_bytes = reader_of(slice_range(buf_as_slice(&spool->memory),
			from - spool->file_bytes, spool->read_bytes - spool->file_bytes));
		return NULL;
	}
	char *bytes = arena_alloc_raw(&op->arena, length);
	if (pread(spool->fd, bytes, length, (off_t)from) != (ssize_t)length)
		return op_fail(op, ERR_UNAVAILABLE, "cannot read a scratch file: %m");
	*ret_bytes = reader_of(slice_of(bytes, length));
	return NULL;
}

struct error *row_spool_next(struct op *op, struct row_spool *spool, struct mutations *ret_page)
{
	struct reader length, page;
	*ret_page = (struct mutations){.arena = &op->arena};
	TRY(take(op, spool, sizeof(uint32_t), &length));
	const uint64_t offset = spool->read_bytes;
	TRY(take(op, spool, reader_u32(&length), &page));
	apply_cipher(spool, offset, (char *)page.rest.ptr, page.rest.len);
	while (page.rest.len) {
		const struct table *table = table_by_id(reader_u8(&page));
		const struct slice partition = reader_slice(&page);
		const struct slice key = reader_slice(&page);
		const struct slice value = reader_slice(&page);
		const uint64_t version = reader_u64(&page);
		if (page.failed || !table)
			return op_fail(op, ERR_UNAVAILABLE, "a scratch file is damaged");
		mutations_put(ret_page, table, partition, key, value, version);
	}
	return NULL;
}
