/* Tests charset labels, encoded words, flowed text and character references. */

#include "format/text/casemap.h"
#include "format/text/charset.h"
#include "format/text/encoded_word.h"
#include "format/text/flowed.h"
#include "format/text/html_text.h"
#include "testing/test.h"

static struct arena arena;

static void check(struct slice got, const char *want)
{
	assert_string_equal(arena_cstr(&arena, got), want);
}

static void labels_mean_their_supersets(void **state)
{
	static const char *const cases[][3] = {
		{"ISO_8859-1:1987", "\x80\x9c", "€œ"},
		{"iso-8859-9", "\x80\xfd", "€ı"},
		{"ISO-8859-16", "\xba\xfe", "șț"},
		{"iso-8859-8-i", "\xe0", "א"},
		{"x-gbk", "\x86\xb4", "喆"},
		{"ks_c_5601-1987", "\x8c\x63", "똠"},
		{"x-x-big5", "\xa3\xe1", "€"},
		{"iso-2022-jp", "\x1b$B-!\x1b(B\x1b(I1\x1b(B", "①ｱ"},
		{"unicode-1-1-utf-7", "+AOQ-", "ä"},
		{"shift_jis", "a\xff", "a\ufffd"},
		{"", "caf\xe9 au", "café au"},
		{"us-ascii", "\xc3\xa4\xc3", "ä\ufffd"},
		{"no-such", "\x1b$B2q\x1b(B", "会"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		check(charset_decode(
			      &arena, slice_from_cstr(cases[i][0]), slice_from_cstr(cases[i][1])),
			cases[i][2]);
	assert_false(charset_is_known(SLICE("-")));
	assert_false(charset_is_known(SLICE("utf-8,swaplfnl")));
}

static void encoded_words_join(void **state)
{
	static const char *const cases[][2] = {
		{"=?ISO-2022-JP?B?GyRCMnEbKEI=?=\r\n =?iso-2022-jp?B?GyRCNUQbKEI=?=", "会議"},
		{"=?iso-2022-jp?Q?=1B$B2?= =?iso-2022-jp?Q?q=1B(B?=", "会"},
		{"=?utf-8?Q?=C3?= =?UTF8?Q?=A4?=", "ä"},
		{"=?utf-16?B?//5hAA==?= =?utf-16?B?/v8AYg==?=", "ab"},
		{"=?utf-7?Q?+AOQ?= =?utf-7?Q?b?=", "äb"},
		{"=?no-such?B?YWJj?=", "abc"},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		check(encoded_words_decode(&arena, slice_from_cstr(cases[i][0])), cases[i][1]);
}

static void flowed_lines_join(void **state)
{
	check(flowed_join(&arena, SLICE("a \r\n From b\r\nc "), false), "a From b\r\nc ");
	check(flowed_join(&arena, SLICE("ab \ncd  \ne\n"), true), "abcd e\n");
	check(flowed_join(&arena, SLICE("> a \n> b \n>> c\n"), false), "> a b \n>> c\n");
	check(flowed_join(&arena, SLICE("a \n-- \nb"), true), "a \n-- \nb");
}

static void references_are_read_as_by_browsers(void **state)
{
	check(html_to_text(&arena, SLICE("&CounterClockwiseContourIntegral;&fjlig;&AElig;&zwnj;")),
		"∳fjÆ\u200c\n");
	check(html_to_text(
		      &arena, SLICE("&notit; &notin; &copy2 &alpha &#0000000065;&#99999999999;")),
		"¬it; ∉ ©2 &alpha A\ufffd\n");
	check(html_to_text(&arena, SLICE("<a href='?a&copy=1&regx&amp;b'>")), "?a&copy=1&regx&b\n");
	check(html_declared_charset(
		      SLICE("<p>charset=a<META content='text/html; charset=koi8-r'>")),
		"koi8-r");
}

static void casemap_has_the_example_of_rfc_5051(void **state)
{
	check(casemap_key(&arena, SLICE("\u01c4aß")), "Dz\u030cAß");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(labels_mean_their_supersets),
		cmocka_unit_test(encoded_words_join),
		cmocka_unit_test(flowed_lines_join),
		cmocka_unit_test(references_are_read_as_by_browsers),
		cmocka_unit_test(casemap_has_the_example_of_rfc_5051),
	};
	arena_init(&arena);
	int failed = cmocka_run_group_tests(tests, NULL, NULL);
	arena_done(&arena);
	return failed;
}
