/* Schedules the work for push subscriptions on a few threads. A user has at most one job, so a slow
 * push service holds up one thread for each user who chose it. */

#include "front/jmap/push/pusher.h"

#include <stdlib.h>

#include "base/background.h"
#include "base/clock.h"
#include "base/due_queue.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "format/text/base64url.h"
#include "front/jmap/http/settings.h"
#include "front/jmap/push/audience.h"
#include "front/jmap/push/notify.h"
#include "front/jmap/push/webpush.h"

#define THREADS 8
#define ATTEMPTS_MAX 6
#define RETRY_S UINT64_C(2)
#define PAUSE_MAX_S UINT64_C(3600)
#define ROUND_NS (240 * NS_PER_S)
#define CREATIONS_PER_HOUR 40
#define NEVER UINT64_MAX

enum job_kind { JOB_AUDIENCE, JOB_NOTIFY, JOB_KINDS };

struct job {
	struct due_entry due; /* must be first; in the queue unless the job is running */
	enum job_kind kind;
	struct account_id account;
	bool is_running;
	uint64_t wanted_ns; /* the time of the job's next run */
	uint64_t paused_ns; /* the job does not run before this time */
	unsigned attempts;
	struct buf unverified; /* as in struct notify_round */
};

struct jmap_pusher {
	struct notifier notifier;
	struct audiences audiences;
	bool follows_changes;
	pthread_t threads[THREADS];
	size_t thread_count;
	struct mutex lock;
	struct condition changed;
	/* The lock guards the following members. */
	struct hash_map jobs[JOB_KINDS]; /* by account */
	struct due_queue queue;
	/* By user: the number of subscriptions created since creations_ns, as a uint64_t. */
	struct hash_map creations;
	uint64_t creations_ns;
};

/* The caller holds pusher->lock. */
static void enqueue(struct jmap_pusher *pusher, struct job *job)
{
	due_queue_set(&pusher->queue, &job->due, MAX_OF(job->wanted_ns, job->paused_ns));
	if (pusher->queue.heap[1] == &job->due)
		condition_signal(&pusher->changed);
}

/* The caller holds pusher->lock. */
static struct job *want(struct jmap_pusher *pusher, enum job_kind kind, struct account_id account,
	uint64_t delay_ms)
{
	struct job *job = hash_map_find(&pusher->jobs[kind], ID_SLICE(account));
	if (!job) {
		job = HEAP_NEW(struct job);
		*job = (struct job){.kind = kind, .account = account, .wanted_ns = NEVER};
		hash_map_put(&pusher->jobs[kind], ID_SLICE(account), job);
	}
	uint64_t due_ns = clock_monotonic_ns() + delay_ms * NS_PER_MS;
	if (due_ns >= job->wanted_ns)
		return job;
	job->wanted_ns = due_ns;
	if (!job->is_running)
		enqueue(pusher, job);
	return job;
}

static void free_job(void *value)
{
	struct job *job = value;
	buf_done(&job->unverified);
	free(job);
}

/* Returns NULL if the pusher is stopping. */
static struct job *begin_job(struct jmap_pusher *pusher, struct notify_round *ret_round)
{
	AUTO_LOCK(&pusher->lock);
	while (!pusher->notifier.is_stopping) {
		struct job *job = pusher->queue.count ? (struct job *)pusher->queue.heap[1] : NULL;
		if (!job) {
			background_rest(&pusher->changed, &pusher->lock, UINT64_MAX);
		} else if (job->due.at > clock_monotonic_ns()) {
			background_rest(&pusher->changed, &pusher->lock, job->due.at);
		} else {
			due_queue_remove(&pusher->queue, &job->due);
			if (pusher->queue.count)
				condition_signal(&pusher->changed);
			*ret_round = (struct notify_round){job->account, job->unverified};
			job->unverified = buf_heap();
			job->is_running = true;
			job->wanted_ns = NEVER;
			return job;
		}
	}
	return NULL;
}

static void end_job(struct jmap_pusher *pusher, struct job *job, const struct notify_round *round)
{
	AUTO_LOCK(&pusher->lock);
	uint64_t now_ns = clock_monotonic_ns();
	job->is_running = false;
	job->paused_ns = now_ns + MIN_OF(round->pause_s, PAUSE_MAX_S) * NS_PER_S;
	job->attempts = round->must_retry ? (job->attempts + 1) % ATTEMPTS_MAX : 0;
	if (job->attempts) {
		uint64_t retry_ns = now_ns + (RETRY_S << (job->attempts - 1)) * NS_PER_S;
		job->wanted_ns = MIN_OF(job->wanted_ns, retry_ns);
		buf_append(&job->unverified, buf_as_slice(&round->unverified));
	}
	if (job->wanted_ns != NEVER)
		enqueue(pusher, job);
	else
		free_job(hash_map_remove(&pusher->jobs[job->kind], ID_SLICE(job->account)));
}

