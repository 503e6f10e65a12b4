/* What the parser says about faulty rules files. */

#include "testing/test.h"

#include "mta/rules/rule.h"

static const char *problem_in(struct op *op, const char *text)
{
	struct rule_set *set = NULL;
	struct error *err =
		rule_set_parse(op, slice_from_cstr(text), &(struct rule_environment){0}, &set);
	rule_set_release(set);
	return err ? err->message : "none";
}

static void expect(const char *text, const char *problem)
{
	AUTO_OP(op, "test");
	const char *said = problem_in(&op, text);
	if (!strstr(said, problem))
		fail_msg("%.200s: \"%s\" lacks \"%s\"", text, said, problem);
}

static void faults_in_the_file_have_a_line(void **state)
{
	expect("", "none");
	expect("# nothing\n[]", "none");
	expect("name: a", "line 1: the file must be one list");
	expect("[]\n---\n[]", "line 3: the file must be one YAML document");
	expect("- name: a\n  when: mail",
		"line 2: unknown key \"when\"; use name, stage, if, then or on_error");
	expect("- {name: a, then: log}", "line 1: the rule needs the key \"stage\"");
	expect("- {name: a b, stage: mail, then: log}", "a name has 1 to 40");
	expect("- {name: a, stage: post, then: log}", "stage: expected login, connect, helo,");
	expect("- {name: a, stage: send, then: log}", "requires outbound.enabled");
	expect("- {name: a, stage: mail, then: log}\n- {name: a, stage: mail, then: log}",
		"line 2: the rule in line 1 has the same name");
	expect("- name: a\n  if:\n    sender: *@a.example",
		"line 3: unknown YAML alias; put a pattern");
}

static void faulty_conditions_and_actions_are_explained(void **state)
{
	static const struct {
		const char *stage, *condition, *action, *problem;
	} cases[] = {
		{"mail", "{}", "log", "if: expected conditions"},
		{"mail", "{sendr: a}", "log", "unknown condition \"sendr\""},
		{"mail", "{reject: a}", "log", "actions belong under \"then\""},
		{"mail", "{sender: a, sender: b}", "log", "duplicate key"},
		{"mail", "{sender: []}", "log", "the list is empty"},
		{"mail", "{sender: }", "log", "sender: expected a text"},
		{"mail", "{sender: {regex: '(a'}}", "log", "invalid regular expression"},
		{"mail", "{any: {tls: yes}}", "log", "any: expected a list"},
		{"mail", "{not: {body: a}}", "log", "body: not available at the mail stage"},
		{"mail", "{tls: maybe}", "log", "expected yes, no"},
		{"mail", "{client: 10.0.0.0/33}", "log", "not an IP address"},
		{"mail", "{dnsbl: a.example=x}", "log", "not an IP address"},
		{"mail", "{spf: good}", "log", "expected none, pass"},
		{"mail", "{rate_over: {per: sender, period: 1h}}", "log", "one of messages"},
		{"mail", "{rate_over: {per: sender, period: 1h, bytes: 1M}}", "log",
			"cannot be counted"},
		{"mail", "{rate_over: {per: recipient, period: 1h, messages: 1}}", "log",
			"not known"},
		{"mail", "{rate_over: {per: server, period: 60, messages: 1}}", "log",
			"rate_over: "},
		{"data", "{header: {is: a}}", "log", "\"name\" is missing"},
		{"data", "{spam_score_over: nan}", "log", "expected a number"},
		{"mail", "{tls: no}", "discard", "discard: not available at the mail stage"},
		{"mail", "{tls: no}", "[reject, log]", "would never run"},
		{"mail", "{tls: no}", "[]", "needs an action"},
		{"mail", "{tls: no}", "{accept: yes}", "takes no value"},
		{"mail", "{tls: no}", "{reject: 450 Later}", "between 500 and 559"},
		{"mail", "{tls: no}", "{reject: 550}", "needs a text"},
		{"mail", "{tls: no}", "{defer: 451 5.7.1 No}", "must start with 4"},
		{"mail", "{tls: no}", "{defer: 421 Bye}", "only for the connect stage"},
		{"mail", "{tls: no}", "{reject: \"a\\n250 b\"}", "a line break"},
		{"mail", "{tls: no}", "{reject: Nö}", "must be ASCII"},
		{"mail", "{tls: no}", "{reject: '${body}'}", "unknown variable"},
		{"data", "{tls: no}", "bounce", "requires outbound.enabled"},
		{"data", "{tls: no}", "copy", "requires a value"},
		{"data", "{tls: no}", "{copy: archive}", "invalid address"},
		{"data", "{tls: no}", "{folder: a//b}", "expected a folder"},
		{"data", "{tls: no}", "{store: A}", "a repository's name"},
		{"data", "{tls: no}", "{store: 'A${rule}'}", "a repository's name"},
		{"data", "{tls: no}", "{store: '${sender}'}", "unknown variable"},
		{"data", "{tls: no}", "{flags: 'a b'}", "expected a flag"},
		{"data", "{tls: no}", "{priority: -10}", "from -9 to 9"},
		{"data", "{tls: no}", "{add_header: 'X: y'}", "expected header fields"},
		{"data", "{tls: no}", "{add_header: {X Y: z}}", "no space or colon"},
		{"data", "{tls: no}", "{remove_header: content-type}", "unreadable"},
		{"data", "{tls: no}", "{footer: {html: a}}", "\"text\" is missing"},
	};
	AUTO_OP(op, "test");
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		expect(arena_printf(&op.arena, "- {name: a, stage: %s, if: %s, then: %s}",
			       cases[i].stage, cases[i].condition, cases[i].action),
			cases[i].problem);
}

static void aliases_cannot_make_a_file_endless(void **state)
{
	AUTO_OP(op, "test");
	const char *nested = "&a0 {tls: yes}";
	expect("- {name: a, stage: mail, if: &a {not: *a}, then: log}", "nest more than 16 levels");
	for (int i = 0; i < 12; i++)
		nested = arena_printf(&op.arena, "&a%d {all: [%s, *a%d, *a%d, *a%d, *a%d]}", i + 1,
			nested, i, i, i, i);
	expect(arena_printf(&op.arena, "- {name: a, stage: mail, if: %s, then: log}", nested),
		"more than 64 MiB");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(faults_in_the_file_have_a_line),
		cmocka_unit_test(faulty_conditions_and_actions_are_explained),
		cmocka_unit_test(aliases_cannot_make_a_file_endless),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
