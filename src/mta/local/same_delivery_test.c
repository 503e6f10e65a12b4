#include "testing/test.h"

#include "mta/local/same_delivery.h"

static void only_the_topmost_received_counts_and_only_its_own_words(void **state)
{
	static const struct {
		const char *content;
		bool has_id;
	} cases[] = {
		{"Received: from a by b with SMTP id x1; Mon, 1 Jan 2024 00:00:00 +0000\r\n", true},
		{"Subject: s\r\nreceived: by b ID x1;\r\n\r\n", true},
		{"Received: from a\r\n\tby b\r\n\tid x1\r\n\tfor <c@d>; date\r\n", true},
		{"Received: from a by b; Mon\r\nReceived: by c id x1; Mon\r\n", false},
		{"Received: from a (id x1 (more)) by b; Mon\r\n", false},
		{"Received: from a (\\) id x1) by b; Mon\r\n", false},
		{"Received: by b; id x1\r\n", false},
		{"Received: by b id; Mon\r\n", false},
		{"Received: by b id (x1); Mon\r\n", false},
		{"Received: by identity; Mon\r\n", false},
		{"Received: (never ends id x1", false},
		{"Received:", false},
		{"Subject: s\r\n\r\nReceived: by b id x1; Mon\r\n", false},
		{"", false},
	};
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++)
		assert_int_equal(content_has_received_id(slice_from_cstr(cases[i].content)),
			cases[i].has_id);
}

static void a_key_differs_when_anything_does(void **state)
{
	struct delivery_mail mail = {
		.sender = SLICE("ab"), .content = SLICE("Received: id 1\r\n\r\nc")};
	struct delivery_recipient recipient = {.address = SLICE("d"), .parameters = SLICE("e")};
	delivery_prepare(&mail, 1);
	uint8_t first[IDEMPOTENCY_KEY_SIZE], again[IDEMPOTENCY_KEY_SIZE],
		other[IDEMPOTENCY_KEY_SIZE];
	delivery_idempotency_key(&mail, &recipient, first);
	delivery_idempotency_key(&mail, &recipient, again);
	assert_memory_equal(first, again, IDEMPOTENCY_KEY_SIZE);

	/* Moving bytes from one field to the next changes the key. */
	mail.sender = SLICE("a");
	mail.sender_parameters = SLICE("b");
	delivery_idempotency_key(&mail, &recipient, other);
	assert_memory_not_equal(first, other, IDEMPOTENCY_KEY_SIZE);
	mail.sender = SLICE("ab");
	mail.sender_parameters = SLICE_NONE;
	mail.content = SLICE("Received: id 1\r\n\r\nC");
	delivery_prepare(&mail, 1);
	delivery_idempotency_key(&mail, &recipient, other);
	assert_memory_not_equal(first, other, IDEMPOTENCY_KEY_SIZE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_topmost_received_counts_and_only_its_own_words),
		cmocka_unit_test(a_key_differs_when_anything_does),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
