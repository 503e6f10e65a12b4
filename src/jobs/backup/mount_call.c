#include "jobs/backup/mount_call.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/clock.h"
#include "base/sync.h"

#define HURRIED_NS (2 * NS_PER_S)
#define RECHECK_NS (100 * NS_PER_MS)
/* After a call has hung, further calls fail at once for this long. Then one is tried again, because
 * the hung call does not return even if the file system is mounted again. */
#define REFUSAL_NS (300 * NS_PER_S)
#define HUNG_MAX 300

static struct mutex lock = MUTEX_INIT;
static struct condition finished;
static unsigned hung_count;
static uint64_t hung_ns;
static bool is_hurried;

__attribute__((constructor)) static void init_condition(void)
{
	condition_init(&finished);
}

struct mount_call *mount_call_new(const char *root, const char *name)
{
	struct mount_call *call = HEAP_NEW(struct mount_call);
	op_init(&call->op, "backup directory");
	call->root = arena_printf(&call->op.arena, "%s", root);
	call->name = arena_printf(&call->op.arena, "%s", name);
	call->is_done = true;
	return call;
}

static void destroy(struct mount_call *call)
{
	op_done(&call->op);
	free(call);
}

static void *run_thread(void *argument)
{
	struct mount_call *call = argument;
	struct error *err = call->run(call);
	AUTO_LOCK(&lock);
	call->err = err;
	call->is_done = true;
	condition_broadcast(&finished);
	if (call->is_abandoned) {
		hung_count--;
		destroy(call);
	}
	return NULL;
}

static struct error *fail_as_hung(struct op *op, const struct mount_call *call)
{
	return op_fail(op, ERR_UNAVAILABLE, "%s does not respond; check its mount", call->root);
}

struct error *mount_call_run(struct op *op, struct mount_call *call,
	struct error *(*run)(struct mount_call *call), uint64_t patience_ns)
{
	pthread_t thread;
	AUTO_LOCK(&lock);
	call->progress_ns = clock_monotonic_ns();
	if (hung_count >= HUNG_MAX || (hung_count && call->progress_ns < hung_ns + REFUSAL_NS))
		return fail_as_hung(op, call);
	call->run = run;
	if (!thread_try_start(&thread, "backup-file", run_thread, call))
		return op_fail(op, ERR_UNAVAILABLE, "no thread is left for %s", call->root);
	pthread_detach(thread);
	call->is_done = false;
	while (!call->is_done) {
		const uint64_t now_ns = clock_monotonic_ns();
		if (now_ns > call->progress_ns + (is_hurried ? HURRIED_NS : patience_ns))
			return fail_as_hung(op, call);
		condition_wait_until(&finished, &lock, now_ns + RECHECK_NS);
	}
	return op_error_copy(op, call->err);
}

void mount_call_free(struct mount_call *call)
{
	mutex_lock(&lock);
	const bool is_done = call->is_done;
	if (!is_done) {
		call->is_abandoned = true;
		hung_count++;
		hung_ns = clock_monotonic_ns();
	}
	mutex_unlock(&lock);
	if (is_done)
		destroy(call);
}

void mount_calls_shorten_timeout(void)
{
	AUTO_LOCK(&lock);
	is_hurried = true;
}
