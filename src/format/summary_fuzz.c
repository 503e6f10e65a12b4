#include <assert.h>
#include <stdlib.h>

#include "format/text/charset.h"
#include "format/search/envelope_texts.h"
#include "format/imap/bodystructure.h"
#include "format/mime.h"
#include "format/text/preview.h"
#include "format/summary.h"
#include "format/part_map.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size);

/* The map has the scanner's tree, and its segments decode to what the whole body does. */
static void check_map(struct arena *arena, struct slice message, const struct mime_part *root)
{
	struct part_map map;
	struct reader as_map = reader_of(message);
	part_map_read(arena, message, reader_varint(&as_map), &map);
	if (!part_map_read(arena, part_map_make(arena, message), message.len, &map))
		abort();
	const struct mapped_part *mapped = map.parts;
	for (const struct mime_part *part = root; part; part = mime_next(root, part), mapped++) {
		struct slice body = mime_body(part, message);
		struct slice decoded = transfer_decode(arena, mapped->encoding, body);
		assert(mapped->mime.body_start == part->body_start &&
			!mapped->mime.next == !part->next);
		assert(mapped->decoded_size == decoded.len);
		for (struct reader segments = reader_of(mapped->segments); segments.rest.len;) {
			const size_t length = reader_varint(&segments),
				     size = reader_varint(&segments);
			assert(slice_equal(transfer_decode(arena, mapped->encoding,
						   slice_range(body, 0, length)),
				slice_range(decoded, 0, size)));
			body = slice_from(body, length);
			decoded = slice_from(decoded, size);
		}
	}
}

/* Any bytes are a message, and each part must lie within its parent. The envelope's reader also
 * gets the raw input, as if a stored row were damaged. */
int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct slice message = slice_of(bytes, size);
	struct message_summary summary;
	if (mime_summarise(&op, message, &summary))
		abort();
	struct envelope_texts texts;
	envelope_texts_read(&op.arena, summary.envelope, &texts);
	envelope_texts_read(&op.arena, message, &texts);
	struct buf rev1 = buf_in(&op.arena);
	bodystructure_copy_for_rev1(&rev1, summary.bodystructure);
	assert(rev1.len < summary.bodystructure.len ||
		slice_equal(buf_as_slice(&rev1), summary.bodystructure));
	bodystructure_copy_for_rev1(&rev1, message);
	struct slice preview = preview_make(&op.arena, message);
	assert(utf8_is_valid(preview) && preview.len <= PREVIEW_CHARACTERS_MAX * 4);
	const struct mime_part *root = mime_scan(&op.arena, message);
	for (const struct mime_part *part = root; part; part = mime_next(root, part)) {
		assert(part->header_start <= part->body_start);
		assert(part->body_start <= part->body_end && part->body_end <= size);
		assert(!part->parent || (part->header_start >= part->parent->body_start &&
						part->body_end <= part->parent->body_end));
		assert((part->kind == MIME_LEAF) == !part->first_child);
	}
	check_map(&op.arena, message, root);
	return 0;
}
