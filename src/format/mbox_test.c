#include "format/mbox.h"

#include "testing/test.h"

struct world {
	struct arena arena;
};

static int set_up(void **state)
{
	struct world *w = HEAP_NEW(struct world);
	*state = w;
	return 0;
}

static int tear_down(void **state)
{
	struct world *w = *state;
	arena_done(&w->arena);
	free(w);
	return 0;
}

#define ASSERT_SLICE(found, expected)                                                            \
	do {                                                                                     \
		struct slice found_ = (found);                                                   \
		struct slice expected_ = (expected);                                             \
		assert_int_equal(found_.len, expected_.len);                                     \
		assert_memory_equal(found_.ptr ? found_.ptr : "", expected_.ptr, expected_.len); \
	} while (0)

static void messages_are_cut_at_from_lines_behind_empty_ones(void **state)
{
	struct world *w = *state;
	struct mbox_message message;
	struct slice rest = SLICE("From a@b Sat Jan  3 01:05:34 1996\n"
				  "Subject: 1\n\nFrom here on\n\n\n"
				  "From - Wed, 1 Jan\n"
				  "Subject: 2\r\n\r\nx\0y\r\n>From z\r\n");
	assert_true(mbox_next(&rest, MBOX_AUTO, &message));
	ASSERT_SLICE(message.body, SLICE("Subject: 1\n\nFrom here on\n\n"));
	assert_int_equal(message.received, 820631134);
	assert_true(mbox_next(&rest, MBOX_AUTO, &message));
	ASSERT_SLICE(mbox_content(&w->arena, message.body, MBOX_RD),
		SLICE("Subject: 2\r\n\r\nx\0y\r\nFrom z\r\n"));
	assert_false(mbox_next(&rest, MBOX_AUTO, &message));
	rest = SLICE("Subject: no mbox\n");
	assert_false(mbox_next(&rest, MBOX_AUTO, &message));
}

#define DATED "From a@b Sat Jan  3 01:05:34 1996"
#define PATCH "From 0123456789abcdef0123456789abcdef01234567 Mon Sep 17 00:00:00 2001"

static void separators_are_told_from_text(void **state)
{
	static const struct {
		const char *text;
		size_t messages;
	} cases[] = {
		{DATED "\nA: 1\n\nx\n" DATED "\nA: 2\n\ny\n" DATED "\nA: 3\n", 3},
		{DATED "\r\nA: 1\r\n\r\nx\r\n" DATED "\r\nA: 2\r\n", 2},
		{DATED "\nA: 1\n\nx\n\n" DATED "\nno header\n", 2},
		{DATED "\nA: 1\n\nx\n\nFrom - \nA: 2\n", 2},
		{"From \r\nA: 1\r\n\r\nx\r\nFrom \r\nA: 2\r\nB: 2\r\n\r\ny\r\n", 2},
		{"From - \nA: 1\n\nx\nFrom - \nX-Mozilla-Status: 0001\n\ny\n", 2},
		{"From \nA: 1\n\nA gift\nFrom \nhttps://example.org\nfor you\n", 1},
		{DATED "\nA: 1\n\nx\n\nFrom a@b 1996-01-03\nA: 2\n", 2},
		{DATED "\nA: 1\n\nx\n\nFrom root 1996-01-03\nA: 2\n 2\nB: 2\n", 2},
		{DATED "\nA: 1\n\nFrom Monday on we open at nine.\nCarol\n", 1},
		{DATED "\nA: 1\n\nFrom Monday on, see\nhttps://example.org\n", 1},
		{DATED "\nA: 1\n\nThe log says\n" DATED "\nand no more\n", 1},
		{DATED "\nA: 1\n\nTry this:\n\n" PATCH "\nFrom: b\n\n" DATED "\nA: 2\n", 2},
		{PATCH "\nFrom: a\n\nx\n\n" PATCH "\nFrom: b\n", 2},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct mbox_message message;
		struct slice rest = slice_from_cstr(cases[i].text);
		size_t count = 0;
		while (mbox_next(&rest, MBOX_AUTO, &message))
			count++;
		assert_int_equal(count, cases[i].messages);
	}
}

static void quoting_is_taken_off(void **state)
{
	struct world *w = *state;
	struct slice body = SLICE("a\n>From b\n>>From c\n> From d\n>Fromage\n\xff");
	ASSERT_SLICE(mbox_content(&w->arena, body, MBOX_RD),
		SLICE("a\r\nFrom b\r\n>From c\r\n> From d\r\n>Fromage\r\n\xff"));
	ASSERT_SLICE(mbox_content(&w->arena, body, MBOX_O),
		SLICE("a\r\nFrom b\r\n>>From c\r\n> From d\r\n>Fromage\r\n\xff"));
}

