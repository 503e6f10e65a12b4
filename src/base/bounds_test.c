/* Each checked form ends the process at an overrun of one byte, in every build, and says where. */

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/op.h"
#include "base/writer.h"

enum form { INDEX, STORE, SPAN_END, SPAN_WRAP, LOADING, COPYING, PUTTING, PUTTING_BYTES, FORMS };

/* The memory around the four bytes is the test's own, as it would be the arena's. */
static int use(enum form form, size_t over)
{
	AUTO_OP(op, "test");
	char room[16] = "";
	const struct slice four = slice_of(room, 4);
	struct byte_writer writer = writer_in(&op.arena, 4);
	struct buf buffer = buf_in(&op.arena);
	uint32_t number;
	buf_append(&buffer, four);

	switch (form) {
	case INDEX:
		return AT(four, 3 + over);
	case STORE:
		return AT(buffer, 3 + over) = 0;
	case SPAN_END:
		return *SPAN(four, 2, 2 + over);
	case SPAN_WRAP:
		return *SPAN(four, 2, 0 - over);
	case LOADING:
		LOAD(&number, four, over);
		return (int)number;
	case COPYING:
		return *(char *)COPY_BYTES(room + 8, 4 - over, four);
	case PUTTING:
		for (size_t i = 0; i < 4 + over; i++)
			PUT(&writer, 0);
		return 0;
	case PUTTING_BYTES:
		PUT_BYTES(&writer, slice_of(room, 4 + over));
		return 0;
	case FORMS:
		break;
	}
	return 1;
}

static void an_overrun_aborts_with_its_place(void **state)
{
	for (enum form form = 0; form < FORMS; form++) {
		char said[200] = "";
		int ends[2], status;
		assert_int_equal(use(form, 0), 0);
		assert_int_equal(pipe(ends), 0);

		const pid_t child = fork();
		if (!child)
			_exit(setrlimit(RLIMIT_CORE, &(struct rlimit){0}) ||
				dup2(ends[1], STDERR_FILENO) < 0 || use(form, 1));
		assert_int_equal(close(ends[1]), 0);
		assert_int_equal(waitpid(child, &status, 0), child);
		assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
		assert_true(read(ends[0], said, sizeof(said) - 1) > 0);
		assert_non_null(strstr(said, "bounds_test.c:"));
		assert_int_equal(close(ends[0]), 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(an_overrun_aborts_with_its_place)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
