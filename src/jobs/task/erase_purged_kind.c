/* Erases purged mail from the mail log. A step reads the whole log for one batch of pending purges,
 * and then deletes the batch's rows, so the task needs no cursor. */

#include "jobs/task/erase_purged_kind.h"

#include "base/hash_map.h"
#include "format/summary.h"
#include "mail/store/follow.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/schema/purged.h"
#include "users/activity/mail_log.h"

#define PURGES_PER_STEP 20000
#define DELETED_TOGETHER 500

enum { MESSAGES, SUBJECTS };
const char *const task_erase_purged_counts[] = {"messages", "subjects", NULL};

struct erasing {
	struct arena *arena;
	struct hash_map purged;    /* a set of keys from key_of() */
	struct hash_map addresses; /* account id -> struct account_status */
	uint64_t subjects;
};

/* `owner` is an account's id or address, and `message` is a message's id or its name hash. */
static struct slice key_of(struct arena *arena, struct slice owner, struct slice message)
{
	struct buf key = buf_in(arena);
	buf_slice(&key, owner);
	buf_append(&key, message);
	return buf_as_slice(&key);
}

static bool has(const struct erasing *erasing, struct slice owner, struct slice message)
{
	return hash_map_find(&erasing->purged, key_of(erasing->arena, owner, message));
}

/* Only the event of a delivery names the stored message. Other events, such as those of sent mail,
 * are matched by Message-ID. */
static bool is_purged(void *context, const struct mail_event *event)
{
	struct erasing *erasing = context;
	const uint64_t hash = message_id_hash(event->message_id);
	const struct slice account = uuid_as_slice(&event->account),
			   name = slice_of(&hash, sizeof(hash));
	const bool is = has(erasing, account, uuid_as_slice(&event->message)) ||
			has(erasing, account, name) || has(erasing, event->target, name) ||
			has(erasing, event->user, name);
	erasing->subjects += is;
	return is;
}

static void add_key(struct erasing *erasing, struct slice owner, struct slice message)
{
	hash_map_put(&erasing->purged, key_of(erasing->arena, owner, message), erasing);
}

static struct error *add_purge(
	struct op *op, struct task_run *run, struct erasing *erasing, const struct engine_row *row)
{
	struct purged_pending pending;
	struct error *err = row_decode(op, &purged_pending_row, row->value, &pending);
	if (err)
		return engine_skip_damaged(op, &purged_table, err) ? NULL : err;

	const struct slice account = uuid_as_slice(&pending.account),
			   name = slice_of(&pending.name_hash, sizeof(pending.name_hash));
	add_key(erasing, account, uuid_as_slice(&pending.origin));
	if (!pending.name_hash)
		return NULL;
	add_key(erasing, account, name);

	struct account_status *status = hash_map_find(&erasing->addresses, account);
	if (!status) {
		status = ARENA_NEW(&op->arena, struct account_status);
		err = account_status_get(
			op, run->store, (struct account_id){pending.account}, status);
		/* An account that is gone or damaged must not hold up the others. */
		if (err && error_is_outage(err))
			return err;
		hash_map_put(&erasing->addresses, account, status);
	}
	if (status->address.len)
		add_key(erasing, status->address, name);
	return NULL;
}

static struct error *read_pending(
	struct op *op, struct engine *engine, size_t limit, struct engine_rows *ret_rows)
{
	return engine_scan(engine, op, &purged_table, key_purged_pending(&op->arena), SLICE_NONE,
		SLICE_NONE, limit, false, READ_NORMAL, ret_rows);
}

bool task_erase_purged_has_work(struct op *op, struct engine *engine, const struct search *search)
{
	struct engine_rows pending;
	return read_pending(op, engine, 1, &pending) || pending.count;
}

static struct error *walk_log(
	struct op *op, struct task_run *run, struct erasing *erasing, bool is_everywhere)
{
	struct mail_search search = {
		.erases = is_purged, .context = erasing, .is_everywhere = is_everywhere};
	do {
		TRY(mail_log_search(op, mail_store_engine(run->store), &search));
		if (run->pace && !run->pace(run->pace_context, 1))
			return op_fail(op, ERR_CANCELLED, "the task is stopping");
	} while (!uuid_is_nil(search.position));
	return NULL;
}

/* Another data centre may have log entries that have not arrived here. During a cut, this data
 * centre erases the entries that it has, and the returned error keeps the purges pending. */
static struct error *erase_events(
	struct op *op, struct task_run *run, struct erasing *erasing, struct engine_rows pending)
{
	const bool has_others = mail_store_engine(run->store)->has_remote_datacenters;
	for (size_t i = 0; i < pending.count; i++)
		TRY(add_purge(op, run, erasing, &pending.rows[i]));
	struct error *err = walk_log(op, run, erasing, has_others);
	if (has_others && error_is_temporary(err))
		TRY(walk_log(op, run, erasing, false));
	return err;
}

struct error *task_erase_purged_step(struct op *op, struct task_run *run, bool *ret_more)
{
	/* The task may use the disk reserve. Otherwise it would wait for room on a full disk, and
	 * occupy a worker that the purges need. */
	USE_DISK_RESERVE(op);
	struct engine *engine = mail_store_engine(run->store);
	struct erasing erasing = {.arena = &op->arena};
	struct engine_rows pending;
	TRY(read_pending(op, engine, PURGES_PER_STEP, &pending));
	*ret_more = pending.count == PURGES_PER_STEP;
	struct error *err = pending.count ? erase_events(op, run, &erasing, pending) : NULL;
	hash_map_done(&erasing.purged);
	hash_map_done(&erasing.addresses);
	TRY(err);

	for (size_t at = 0; at < pending.count; at += DELETED_TOGETHER)
		TRY(rows_delete(engine, op, &purged_table, key_purged_pending(&op->arena),
			pending.rows + at, MIN_OF(pending.count - at, (size_t)DELETED_TOGETHER)));
	run->counts[MESSAGES] += pending.count;
	run->counts[SUBJECTS] += erasing.subjects;
	return NULL;
}
