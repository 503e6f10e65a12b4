#include "testing/test.h"

#include "base/buf.h"
#include "base/op.h"
#include "format/imap/base_subject.h"
#include "format/imap/thread.h"

static void what_replies_and_forwards_add_is_taken_away(void **state)
{
	static const struct {
		const char *subject, *base;
		bool is_reply;
	} cases[] = {
		{"", "", false},
		{"hello", "hello", false},
		{"Re: hello", "hello", true},
		{"re:hello", "hello", true},
		{"RE : hello", "hello", true},
		{"Fw: hello", "hello", true},
		{"Fwd: hello (fwd) ", "hello", true},
		{"Re: [list] hello", "hello", true},
		{"[list] Re: hello", "hello", true},
		{"[list] hello", "hello", false},
		{"Re[2]: hello", "hello", true},
		{"Re: fwd: Re: hello", "hello", true},
		{"[a] [b] hello", "hello", false},
		{"[a]", "[a]", false},
		{"[a] [b]", "[b]", false},
		{"[fwd: hello]", "hello", true},
		{"[Fwd: Re: hello]", "hello", true},
		{"[fwd: [fwd: hello]]", "hello", true},
		{"re", "re", false},
		{"regarding: x", "regarding: x", false},
		{"a  \t b", "a b", false},
		{"(fwd)", "", true},
		{"[open", "[open", false},
		{"re[open: x", "re[open: x", false},
		{"[[a]] b", "[[a]] b", false},
		{"Re: ", "", true},
		{"[fwd:]", "", true},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		bool is_reply;
		struct slice base =
			base_subject(&op.arena, slice_from_cstr(cases[i].subject), &is_reply);
		if (!slice_equal(base, slice_from_cstr(cases[i].base)) ||
			is_reply != cases[i].is_reply)
			fail_msg("\"%s\" became \"" SLICE_FMT "\" %d", cases[i].subject,
				SLICE_ARG(base), is_reply);
	}
}

/* Any sender could exploit a quadratic algorithm with this subject. */
static void a_subject_of_many_blobs_is_read_in_one_go(void **state)
{
	AUTO_OP(op, "test");
	bool is_reply;
	struct buf subject = buf_in(&op.arena);
	for (int i = 0; i < 300000; i++)
		buf_append(&subject, SLICE("[a]"));
	buf_append(&subject, SLICE("x"));
	assert_true(slice_equal(
		base_subject(&op.arena, buf_as_slice(&subject), &is_reply), SLICE("x")));
	assert_false(is_reply);
}

static void ids_are_read_from_what_stands_between_brackets(void **state)
{
	static const struct {
		const char *value, *ids;
	} cases[] = {{"<a@b>", "a@b "}, {"<a@b> <c@d>", "a@b c@d "}, {"<a@b><c@d>", "a@b c@d "},
		{"your mail of <a@b> (x)", "a@b "}, {"<a@b", ""}, {"<>", ""}, {"", ""},
		{"<a <b@c>", "b@c "}, {"<\"a.b\"@c> <\"a\\\"b\"@c>", "a.b@c a\"b@c "},
		{"<1><2><3><4>", "2 3 4 "}};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct slice *ids;
		size_t count;
		struct buf out = buf_in(&op.arena);
		message_ids_read(&op.arena, slice_from_cstr(cases[i].value), 3, &ids, &count);
		for (size_t j = 0; j < count; j++)
			buf_printf(&out, SLICE_FMT " ", SLICE_ARG(ids[j]));
		if (!slice_equal(buf_as_slice(&out), slice_from_cstr(cases[i].ids)))
			fail_msg("%s: " SLICE_FMT, cases[i].value, SLICE_ARG(buf_as_slice(&out)));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_replies_and_forwards_add_is_taken_away),
		cmocka_unit_test(a_subject_of_many_blobs_is_read_in_one_go),
		cmocka_unit_test(ids_are_read_from_what_stands_between_brackets),
	};
	return cmocka_run_group_tests_name("threads", tests, NULL, NULL);
}
