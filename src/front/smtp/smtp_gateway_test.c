#include "front/smtp/smtp_gateway.h"

#include "base/op.h"
#include "testing/test.h"

#define BY "\r\n\tby gw.example.org with ESMTP id 1; Mon, 4 Jan 2027 10:00:00 +0000\r\n"
#define BY_EXIM "\r\n\tby gw.example.org with esmtps (Exim 4.96) id 1; Mon, 4 Jan 2027\r\n"
#define FORGED "Received: from good.example (good.example [203.0.113.66])" BY
#define NOBODY GATEWAY_UNKNOWN_CLIENT, ""

/* clang-format off */
static const struct {
	const char *fields, *address, *helo;
} cases[] = {
	{"Received: from a.example (b.example [198.51.100.1])" BY, "198.51.100.1", "a.example"},
	{"X-Scanned: yes\r\nreceived: FROM a.example (unknown [IPv6:2001:DB8::1])" BY, "2001:db8::1", "a.example"},
	{"Received: from a.example (b [198.51.100.1])\r\n\t(using TLSv1.3 with cipher X (256/256 bits))" BY, "198.51.100.1", "a.example"},
	{"Received: from a.example (me@b [198.51.100.1] (may be forged))" BY, "198.51.100.1", "a.example"},
	{"Received: from b.example ([198.51.100.1]:4321 helo=a.example)" BY_EXIM, "198.51.100.1", "a.example"},
	{"Received: from [198.51.100.1] (helo=a.example)" BY_EXIM, "198.51.100.1", "a.example"},
	{"Received: from a.example (198.51.100.1) by gw (192.0.2.1) with Microsoft SMTP Server\r\n", "198.51.100.1", "a.example"},
	{"Received: from unknown (HELO a.example) (198.51.100.1)" BY, "198.51.100.1", "a.example"},

	/* The search for the client skips listed hosts and the gateway's own filter. */
	{"Received: from mx2 (mx2 [192.0.2.2])" BY "Received: from a (a [198.51.100.1])" BY, "198.51.100.1", "a"},
	{"Received: from mx2 (mx2 [IPv6:::ffff:192.0.2.2])" BY "Received: from a (a [198.51.100.1])" BY, "198.51.100.1", "a"},
	{"Received: from localhost (localhost [127.0.0.1])" BY "Received: from a (a [198.51.100.1])" BY, "198.51.100.1", "a"},
	{"Received: from mx2 (mx2 [192.0.2.16])" BY, "192.0.2.16", "mx2"},

	/* HELO never gives the address. */
	{"Received: from [192.0.2.2] (unknown [198.51.100.1])" BY, "198.51.100.1", "[192.0.2.2]"},
	{"Received: from by (unknown [198.51.100.1])" BY, "198.51.100.1", "by"},
	{"Received: from [198.51.100.1] (helo=[192.0.2.2])" BY_EXIM, "198.51.100.1", "[192.0.2.2]"},
	{"Received: from [198.51.100.1] (helo=a ident=b [192.0.2.2])" BY_EXIM, "198.51.100.1", "a"},
	{"Received: from unknown (HELO [192.0.2.2]) (198.51.100.1)" BY, "198.51.100.1", "[192.0.2.2]"},
	{"Received: from a\x01 (unknown [198.51.100.1])" BY, "198.51.100.1", ""},
	{"Received: from [203.0.113.66]" BY, NOBODY},
	{"Received: from a ([203.0.113.66]) (unknown [198.51.100.1])" BY, NOBODY},
	{"Received: from a ([203.0.113.66]) by b (unknown [198.51.100.1])" BY, NOBODY},
	{"Received: from a ([203.0.113.66]) by b ( (unknown [198.51.100.1])" BY, NOBODY},
	{"Received: from [198.51.100.1] (helo=a) ([203.0.113.66])" BY_EXIM, NOBODY},

	/* A field without a from clause is skipped, because sendmail adds one after a filter. */
	{"Received: by gw.example.org (Postfix, from userid 33) id 1\r\nReceived: from a (a [198.51.100.1])" BY, "198.51.100.1", "a"},

	/* Nothing below an unreadable field is believed. */
	{"Received: by gw.example.org (Postfix, from userid 33 id 1\r\n", NOBODY},
	{"Received: from a (unknown [198.51.100.256])" BY, NOBODY},
	{"Received: from a (unknown [198.51.100.1)" BY, NOBODY},
	{"Received: from a (unknown [198.51.100.1])\r\n", NOBODY},
	{"Received:\r\n", NOBODY},
	{"Subject: The next field is in the body\r\n\r\n", NOBODY},
};
/* clang-format on */

static void the_client_is_the_first_unlisted_address_that_a_gateway_wrote(void **state)
{
	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		AUTO_OP(op, "test");
		const char *content = arena_printf(&op.arena, "%s" FORGED "\r\n", cases[i].fields);
		const struct gateway_client client = gateway_find_client(
			&op.arena, SLICE("192.0.2.0/28"), slice_from_cstr(content));
		if (!slice_equal(client.address, slice_from_cstr(cases[i].address)) ||
			!slice_equal(client.helo, slice_from_cstr(cases[i].helo)))
			fail_msg("%s gives " SLICE_FMT " and " SLICE_FMT, cases[i].fields,
				SLICE_ARG(client.address), SLICE_ARG(client.helo));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_client_is_the_first_unlisted_address_that_a_gateway_wrote),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
