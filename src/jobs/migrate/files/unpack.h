#pragma once

/* Decompresses mail files as Dovecot's compression plugin writes them: gzip, bzip2, xz, Zstandard
 * and Dovecot's own LZ4 framing. The format is recognised by its magic number. */

#include "base/buf.h"
#include "base/op.h"

/* Sets *ret_plain to the file's content: `bytes` itself if they are not compressed, or else the
 * content of `scratch`, a heap buffer that the caller frees. ERR_LIMIT: the content exceeds
 * `max_bytes`. ERR_INVALID: the file is damaged, truncated or encrypted. */
MUST_CHECK struct error *unpack(struct op *op, struct slice bytes, size_t max_bytes,
	struct buf *scratch, struct slice *ret_plain);
