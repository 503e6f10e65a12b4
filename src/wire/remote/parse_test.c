/* Tests the parsers for URLs and for POP3 and ManageSieve lines. */

#include "testing/test.h"
#include "wire/remote/parse.h"

static void a_url_names_the_protocol_and_its_security(void **state)
{
	struct remote_address address;
	assert_true(remote_url_parse(SLICE("IMAPS://old.example.org/"), &address));
	assert_true(address.protocol == REMOTE_IMAP && address.security == IMAP_TLS);
	assert_int_equal(address.port, 993);
	assert_true(remote_url_parse(SLICE("pop3://[2001:db8::1]:1110"), &address));
	assert_true(address.protocol == REMOTE_POP3 && address.security == IMAP_STARTTLS);
	assert_true(slice_equal(address.host, SLICE("2001:db8::1")));
	assert_int_equal(address.port, 1110);
	static const char *const wrong[] = {"", "old.example.org", "imap://", "imap://a:0",
		"imap://a:65536", "imap://a:", "imap://user@a", "imap://[::1", "imap://a/INBOX",
		"http://a"};
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		assert_false(remote_url_parse(slice_from_cstr(wrong[i]), &address));
}

static void a_uidl_is_one_printable_word(void **state)
{
	struct slice uidl;
	uint32_t number;
	assert_true(pop3_uidl_parse(SLICE("12  ab.c~ "), &number, &uidl));
	assert_true(number == 12 && slice_equal(uidl, SLICE("ab.c~")));
	static const char *const wrong[] = {"", "1", "0 a", "a b", "1 a b", "1 a\rb", "1 \xe4"};
	for (size_t i = 0; i < ARRAY_SIZE(wrong); i++)
		assert_false(pop3_uidl_parse(slice_from_cstr(wrong[i]), &number, &uidl));
}

static void a_sieve_line_is_a_status_a_string_or_a_literal(void **state)
{
	AUTO_OP(op, "test");
	struct sieve_line line;
	assert_true(sieve_line_parse(&op.arena, SLICE("\"a \\\"{1}\" ACTIVE"), &line));
	assert_true(slice_equal(line.string, SLICE("a \"{1}")) && !line.has_literal);
	assert_true(slice_equal(line.rest, SLICE("ACTIVE")));
	assert_true(sieve_line_parse(&op.arena, SLICE("{54}"), &line));
	assert_true(line.status == SIEVE_LINE_DATA && line.literal_size == 54);
	assert_true(sieve_line_parse(&op.arena, SLICE("no (TRYLATER) {5+}"), &line));
	assert_true(line.status == SIEVE_LINE_NO && line.literal_size == 5);
	assert_false(sieve_line_parse(&op.arena, SLICE("\"open"), &line));
	assert_false(sieve_line_parse(&op.arena, SLICE(""), &line));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_url_names_the_protocol_and_its_security),
		cmocka_unit_test(a_uidl_is_one_printable_word),
		cmocka_unit_test(a_sieve_line_is_a_status_a_string_or_a_literal),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