static void dates_of_from_lines_are_read(void **state)
{
	static const struct {
		const char *line;
		uint64_t received;
	} cases[] = {
		{"From a@b Sat Jan 03 01:05:34 1996\n", 820631134},
		{"From a b c Sat Jan 3 01:05:34 GMT 1996\n", 820631134},
		{"From - Sat Jan  3 01:05:34 1996 +0000\n", 820631134},
		{"From a@b Sat Xxx  3 01:05:34 1996\n", 0},
		{"From a@b\n", 0},
		{"From a@b Sat Jan  3 02:05:34 1996 +0100\n", 820631134},
		{"From a@b Fri Jan  2 17:05:34 -0800 1996\n", 820631134},
		{"From a@b Fri Jan  2 20:05:34 EST 1996\n", 820631134},
		{"From a@b Sat Jan  3 02:05:34 CET 1996\n", 820631134},
		{"From a@b Sat Jan  3 01:05:34 1996 remote from EST\n", 820631134},
		{"From - Wed, 3 Jan 1996 01:05:34 GMT\n", 820631134},
		{DATED "\nX-Mozilla-Status: 0001\nDate: 4 Mar 2019 10:00 +0000\n", 1551693600},
		{"From - \nDate: Mon, 04 Mar 2019 10:00:00 +0000\n", 1551693600},
		{"From - \r\ndate: Mon, 04 Mar 2019\r\n 11:00:00 +0100\r\n", 1551693600},
		{"From - \nA: 1\n\nDate: Mon, 04 Mar 2019 10:00:00 +0000\n", 0},
		{DATED "\nDate: Mon, 04 Mar 2019 10:00:00 +0000\n", 820631134},
		{"From \n", 0},
		{"From a : : : : : : : : : : : : : : : : : :\n", 0},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct mbox_message message;
		struct slice rest = slice_from_cstr(cases[i].line);
		assert_true(mbox_next(&rest, MBOX_AUTO, &message));
		assert_int_equal(message.received, cases[i].received);
	}
}

static void content_length_counts_only_if_it_is_exact(void **state)
{
#define INNER "\n" DATED "\nB: 1\n>From x\n" /* 48 bytes */
#define NEXT "\n" DATED "\nA: 2\n"
	static const struct {
		const char *text;
		enum mbox_format format;
		size_t messages;
		const char *ending; /* of the first */
	} cases[] = {
		{DATED "\nContent-Length: 48\n\n" INNER NEXT, MBOX_AUTO, 2, "\n>From x\r\n"},
		{DATED "\nContent-Length: 48\n\n" INNER NEXT, MBOX_CL, 2, "\nFrom x\r\n"},
		{DATED "\nContent-Length: 48\n\n" INNER NEXT, MBOX_RD, 3, "48\r\n\r\n"},
		{DATED "\nContent-Length: 48\n\n" INNER "\n", MBOX_AUTO, 1, "\n>From x\r\n"},
		{DATED "\nContent-Length: 48\n\n" INNER, MBOX_AUTO, 1, "\n>From x\r\n"},
		{DATED "\nContent-Length: 47\n\n" INNER NEXT, MBOX_AUTO, 3, "47\r\n\r\n"},
		{DATED "\nContent-Length: 49\n\n" INNER NEXT, MBOX_AUTO, 3, "49\r\n\r\n"},
		{DATED "\nContent-Length: 999\n\n>From x\n" NEXT, MBOX_AUTO, 2, "\nFrom x\r\n"},
		{DATED "\nContent-Length: 999\n\n>From x\n" NEXT, MBOX_CL2, 2, "\n>From x\r\n"},
		{DATED "\r\nContent-Length: 48\r\n\r\n\r\n" DATED "\r\nB: 1\r\n>From x\r\n\r\n",
			MBOX_AUTO, 1, "\n>From x\r\n"},
		{DATED "\nContent-Length: -1\n\nx\n" NEXT, MBOX_AUTO, 2, "\nx\r\n"},
		{DATED "\nContent-Length: 0\n\n" NEXT, MBOX_AUTO, 2, "0\r\n\r\n"},
		{DATED "\nContent-Length: 1\n\nx" NEXT, MBOX_AUTO, 2, "\nx"},
	};
	struct world *w = *state;
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct mbox_message message;
		struct slice rest = slice_from_cstr(cases[i].text);
		size_t count = 1;
		assert_true(mbox_next(&rest, cases[i].format, &message));
		if (!slice_ends_with(mbox_content(&w->arena, message.body, message.format),
			    slice_from_cstr(cases[i].ending)))
			fail_msg("case %zu has the wrong ending", i);
		while (mbox_next(&rest, cases[i].format, &message))
			count++;
		assert_int_equal(count, cases[i].messages);
	}
}

static void names_of_maildirs_are_read(void **state)
{
	struct maildir_name name = maildir_name_parse(SLICE("1.M2P3.host,S=5:2,FS,a=1"));
	ASSERT_SLICE(name.unique, SLICE("1.M2P3.host,S=5"));
	ASSERT_SLICE(name.flags, SLICE("FS"));
	name = maildir_name_parse(SLICE("1.host"));
	ASSERT_SLICE(name.unique, SLICE("1.host"));
	assert_int_equal(name.flags.len, 0);
	ASSERT_SLICE(maildir_name_parse(SLICE("1.host;2,S")).flags, SLICE("S"));
}

int main(void)
{
#define SCENARIO(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		SCENARIO(messages_are_cut_at_from_lines_behind_empty_ones),
		SCENARIO(separators_are_told_from_text),
		SCENARIO(quoting_is_taken_off),
		SCENARIO(dates_of_from_lines_are_read),
		SCENARIO(content_length_counts_only_if_it_is_exact),
		SCENARIO(names_of_maildirs_are_read),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
