/* Takes any bytes as a setting's value, and as the start of a password within a URL. */

#include <assert.h>

#include "base/config/listing.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	const struct slice input = slice_of(bytes, size), secret = SLICE("hemlock");
	const struct slice plain = config_hide_secrets(&op.arena, input);
	assert(plain.len || !size);

	assert(!config_is_host_list(&op.arena, input) || slice_find_char(input, '@') == size ||
		memchr(bytes, 0, size));

	const char *url =
		arena_printf(&op.arena, "x://u:%shemlock@host", arena_cstr(&op.arena, input));
	const struct slice shown = config_hide_secrets(&op.arena, slice_from_cstr(url));
	assert(slice_find(shown, secret) == shown.len || slice_find(input, secret) < size);
	return 0;
}
