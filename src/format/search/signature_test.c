#include "format/search/signature.h"

#include "base/op.h"
#include "testing/test.h"

static uint32_t next(uint64_t *seed)
{
	*seed = *seed * 6364136223846793005U + 1442695040888963407U;
	return (uint32_t)(*seed >> 33);
}

static struct slice random_text(
	struct arena *arena, uint64_t *seed, size_t length, unsigned letters)
{
	char *text = arena_alloc(arena, length + 1);
	for (size_t i = 0; i < length; i++)
		text[i] = (char)('a' + next(seed) % letters);
	return slice_of(text, length);
}

static bool may_have(struct slice signature, enum text_field field, struct slice text)
{
	struct signature_needle needle;
	signature_needle_make(field, text, &needle);
	const size_t size = signature.len, cut = size / 3;
	return signature_may_have(slice_range(signature, 0, cut), 0, size, &needle) &&
	       signature_may_have(slice_from(signature, cut), cut, size, &needle);
}

static void every_part_of_a_text_is_proposed(void **state)
{
	uint64_t seed = 1;
	for (size_t length = 1; length < MIB(2); length += length / 2 + 1) {
		AUTO_OP(op, "test");
		struct search_texts texts = {0};
		enum text_field field = next(&seed) % TEXT_FIELD_COUNT;
		texts.fields[field] = random_text(&op.arena, &seed, length, 1 + next(&seed) % 256);
		struct slice signature = signature_make(&op.arena, &texts, ~0U);
		for (int i = 0; i < 200; i++) {
			size_t from = next(&seed) % length, to = from + 1 + next(&seed) % 80;
			struct slice part =
				slice_range(texts.fields[field], from, MIN_OF(to, length));
			assert_true(may_have(signature, field, part));
		}
	}
}

static void absent_words_and_other_fields_are_rarely_proposed(void **state)
{
	AUTO_OP(op, "test");
	uint64_t seed = 1;
	struct search_texts texts = {
		.fields = {[TEXT_TO] = random_text(&op.arena, &seed, 3000, 26)}};
	struct slice signature = signature_make(&op.arena, &texts, ~0U);
	unsigned absent = 0, elsewhere = 0;
	for (size_t i = 0; i < 1000; i++) {
		absent += may_have(signature, TEXT_TO, random_text(&op.arena, &seed, 6, 26));
		elsewhere +=
			may_have(signature, TEXT_CC, slice_range(texts.fields[TEXT_TO], i, i + 6));
	}
	assert_in_range(absent, 0, 10);
	assert_in_range(elsewhere, 0, 10);
	assert_in_range(signature.len, 1024, 2048);
}

static void what_is_no_signature_hides_nothing(void **state)
{
	static const char zeros[100];
	assert_true(may_have(SLICE_NONE, TEXT_BODY, SLICE("word")));
	assert_true(may_have(slice_of(zeros, 100), TEXT_BODY, SLICE("word")));
	assert_false(may_have(slice_of(zeros, 64), TEXT_BODY, SLICE("word")));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_part_of_a_text_is_proposed),
		cmocka_unit_test(absent_words_and_other_fields_are_rarely_proposed),
		cmocka_unit_test(what_is_no_signature_hides_nothing),
	};
	return cmocka_run_group_tests_name("signature", tests, NULL, NULL);
}
