#pragma once

/* Segments, which carry v5 frames after STARTUP (v5 specification, section 2.2). These functions do
 * no I/O and are thread-safe. */

#include "wire/cql/cql_frame.h"

#define CQL_SEGMENT_PAYLOAD_MAX 131071

/* Wraps a frame in one self-contained segment, or in several if it exceeds the maximum payload. */
void cql_segment_wrap(struct buf *out, struct slice frame, bool compression);

/* Parses the segment at the start of `input`, and appends its payload to `frames`. *ret_length is
 * the segment's length, or a lower bound with CQL_SCAN_PARTIAL. */
enum cql_scan cql_segment_scan(struct slice input, bool compression, struct buf *frames,
	bool *ret_self_contained, size_t *ret_length);
