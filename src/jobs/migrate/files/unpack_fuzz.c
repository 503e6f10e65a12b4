/* Fuzzes the decompression of mail files. */

#include <assert.h>

#include "jobs/migrate/files/unpack.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct buf scratch = buf_heap();
	struct slice plain;
	if (!unpack(&op, slice_of(data, size), KIB(256), &scratch, &plain))
		assert(plain.len <= KIB(256) || plain.ptr == (const char *)data);
	assert(scratch.len <= KIB(256) + MIB(1));
	buf_done(&scratch);
	return 0;
}
