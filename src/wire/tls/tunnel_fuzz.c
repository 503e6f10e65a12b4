/* Reads any bytes as a message of a tunnel's child. */

#include <assert.h>

#include "wire/tls/tunnel.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const char *text;
	assert(tunnel_news_decode(&op.arena, slice_of(bytes, size), &text) <= TUNNEL_CANNOT_BEGIN);
	for (; *text; text++)
		assert(*text >= ' ' && *text <= '~');
	return 0;
}
