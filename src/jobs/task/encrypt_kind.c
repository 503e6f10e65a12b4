/* The task makes rounds over the rows and the content, one page in each step, until a round finds
 * nothing to encrypt. That round proves that the work is complete, because it checks the key of
 * each row and blob. The first round takes the content from the store's listing, which includes
 * orphans and uploads, and later ones from the rows. The task then makes a full backup, because
 * incremental runs reuse stored bytes. Only after that does it record that the store no longer
 * needs the other keys. */

#include "jobs/task/encrypt_kind.h"

#include "base/clock.h"
#include "base/parallel.h"
#include "jobs/backup/settings.h"
#include "jobs/task/backup_kind.h"
#include "jobs/task/encrypt_rows.h"
#include "jobs/task/import_domain_kind.h"
#include "jobs/task/task_private.h"
#include "storage/blob/blob_sealed.h"
#include "storage/bucket/blob_owner.h"
#include "storage/bucket/blob_s3.h"
#include "storage/cluster/running.h"
#include "storage/copies/content_proof.h"
#include "storage/copies/store_record.h"
#include "storage/engine/change_log.h"
#include "storage/engine/row_cipher.h"
#include "storage/schema/table_policy.h"

#define PAGE 256
/* This number is small, because each blob is in memory up to four times. */
#define BLOBS_AT_ONCE 4
#define WAIT_NS (200 * NS_PER_MS)

enum {
	ROUNDS,
	ROWS,
	ENCRYPTED_ROWS,
	OBJECTS,
	ENCRYPTED_OBJECTS,
	ENCRYPTED_BYTES,
	DISCARDED_ROWS,
	FAILED
};
const char *const task_encrypt_counts[] = {"rounds", "rows", "encrypted_rows", "objects",
	"encrypted_objects", "encrypted_bytes", "discarded_rows", "failed", NULL};

enum stage { STAGE_ROWS, STAGE_CONTENT, STAGE_COMPACT, STAGE_BACKUP, STAGE_END };

struct position {
	struct slice key; /* the description of the key that the task encrypts with */
	uint8_t stage;
	uint8_t has_changed; /* true if this round has encrypted something */
	uint32_t damaged;    /* how many items this round could not encrypt */
	uint32_t table_id;
	struct slice after; /* the last finished partition, or the position among the blobs */
	struct slice partition, from; /* the next page of an unfinished partition */
	struct uuid backup;
	struct slice readable; /* describes each key in content.key_file, one on each line */
};

static const struct column position_columns[] = {COLUMN(position, key, COLUMN_TEXT),
	COLUMN(position, stage, COLUMN_U8), COLUMN(position, has_changed, COLUMN_U8),
	COLUMN(position, damaged, COLUMN_U32), COLUMN(position, table_id, COLUMN_U32),
	COLUMN(position, after, COLUMN_BYTES), COLUMN(position, partition, COLUMN_BYTES),
	COLUMN(position, from, COLUMN_BYTES), COLUMN(position, backup, COLUMN_UUID),
	COLUMN(position, readable, COLUMN_TEXT)};
static const struct row_type position_row = ROW_TYPE(position, position_columns);

struct step {
	struct task_run *run;
	struct engine *engine;
	struct position at;
	/* A copy that replaces the run's counts if the step succeeds. */
	uint64_t counts[TASK_COUNTS_MAX];
};

static struct {
	struct blob_store *stored, *primary;
	bool has_fallback;
} stores;

void task_encrypt_set_stores(
	struct blob_store *stored, struct blob_store *primary, bool has_fallback)
{
	stores.stored = stored;
	stores.primary = primary;
	stores.has_fallback = has_fallback;
}

static struct error *keep_pace(struct op *op, struct task_run *run, size_t rows)
{
	return run->pace && !run->pace(run->pace_context, rows)
		       ? op_fail(op, ERR_CANCELLED, "the task is stopping")
		       : NULL;
}

static struct error *wait_briefly(struct op *op, struct task_run *run)
{
	clock_sleep_ns(WAIT_NS);
	return keep_pace(op, run, 0);
}

/* Adds a finding, unless the task has it already. */
static void add_finding_once(struct step *step, const char *text)
{
	const struct slice line = slice_from_cstr(text),
			   findings = buf_as_slice(&step->run->findings);
	if (slice_find(findings, line) == findings.len)
		task_add_finding(step->run, line);
}

/* Counts a damaged item. The first round adds no finding, because the later rounds meet the same
 * damage. */
static void report_damage(void *context, const char *text)
{
	struct step *step = context;
	step->at.damaged++;
	if (step->counts[ROUNDS])
		add_finding_once(step, text);
}

/* ---- What the task requires ---- */

