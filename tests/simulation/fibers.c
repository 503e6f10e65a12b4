/* This file uses longjmp() to switch stacks, which fortified code would report as an error. */
#undef _FORTIFY_SOURCE

#include "simulation/fibers.h"

#include <assert.h>
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <ucontext.h>
#include <xxhash.h>

#include "base/random.h"
#include "base/world.h"
#include "mail/store/snapshot_cache.h"
#include "mail/store/store.h"
#include "storage/commit/cache.h"

#if defined(__SANITIZE_ADDRESS__)
#define HAS_ASAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define HAS_ASAN 1
#endif
#endif
#ifndef HAS_ASAN
#define HAS_ASAN 0
#endif
#if HAS_ASAN
#include <sanitizer/common_interface_defs.h>
#endif

#define STACK_SIZE (256 * 1024)
#define FIBERS_MAX 32
#define NODES_MAX 4

/* swapcontext() makes a system call for the signal mask, which would take over half of a run's
 * time. So contexts only start a fiber, and longjmp() does the switching, except under
 * AddressSanitizer, which cannot follow it. */
struct context {
	ucontext_t first;
	jmp_buf left_at;
	bool was_left;
};

struct fiber {
	struct context context;
	char *stack;
	void (*run)(void *argument);
	void *argument;
	int node;
	bool is_done;
	uint64_t wake_ns; /* 0: can run */
};

static struct fiber fibers[FIBERS_MAX];
static int fiber_count;
static int current = -1;
static struct context scheduler;
static const void *scheduler_stack UNUSED;
static size_t scheduler_stack_size UNUSED;
static uint64_t random_state;
static uint64_t now_ns;
static int64_t skew_us[NODES_MAX];
static struct world_hooks hooks;

uint64_t sim_random(void)
{
	return random_seeded(&random_state);
}

unsigned sim_below(unsigned bound)
{
	return (unsigned)(sim_random() % bound);
}

static uint64_t virtual_monotonic(void)
{
	return now_ns;
}

static uint64_t virtual_realtime(void)
{
	return (uint64_t)((int64_t)(UINT64_C(1700000000000000) + now_ns / 1000) +
			  skew_us[fiber_node()]);
}

static void virtual_random(void *bytes, size_t len)
{
	char *at = bytes;
	for (size_t i = 0; i < len; i++)
		at[i] = (char)sim_random();
}

static void switch_context(struct context *from, struct context *to)
{
	if (HAS_ASAN) {
		swapcontext(&from->first, &to->first);
		return;
	}
	from->was_left = true;
	if (_setjmp(from->left_at) != 0)
		return;
	if (to->was_left)
		_longjmp(to->left_at, 1);
	setcontext(&to->first);
}

static void switch_to_scheduler(bool is_last UNUSED)
{
	struct fiber *fiber = &fibers[current];
#if HAS_ASAN
	void *fake = NULL;
	__sanitizer_start_switch_fiber(
		is_last ? NULL : &fake, scheduler_stack, scheduler_stack_size);
#endif
	switch_context(&fiber->context, &scheduler);
#if HAS_ASAN
	__sanitizer_finish_switch_fiber(fake, &scheduler_stack, &scheduler_stack_size);
#endif
}

void fiber_yield(void)
{
	if (current >= 0)
		switch_to_scheduler(false);
}

static void virtual_sleep_until(uint64_t until)
{
	if (current < 0) {
		now_ns = until > now_ns ? until : now_ns;
		return;
	}
	fibers[current].wake_ns = until;
	switch_to_scheduler(false);
}

static void enter(void)
{
#if HAS_ASAN
	__sanitizer_finish_switch_fiber(NULL, &scheduler_stack, &scheduler_stack_size);
#endif
	struct fiber *fiber = &fibers[current];
	fiber->run(fiber->argument);
	fiber->is_done = true;
	switch_to_scheduler(true);
}

static uint64_t limits_seed;

