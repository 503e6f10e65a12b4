/* Shortens a text to the stretches that have a new trigram. OpenSearch records only whether a field
 * has a trigram, but spends time on each repetition. */

#include "search/index/opensearch/opensearch_private.h"

#include "format/text/charset.h"

#define CODE_POINT_BITS 21
#define TABLE_BITS_MAX 15
/* Tells a trigram of NULs from an empty slot. */
#define SLOT_USED (UINT64_C(1) << 63)

/* The text is valid UTF-8. */
static uint32_t next_code_point(struct slice text, size_t *inout_at)
{
	const uint8_t lead = (uint8_t)AT(text, *inout_at);
	const size_t length = lead < 0x80 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
	uint32_t code_point = lead & 0xffU >> length;
	for (size_t i = 1; i < length; i++)
		code_point = code_point << 6 | ((uint8_t)AT(text, *inout_at + i) & 0x3f);
	*inout_at += length;
	return code_point;
}

struct slice opensearch_condense(struct arena *arena, struct slice text)
{
	if (!utf8_is_valid(text))
		return text;

	/* A collision displaces a trigram from this table, which is then only sent once more. */
	unsigned bits = 1;
	while (bits < TABLE_BITS_MAX && (size_t)1 << bits < 2 * text.len)
		bits++;
	uint64_t *seen = ARENA_ARRAY(arena, uint64_t, (size_t)1 << bits);

	struct buf out = buf_in(arena);
	uint64_t trigram = 0;
	size_t starts[3] = {0};  /* the offsets of the last three characters */
	size_t from = 0, to = 0; /* the stretch that is still growing */
	for (size_t at = 0, count = 1; at < text.len; count++) {
		starts[0] = starts[1];
		starts[1] = starts[2];
		starts[2] = at;
		trigram = trigram << CODE_POINT_BITS | next_code_point(text, &at) | SLOT_USED;
		uint64_t *slot = &seen[trigram * 0x9e3779b97f4a7c15U >> (64 - bits)];
		if (count < 3 || *slot == trigram)
			continue;

		*slot = trigram;
		if (starts[0] > to) {
			buf_append(&out, slice_range(text, from, to));
			from = starts[0];
		}
		to = at;
	}
	buf_append(&out, slice_range(text, from, to));
	return buf_as_slice(&out);
}