struct error *task_encrypt_check(struct op *op, struct engine *engine)
{
	struct change_log *log = change_log_of(engine);
	if (!keyring_first(&content_keyring))
		return op_fail(op, ERR_INVALID,
			"the server has no key; set content.key_file, and restart it");
	if (!row_cipher_is_on())
		return op_fail(
			op, ERR_INVALID, "this requires feature level 9; upgrade every node first");
	if (stores.has_fallback)
		return op_fail(op, ERR_INVALID,
			"finish the move of the content, and remove content.fallback_store first");
	return log && !uuid_is_nil(change_log_state(log).id)
		       ? op_fail(op, ERR_INVALID,
				 "a copy of the store is under way; finish it, or run holdfastctl "
				 "store cancel")
		       : NULL;
}

static bool has_other_key(const struct node_info *node, const void *key)
{
	return !slice_equal(node->key, *(const struct slice *)key);
}

static bool has_new_key(const struct node_info *node, const void *context)
{
	return node->has_new_key;
}

/* Fails unless every running node uses the task's key. *ret_must_wait is true if a node has only
 * just changed to that key. */
static struct error *require_same_key(struct op *op, const struct step *step, bool *ret_must_wait)
{
	const struct node_info *other;
	TRY(node_find_running(
		op, step->engine, (struct uuid){0}, has_other_key, &step->at.key, &other));
	if (other)
		return op_fail(op, ERR_INVALID,
			"the node " SLICE_FMT " does not encrypt with the key " SLICE_FMT
			"; give every node the same content.key_file, and reload it",
			SLICE_ARG(other->name), SLICE_ARG(step->at.key));
	TRY(node_find_running(op, step->engine, (struct uuid){0}, has_new_key, NULL, &other));
	*ret_must_wait = other || node_has_new_key();
	return NULL;
}

/* A domain import keeps its credentials in a file on its node, which this task does not encrypt
 * again. */
static struct error *require_no_domain_import(struct op *op, struct engine *engine)
{
	struct task_entry *tasks;
	size_t count;
	TRY(task_list(op, engine, &tasks, &count));
	for (size_t i = 0; i < count; i++)
		if (slice_equal(tasks[i].task.kind, SLICE(IMPORT_DOMAIN_KIND)) &&
			!task_has_ended(&tasks[i].task))
			return op_fail(op, ERR_INVALID,
				"the import of a domain is under way; wait for it, or cancel the "
				"task %s",
				uuid_text(&op->arena, tasks[i].id));
	return NULL;
}

/* ---- Rows ---- */

static struct error *visit_partition(struct op *op, struct step *step, const struct table *table)
{
	struct row_renewal renewal = {step->engine, step->run->task->input,
		.report_damage = report_damage, .context = step};
	TRY(encrypt_rows(op, &renewal, table, step->at.partition, &step->at.from));
	step->counts[ROWS] += renewal.visited;
	step->counts[ENCRYPTED_ROWS] += renewal.rewritten;
	step->counts[DISCARDED_ROWS] += renewal.discarded;
	if (renewal.discarded)
		add_finding_once(step, arena_printf(&op->arena,
					       "unreadable rows of %s were deleted", table->name));
	step->at.has_changed |= renewal.rewritten > 0;
	step->at.after = step->at.partition;
	return keep_pace(op, step->run, renewal.visited);
}

static struct error *visit_rows(struct op *op, struct step *step)
{
	struct position *at = &step->at;
	const struct table *table = table_by_id((uint8_t)at->table_id);
	struct slice *partitions;
	size_t count = 0;
	if (at->from.len)
		return visit_partition(op, step, table);
	if (table && table_encrypts_any(table))
		TRY(engine_partitions(
			step->engine, op, table, at->after, PAGE, &partitions, &count));
	for (size_t i = 0;
		i < count && !at->from.len && step->counts[ROWS] < step->run->counts[ROWS] + PAGE;
		i++) {
		at->partition = partitions[i];
		TRY(visit_partition(op, step, table));
	}
	if (count)
		return NULL;

	at->after = SLICE_NONE;
	do
		table = table_by_id((uint8_t)++at->table_id);
	while (at->table_id <= UINT8_MAX && !(table && table_encrypts_any(table)));
	if (at->table_id > UINT8_MAX)
		at->stage = STAGE_CONTENT;
	return NULL;
}

/* ---- Content ---- */

struct blobs {
	struct engine *engine;
	const struct blob_id *ids;
	uint64_t bytes[BLOBS_AT_ONCE];
	bool is_damaged[BLOBS_AT_ONCE];
};

/* Encrypts one blob again. If the blob has lost its rows meanwhile, it was purged, and the
 * rewritten object is removed. A blob that had no rows before is kept, because it may be an upload
 * in progress. */
