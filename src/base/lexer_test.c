/* Tests lines, comments and quoted strings. */

#include "base/lexer.h"

#include "base/op.h"
#include "testing/test.h"

#define ASSERT_TEXT(text, literal) assert_true(slice_equal(text, SLICE(literal)))

static void only_the_lenient_skip_passes_an_unclosed_comment(void **state)
{
	struct slice rest = SLICE(" (a(b)\\))\r\n\t(c\\)");
	lex_skip_cfws(&rest);
	ASSERT_TEXT(rest, "(c\\)");
	lex_skip_cfws_leniently(&rest);
	ASSERT_TEXT(rest, "");
}

static void a_quoted_string_ends_at_its_first_unescaped_quote(void **state)
{
	AUTO_OP(op, "test");
	struct buf out = buf_in(&op.arena);
	lex_append_quoted(&out, SLICE("a\"\\"));
	struct slice rest = buf_as_slice(&out), text;
	ASSERT_TEXT(rest, "\"a\\\"\\\\\"");
	assert_true(lex_is_quoted_string(rest));
	assert_true(lex_take_quoted(&op.arena, &rest, &text));
	ASSERT_TEXT(text, "a\"\\");
	static const char *const unclosed[] = {"", "\"", "\"a", "\"a\\", "\"a\\\"", "a\""};
	for (size_t i = 0; i < ARRAY_SIZE(unclosed); i++) {
		rest = slice_from_cstr(unclosed[i]);
		assert_false(lex_is_quoted_string(rest));
		assert_false(lex_take_quoted(&op.arena, &rest, &text));
		assert_int_equal(rest.len, strlen(unclosed[i]));
	}
	assert_false(lex_is_quoted_string(SLICE("\"a\"b\"")));
}

static void the_last_line_needs_no_line_break(void **state)
{
	struct slice rest = SLICE("a\r\r\nb");
	ASSERT_TEXT(lex_without_line_break(lex_take_line(&rest)), "a\r");
	ASSERT_TEXT(lex_take_line(&rest), "b");
	ASSERT_TEXT(lex_take_line(&rest), "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_lenient_skip_passes_an_unclosed_comment),
		cmocka_unit_test(a_quoted_string_ends_at_its_first_unescaped_quote),
		cmocka_unit_test(the_last_line_needs_no_line_break),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
