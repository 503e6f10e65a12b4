/* ASan must see the bounds of what an arena or a buffer hands out. */

#include "base/poison.h"

#include "base/buf.h"
#include "testing/test.h"

static void assert_ends_at(const char *start, size_t size)
{
	assert_false(IS_POISONED(start + size - 1));
	assert_int_equal(IS_POISONED(start + size), HAS_ASAN);
}

static void an_arena_exposes_only_the_bytes_in_use(void **state)
{
	struct arena arena = {0};
	char *first = arena_alloc(&arena, 16);
	const struct arena_mark mark = arena_mark(&arena);
	char *second = arena_alloc(&arena, 10);
	assert_ends_at(first, 16);
	assert_ends_at(second, 10);
	assert_ends_at(arena_grow(&arena, second, 10, 100), 100);

	arena_release(&arena, mark);
	assert_int_equal(IS_POISONED(second), HAS_ASAN);
	arena_done(&arena);
}

static void a_buffer_hides_its_spare_capacity(void **state)
{
	struct arena arena = {0};
	struct buf bufs[] = {buf_in(&arena), buf_heap()};
	for (struct buf *buf = bufs; buf < bufs + ARRAY_SIZE(bufs); buf++) {
		for (int i = 0; i < 100; i++) {
			buf_append(buf, SLICE("abc"));
			assert_ends_at(buf->ptr, buf->len);
		}
		buf_printf(buf, "%d", 42);
		assert_ends_at(buf->ptr, buf->len + 1);
		assert_ends_at(buf_reserve(buf, 5), 5);
		buf_done(buf);
	}
	arena_done(&arena);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_arena_exposes_only_the_bytes_in_use),
		cmocka_unit_test(a_buffer_hides_its_spare_capacity),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
