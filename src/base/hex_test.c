/* Tests hexadecimal digits, percent-encoding and xtext. */

#include "base/hex.h"

#include "base/op.h"
#include "testing/test.h"

#define ASSERT_TEXT(text, literal) assert_true(slice_equal(text, SLICE(literal)))

static void hex_needs_exactly_two_digits_for_each_byte(void **state)
{
	AUTO_OP(op, "test");
	uint8_t bytes[2];
	assert_true(hex_parse(SLICE("0aFf"), bytes, sizeof(bytes)));
	assert_string_equal(hex_format(&op.arena, slice_of(bytes, sizeof(bytes))), "0aff");
	static const char *const wrong[] = {"", "0af", "0aff0", "0afg", "0a f", "0x0a"};
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		assert_false(hex_parse(slice_from_cstr(wrong[i]), bytes, sizeof(bytes)));
}

static void percent_encoding_leaves_only_the_named_punctuation(void **state)
{
	AUTO_OP(op, "test");
	struct buf out = buf_in(&op.arena);
	percent_encode(&out, SLICE("aZ9-/%\0\xff"), "/");
	ASSERT_TEXT(buf_as_slice(&out), "aZ9%2D/%25%00%FF");
}

static void only_the_lenient_decoder_accepts_malformed_escapes(void **state)
{
	AUTO_OP(op, "test");
	struct slice text;
	assert_true(percent_decode(&op.arena, SLICE("%2f%2541+"), &text));
	ASSERT_TEXT(text, "/%41+");
	assert_true(percent_decode(&op.arena, SLICE_NONE, &text));
	assert_non_null(text.ptr);
	static const struct slice wrong[] = {SLICE_INIT("%"), SLICE_INIT("a%4"), SLICE_INIT("%4g"),
		SLICE_INIT("%%41"), SLICE_INIT("%00"), SLICE_INIT("a\0")};
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		assert_false(percent_decode(&op.arena, wrong[i], &text));
	ASSERT_TEXT(percent_decode_leniently(&op.arena, SLICE("%%41%00%4")), "%A\0%4");
}

static void xtext_escapes_plus_equals_and_invisible_bytes(void **state)
{
	AUTO_OP(op, "test");
	struct buf out = buf_in(&op.arena);
	xtext_encode(&out, SLICE("!+= ~\x7f\x80"));
	ASSERT_TEXT(buf_as_slice(&out), "!+2B+3D+20~+7F+80");
	ASSERT_TEXT(xtext_decode(&op.arena, SLICE("+2B+2b+g0+2")), "+++g0+2");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(hex_needs_exactly_two_digits_for_each_byte),
		cmocka_unit_test(percent_encoding_leaves_only_the_named_punctuation),
		cmocka_unit_test(only_the_lenient_decoder_accepts_malformed_escapes),
		cmocka_unit_test(xtext_escapes_plus_equals_and_invisible_bytes),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
