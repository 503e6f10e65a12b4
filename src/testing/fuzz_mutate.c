#include "testing/fuzz_mutate.h"

#include "base/buf.h"
#include "base/random.h"

static size_t below(uint64_t *random, size_t bound)
{
	return random_seeded(random) % bound;
}

static struct slice one_of(uint64_t *random, struct slice bytes)
{
	return slice_range(slice_from(bytes, below(random, bytes.len)), 0, 1);
}

/* Parsers go wrong at their delimiters, and at the limits of numbers. */
static void add_replacement(struct buf *out, uint64_t *random, struct slice donor)
{
	static const char *const numbers[] = {"0", "-1", "65536", "2147483648", "4294967295",
		"4294967296", "18446744073709551615", "\xff\xff\xff\xff", "\x7f\xff\xff\xff"};
	switch (below(random, 7)) {
	case 0:
	case 1:
		for (size_t count = 1 + below(random, 3); count; count--)
			buf_append(out, one_of(random, SLICE(" \t\r\n")));
		break;
	case 2:
		buf_append(out, one_of(random, SLICE("\0\1\x80\xff\"'\\()[]{}<>@:;,.=+-*%&/?#")));
		break;
	case 3:
		buf_u8(out, (uint8_t)random_seeded(random));
		break;
	case 4:
		buf_append(out, slice_from_cstr(numbers[below(random, ARRAY_SIZE(numbers))]));
		break;
	case 5:
		donor = slice_from(donor, below(random, donor.len + 1));
		buf_append(out, slice_range(donor, 0, 1 + below(random, 64)));
		break;
	default:
		break;
	}
}

static struct slice edit(
	struct arena *arena, uint64_t *random, struct slice input, struct slice donor)
{
	const size_t at = below(random, input.len + 1);
	const struct slice rest = slice_from(input, at);
	struct buf out = buf_in(arena);
	buf_append(&out, slice_range(input, 0, at));
	add_replacement(&out, random, donor);

	/* The new bytes replace nothing, as many, a few, or the rest of the word, line or input. */
	const size_t added = out.len - at;
	const size_t removed[] = {0, 0, added, added, added, 1 + below(random, 8),
		slice_find_char(rest, ' '), slice_find_char(rest, '\r'),
		slice_find_char(rest, '\n'), rest.len};
	buf_append(&out, slice_from(rest, removed[below(random, ARRAY_SIZE(removed))]));
	return buf_as_slice(&out);
}

struct slice fuzz_mutate(
	struct arena *arena, uint64_t *random, struct slice input, struct slice donor)
{
	for (size_t count = (size_t)1 << below(random, 3); count; count--)
		input = edit(arena, random, input, donor);
	return input;
}