/* A quarter of the limits keep their usual value, so that large batches meet small ones. */
static size_t tiny_limit(const char *file, size_t usual)
{
	const char *name = strrchr(file, '/');
	const uint64_t hash = XXH64(name, strlen(name), limits_seed * 1000003 + usual);
	return hash % 4 ? MIN_OF(usual, 1 + hash / 4 % 4) : usual;
}

static void shrink_limits(uint64_t seed)
{
	limits_seed = seed;
	hooks.limit = tiny_limit;
	commit_cache_bytes = BATCH_LIMIT(commit_cache_bytes);
	snapshot_cache_bytes = BATCH_LIMIT(snapshot_cache_bytes);
	mail_settings.summary_cache_bytes = BATCH_LIMIT(mail_settings.summary_cache_bytes);
}

void fibers_init(uint64_t seed, int planted_bug)
{
	random_state = seed;
	now_ns = UINT64_C(1000000000);
	hooks = (struct world_hooks){.monotonic_ns = virtual_monotonic,
		.realtime_us = virtual_realtime,
		.random_bytes = virtual_random,
		.yield = fiber_yield,
		.sleep_until = virtual_sleep_until,
		.planted = (enum planted_bug)planted_bug};
	world_hooks = &hooks;
	/* The other planted bugs have known seeds, which must stay valid. */
	if (seed % 2 && (planted_bug == BUG_NONE || planted_bug == BUG_SPLIT_LOCATIONS))
		shrink_limits(seed);
}

void fibers_done(void)
{
	for (int i = 0; i < fiber_count; i++)
		free(fibers[i].stack);
	fiber_count = 0;
}

int fiber_node(void)
{
	return current >= 0 ? fibers[current].node : 0;
}

void fibers_set_skew(int node, int64_t skew)
{
	skew_us[node] = skew;
}

void fiber_start(int node, void (*run)(void *argument), void *argument)
{
	assert(fiber_count < FIBERS_MAX);
	struct fiber *fiber = &fibers[fiber_count++];
	memset(fiber, 0, sizeof(*fiber));
	fiber->stack = malloc(STACK_SIZE);
	assert(fiber->stack);
	fiber->run = run;
	fiber->argument = argument;
	fiber->node = node;
	ucontext_t *first = &fiber->context.first;
	getcontext(first);
	first->uc_stack.ss_sp = fiber->stack;
	first->uc_stack.ss_size = STACK_SIZE;
	makecontext(first, enter, 0);

	/* ASan would unpoison this whole stack at every switch, which is slow and removes the
	 * redzones of the frames on it. */
	first->uc_stack = (stack_t){0};
}

static void resume(int index)
{
	current = index;
#if HAS_ASAN
	void *fake = NULL;
	__sanitizer_start_switch_fiber(&fake, fibers[index].stack, STACK_SIZE);
#endif
	switch_context(&scheduler, &fibers[index].context);
#if HAS_ASAN
	__sanitizer_finish_switch_fiber(fake, NULL, NULL);
#endif
	current = -1;
}

/* Lists the runnable fibers. If all are asleep, first advances the clock to the earliest
 * wake-up. */
static int runnable(int *ret_indices)
{
	uint64_t first_wake = UINT64_MAX;
	int count = 0;
	for (int i = 0; i < fiber_count; i++) {
		struct fiber *fiber = &fibers[i];
		if (fiber->is_done)
			continue;
		if (fiber->wake_ns > now_ns) {
			first_wake = fiber->wake_ns < first_wake ? fiber->wake_ns : first_wake;
			continue;
		}
		ret_indices[count++] = i;
	}
	if (count || first_wake == UINT64_MAX)
		return count;
	now_ns = first_wake;
	return runnable(ret_indices);
}

void fibers_run(void)
{
	int indices[FIBERS_MAX];
	int count;
	while ((count = runnable(indices)) > 0) {
		now_ns += 1000 + sim_random() % 200000;
		resume(indices[sim_below((unsigned)count)]);
	}
}
