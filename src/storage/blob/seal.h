#pragma once

/* The format of sealed content, which means compressed, encrypted or both. A header is followed by
 * frames, each compressed and encrypted separately, so that a part can be read without the rest.
 * The functions do no I/O and are thread-safe.
 *
 * Each blob has its own key, derived from the key in the key file, the blob's id and its header,
 * which includes its checksum. So different content never shares a key and nonce, and sealing the
 * same content again in the same way gives the same bytes. */

#include "base/digest.h"
#include "base/op.h"
#include "storage/schema/ids.h"
#include "storage/schema/keys.h"

#define SEAL_KEY_BYTES 32
#define SEAL_KEY_ID_BYTES 16

struct seal_key {
	uint8_t id[SEAL_KEY_ID_BYTES]; /* the key's name, padded with NULs */
	uint8_t bytes[SEAL_KEY_BYTES];
};

/* The first key encrypts new content. All of them can decrypt. */
struct seal_keys {
	struct seal_key *items;
	size_t count;
};

/* Parses lines of "name key", where the key is 64 hexadecimal digits, into the arena. Blank lines
 * and # comments are skipped. ERR_INVALID: a line is malformed, a name is repeated, or there is no
 * key. */
MUST_CHECK struct error *seal_keys_parse(
	struct op *op, struct slice text, struct seal_keys *ret_keys);

/* Encodes content in the sealed format. It is compressed only with `compress`, and encrypted only
 * if there are keys. */
MUST_CHECK struct error *seal(struct op *op, const struct seal_keys *keys, bool compress,
	struct blob_id id, struct slice content, struct slice sha256, struct slice *ret_sealed);

struct seal_header {
	struct slice bytes; /* the whole header */
	bool is_encrypted;
	struct slice key_id;
	uint32_t frame_bytes; /* content bytes in each frame but the last */
	uint32_t frame_count;
	uint64_t size; /* the size of the original content */
	struct slice sha256;
	struct slice lengths; /* the stored length of each frame, 4 bytes each */
};

/* Do these bytes start with the magic of sealed content? It is 8 bytes long. */
bool seal_has_magic(struct slice bytes);

/* Parses the header at the start of `bytes`. If *ret_missing is not 0, call again with at least
 * that many more bytes. ERR_CORRUPT: the header is invalid. */
MUST_CHECK struct error *seal_read_header(
	struct op *op, struct slice bytes, struct seal_header *ret_header, size_t *ret_missing);

/* The frames that hold `length` bytes from `offset`, which must be within the content. */
struct seal_span {
	uint32_t first, count;
	uint64_t from, to; /* the frames' byte range in the sealed content */
};
struct seal_span seal_span_of(const struct seal_header *header, uint64_t offset, uint64_t length);

/* Decrypts and decompresses the span's frames. ERR_CORRUPT: they are damaged, or were sealed with
 * another key of the same name. ERR_UNAVAILABLE: the named key is not in `keys`. */
MUST_CHECK struct error *seal_open(struct op *op, const struct seal_keys *keys, struct blob_id id,
	const struct seal_header *header, const struct seal_span *span, struct slice frames,
	struct slice *ret_content);
