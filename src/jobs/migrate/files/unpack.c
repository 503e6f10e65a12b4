#include "jobs/migrate/files/unpack.h"

#include <bzlib.h>
#include <lz4.h>
#include <lzma.h>
#include <stdlib.h>
#include <zstd.h>
#define ZLIB_CONST
#include <zlib.h>

#define STEP_BYTES KIB(64)
#define XZ_MEMORY_MAX MIB(256)
#define LZ4_MAGIC "Dovecot-LZ4\x0d\x2a\x9b\xc5"
/* Dovecot writes chunks of 64 KiB and reads up to this size. */
#define LZ4_CHUNK_MAX MIB(1)

/* Each decoder takes one stream off the front of *rest and appends its content. It returns false
 * unless the stream is complete, and stops once `out` exceeds `max_bytes`. */
typedef bool (*decoder)(struct slice *rest, size_t max_bytes, struct buf *out);

static unsigned input_step(const struct slice *rest)
{
	return (unsigned)MIN_OF(rest->len, MIB(1));
}

static bool decode_gzip(struct slice *rest, size_t max_bytes, struct buf *out)
{
	z_stream stream = {0};
	int status = inflateInit2(&stream, MAX_WBITS + 16);
	while (status == Z_OK && out->len <= max_bytes) {
		unsigned given = stream.avail_in = input_step(rest);
		stream.next_in = (const Bytef *)rest->ptr;
		stream.next_out = (Bytef *)buf_reserve(out, STEP_BYTES);
		stream.avail_out = STEP_BYTES;
		status = inflate(&stream, Z_NO_FLUSH);
		out->len += STEP_BYTES - stream.avail_out;
		*rest = slice_from(*rest, given - stream.avail_in);
	}
	inflateEnd(&stream);
	return status == Z_STREAM_END;
}

static bool decode_bzip2(struct slice *rest, size_t max_bytes, struct buf *out)
{
	bz_stream stream = {0};
	int status = BZ2_bzDecompressInit(&stream, 0, 0);
	while (status == BZ_OK && out->len <= max_bytes) {
		unsigned given = stream.avail_in = input_step(rest);
		stream.next_in = (char *)(uintptr_t)rest->ptr;
		stream.next_out = buf_reserve(out, STEP_BYTES);
		stream.avail_out = STEP_BYTES;
		status = BZ2_bzDecompress(&stream);
		out->len += STEP_BYTES - stream.avail_out;
		*rest = slice_from(*rest, given - stream.avail_in);
		if (!given && stream.avail_out == STEP_BYTES)
			break;
	}
	BZ2_bzDecompressEnd(&stream);
	return status == BZ_STREAM_END;
}

static bool decode_xz(struct slice *rest, size_t max_bytes, struct buf *out)
{
	lzma_stream stream = LZMA_STREAM_INIT;
	lzma_ret status = lzma_stream_decoder(&stream, XZ_MEMORY_MAX, LZMA_CONCATENATED);
	stream.next_in = (const uint8_t *)rest->ptr;
	stream.avail_in = rest->len;
	while (status == LZMA_OK && out->len <= max_bytes) {
		stream.next_out = (uint8_t *)buf_reserve(out, STEP_BYTES);
		stream.avail_out = STEP_BYTES;
		status = lzma_code(&stream, LZMA_FINISH);
		out->len += STEP_BYTES - stream.avail_out;
	}
	*rest = slice_from(*rest, rest->len - stream.avail_in);
	lzma_end(&stream);
	return status == LZMA_STREAM_END;
}

/* The library limits the window to 128 MiB by default. */
static bool decode_zstd(struct slice *rest, size_t max_bytes, struct buf *out)
{
	ZSTD_DStream *stream = ZSTD_createDStream();
	ZSTD_inBuffer input = {rest->ptr, rest->len, 0};
	size_t status = 1;
	if (!stream)
		abort();
	while (status && !ZSTD_isError(status) && out->len <= max_bytes) {
		ZSTD_outBuffer output = {buf_reserve(out, STEP_BYTES), STEP_BYTES, 0};
		status = ZSTD_decompressStream(stream, &output, &input);
		out->len += output.pos;
		if (input.pos == input.size && !output.pos)
			break;
	}
	*rest = slice_from(*rest, input.pos);
	ZSTD_freeDStream(stream);
	return status == 0;
}

