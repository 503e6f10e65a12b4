/* Checks the encryption against the example of RFC 8291. */

#include "testing/test.h"

#include "format/text/base64url.h"
#include "front/jmap/push/webpush.h"

static struct slice decoded(struct op *op, const char *text)
{
	struct slice bytes;
	assert_true(base64url_decode(&op->arena, slice_from_cstr(text), &bytes));
	return bytes;
}

static struct webpush_keys subscriber(struct op *op)
{
	return (struct webpush_keys){
		decoded(op,
			"BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8p"
			"ZGH6SRpkNtoIAiw4"),
		decoded(op, "BTBZMqHH6r4Tts7J_aSIgg")};
}

/* An ECPrivateKey (RFC 5915) around the example's number. */
static EVP_PKEY *sender(struct op *op)
{
	struct buf der = buf_in(&op->arena);
	buf_append(&der, SLICE("\x30\x31\x02\x01\x01\x04\x20"));
	buf_append(&der, decoded(op, "yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw"));
	buf_append(&der, SLICE("\xa0\x0a\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07"));
	const uint8_t *at = (const uint8_t *)der.ptr;
	EVP_PKEY *key = d2i_PrivateKey(EVP_PKEY_EC, NULL, &at, (long)der.len);
	assert_non_null(key);
	return key;
}

static void the_example_is_reproduced(void **state)
{
	AUTO_OP(op, "test");
	struct slice body;
	EVP_PKEY *key = sender(&op);
	assert_null(webpush_encrypt_with(&op, subscriber(&op), key,
		decoded(&op, "DGv6ra1nlYgDCS1FRnbzlw"),
		SLICE("When I grow up, I want to be a watermelon"), &body));
	EVP_PKEY_free(key);
	assert_string_equal(base64url_encode(&op.arena, body),
		"DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27ml"
		"mlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A_yl95bQpu6cVPT"
		"pK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN");
}

static void a_message_fits_in_4096_bytes(void **state)
{
	AUTO_OP(op, "test");
	struct slice body;
	const char *zeros = arena_alloc(&op.arena, 3994);
	assert_null(webpush_encrypt(&op, subscriber(&op), slice_of(zeros, 3993), &body));
	assert_int_equal(body.len, 4096);
	assert_non_null(webpush_encrypt(&op, subscriber(&op), slice_of(zeros, 3994), &body));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_example_is_reproduced),
		cmocka_unit_test(a_message_fits_in_4096_bytes),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
