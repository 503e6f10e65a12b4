#pragma once

/* The format of sealed content, which means compressed, encrypted or both. A header is followed by
 * frames, each compressed and encrypted separately, so that a part can be read without the rest.
 * The functions do no I/O and are thread-safe.
 *
 * Each encryption has its own key, derived from the key in the key file, the blob's id and its
 * header. From feature level 9, the header of encrypted content has a random salt instead of the
 * content's checksum, so no nonce is used twice, and the header confirms no guess. */

#include "base/digest.h"
#include "base/keyring.h"
#include "storage/schema/ids.h"
#include "storage/schema/keys.h"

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
	uint64_t size;        /* the size of the original content */
	struct slice sha256;  /* the original content's checksum; empty if the header has a salt */
	struct slice lengths; /* the stored length of each frame, 4 bytes each */
};

/* Do these bytes start with the magic of sealed content? It is 8 bytes long. */
bool seal_has_magic(struct slice bytes);

/* The bytes that seal_is_current() needs. */
#define SEAL_START_BYTES (8 + 1 + SEAL_KEY_ID_BYTES)

/* Returns the name of the key that encrypts content with this start, or an empty slice. */
struct slice seal_key_of(struct slice start);

/* Is content with this start encrypted with the first key, and with a salt? */
bool seal_is_current(const struct seal_keys *keys, struct slice start);

/* Does opened content have its header's checksum? If the header has a salt instead, decryption has
 * verified the content. */
bool seal_matches_checksum(const struct seal_header *header, struct slice content);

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
