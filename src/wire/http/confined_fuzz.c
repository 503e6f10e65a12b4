/* Reads any bytes as the reply of an HTTPS child. */

#include <assert.h>

#include "wire/http/confined.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct https_response response;
	const char *problem;
	if (https_reply_decode(&op.arena, slice_of(bytes, size), &response, &problem))
		assert(response.body.len < size && !strpbrk(problem, "\r\n") &&
			!strpbrk(response.content_type, "\r\n"));
	return 0;
}