static struct error *wake_audience(
	struct op *op, struct jmap_pusher *pusher, struct account_id owner)
{
	struct buf users = buf_in(&op->arena);
	TRY(audiences_find(op, &pusher->audiences, pusher->notifier.service, owner, &users));
	const struct account_id *all = (const void *)users.ptr;
	AUTO_LOCK(&pusher->lock);
	for (size_t i = 0; i < users.len / sizeof(*all); i++)
		want(pusher, JOB_NOTIFY, all[i], 0);
	return NULL;
}

static void *work(void *argument)
{
	struct jmap_pusher *pusher = argument;
	struct notify_round round;
	struct job *job;
	while ((job = begin_job(pusher, &round))) {
		AUTO_OP(op, "jmap push");
		op.deadline_ns = clock_monotonic_ns() + ROUND_NS;
		op.defers_takeover = true;
		struct error *err = job->kind == JOB_AUDIENCE
					    ? wake_audience(&op, pusher, job->account)
					    : notifier_run(&op, &pusher->notifier, &round);
		if (err && !job->attempts)
			log_info(&op, "jmap-push-delayed", FIELD_ERROR(&op, err));
		round.must_retry |= err != NULL;
		end_job(pusher, job, &round);
		buf_done(&round.unverified);
	}
	return NULL;
}

struct jmap_pusher *jmap_pusher_new(
	const struct jmap_service *service, const struct auth_backend *auth)
{
	struct jmap_pusher *pusher = HEAP_NEW(struct jmap_pusher);
	*pusher = (struct jmap_pusher){
		.follows_changes = jmap_config.push == PUSH_YES ||
				   (jmap_config.push == PUSH_AUTO && jmap_is_served())};
	notifier_init(&pusher->notifier, service, auth);
	audiences_init(&pusher->audiences);
	mutex_init(&pusher->lock);
	condition_init(&pusher->changed);
	pusher->thread_count = pusher->follows_changes || jmap_is_served() ? THREADS : 0;
	for (size_t i = 0; i < pusher->thread_count; i++)
		background_start(&pusher->threads[i], "jmap push", work, pusher);
	return pusher;
}

void jmap_pusher_stop(struct jmap_pusher *pusher)
{
	if (!pusher)
		return;
	mutex_lock(&pusher->lock);
	pusher->notifier.is_stopping = true;
	condition_broadcast(&pusher->changed);
	mutex_unlock(&pusher->lock);
	while (pusher->thread_count)
		thread_join(pusher->threads[--pusher->thread_count]);
}

void jmap_pusher_free(struct jmap_pusher *pusher)
{
	if (!pusher)
		return;
	for (size_t kind = 0; kind < JOB_KINDS; kind++)
		hash_map_free_values(&pusher->jobs[kind], free_job);
	due_queue_done(&pusher->queue);
	hash_map_free_values(&pusher->creations, free);
	audiences_done(&pusher->audiences);
	notifier_done(&pusher->notifier);
	condition_done(&pusher->changed);
	mutex_done(&pusher->lock);
	free(pusher);
}

void jmap_pusher_account_changed(struct jmap_pusher *pusher, struct account_id account)
{
	if (!pusher->follows_changes)
		return;
	AUTO_LOCK(&pusher->lock);
	want(pusher, JOB_AUDIENCE, account, jmap_config.push_delay_ms);
}

struct error *jmap_pusher_key(struct op *op, struct jmap_pusher *pusher, const char **ret_key)
{
	EVP_PKEY *key;
	struct slice point;
	TRY(vapid_key(op, &pusher->notifier.vapid, &key));
	TRY(webpush_point(op, key, &point));
	*ret_key = base64url_encode(&op->arena, point);
	return NULL;
}

struct error *jmap_pusher_sign_ticket(
	struct op *op, struct jmap_pusher *pusher, struct slice ticket, struct slice *ret_mac)
{
	return vapid_mac(op, &pusher->notifier.vapid, SLICE("websocket ticket"), ticket, ret_mac);
}

bool jmap_pusher_admits(struct jmap_pusher *pusher, struct account_id user)
{
	AUTO_LOCK(&pusher->lock);
	if (clock_monotonic_ns() - pusher->creations_ns > 3600 * NS_PER_S) {
		hash_map_free_values(&pusher->creations, free);
		pusher->creations_ns = clock_monotonic_ns();
	}
	uint64_t *count = hash_map_find(&pusher->creations, ID_SLICE(user));
	if (!count) {
		count = HEAP_NEW(uint64_t);
		*count = 0;
		hash_map_put(&pusher->creations, ID_SLICE(user), count);
	}
	return ++*count <= CREATIONS_PER_HOUR;
}

void jmap_pusher_verify(
	struct jmap_pusher *pusher, struct account_id user, struct uuid subscription)
{
	AUTO_LOCK(&pusher->lock);
	buf_append(&want(pusher, JOB_NOTIFY, user, 0)->unverified, uuid_as_slice(&subscription));
}

struct error *jmap_pusher_subscriptions(struct op *op, struct jmap_pusher *pusher,
	struct account_id user, struct subscription **ret_all, size_t *ret_count)
{
	return notifier_subscriptions(op, &pusher->notifier, user, ret_all, ret_count);
}
