/* Tests what the compiler accepts, and the place and wording of its errors. */

#include "testing/test.h"

#include "base/buf.h"
#include "format/sieve/sieve.h"

/* "LINE:COLUMN: TEXT", or "" for a valid script. */
static const char *problem_of(struct op *op, struct slice source)
{
	struct sieve_problem problem;
	struct sieve_program *program = sieve_compile(op, source, &problem);
	bool is_valid = program != NULL;
	sieve_program_unref(program);
	return is_valid ? ""
			: arena_printf(&op->arena, "%u:%u: %s", problem.line, problem.column,
				  problem.text);
}

static void untidy_scripts_compile(void **state)
{
	static const char *const scripts[] = {"", "\xef\xbb\xbfkeep;", "# only a comment",
		"KEEP/**/;#x", "If SIZE :OVER 1k{Stop;}ELSE{}",
		"require \"reject\";\r\nreject text: # why\n..\r\n.\n;",
		"require \"ihave\"; if ihave \"x\" { frob :x [\"a\"] 1 (a, b) { c; } keep :x; }",
		"require \"ihave\"; if ihave \"fileinto\" { fileinto \"a\"; }",
		"require \"vacation-seconds\"; vacation :seconds 0 :mime \"\";",
		"require \"duplicate\"; if duplicate :last :seconds 1 {}",
		"require \"editheader\"; deleteheader :index 1 :last \"a\";"};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(scripts); i++)
		assert_string_equal(problem_of(&op, slice_from_cstr(scripts[i])), "");
}

static void every_listed_extension_can_be_required(void **state)
{
	AUTO_OP(op, "test");
	struct slice rest = slice_from_cstr(sieve_extensions), name;
	while (slice_split(&rest, ' ', &name))
		assert_string_equal(
			problem_of(&op, slice_printf(&op.arena, "require \"" SLICE_FMT "\";",
						SLICE_ARG(name))),
			"");
}

static void errors_name_the_place_and_the_cause(void **state)
{
	static const char *const cases[][2] = {
		{"keep\nstop;", "2:1: expected \";\", but found \"stop\""},
		{"/* ää */ frob;", "1:10: unknown command \"frob\""},
		{"\r\n fileinto \"a\";",
			"2:2: fileinto needs require \"fileinto\"; at the start of the script"},
		{"require \"frob\";", "1:9: the extension \"frob\" is not supported"},
		{"keep; require \"copy\";", "1:7: require must come before all other commands"},
		{"redirect “a@b”;", "1:10: unexpected character \"“\""},
		{"redirect \"a@b;", "1:10: the string is not closed with a double quote"},
		{"redirect \"a@b, c@d\";", "1:10: \"a@b, c@d\" is not one valid mail address"},
		{"redirect \"a@b\nBcc: c@d\";",
			"1:10: \"a@b\\u000d\\u000aBcc: c@d\" is not one valid mail address"},
		{"redirect [\"a@b\"];", "1:10: redirect expects a string here, but found a list"},
		{"redirect;", "1:1: redirect requires an address"},
		{"if true {\nkeep;", "1:9: the block is not closed with \"}\""},
		{"}", "1:1: expected a command, but found \"}\""},
		{"/*/", "1:1: the comment is not closed with */"},
		{"else {}", "1:1: else must follow if or elsif"},
		{"if (true) {}", "1:4: expected one test without parentheses, but found \"(\""},
		{"if keep {}", "1:4: keep is a command, but a test is expected here"},
		{"if size 1 {}", "1:4: size requires :over or :under"},
		{"if size :over 1MB {}", "1:15: a number can only end in K, M or G"},
		{"if size :over 9999999999G {}", "1:15: the number is too large"},
		{"if header :is :contains \"a\" \"b\" {}",
			"1:15: :contains cannot be used together with :is"},
		{"if header \"a\" :is \"b\" {}",
			"1:15: tags must come before the other arguments of header"},
		{"if header :over \"a\" \"b\" {}", "1:11: header has no tag :over"},
		{"if exists [\"a\",] {}", "1:16: expected a string, but found \"]\""},
		{"require \"regex\"; if header :regex \"a\" \"(\" {}",
			"1:39: invalid regular expression: a ( is not closed"},
		{"require \"variables\"; set \"1a\" \"\";",
			"1:26: \"1a\" is not a valid variable name"},
		{"require \"variables\"; set \"a\" \"${10}\";",
			"1:30: the match variables are ${0} to ${9}"},
		{"require \"encoded-character\"; redirect \"${unicode:d800}\";",
			"1:39: a Unicode character must be in 0 to D7FF or E000 to 10FFFF"},
		{"require \"foreverypart\"; break;",
			"1:25: break must be inside a foreverypart loop"},
		{"require \"include\"; include \"../a\";",
			"1:28: \"../a\" is not a valid script name"},
		{"require \"enotify\"; notify \"tel:1\";",
			"1:27: cannot notify \"tel:1\": only mailto is supported"},
		{"require \"ihave\"; frob;", "1:18: unknown command \"frob\""},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		assert_string_equal(problem_of(&op, slice_from_cstr(cases[i][0])), cases[i][1]);
}

static void assert_refused(const char *start, const char *piece, size_t count, const char *reason)
{
	AUTO_OP(op, "test");
	struct buf source = buf_in(&op.arena);
	buf_append(&source, slice_from_cstr(start));
	for (size_t i = 0; i < count; i++)
		buf_append(&source, slice_from_cstr(piece));
	const char *problem = problem_of(&op, buf_as_slice(&source));
	if (!strstr(problem, reason))
		fail_msg("%s", problem);
}

static void size_and_nesting_are_limited(void **state)
{
	assert_refused("", " ", SIEVE_SCRIPT_MAX + 1, "larger than 1 MiB");
	assert_refused("", "if true {", 10000, "blocks are nested more than 32 deep");
	assert_refused("if ", "not ", 10000, "tests are nested more than 32 deep");
	assert_refused("require \"foreverypart\";", "foreverypart {", 5, "loops are nested");
	assert_refused("require \"regex\";", "if header :regex \"a\" \"((a|b){40}){40}\" {}", 2000,
		"more than 32 MiB");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(untidy_scripts_compile),
		cmocka_unit_test(every_listed_extension_can_be_required),
		cmocka_unit_test(errors_name_the_place_and_the_cause),
		cmocka_unit_test(size_and_nesting_are_limited),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
