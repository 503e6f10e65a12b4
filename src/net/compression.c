#include "net/compression.h"

#include <assert.h>
#include <stdlib.h>

#include <zlib.h>

#include "base/arena.h"

/* Raw DEFLATE (RFC 4978 4). Our window is only 4 KiB, because repetitions in IMAP are close
 * together and memory adds up over ten thousand sessions. The client may use the full window. */
#define OUR_WINDOW_BITS (-12)
#define THEIR_WINDOW_BITS (-15)
#define OUR_MEMORY_LEVEL 5
/* inflate's data_type at the end of a block, with no unused bits. */
#define BEHIND_WHOLE_BYTES 128

struct compression {
	z_stream out, in;
	bool is_broken;
	bool is_flushed; /* the inflated data ends at a flush by the client */
	bool is_ending;
};

struct compression *compression_new(void)
{
	struct compression *compression = HEAP_NEW(struct compression);
	*compression = (struct compression){0};
	int out = deflateInit2(&compression->out, Z_DEFAULT_COMPRESSION, Z_DEFLATED,
		OUR_WINDOW_BITS, OUR_MEMORY_LEVEL, Z_DEFAULT_STRATEGY);
	int in = inflateInit2(&compression->in, THEIR_WINDOW_BITS);
	/* They can fail only for lack of memory. */
	assert(out == Z_OK && in == Z_OK);
	return compression;
}

void compression_free(struct compression *compression)
{
	if (!compression)
		return;
	deflateEnd(&compression->out);
	inflateEnd(&compression->in);
	free(compression);
}

static void pack_piece(struct compression *compression, struct slice bytes, struct evbuffer *packed)
{
	z_stream *out = &compression->out;
	unsigned char piece[COMPRESSION_PIECE_BYTES];
	out->next_in = (unsigned char *)(uintptr_t)bytes.ptr;
	out->avail_in = (unsigned)bytes.len;
	do {
		out->next_out = piece;
		out->avail_out = sizeof(piece);
		int result = deflate(out, Z_SYNC_FLUSH);
		assert(result == Z_OK || result == Z_BUF_ERROR);
		evbuffer_add(packed, piece, sizeof(piece) - out->avail_out);
	} while (out->avail_out == 0);
}

void compression_pack(struct compression *compression, struct slice bytes, struct evbuffer *packed)
{
	if (compression->is_ending) {
		evbuffer_add(packed, bytes.ptr, bytes.len);
		return;
	}
	while (bytes.len) {
		struct slice some = slice_range(bytes, 0, MIB(1));
		pack_piece(compression, some, packed);
		bytes = slice_from(bytes, some.len);
	}
}

/* Inflates block by block, and stops after a flush, which is an empty block that ends on a byte
 * boundary. The bytes after it need not be DEFLATE. */
static int unpack_to_flush(struct compression *compression)
{
	z_stream *in = &compression->in;
	int result;
	do {
		unsigned room = in->avail_out;
		result = inflate(in, Z_BLOCK);
		compression->is_flushed =
			result == Z_STREAM_END || (result == Z_OK && in->avail_out == room &&
							  in->data_type == BEHIND_WHOLE_BYTES);
	} while (result == Z_OK && !compression->is_flushed && in->avail_in && in->avail_out);
	return result;
}

/* Inflates at most one piece, including output that zlib still holds from the last call. Returns
 * false if there was no output. */
static bool unpack_some(
	struct compression *compression, struct evbuffer *packed, struct evbuffer *plain)
{
	z_stream *in = &compression->in;
	unsigned char piece[COMPRESSION_PIECE_BYTES];
	size_t len = MIN_OF(evbuffer_get_contiguous_space(packed), MIB(1));
	in->next_in = len ? evbuffer_pullup(packed, (ssize_t)len) : NULL;
	in->avail_in = (unsigned)len;
	in->next_out = piece;
	in->avail_out = sizeof(piece);
	int result = unpack_to_flush(compression);
	compression->is_broken = result != Z_OK && result != Z_BUF_ERROR;
	evbuffer_drain(packed, len - in->avail_in);
	evbuffer_add(plain, piece, sizeof(piece) - in->avail_out);
	return in->avail_out < sizeof(piece);
}

enum unpacked compression_unpack(
	struct compression *compression, struct evbuffer *packed, struct evbuffer *plain)
{
	while (!compression->is_broken && !compression_has_ended(compression)) {
		size_t before = evbuffer_get_length(packed);
		if (unpack_some(compression, packed, plain))
			return UNPACKED_SOME;
		/* No output yet. Continue only if input was consumed and more is left. */
		if (evbuffer_get_length(packed) == before || !evbuffer_get_length(packed))
			break;
	}
	bool is_lost = compression->is_broken && !compression_has_ended(compression);
	return is_lost ? UNPACKED_BROKEN : UNPACKED_NOTHING;
}

void compression_end(struct compression *compression)
{
	compression->is_ending = true;
}

bool compression_has_ended(const struct compression *compression)
{
	return compression->is_ending && compression->is_flushed;
}
