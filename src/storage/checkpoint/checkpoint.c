/* A checkpoint is a folder with copies of a few small files and the engine's own checkpoint of the
 * rows. Content is not copied. Instead, one lock makes checkpoints and rounds of content removal
 * exclude each other, so the content that the rows name stays in place. The list of checkpoints is
 * only in memory. No timer runs: expired checkpoints are dropped when the list is next used, which
 * includes the start of each round of removal. */

#include "storage/checkpoint/checkpoint.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "storage/checkpoint/last_backup.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/sync.h"

#define CHECKPOINTS_MAX 8
/* A checkpoint's lease. A backup renews it far more often, so it survives a pause. */
#define HELD_NS (600 * NS_PER_S)

/* How long a checkpoint waits for a round of content removal, which a slow store can prolong. */
#define REMOVAL_NS (60 * NS_PER_S)

struct held {
	struct checkpoint point; /* without the strings, which are built per call */
	uint64_t until_ns;
	bool is_ready; /* the snapshot is complete */
};

struct checkpoints {
	struct checkpoints_options options;
	char *data; /* absolute */
	struct mutex lock;
	struct condition changed;
	struct held held[CHECKPOINTS_MAX]; /* only the first `count` are in use */
	size_t count;
	bool is_removing;
};

static const char *folder_of(struct arena *arena, const struct checkpoints *points, struct uuid id)
{
	return arena_printf(
		arena, "%s/" CHECKPOINTS_FOLDER "/%s", points->data, uuid_text(arena, id));
}

struct error *checkpoints_open(
	struct op *op, const struct checkpoints_options *options, struct checkpoints **ret_points)
{
	char data[PATH_MAX];
	if (!realpath(options->data, data))
		return op_fail(
			op, ERR_UNAVAILABLE, "cannot find %s: %s", options->data, strerror(errno));
	TRY(file_remove_tree(op, arena_printf(&op->arena, "%s/" CHECKPOINTS_FOLDER, data)));
	struct checkpoints *points = HEAP_NEW(struct checkpoints);
	points->options = *options;
	points->data = heap_cstr(slice_from_cstr(data));
	mutex_init(&points->lock);
	condition_init(&points->changed);
	*ret_points = points;
	return NULL;
}

void checkpoints_close(struct checkpoints *points)
{
	if (!points)
		return;
	AUTO_OP(op, "checkpoints");
	struct error *err = file_remove_tree(
		&op, arena_printf(&op.arena, "%s/" CHECKPOINTS_FOLDER, points->data));
	if (err)
		log_warn(&op, "checkpoints-left", FIELD_ERROR(&op, err));
	condition_done(&points->changed);
	mutex_done(&points->lock);
	free(points->data);
	free(points);
}

/* The caller of this function and the next two holds points->lock. */
static struct held *find(struct checkpoints *points, struct uuid id)
{
	for (size_t i = 0; i < points->count; i++)
		if (uuid_equal(points->held[i].point.id, id))
			return &points->held[i];
	return NULL;
}

static void forget(struct checkpoints *points, struct uuid id)
{
	struct held *held = find(points, id);
	if (held)
		*held = points->held[--points->count];
}

/* Removes one expired checkpoint from the list. Returns false if there is none. */
static bool take_expired(struct checkpoints *points, struct uuid *ret_id)
{
	for (size_t i = 0; i < points->count; i++) {
		struct held *held = &points->held[i];
		if (!held->is_ready || held->until_ns > clock_boottime_ns())
			continue;
		*ret_id = held->point.id;
		forget(points, *ret_id);
		return true;
	}
	return false;
}

static void drop_expired(struct checkpoints *points)
{
	struct uuid id;
	for (;;) {
		mutex_lock(&points->lock);
		bool found = take_expired(points, &id);
		mutex_unlock(&points->lock);
		if (!found)
			return;
		AUTO_OP(op, "checkpoints");
		struct error *err = file_remove_tree(&op, folder_of(&op.arena, points, id));
		log_warn(&op, "checkpoint-expired", FIELD_ID("checkpoint", &op, id),
			FIELD_TEXT("error", err ? error_chain(&op.arena, err) : ""));
	}
}

static struct error *fail_no_checkpoint(struct op *op)
{
	return op_fail(op, ERR_NOT_FOUND, "the checkpoint does not exist or has expired");
}

static void renew(struct held *held)
{
	held->until_ns = clock_boottime_ns() + HELD_NS;
	held->point.held_until_us = clock_realtime_us() + HELD_NS / 1000;
}

static struct checkpoint describe(
	struct op *op, const struct checkpoints *points, const struct held *held)
{
	struct checkpoint point = held->point;
	point.folder = folder_of(&op->arena, points, point.id);
	if (points->options.content)
		point.content =
			arena_printf(&op->arena, "%s/%s", points->data, points->options.content);
	point.content_store = points->options.content_store;
	return point;
}

/* Adds an entry, which blocks new rounds of content removal. A running round sees it and stops
 * early, and this waits for that. */
