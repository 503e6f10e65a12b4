/* Faults in a template file, the choice of a template, and what values can do. */

#include "testing/test.h"

#include "mail/texts/texts.h"

static void faults_have_a_line(void **state)
{
	static const char *const cases[][2] = {
		{"- a", "line 1: expected the key bounce, delay or quota"},
		{"bounces: {default: {text: a}}", "expected the key bounce"},
		{"bounce:\n  text: a", "line 2: expected a domain"},
		{"bounce: {default: {body: a}}", "expected the key subject or text"},
		{"bounce: {a.example: {text: a}, A.example: {text: b}}", "duplicate key"},
		{"bounce: {default: {text: '${percent}'}}", "unknown variable; use ${sender},"},
		{"quota: {default: {text: '${percent'}}", "unknown variable; use ${user},"},
		{"delay: {default: {subject: '${details}'}}", "belongs in the text"},
		{"delay: {default: {text: \"\\0\"}}", "control characters"},
		{"delay: &a {default: *a}", "expected the key subject or text"},
		{"delay: {default: {text: a}}\n---\na", "line 3: the file must be one"},
		{"delay: {", "line "},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct site_texts *texts;
		struct error *err = site_texts_parse(&op, slice_from_cstr(cases[i][0]), &texts);
		if (!err || !strstr(err->message, cases[i][1]))
			fail_msg("%s: %s", cases[i][0], err ? err->message : "no error");
	}
}

static void the_first_domain_wins_and_values_stay_text(void **state)
{
	AUTO_OP(op, "test");
	struct site_texts *texts;
	const struct slice domains[] = {SLICE("c.example"), SLICE("B.example"), SLICE("a.example")};
	const struct template_value values[REPORT_VARIABLE_COUNT] = {
		[REPORT_SUBJECT] = {SLICE("ü\r\n${id}")}};
	assert_null(site_texts_parse(&op,
		SLICE("bounce: {default: {text: d}, a.example: {text: a},"
		      " b.example: {subject: '<${subject}>'}}"),
		&texts));
	site_texts_install(texts);
	struct site_text made = site_text_make(&op.arena, TEXT_BOUNCE, domains, 3, values);
	assert_string_equal(arena_cstr(&op.arena, made.subject), "<ü??${id}>");
	assert_int_equal(made.text.len, 0);
	made = site_text_make(&op.arena, TEXT_BOUNCE, domains, 1, values);
	assert_true(slice_equal(made.text, SLICE("d")));
	assert_int_equal(site_text_make(&op.arena, TEXT_DELAY, domains, 3, values).text.len, 0);
	site_texts_install(NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(faults_have_a_line),
		cmocka_unit_test(the_first_domain_wins_and_values_stay_text),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
