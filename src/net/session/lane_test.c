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

static void one_account_leaves_a_thread_for_others(void **state)
{
	const struct uuid busy = uuid_v7();
	struct lane_task tasks[TASKS], other = {.run = report, .account = uuid_v7()};
	sem_init(&gate, 0, 0);
	sem_init(&other_has_run, 0, 0);
	session_config.lane_threads[LANE_BULK] = THREADS;
	lanes_start(false);

	for (size_t i = 0; i < TASKS; i++) {
		tasks[i] = (struct lane_task){.run = wait_at_gate, .account = busy};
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_account_leaves_a_thread_for_others)};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
