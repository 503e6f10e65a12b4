/* The exact bytes that edits produce. */

#include "testing/test.h"

#include "mta/rules/edit_parts.h"

#define MIXED "MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
#define QUOTED "Content-Transfer-Encoding: quoted-printable\r\n"
#define UTF8 "Content-Type: text/plain; charset=utf-8\r\n"
#define VERSION "MIME-Version: 1.0\r\n"
#define NOTICE(name) UTF8 QUOTED "\r\nThe mail server removed the attachment \"" name "\".\r\n"

static void expect(struct edit edit, const char *before, const char *after)
{
	AUTO_OP(op, "test");
	struct slice result;
	assert_null(edits_apply(&op, &(struct edits){&edit, 1}, slice_from_cstr(before), &result));
	assert_string_equal(arena_cstr(&op.arena, result), after ? after : before);
}

static struct edit with_text(enum edit_kind kind, const char *text)
{
	return (struct edit){kind, SLICE("X"), slice_from_cstr(text)};
}

static void footer(const char *text, const char *before, const char *after)
{
	expect(with_text(EDIT_FOOTER, text), before, after);
}

static void fields_are_added_and_removed(void **state)
{
	expect(with_text(EDIT_ADD_FIELD, "b"), "X: a\r\n\r\n", "X: b\r\nX: a\r\n\r\n");
	expect(with_text(EDIT_SET_FIELD, "b"), "x: a\r\n c\r\nY: d\r\nX : e\r\n\r\nX: f",
		"X: b\r\nY: d\r\n\r\nX: f");
	expect(with_text(EDIT_REMOVE_FIELD, ""), "X: a", "");
	expect(with_text(EDIT_ADD_FIELD, "no"), " yes\r\nY: d\r\n", " yes\r\nX: no\r\nY: d\r\n");
	expect(with_text(EDIT_ADD_FIELD, "a b\r\nY: c"), "", "X: a =?utf-8?b?Yg0KWTo=?= c\r\n");
}

static void a_subject_keeps_its_bytes(void **state)
{
	struct edit plain = with_text(EDIT_PREFIX_SUBJECT, "[X] ");
	expect(plain, "To: a\r\nSubject: \xe4\r\n b\r\n\r\n",
		"Subject: [X] \xe4\r\n b\r\nTo: a\r\n\r\n");
	expect(plain, "Subject: Re: [X] a\r\n\r\n", NULL);
	expect(plain, "\r\nSubject: a", "Subject: [X]\r\n\r\nSubject: a");
	expect(with_text(EDIT_PREFIX_SUBJECT, "é"), "Subject: =?x?q?a?=\r\n",
		"Subject: =?utf-8?b?w6kg?= =?x?q?a?=\r\n");
}

static void a_footer_keeps_the_coding_if_it_can(void **state)
{
	footer("F\n", "To: a\r\n\r\n\xe4", "To: a\r\n\r\n\xe4\r\n\r\nF\r\n");
	footer("F", "To: a", "To: a\r\n\r\n\r\nF\r\n");
	footer("é", UTF8 "Content-Transfer-Encoding: 8bit\r\n\r\na\r\n",
		UTF8 "Content-Transfer-Encoding: 8bit\r\n\r\na\r\n\r\né\r\n");
	footer("F", "Content-Transfer-Encoding: base64\r\n\r\nYQ==\r\n",
		"Content-Transfer-Encoding: base64\r\n\r\nYQ0KDQpGDQo=\r\n");
	footer("> a \n-- ", "Content-Type: text/plain; format=flowed\r\n\r\n",
		"Content-Type: text/plain; format=flowed\r\n\r\n\r\n > a\r\n-- \r\n");
}

