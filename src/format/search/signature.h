#pragma once

/* A signature is a Bloom filter of the 3-byte and 4-byte sequences in some fields of a message. If
 * a field contains a needle, the signature has all of the needle's bits. Pure, any thread. */

#include "format/search/search_texts.h"

#define SIGNATURE_NEEDLE_BITS 64

/* Makes the signature of the fields in `fields`, a mask of 1 << enum text_field. */
struct slice signature_make(struct arena *arena, const struct search_texts *texts, unsigned fields);

/* Bits that a signature of any size must have. Of a long needle, only the first are used. */
struct signature_needle {
	uint32_t hashes[SIGNATURE_NEEDLE_BITS];
	size_t count;
};

void signature_needle_make(
	enum text_field field, struct slice needle, struct signature_needle *ret_needle);

/* Checks the piece at `offset` of a signature of `size` bytes; the needle must pass every piece.
 * Also true if the bytes are no signature, so that a missing one hides nothing. */
bool signature_may_have(
	struct slice piece, size_t offset, size_t size, const struct signature_needle *needle);
