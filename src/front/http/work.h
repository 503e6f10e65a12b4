#pragma once

/* Worker threads for HTTP requests, so that handlers can block on the stores while the I/O thread
 * continues. A job that is due later waits without occupying a thread. */

#include "base/arena.h"

struct http_work;

/* A request embeds its job. A job can be in only one queue at a time. */
struct http_job {
	struct http_job *next;
	uint64_t due_ns; /* monotonic clock */
};

struct http_work *http_work_new(const char *name, unsigned threads,
	void (*run)(void *context, struct http_job *job), void *context);

/* Registers a job before its first http_work_add. Returns false if the pool is stopping. */
MUST_CHECK bool http_work_begin(struct http_work *work);

/* Marks a registered job as finished. */
void http_work_end(struct http_work *work);

/* Thread-safe. `run` may add its own job again. */
void http_work_add(struct http_work *work, struct http_job *job, uint64_t due_ns);

/* Refuses new jobs, makes the delayed ones due now, and waits until all have ended. */
void http_work_finish(struct http_work *work);

/* True once http_work_finish has been called. Long jobs should then stop. */
bool http_work_is_ending(struct http_work *work);

/* Joins the threads; call it after http_work_finish. Accepts NULL. */
void http_work_free(struct http_work *work);
