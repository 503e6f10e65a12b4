#include "base/suspects.h"

#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "testing/test.h"

/* A process that ends without leaving the step. */
static int verdict_of_start(const char *path, const char *version)
{
	int status;
	const pid_t child = fork();
	if (!child) {
		AUTO_OP(op, "test");
		struct suspect_guard guard = {
			SUSPECT_INTAKE, suspect_id_of(SLICE("a"), SLICE("b"))};
		_exit(suspects_open(&op, path, version) ? 99 : (int)suspect_enter(&guard));
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFEXITED(status));
	return WEXITSTATUS(status);
}

static void an_upgrade_releases_a_suspect_and_a_restart_does_not(void **state)
{
	char path[] = "/tmp/holdfast-suspects-XXXXXX";
	assert_int_equal(close(mkstemp(path)), 0);
	for (int i = 0; i < 5; i++)
		assert_int_equal(
			verdict_of_start(path, "1"), i < 3 ? SUSPECT_RUNS : SUSPECT_SET_ASIDE);
	assert_int_equal(verdict_of_start(path, "2"), SUSPECT_RUNS);
	assert_int_equal(unlink(path), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_upgrade_releases_a_suspect_and_a_restart_does_not),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
