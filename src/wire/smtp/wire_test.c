/* Tests the reply parser and the encoding of message data. */

#include "base/buf.h"
#include "base/op.h"
#include "testing/test.h"
#include "wire/smtp/data.h"
#include "wire/smtp/response.h"

static struct smtp_response parsed(const char *text)
{
	struct smtp_response response;
	assert_int_equal(smtp_response_parse(slice_from_cstr(text), &response), SMTP_COMPLETE);
	return response;
}

static void replies_are_complete_only_at_their_last_line(void **state)
{
	struct slice input = SLICE("250-one\r\n250-\r\n250 three\r\n354 next\r\n");
	struct smtp_response response;
	for (size_t i = 0; i < 26; i++)
		assert_int_equal(
			smtp_response_parse(slice_range(input, 0, i), &response), SMTP_INCOMPLETE);
	assert_int_equal(smtp_response_parse(input, &response), SMTP_COMPLETE);
	assert_int_equal(response.raw.len, 26);
	assert_int_equal(parsed("221\n").code, 221);
	static const char *const bad[] = {"25\r\n", "2500 x\r\n", "150 x\r\n", "+25 x\r\n"};
	for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
		assert_int_equal(
			smtp_response_parse(slice_from_cstr(bad[i]), &response), SMTP_MALFORMED);
}

static void untidy_replies_are_understood(void **state)
{
	AUTO_OP(op, "test");
	static const char *const cases[][2] = {{"250OK\r\n", "250 OK"},
		{"\r\n \r\n250 ok\r\n", "250 ok"}, {"250-a\r\n251 b\r\n", "251 a b"},
		{"250-a\r\n\r\nwrapped\r\n550 b\r\n", "550 a b"}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		struct smtp_response response = parsed(cases[i][0]);
		assert_string_equal(arena_cstr(&op.arena, smtp_response_text(&op.arena, &response)),
			cases[i][1]);
	}
}

static void a_status_must_fit_the_code(void **state)
{
	static const char *const cases[][2] = {{"550 5.1.10 x\r\n", "5.1.10"},
		{"450 5.1.1 x\r\n", "4.0.0"}, {"550 5.1.1.1\r\n", "5.0.0"},
		{"550 5.1000.1\r\n", "5.0.0"}, {"250\r\n", "2.0.0"}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		char status[SMTP_STATUS_SIZE];
		struct smtp_response response = parsed(cases[i][0]);
		smtp_response_status(&response, status);
		assert_string_equal(status, cases[i][1]);
	}
}

static void the_server_name_is_no_extension(void **state)
{
	struct smtp_response response =
		parsed("250-DSN\r\n250-size 1000\r\n250-AUTH=X LOGIN\r\n250 CHUNKINGS\r\n");
	struct smtp_offer offer = smtp_response_offer(&response);
	assert_int_equal(offer.extensions, SMTP_OFFERS_SIZE | SMTP_OFFERS_AUTH_LOGIN);
	assert_int_equal(offer.max_size, 1000);
}

static const char *encoded(struct op *op, const char *data, bool stuffs_dots)
{
	struct buf out = buf_in(&op->arena);
	struct smtp_encoder encoder = smtp_encoder_of(slice_from_cstr(data), stuffs_dots);
	struct slice piece;
	while (smtp_encoder_next(&encoder, &piece))
		buf_append(&out, piece);
	return arena_cstr(&op->arena, buf_as_slice(&out));
}

static void no_end_of_data_is_left_in_a_message(void **state)
{
	AUTO_OP(op, "test");
	static const char *const cases[][2] = {{"", ""}, {".", "..\r\n"},
		{"a\r\n.\r\n..b\r\n", "a\r\n..\r\n...b\r\n"}, {"a\n.\nb", "a\r\n..\r\nb\r\n"},
		{"a\r.\rb\r", "a . b \r\n"}, {"a\r\n.\r\r\n", "a\r\n.. \r\n"},
		{"\n\n", "\r\n\r\n"}};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		assert_string_equal(encoded(&op, cases[i][0], true), cases[i][1]);
		assert_int_equal(smtp_data_examine(slice_from_cstr(cases[i][0])).text_size,
			strlen(encoded(&op, cases[i][0], false)));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(replies_are_complete_only_at_their_last_line),
		cmocka_unit_test(untidy_replies_are_understood),
		cmocka_unit_test(a_status_must_fit_the_code),
		cmocka_unit_test(the_server_name_is_no_extension),
		cmocka_unit_test(no_end_of_data_is_left_in_a_message),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
