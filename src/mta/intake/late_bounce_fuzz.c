#include <assert.h>

#include "mta/intake/late_bounce.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	const struct late_bounce bounce = late_bounce_read(slice_of(bytes, size));
	/* srs_sign() separates the text from the address by a line break. */
	assert(slice_find_char(bounce.text, '\n') == bounce.text.len);
	assert(slice_find_char(bounce.hash, ' ') == bounce.hash.len);
	assert(bounce.hash.len + bounce.text.len <= size);
	return 0;
}
