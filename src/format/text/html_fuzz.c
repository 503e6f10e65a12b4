#include <assert.h>

#include "format/text/charset.h"
#include "format/text/html_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	struct arena arena = {0};
	struct slice html = slice_of(bytes, size);
	struct slice text = html_to_text(&arena, html);
	assert(text.len <= size * 4 + 4);
	/* Valid UTF-8 must stay valid. */
	assert(utf8_is_valid(text) || !utf8_is_valid(html));
	arena_done(&arena);
	return 0;
}