static struct error *encrypt_blob(struct op *op, void *context, size_t index)
{
	struct blobs *blobs = context;
	const struct blob_id id = blobs->ids[index];
	bool had_rows, has_rows;
	if (blob_is_inline(id))
		return NULL;
	TRY(blob_has_rows(op, blobs->engine, id, &had_rows));
	struct error *err = blob_reencrypt(stores.stored, op, id, &blobs->bytes[index]);
	if (err && err->kind != ERR_CORRUPT)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	if (!had_rows || (!err && !blobs->bytes[index]))
		return NULL;

	TRY(blob_has_rows(op, blobs->engine, id, &has_rows));
	blobs->is_damaged[index] = err && has_rows;
	return has_rows ? NULL : blob_remove(stores.stored, op, id);
}

static struct error *encrypt_blobs(
	struct op *op, struct step *step, const struct blob_id *ids, size_t count)
{
	struct blobs blobs = {step->engine, ids};
	TRY(parallel_each(op, count, encrypt_blob, &blobs));
	for (size_t i = 0; i < count; i++) {
		step->counts[ENCRYPTED_OBJECTS] += blobs.bytes[i] > 0;
		step->counts[ENCRYPTED_BYTES] += blobs.bytes[i];
		step->at.has_changed |= blobs.bytes[i] > 0;
		if (blobs.is_damaged[i])
			report_damage(step, arena_printf(&op->arena, "content %s is damaged",
						    uuid_text(&op->arena, ids[i].uuid)));
	}
	step->counts[OBJECTS] += count;
	return keep_pace(op, step->run, count);
}

/* A shared bucket has objects of other installations, which may lack the key. A node may overwrite
 * objects only once it may remove them, which is some time after its start. */
static struct error *require_own_bucket(struct op *op, struct step *step, bool *ret_must_wait)
{
	bool is_exclusive;
	TRY(blob_is_exclusive(mail_store_blobs(step->run->store), op, &is_exclusive));
	if (!is_exclusive)
		return op_fail(op, ERR_INVALID,
			"the bucket is not known to be this installation's alone; see holdfastctl "
			"health");
	struct error *err = blob_s3_check_removal(op, stores.primary);
	*ret_must_wait = err && err->kind == ERR_CONFLICT;
	return *ret_must_wait ? NULL : err;
}

static void end_round(struct step *step)
{
	const bool is_proof = step->counts[ROUNDS]++ && !step->at.has_changed;
	step->counts[FAILED] = is_proof ? step->at.damaged : 0;
	step->at = (struct position){
		step->at.key, is_proof ? STAGE_COMPACT : STAGE_ROWS, .readable = step->at.readable};
}

static struct error *visit_content(struct op *op, struct step *step)
{
	struct blob_id *ids;
	size_t count;
	bool must_wait;
	TRY(require_own_bucket(op, step, &must_wait));
	if (must_wait)
		return wait_briefly(op, step->run);
	if (step->counts[ROUNDS]) {
		TRY(content_proof_list_blobs(op, step->engine, &step->at.after, &ids, &count));
	} else {
		TRY(blob_list(stores.primary, op, step->at.after, PAGE, &ids, &count));
		step->at.after = count ? ID_SLICE(ids[count - 1]) : SLICE_NONE;
	}

	const struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < count; i += BLOBS_AT_ONCE)
		TRY(op_release(op, mark,
			encrypt_blobs(op, step, ids + i, MIN_OF(count - i, BLOBS_AT_ONCE))));
	if (!step->at.after.len)
		end_round(step);
	return NULL;
}

/* ---- The end ---- */

static bool goes_on(void *context)
{
	struct task_run *run = context;
	return !run->pace || run->pace(run->pace_context, 0);
}

/* The embedded engine keeps replaced values in its files until they are compacted. */
static struct error *compact(struct op *op, struct step *step)
{
	if (step->engine->ops->compact)
		TRY(engine_compact(
			step->engine, op, &(struct engine_compaction){true, goes_on, step->run}));
	step->at.stage = backup_is_writable() ? STAGE_BACKUP : STAGE_END;
	return NULL;
}

static struct error *make_backup(struct op *op, struct step *step)
{
	struct task_entry backup;
	if (uuid_is_nil(step->at.backup))
		return task_submit(op, step->engine,
			&(struct task_request){.kind = SLICE("backup"),
				.input = task_backup_input(
					&op->arena, &(struct backup_request){.is_full = true})},
			&step->at.backup);
	TRY(task_get(op, step->engine, step->at.backup, &backup));
	if (!task_has_ended(&backup.task) && backup.task.error.len)
		return op_fail(op, ERR_UNAVAILABLE, "waiting for the full backup: " SLICE_FMT,
			SLICE_ARG(backup.task.error));
	if (!task_has_ended(&backup.task))
		return wait_briefly(op, step->run);
	step->at.stage = STAGE_END;
	return backup.task.state == TASK_DONE
		       ? NULL
		       : op_fail(op, ERR_INVALID,
				 "everything is encrypted, but the full backup is not complete, so "
				 "the other keys are still needed; see holdfastctl task show %s, "
				 "and "
				 "repeat the command",
				 uuid_text(&op->arena, step->at.backup));
}

