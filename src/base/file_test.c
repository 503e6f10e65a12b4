/* Tests the durable writers. */

#include "base/file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/text_file.h"
#include "testing/scratch.h"
#include "testing/test.h"

#define ASSERT_TEXT(text, literal) assert_true(slice_equal(text, SLICE(literal)))

static void a_replacement_does_not_follow_a_leftover_link(void **state)
{
	AUTO_OP(op, "test");
	const char *path = scratch_path(&op.arena), *other = scratch_path(&op.arena);
	assert_null(file_write(&op, other, O_CREAT | O_EXCL, SLICE("kept")));
	assert_non_null(file_write(&op, other, O_CREAT | O_EXCL, SLICE("lost")));
	assert_int_equal(errno, EEXIST);
	assert_null(file_replace(&op, path, SLICE("old and long")));
	assert_int_equal(symlink(other, arena_printf(&op.arena, "%s.new", path)), 0);
	assert_null(file_replace(&op, path, SLICE("new")));

	struct slice text;
	assert_null(text_file_read(&op, path, 100, &text));
	ASSERT_TEXT(text, "new");
	assert_null(text_file_read(&op, other, 100, &text));
	ASSERT_TEXT(text, "kept");
	assert_int_equal(scratch_remove(), 0);
}

static void a_read_only_file_system_names_the_setting_of_the_unit(void **state)
{
	AUTO_OP(op, "test");
	errno = EROFS;
	assert_non_null(strstr(file_fail(&op, "make", "/srv/b")->message, "ReadWritePaths"));
	errno = EACCES;
	assert_null(strstr(file_fail(&op, "make", "/srv/b")->message, "ReadWritePaths"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_replacement_does_not_follow_a_leftover_link),
		cmocka_unit_test(a_read_only_file_system_names_the_setting_of_the_unit),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
