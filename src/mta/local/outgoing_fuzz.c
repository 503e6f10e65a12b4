/* Decodes any bytes as a mail in the outbox. */

#include <assert.h>

#include "mta/local/outgoing.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct outgoing outgoing;
	const struct error *err = outgoing_decode(&op, slice_of(bytes, size), &outgoing);
	assert(err ? err->kind == ERR_CORRUPT
		   : outgoing.recipient_count && outgoing.content.len < size);
	return 0;
}
