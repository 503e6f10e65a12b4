#include "net/session/lane.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <time.h>

#include "net/session/session_private.h"
#include "testing/test.h"

enum { THREADS = 4, TASKS = 10 };

static sem_t gate, other_has_run;
static atomic_int finished;

static void wait_at_gate(struct lane_task *task)
{
	sem_wait(&gate);
	finished++;
}

static void report(struct lane_task *task)
{
	sem_post(&other_has_run);
}

/* `busy` is the model of the tasks that hang. Without an account, each gets its own. */
static void assert_that_another_runs_beside(struct lane_task busy)
{
	struct lane_task tasks[TASKS], other = {.run = report, .account = uuid_v7(), .tenant = 3};
	finished = 0;
	sem_init(&gate, 0, 0);
	sem_init(&other_has_run, 0, 0);
	session_config.lane_threads[LANE_BULK] = THREADS;
	lanes_start(false);

	for (size_t i = 0; i < TASKS; i++) {
		tasks[i] = busy;
		tasks[i].run = wait_at_gate;
		if (uuid_is_nil(busy.account))
			tasks[i].account = uuid_v7();
		lane_submit(LANE_BULK, &tasks[i]);
	}
	lane_submit(LANE_BULK, &other);
	const int waited =
		sem_timedwait(&other_has_run, &(struct timespec){.tv_sec = time(NULL) + 30});

	for (size_t i = 0; i < TASKS; i++)
		sem_post(&gate);
	lanes_stop();
	assert_int_equal(waited, 0);
	assert_int_equal(finished, TASKS);
}

static void one_account_leaves_a_thread_for_others(void **state)
{
	assert_that_another_runs_beside((struct lane_task){.account = uuid_v7()});
}

static void the_accounts_of_one_tenant_leave_a_thread_for_others(void **state)
{
	assert_that_another_runs_beside((struct lane_task){.tenant = 1});
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(one_account_leaves_a_thread_for_others),
		cmocka_unit_test(the_accounts_of_one_tenant_leave_a_thread_for_others)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
