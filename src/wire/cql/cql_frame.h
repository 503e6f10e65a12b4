#pragma once

/* Frames (section 2 of the protocol specification): the header, compression, and the prelude of a
 * response body. These functions do no I/O and are thread-safe. */

#include "wire/cql/cql_wire.h"

struct cql_frame {
	uint8_t version; /* without the direction bit */
	uint8_t flags;
	int16_t stream;
	uint8_t opcode;
	struct slice body;
};

enum cql_scan {
	CQL_SCAN_WHOLE,   /* the input starts with a complete frame */
	CQL_SCAN_PARTIAL, /* more bytes are needed */
	CQL_SCAN_BROKEN,  /* the input is not a valid response */
};

/* Parses the response frame at the start of `input`. The body points into `input`, and *ret_length
 * is the frame's length. With CQL_SCAN_PARTIAL, only *ret_length is set, to a lower bound. */
enum cql_scan cql_frame_scan(struct slice input, struct cql_frame *ret_frame, size_t *ret_length);

/* Leaves room for the header of a request. */
void cql_frame_begin(struct buf *out);

/* Fills in the header, after the body has been appended to `out`. */
void cql_frame_end(
	struct buf *out, uint8_t version, uint8_t flags, uint16_t stream, enum cql_opcode opcode);

/* Compresses the body of a finished v4 frame in place, when that makes it shorter. */
void cql_frame_compress(struct buf *out);

/* Decompresses a v4 body into the arena. Returns ERR_INTERNAL if it is malformed. */
MUST_CHECK struct error *cql_frame_decompress(
	struct op *op, struct slice body, struct slice *ret_plain);

/* The optional fields that precede a response's message, as announced by its flags. */
struct cql_prelude {
	bool has_tracing_id;
	struct uuid tracing_id;
	const struct slice *warnings; /* in the arena, borrowing from the body */
	size_t warning_count;
};

/* Consumes the prelude from the start of a decompressed body. */
MUST_CHECK struct error *cql_frame_prelude(
	struct op *op, uint8_t flags, struct reader *body, struct cql_prelude *ret_prelude);
