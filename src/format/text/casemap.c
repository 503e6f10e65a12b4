#include "format/text/casemap.h"

#include <unicode/uchar.h>
#include <unicode/unorm2.h>
#include <unicode/utf16.h>
#include <unicode/utf8.h>

#include "base/buf.h"
#include "base/utf8.h"

/* The longest decomposition, of U+FDFA, has 18 units. */
#define DECOMPOSITION_MAX 32

/* RFC 5051 2: the decomposition is not titlecased again. */
static void append_decomposed(struct buf *out, UChar32 c)
{
	UChar units[DECOMPOSITION_MAX];
	UErrorCode status = U_ZERO_ERROR;
	const UNormalizer2 *form = unorm2_getNFKDInstance(&status);
	int32_t count = unorm2_getDecomposition(form, c, units, DECOMPOSITION_MAX, &status);
	if (U_FAILURE(status) || count < 0) {
		utf8_append(out, c);
		return;
	}
	for (int32_t at = 0; at < count;) {
		U16_NEXT(units, at, count, c);
		utf8_append(out, c);
	}
}

struct slice casemap_key(struct arena *arena, struct slice text)
{
	struct buf key = buf_in(arena);
	int32_t len = (int32_t)MIN_OF(text.len, INT32_MAX);
	for (int32_t at = 0; at < len;) {
		UChar32 c;
		U8_NEXT_OR_FFFD(text.ptr, at, len, c);
		if (c < 0x80)
			buf_append_char(&key, ascii_upper((char)c));
		else
			append_decomposed(&key, u_totitle(c));
	}
	return buf_as_slice(&key);
}
