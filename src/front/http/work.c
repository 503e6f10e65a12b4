#include "front/http/work.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/sync.h"

struct http_work {
	void (*run)(void *context, struct http_job *job);
	void *context;
	pthread_t *threads;
	unsigned thread_count;
	struct mutex lock;
	struct condition changed;
	/* The lock guards the following members. */
	struct http_job *jobs; /* sorted by due_ns */
	unsigned begun;        /* jobs begun and not ended */
	bool is_hurried;
	bool is_ending;
};

/* Waits for a due job and dequeues it. Returns NULL if the thread must exit. The caller holds
 * work->lock. */
static struct http_job *next_job(struct http_work *work)
{
	for (;;) {
		struct http_job *job = work->jobs;
		if (job && (work->is_hurried || job->due_ns <= clock_monotonic_ns())) {
			work->jobs = job->next;
			return job;
		}
		if (work->is_ending)
			return NULL;
		if (job)
			condition_wait_until(&work->changed, &work->lock, job->due_ns);
		else
			condition_wait(&work->changed, &work->lock);
	}
}

static void *work_on(void *argument)
{
	struct http_work *work = argument;
	struct http_job *job;
	mutex_lock(&work->lock);
	while ((job = next_job(work))) {
		mutex_unlock(&work->lock);
		work->run(work->context, job);
		mutex_lock(&work->lock);
	}
	mutex_unlock(&work->lock);
	return NULL;
}

struct http_work *http_work_new(const char *name, unsigned threads,
	void (*run)(void *context, struct http_job *job), void *context)
{
	struct http_work *work = HEAP_NEW(struct http_work);
	*work = (struct http_work){.run = run, .context = context, .thread_count = threads};
	mutex_init(&work->lock);
	condition_init(&work->changed);
	work->threads = heap_realloc(NULL, threads * sizeof(*work->threads));
	for (unsigned i = 0; i < threads; i++)
		thread_start(&work->threads[i], name, work_on, work);
	return work;
}

bool http_work_begin(struct http_work *work)
{
	AUTO_LOCK(&work->lock);
	work->begun += !work->is_hurried;
	return !work->is_hurried;
}

void http_work_end(struct http_work *work)
{
	AUTO_LOCK(&work->lock);
	work->begun--;
	condition_broadcast(&work->changed);
}

void http_work_add(struct http_work *work, struct http_job *job, uint64_t due_ns)
{
	AUTO_LOCK(&work->lock);
	struct http_job **link = &work->jobs;
	job->due_ns = due_ns;
	while (*link && (*link)->due_ns <= due_ns)
		link = &(*link)->next;
	job->next = *link;
	*link = job;
	condition_broadcast(&work->changed);
}

void http_work_finish(struct http_work *work)
{
	AUTO_LOCK(&work->lock);
	work->is_hurried = true;
	condition_broadcast(&work->changed);
	while (work->begun)
		condition_wait(&work->changed, &work->lock);
}

bool http_work_is_ending(struct http_work *work)
{
	AUTO_LOCK(&work->lock);
	return work->is_hurried;
}

void http_work_free(struct http_work *work)
{
	if (!work)
		return;
	mutex_lock(&work->lock);
	work->is_ending = true;
	condition_broadcast(&work->changed);
	mutex_unlock(&work->lock);
	for (unsigned i = 0; i < work->thread_count; i++)
		thread_join(work->threads[i]);
	condition_done(&work->changed);
	mutex_done(&work->lock);
	free(work->threads);
	free(work);
}
