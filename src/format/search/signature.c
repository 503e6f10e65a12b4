#include "format/search/signature.h"

/* Sizes are powers of two, so that a hash fits every size and a signature can be halved. */
#define BYTES_MIN 64
#define BYTES_MAX KIB(256)
/* The share of set bits, in percent, up to which a signature is halved. */
#define DENSITY_MAX 40

/* `window` has the last four bytes, the newest lowest. */
static uint32_t hash_of_three(uint32_t window, enum text_field field)
{
	return (uint32_t)(((window & 0xffffff) | (uint64_t)field << 24) * 0x9e3779b97f4a7c15U >>
			  40);
}

static uint32_t hash_of_four(uint32_t window, enum text_field field)
{
	return (uint32_t)((window | (uint64_t)field << 32) * 0xbf58476d1ce4e5b9U >> 40);
}

static void set_bit(uint8_t *bits, size_t size, uint32_t hash)
{
	bits[hash >> 3 & (size - 1)] |= (uint8_t)(1U << (hash & 7));
}

static void add_text(uint8_t *bits, size_t size, enum text_field field, struct slice text)
{
	uint32_t window = 0;
	for (size_t i = 0; i < text.len; i++) {
		window = window << 8 | (uint8_t)AT(text, i);
		set_bit(bits, size, hash_of_three(window, field));
		set_bit(bits, size, hash_of_four(window, field));
	}
}

static uint64_t word_at(const uint8_t *bytes)
{
	uint64_t word;
	memcpy(&word, bytes, sizeof(word));
	return word;
}

static bool may_halve(const uint8_t *bits, size_t size)
{
	size_t half = size / 2, set = 0;
	if (half < BYTES_MIN)
		return false;
	for (size_t i = 0; i < half; i += sizeof(uint64_t))
		set += (size_t)__builtin_popcountll(word_at(bits + i) | word_at(bits + half + i));
	return set * 100 <= half * 8 * DENSITY_MAX;
}

struct slice signature_make(struct arena *arena, const struct search_texts *texts, unsigned fields)
{
	size_t length = 0, size = BYTES_MIN;
	for (enum text_field field = 0; field < TEXT_FIELD_COUNT; field++)
		length += fields & 1U << field ? texts->fields[field].len : 0;
	while (size < length / 2 && size < BYTES_MAX)
		size *= 2;
	uint8_t *bits = memset(arena_alloc(arena, size), 0, size);
	for (enum text_field field = 0; field < TEXT_FIELD_COUNT; field++)
		if (fields & 1U << field)
			add_text(bits, size, field, texts->fields[field]);
	while (may_halve(bits, size)) {
		size /= 2;
		for (size_t i = 0; i < size; i++)
			bits[i] |= bits[size + i];
	}
	return slice_of(bits, size);
}

void signature_needle_make(
	enum text_field field, struct slice needle, struct signature_needle *ret_needle)
{
	uint32_t window = 0;
	ret_needle->count = 0;
	for (size_t i = 0; i < needle.len && ret_needle->count + 2 <= SIGNATURE_NEEDLE_BITS; i++) {
		window = window << 8 | (uint8_t)AT(needle, i);
		if (i >= 3)
			ret_needle->hashes[ret_needle->count++] = hash_of_four(window, field);
		if (i >= 2)
			ret_needle->hashes[ret_needle->count++] = hash_of_three(window, field);
	}
}

bool signature_may_have(
	struct slice piece, size_t offset, size_t size, const struct signature_needle *needle)
{
	if (size < BYTES_MIN || size & (size - 1))
		return true;
	for (size_t i = 0; i < needle->count; i++) {
		uint32_t hash = needle->hashes[i];
		size_t at = hash >> 3 & (size - 1);
		if (at >= offset && at - offset < piece.len &&
			!((uint8_t)AT(piece, at - offset) >> (hash & 7) & 1))
			return false;
	}
	return true;
}