static void a_footer_changes_the_coding_if_it_must(void **state)
{
	/* Without a boundary line, the text has no header that could name a coding. */
	const char *unbounded = "Content-Type: multipart/mixed; boundary=b\r\n\r\ntext\r\n";
	footer("é", unbounded, unbounded);
	footer("é", UTF8 "\r\na= \r\n", UTF8 VERSION QUOTED "\r\na=3D=20\r\n\r\n=C3=A9\r\n");
	footer("é", "Content-Type: text/plain; charset=iso-8859-1\r\n\r\n\xe4\r\n",
		VERSION UTF8 QUOTED "\r\n=C3=A4\r\n\r\n=C3=A9\r\n");
	footer("F", VERSION "Content-Type: text/plain; charset=iso-2022-jp\r\n\r\n\x1b$B$\"",
		VERSION UTF8 QUOTED "\r\n=E3=81=82\r\n\r\nF\r\n");
	footer("F",
		VERSION "Content-Type: text/plain; charset=utf-16be\r\n"
			"Content-Transfer-Encoding: base64\r\n\r\nMEI=\r\n",
		VERSION UTF8 "Content-Transfer-Encoding: base64\r\n\r\n44GCDQoNCkYNCg==\r\n");
}

static void a_footer_leaves_alone_what_it_would_break(void **state)
{
	footer("F", "Content-Type: multipart/signed; boundary=b\r\n\r\n--b\r\n\r\na\r\n--b--\r\n",
		NULL);
	footer("F",
		MIXED "--b\r\nContent-Type: multipart/encrypted; boundary=c\r\n\r\n--c\r\n\r\na\r\n"
		      "--c--\r\n--b--\r\n",
		NULL);
	footer("F", "Content-Type: application/pkcs7-mime\r\n\r\na\r\n", NULL);
	footer("F", "\r\n-----BEGIN PGP SIGNED MESSAGE-----\r\n", NULL);
	footer("F", "Content-Transfer-Encoding: x-uuencode\r\n\r\na\r\n", NULL);
	footer("F", MIXED "--b\r\nContent-Type: message/rfc822\r\n\r\n\r\na\r\n--b--\r\n", NULL);
	footer("é", "Content-Type: text/plain; charset=x-none\r\n\r\n\xe4\r\n", NULL);
}

static void a_footer_cannot_make_a_boundary(void **state)
{
	footer("--b", MIXED "--b\r\n\r\na\r\n--b\r\n\r\nc\r\n--b--\r\n",
		MIXED "--b\r\n" QUOTED "\r\na\r\n\r\n=2D-b\r\n\r\n--b\r\n\r\nc\r\n--b--\r\n");
	footer("F", MIXED "--b\r\nContent-Type: text/html\r\n\r\n--b\r</body>\r\n--b--\r\n",
		MIXED "--b\r\nContent-Type: text/html\r\n" QUOTED
		      "\r\n=2D-b=0D\r\n<p>F</p>\r\n</body>\r\n--b--\r\n");
	footer("F", MIXED "--b\r\n" QUOTED "\r\n=2D-b\r\n--b--\r\n",
		MIXED "--b\r\n" QUOTED "\r\n=2D-b\r\n\r\nF\r\n\r\n--b--\r\n");
}

static void attachments_are_replaced(void **state)
{
	const struct edit all = {.kind = EDIT_STRIP};
	expect(all, "To: a\r\nContent-Type: image/png\r\n\r\nPNG\r\n",
		"To: a\r\n" VERSION NOTICE("image/png"));
	expect(all,
		MIXED "--b\r\n\r\na\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n" VERSION
		      "Content-Type: text/plain; name=n\r\n\r\nc\r\n--b--\r\n",
		MIXED "--b\r\n\r\na\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n" VERSION NOTICE(
			"n") "\r\n--b--\r\n");
	expect(all,
		"Content-Type: multipart/signed; boundary=b\r\n\r\n--b\r\n\r\na\r\n--b\r\n"
		"Content-Type: application/pgp-signature; name=s.asc\r\n\r\ns\r\n--b--\r\n",
		NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(fields_are_added_and_removed),
		cmocka_unit_test(a_subject_keeps_its_bytes),
		cmocka_unit_test(a_footer_keeps_the_coding_if_it_can),
		cmocka_unit_test(a_footer_changes_the_coding_if_it_must),
		cmocka_unit_test(a_footer_leaves_alone_what_it_would_break),
		cmocka_unit_test(a_footer_cannot_make_a_boundary),
		cmocka_unit_test(attachments_are_replaced),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
