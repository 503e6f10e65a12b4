#pragma once

/* DEFLATE in both directions of one connection (RFC 4978, RFC 1951). Input is inflated one piece at
 * a time, on demand, so that a few bytes from a client cannot take megabytes of memory. Only the
 * connection's reactor thread may use it. */

#include <event2/buffer.h>

#include "base/slice.h"

struct compression;

/* The maximum output of one call of compression_unpack. */
#define COMPRESSION_PIECE_BYTES KIB(16)

/* Takes about 75 KiB of memory. */
struct compression *compression_new(void);
void compression_free(struct compression *compression);

/* Compresses the bytes into `packed`, and flushes, so that the client can decode all of them. */
void compression_pack(struct compression *compression, struct slice bytes, struct evbuffer *packed);

enum unpacked {
	UNPACKED_SOME,
	UNPACKED_NOTHING, /* more input is needed */
	UNPACKED_BROKEN,  /* invalid DEFLATE, or the stream has ended */
};

/* Inflates one piece from `packed` into `plain`. It never reads past the client's next flush. */
enum unpacked compression_unpack(
	struct compression *compression, struct evbuffer *packed, struct evbuffer *plain);

/* Stops compressing output. The client's stream ends at its last flush, which may not have arrived
 * yet, so keep inflating until compression_has_ended. */
void compression_end(struct compression *compression);
bool compression_has_ended(const struct compression *compression);