/* The magic number, the maximum size of a decoded chunk, and then LZ4 blocks, each after its
 * length. Numbers have 32 bits and are big-endian. There is no checksum and no end marker. */
static bool decode_lz4(struct slice *rest, size_t max_bytes, struct buf *out)
{
	struct reader reader = reader_of(slice_from(*rest, sizeof(LZ4_MAGIC) - 1));
	uint32_t chunk_max = reader_u32(&reader);
	if (!chunk_max || chunk_max > LZ4_CHUNK_MAX)
		return false;
	while (reader.rest.len && out->len <= max_bytes) {
		uint32_t length = reader_u32(&reader);
		struct slice block = reader_bytes(&reader, length);
		if (!block.len || length > LZ4_COMPRESSBOUND(LZ4_CHUNK_MAX))
			return false;
		int decoded = LZ4_decompress_safe(
			block.ptr, buf_reserve(out, chunk_max), (int)length, (int)chunk_max);
		if (decoded < 0)
			return false;
		out->len += (size_t)decoded;
	}
	*rest = reader.rest;
	return true;
}

static const struct packing {
	const char *name;
	struct slice magic;
	decoder decode;
} packings[] = {
	{"gzip", SLICE_INIT("\x1f\x8b"), decode_gzip},
	{"bzip2", SLICE_INIT("BZh"), decode_bzip2},
	{"xz", SLICE_INIT("\3757zXZ\0"), decode_xz},
	{"Zstandard", SLICE_INIT("\x28\xb5\x2f\xfd"), decode_zstd},
	{"LZ4", SLICE_INIT(LZ4_MAGIC), decode_lz4},
};

static const struct packing *packing_of(struct slice bytes)
{
	/* A header field could start with "BZh", but not with a block size after it. */
	if (slice_starts_with(bytes, SLICE("BZh")) &&
		(bytes.len < 4 || !ascii_is_digit(AT(bytes, 3))))
		return NULL;
	for (size_t i = 0; i < ARRAY_SIZE(packings); i++)
		if (slice_starts_with(bytes, packings[i].magic))
			return &packings[i];
	return NULL;
}

static struct error *check_plain(struct op *op, struct slice bytes)
{
	if (slice_starts_with(bytes, SLICE("CRYPTED\x03\x07")))
		return op_fail(op, ERR_INVALID,
			"skipped: the file is encrypted; decrypt it, or use import imap");
	if (packing_of(bytes))
		return op_fail(op, ERR_INVALID,
			"skipped: the file is compressed twice; unpack it once first");
	if (slice_starts_with(bytes, SLICE("\x04\x22\x4d\x18")))
		return op_fail(op, ERR_INVALID,
			"skipped: the file is in the LZ4 frame format; unpack it with lz4 -d");
	return NULL;
}

struct error *unpack(struct op *op, struct slice bytes, size_t max_bytes, struct buf *scratch,
	struct slice *ret_plain)
{
	const struct packing *packing = packing_of(bytes);
	*ret_plain = bytes;
	if (!packing)
		return check_plain(op, bytes);
	scratch->len = 0;
	while (bytes.len) {
		bool is_complete = slice_starts_with(bytes, packing->magic) &&
				   packing->decode(&bytes, max_bytes, scratch);
		if (scratch->len > max_bytes)
			return op_fail(op, ERR_LIMIT,
				"skipped: the %s data unpacks to more than %zu bytes",
				packing->name, max_bytes);
		if (!is_complete)
			return op_fail(op, ERR_INVALID,
				"skipped: the %s data is damaged or truncated", packing->name);
	}
	*ret_plain = buf_as_slice(scratch);
	return check_plain(op, *ret_plain);
}
