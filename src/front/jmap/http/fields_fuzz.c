/* Feeds one text to every header parser, and checks that what goes into a header is printable. */

#include <assert.h>

#include "base/op.h"
#include "front/jmap/http/fields.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

static void assert_printable(const char *text)
{
	for (; *text; text++)
		assert(*text >= ' ' && *text <= '~');
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice text = slice_of(bytes, size);
	uint64_t begin, end;
	assert(parse_authorization(&op.arena, text).secret.len <= size);
	assert(parse_subprotocols(&op.arena, text).secret.len <= size);
	assert(!list_has(text, SLICE(",")));
	assert(!accepts_gzip(text) || size >= 4);
	assert(url_origin(text).len <= size);
	if (parse_range(text, size, &begin, &end) == RANGE_PART)
		assert(begin < end && end <= size);
	assert_printable(safe_media_type(&op.arena, text));
	assert_printable(attachment_disposition(&op.arena, text));
	return 0;
}
