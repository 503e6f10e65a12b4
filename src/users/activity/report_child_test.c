#include "users/activity/report_child.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/confined.h"

/* Returns the number of the first step that went wrong. */
static int try_after_confinement(int inherited, pid_t parent)
{
	char byte;
	if (!confine_process())
		return 1;
	if (open("/dev/zero", O_RDONLY) >= 0 || errno != EPERM)
		return 2;
	if (socket(AF_INET, SOCK_STREAM, 0) >= 0 || errno != EPERM)
		return 3;
	if (read(inherited, &byte, 1) >= 0)
		return 4;
	return kill(parent, 0) == 0 ? 5 : 0;
}

static void the_child_reaches_no_file_socket_or_process(void **state)
{
	int status, inherited = open("/dev/zero", O_RDONLY);
	pid_t parent = getpid(), child = fork();
	if (!child)
		_exit(try_after_confinement(inherited, parent));
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
	assert_int_equal(close(inherited), 0);
}

static void a_crash_of_the_child_costs_only_its_report(void **state)
{
	AUTO_OP(op, "test");
	struct report report;
	struct error *err = report_parse_in_child(&op, SLICE("<feedback/>"), &report);
	assert_non_null(err);
	assert_non_null(strstr(err->message, "crashed"));
}

static struct error *map_a_gibibyte(struct op *op, struct slice input, struct slice *ret_output)
{
	const void *memory = mmap(NULL, MIB(1024), PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	*ret_output = input;
	return memory == MAP_FAILED ? op_fail(op, ERR_LIMIT, "no memory") : NULL;
}

static void the_child_has_a_memory_limit_unless_it_is_sanitised(void **state)
{
	AUTO_OP(op, "test");
	struct confined_result result;
	const struct slice input = SLICE("input");
	assert_null(confined_run(&op, "--greedy", &input, 1, &result));
	assert_int_equal(result.is_refusal, !dlsym(RTLD_DEFAULT, "__sanitizer_print_stack_trace"));
}

int main(int argc, char **argv)
{
	if (argc == 2 && strcmp(argv[1], REPORT_CHILD_OPTION) == 0)
		raise(SIGKILL);
	if (argc == 2 && strcmp(argv[1], "--greedy") == 0)
		confined_main(KIB(1), map_a_gibibyte);
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_child_has_a_memory_limit_unless_it_is_sanitised),
		cmocka_unit_test(the_child_reaches_no_file_socket_or_process),
		cmocka_unit_test(a_crash_of_the_child_costs_only_its_report),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