/* Returns true if the task's passes over the store have proved that it no longer requires `need`.
 * They prove nothing about a key that this node lacks, such as a lost key that has come back on
 * another node. */
static bool is_covered(const struct step *step, struct slice need)
{
	const struct slice readable = step->at.readable;
	if (!slice_starts_with(need, SLICE(NEED_KEY)))
		return !store_need_is_content_store(need);
	const struct slice key = slice_from(need, strlen(NEED_KEY));
	return !slice_equal(key, step->at.key) && slice_find(readable, key) < readable.len;
}

static struct error *drop_other_needs(struct op *op, struct step *step)
{
	const struct seal_keys *keys = keyring_keys(&content_keyring);
	struct store_needs needs;
	TRY(store_needs_get(op, step->engine, &needs));
	for (size_t i = 0; i < needs.count; i++)
		if (is_covered(step, needs.items[i]))
			TRY(store_need_set(op, step->engine, needs.items[i], false));

	add_finding_once(
		step, arena_printf(&op->arena, "everything is encrypted with the key " SLICE_FMT,
			      SLICE_ARG(step->at.key)));
	for (size_t i = 1; i < keys->count; i++)
		add_finding_once(step,
			arena_printf(&op->arena,
				"the key " SLICE_FMT
				" may leave content.key_file; keep a copy of it "
				"while older backup runs or checkpoints exist, because they need "
				"it",
				SLICE_ARG(seal_key_name(&keys->items[i]))));
	if (blob_sealed_config.accept_plain)
		add_finding_once(step,
			"you can remove content.accept_plain; older backup runs and checkpoints "
			"still have unencrypted mail, and restoring them needs that setting");
	if (step->engine->is_shared || stores.primary->is_outside_engine)
		add_finding_once(step,
			"a database keeps former values until it compacts or vacuums them, and a "
			"versioned bucket until its old versions expire");
	if (step->engine->has_remote_datacenters)
		add_finding_once(step,
			"run the command in each data centre, and repair Cassandra, before you "
			"change the settings");
	return NULL;
}

static struct error *take_step(struct op *op, struct step *step, bool *ret_more)
{
	bool must_wait;
	*ret_more = !step->counts[FAILED];
	if (!*ret_more)
		return NULL;
	TRY(require_same_key(op, step, &must_wait));
	if (must_wait)
		return wait_briefly(op, step->run);

	*ret_more = step->at.stage != STAGE_END;
	switch ((enum stage)step->at.stage) {
	case STAGE_ROWS:
		return visit_rows(op, step);
	case STAGE_CONTENT:
		return visit_content(op, step);
	case STAGE_COMPACT:
		return compact(op, step);
	case STAGE_BACKUP:
		return make_backup(op, step);
	case STAGE_END:
		return drop_other_needs(op, step);
	}
	return op_fail(op, ERR_INTERNAL, "the task's position is invalid");
}

/* Restarts the rounds if this node's set of keys has changed, because the earlier rounds skipped
 * the data whose key was missing. */
static void follow_keys(struct op *op, struct step *step, struct slice first)
{
	const struct seal_keys *keys = keyring_keys(&content_keyring);
	struct buf readable = buf_in(&op->arena);
	for (size_t i = 0; i < keys->count; i++)
		buf_printf(&readable, "%s\n", seal_key_describe(&op->arena, &keys->items[i]));
	if (slice_equal(buf_as_slice(&readable), step->at.readable))
		return;
	step->at = (struct position){first, .readable = buf_as_slice(&readable)};
	step->counts[ROUNDS] = 0;
}

struct error *task_encrypt_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct step step = {run, mail_store_engine(run->store)};
	const struct slice key = node_key(&op->arena);
	TRY(task_encrypt_check(op, step.engine));
	memcpy(step.counts, run->counts, sizeof(step.counts));
	if (run->cursor.len)
		TRY(row_decode(op, &position_row, buf_as_slice(&run->cursor), &step.at));
	else
		TRY(require_no_domain_import(op, step.engine));
	if (run->cursor.len && !slice_equal(step.at.key, key))
		return op_fail(op, ERR_INVALID, "the first key has changed; repeat the command");
	follow_keys(op, &step, key);

	TRY(take_step(op, &step, ret_more));
	task_set_cursor(run, row_encode_in(&op->arena, &position_row, &step.at));
	memcpy(run->counts, step.counts, sizeof(step.counts));
	return NULL;
}
