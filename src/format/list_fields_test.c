#include "format/list_fields.h"

#include "base/op.h"
#include "format/header.h"
#include "testing/test.h"

static void stored_fields_answer_as_the_whole_header_does(void **state)
{
	AUTO_OP(op, "test");
	static const char *const headers[] = {"\r\n", "Received: x\r\n", "To: a\nX: b\n\n",
		"Received: x\r\nsubject: a\r\n b\r\nno field\r\nTo : c\r\nSubject: d\r\n\r\n"};
	const struct slice wanted[] = {SLICE("SUBJECT"), SLICE("to")};
	struct section section = {.text = SECTION_FIELDS, .fields = wanted, .field_count = 2};
	assert_true(list_fields_cover(&section));
	for (size_t i = 0; i < ARRAY_SIZE(headers); i++) {
		struct slice header = slice_from_cstr(headers[i]);
		struct slice stored = list_fields_pick(&op.arena, header);
		assert_true(stored.len > 0);
		assert_true(slice_equal(section_pick_fields(&op.arena, stored, &section),
			section_pick_fields(&op.arena, header, &section)));
	}
	assert_int_equal(list_fields_pick(&op.arena, SLICE("To: a")).len, 0);
	section.fields = &SLICE("Received");
	section.field_count = 1;
	assert_false(list_fields_cover(&section));
}

static void references_keep_the_parent_the_root_and_the_latest(void **state)
{
	AUTO_OP(op, "test");
	struct slice found = header_references(
		&op.arena, SLICE("References: <a@x>\r\n <> <no id> <<b@x>,<c@x>\r\nIn-Reply-To: "
				 "Ann <c@x>\r\n\r\n"));
	assert_string_equal(arena_cstr(&op.arena, found), "<c@x> <a@x> <b@x>");
	struct buf many = buf_in(&op.arena);
	buf_append(&many, SLICE("References:"));
	for (int i = 0; i < 1000; i++)
		buf_printf(&many, " <%d>", i);
	found = header_references(&op.arena, buf_as_slice(&many));
	assert_true(slice_starts_with(found, SLICE("<0> <999> <998> ")));
	assert_int_equal(found.len, strlen("<0>") + (REFERENCES_MAX - 1) * strlen(" <999>"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(stored_fields_answer_as_the_whole_header_does),
		cmocka_unit_test(references_keep_the_parent_the_root_and_the_latest),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