static struct error *reserve(struct op *op, struct checkpoints *points, struct uuid *ret_id)
{
	AUTO_LOCK(&points->lock);
	if (points->count == CHECKPOINTS_MAX)
		return op_fail(op, ERR_EXISTS,
			"the limit of %d checkpoints is reached; drop one first", CHECKPOINTS_MAX);
	*ret_id = uuid_v7();
	points->held[points->count++] = (struct held){.point = {.id = *ret_id}};
	uint64_t until_ns = clock_monotonic_ns() + REMOVAL_NS;
	while (points->is_removing && clock_monotonic_ns() < until_ns)
		condition_wait_until(&points->changed, &points->lock, until_ns);
	if (!points->is_removing)
		return NULL;
	forget(points, *ret_id);
	return op_fail(op, ERR_UNAVAILABLE,
		"content is being removed and its store does not respond; try again later");
}

/* Copies the files first, because the ledger must not be newer than the rows. */
static struct error *make(struct op *op, struct checkpoints *points, const char *folder)
{
	const char *parent = arena_printf(&op->arena, "%s/" CHECKPOINTS_FOLDER, points->data);
	TRY(file_make_folder(op, parent));
	TRY(file_make_folder(op, folder));
	for (const char *const *name = points->options.files; *name; name++) {
		struct error *err =
			file_copy(op, arena_printf(&op->arena, "%s/%s", points->data, *name),
				arena_printf(&op->arena, "%s/%s", folder, *name));
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return engine_checkpoint(points->options.engine, op,
		arena_printf(&op->arena, "%s/%s", folder, points->options.rows));
}

struct error *checkpoints_take(
	struct op *op, struct checkpoints *points, struct checkpoint *ret_point)
{
	struct uuid id;
	drop_expired(points);
	TRY(reserve(op, points, &id));
	const char *folder = folder_of(&op->arena, points, id);
	struct error *err = make(op, points, folder);
	if (err) {
		struct error *left = file_remove_tree(op, folder);
		if (left)
			log_warn(op, "checkpoints-left", FIELD_ERROR(op, left));
	}
	AUTO_LOCK(&points->lock);
	if (err) {
		forget(points, id);
		return err;
	}
	struct held *held = find(points, id);
	held->is_ready = true;
	held->point.taken_us = clock_realtime_us();
	renew(held);
	*ret_point = describe(op, points, held);
	return NULL;
}

struct error *checkpoints_renew(
	struct op *op, struct checkpoints *points, struct uuid id, struct checkpoint *ret_point)
{
	drop_expired(points);
	AUTO_LOCK(&points->lock);
	struct held *held = find(points, id);
	if (!held || !held->is_ready)
		return fail_no_checkpoint(op);
	renew(held);
	*ret_point = describe(op, points, held);
	return NULL;
}

struct error *checkpoints_mark_saved(struct op *op, struct checkpoints *points, struct uuid id)
{
	struct checkpoint point = {0};
	TRY(checkpoints_renew(op, points, id, &point));
	return last_backup_record(op, points->data, point.taken_us);
}

struct error *checkpoints_drop(struct op *op, struct checkpoints *points, struct uuid id)
{
	mutex_lock(&points->lock);
	struct held *held = find(points, id);
	bool found = held && held->is_ready;
	if (found)
		forget(points, id);
	mutex_unlock(&points->lock);
	if (!found)
		return fail_no_checkpoint(op);
	return file_remove_tree(op, folder_of(&op->arena, points, id));
}

static int compare_points(const void *left, const void *right)
{
	return uuid_compare(
		((const struct checkpoint *)left)->id, ((const struct checkpoint *)right)->id);
}

void checkpoints_list(
	struct op *op, struct checkpoints *points, struct checkpoint **ret_list, size_t *ret_count)
{
	drop_expired(points);
	AUTO_LOCK(&points->lock);
	*ret_list = ARENA_ARRAY(&op->arena, struct checkpoint, points->count);
	*ret_count = 0;
	for (size_t i = 0; i < points->count; i++)
		if (points->held[i].is_ready)
			(*ret_list)[(*ret_count)++] = describe(op, points, &points->held[i]);
	if (*ret_count)
		qsort(*ret_list, *ret_count, sizeof(**ret_list), compare_points);
}

bool checkpoints_begin_removal(struct checkpoints *points)
{
	if (!points)
		return true;
	drop_expired(points);
	AUTO_LOCK(&points->lock);
	if (points->count || points->is_removing)
		return false;
	points->is_removing = true;
	return true;
}

bool checkpoints_are_wanted(struct checkpoints *points)
{
	if (!points)
		return false;
	AUTO_LOCK(&points->lock);
	return points->count != 0;
}

void checkpoints_end_removal(struct checkpoints *points)
{
	if (!points)
		return;
	AUTO_LOCK(&points->lock);
	points->is_removing = false;
	condition_broadcast(&points->changed);
}
