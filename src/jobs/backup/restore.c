/* Restores or verifies a backup run. Several threads read the run's entries, and a restore writes
 * their rows and content to the target store. Damage is reported and skipped, while an outage is
 * retried for some minutes. A mark in the target keeps a server from starting on an incomplete
 * restore. A repeated restore skips each account that already has its head, because the head is
 * written last. */

#include "jobs/backup/restore.h"

#include "jobs/backup/losses.h"
#include "jobs/backup/pack.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/sync.h"
#include "jobs/backup/scrub.h"
#include "jobs/backup/survey.h"
#include "jobs/backup/unused_store.h"
#include "storage/blob/blob.h"
#include "storage/blob/blob_sealed.h"
#include "mail/store/content/held_content.h"
#include "mail/image/image.h"
#include "mail/store/follow.h"
#include "storage/blob/seal.h"
#include "storage/schema/account.h"
#include "storage/schema/message.h"
#include "storage/schema/restore_mark.h"
#include "base/parallel.h"
#include "storage/blob/blob_fallback.h"
#include "storage/copies/store_record.h"

#define ENTRIES_AT_ONCE 10000
#define MARK_TIMEOUT_NS (3 * NS_PER_S)
#define RETRY_FOR_NS (300 * NS_PER_S)

bool restore_wait_to_retry(
	const struct run_read_options *reading, const struct error *err, uint64_t *inout_since_ns)
{
	if (!err || !error_is_outage(err))
		return false;
	if (!*inout_since_ns) {
		AUTO_OP(op, "restore");
		*inout_since_ns = clock_monotonic_ns();
		reading->report_damage(arena_printf(&op.arena, "trying again for some minutes: %s",
			error_chain(&op.arena, err)));
	}
	const uint64_t waited_ns = clock_monotonic_ns() - *inout_since_ns;
	if (waited_ns < RETRY_FOR_NS)
		clock_sleep_ns(NS_PER_S + waited_ns / 10);
	return waited_ns < RETRY_FOR_NS;
}

/* ---- The mark of an incomplete restore ---- */

struct error *backup_refuse_incomplete_restore(struct op *op, struct engine *engine)
{
	AUTO_OP(read, "restore mark");
	struct restore_mark mark;
	bool found;
	read.deadline_ns = clock_monotonic_ns() + MARK_TIMEOUT_NS;
	struct error *err = restore_mark_get(&read, engine, &found, &mark);
	if (err)
		return op_error_copy(op, err);
	if (found && !mark.run_number)
		return op_fail(op, ERR_INVALID,
			"a copy into this store is incomplete; finish it with `holdfastctl store "
			"switch`, or repeat `holdfastctl schema import`");
	return found ? op_fail(op, ERR_INVALID,
			       "a restore into this store is incomplete; run holdfastctl restore "
			       "again")
		     : NULL;
}

static struct error *begin_restore(
	struct op *op, const struct restore_target *target, const struct run_read_options *reading)
{
	const struct backup_run *run = &reading->manifest->run;
	struct engine *engine = mail_store_engine(target->mails);
	struct restore_mark mark;
	bool found;
	if (run->has_content_key && !blob_sealed_config.key_file)
		return op_fail(op, ERR_INVALID,
			"the backup's content is encrypted; set content.key_file as on the server "
			"that it is from");
	TRY(restore_mark_get(op, engine, &found, &mark));
	if (found && mark.run_number && !uuid_is_nil(mark.run_id)) {
		return uuid_equal(mark.run_id, run->id)
			       ? NULL
			       : op_fail(op, ERR_EXISTS,
					 "the store has an incomplete restore of run %u; finish it "
					 "with --run %u, or empty the store",
					 mark.run_number, mark.run_number);
	}

	struct discarded_notices notices = {0};
	if (!found)
		TRY(unused_store_require(op, target->mails, reading, &notices));
	TRY(target->empty(op, reading->context));
	if (notices.count)
		TRY(blob_remove_many(target->stored, op, notices.ids, notices.count));
	return restore_mark_set(op, engine, &(struct restore_mark){run->id, run->number});
}

struct error *backup_restore_end(struct op *op, struct engine *engine)
{
	return restore_mark_set(op, engine, NULL);
}

/* ---- One entry ---- */

struct unpacking {
	const struct run_read_options *reading;
	const struct restore_target *target; /* NULL: the run is only verified */
	struct restore_counts *counts;
	const struct backup_entry *entry;
	/* NULL: the entry holds the server's tables, not an account. */
	struct image_writer *account;
	struct mutations rows;          /* in the operation's arena, until the next flush */
	struct backup_content *objects; /* content for an object store, until the next flush */
	size_t object_count;
	struct arena arena;
	struct mutations partition; /* the rows of one CAS table partition, in `arena` */
	struct hash_map damaged;    /* the keys of the damaged chunks */
	uint64_t damaged_pack;      /* the last damaged pack that was reported */
	uint64_t undecryptable;
};

static void note_damage(struct op *op, const struct run_read_options *reading,
	struct restore_counts *counts, const char *title, const struct error *err)
{
	counts->damaged++;
	reading->report_damage(
		arena_printf(&op->arena, "%s: %s", title, error_chain(&op->arena, err)));
}

/* Writes a partition of a CAS table. If the partition exists already, an interrupted restore has
 * written it. */
static struct error *write_partition(struct op *op, struct unpacking *u)
{
	struct slice current;
	if (!u->partition.count)
		return NULL;
	const struct cas cas = {.table = u->partition.items->table,
		.partition = u->partition.items->partition,
		.mutations = u->partition.items,
		.mutation_count = u->partition.count};
	struct error *err =
		u->partition.items->key.len
			? NULL /* the static row was damaged, which has been reported */
			: engine_cas(mail_store_engine(u->target->mails), op, &cas, &current);
	arena_done(&u->arena);
	arena_init(&u->arena);
	u->partition = (struct mutations){.arena = &u->arena};
	return err && err->kind == ERR_CONFLICT ? NULL : err;
}

static struct error *take_row(struct op *op, struct unpacking *u, const struct backup_row *stored)
{
	struct mutation row;
	TRY(backup_row_mutation(op, stored, &row));
	if (u->account)
		return image_writer_add(op, u->account, &row, &u->rows);
	/* A row about a released content store gets a new partition key, because the key has the
	 * data centre's name, which may differ here. */
	if (row.table == &restore_mark_table)
		row.partition = store_released_partition(op, mail_store_engine(u->target->mails));
	if (row.table->kind == TABLE_PLAIN) {
		mutations_put(&u->rows, row.table, row.partition, row.key, row.value, row.version);
		return NULL;
	}
	const struct mutation *first = u->partition.count ? u->partition.items : NULL;
	if (first && (first->table != row.table || !slice_equal(first->partition, row.partition)))
		TRY(write_partition(op, u));
	mutations_put(&u->partition, row.table, arena_dup(&u->arena, row.partition),
		arena_dup(&u->arena, row.key), arena_dup(&u->arena, row.value), 0);
	return NULL;
}

static struct error *take_content(
	struct op *op, struct unpacking *u, const struct backup_content *content)
{
	struct arena *arena = &op->arena;
	const struct blob_id id = {content->id};
	if (content->is_held)
		mutations_put(&u->rows, &message_table, key_id(arena, id.uuid),
			key_kind_row(arena, MESSAGE_HOLD),
			row_encode_in(arena, &content_hold_row,
				&(struct content_hold){
					.sha256 = held_content_checksum(arena, content->bytes)}),
			blob_put_us(id));
	if (!blob_is_outside_engine(u->target->stored, id))
		return blob_put_copy(u->target->stored, op, id, content->bytes, &u->rows);
	*ARENA_PUSH(arena, u->objects, u->object_count) = *content;
	return NULL;
}

static struct error *put_object(struct op *op, void *context, size_t index)
{
	const struct unpacking *u = context;
	const struct backup_content *content = &u->objects[index];
	const struct blob_id id = {content->id};
	struct slice stored;
	struct error *err = blob_put_copy(u->target->stored, op, id, content->bytes, NULL);
	/* The bucket may still have the object, encrypted with a newer key than in the backup. That
	 * is no error if the content is the same. */
	if (err && err->kind == ERR_CORRUPT &&
		!blob_read(u->target->stored, op, id, 0, UINT64_MAX, &stored) &&
		blob_forms_agree(op, id, stored, content->bytes))
		return NULL;
	return err;
}

/* Reports content that the configured keys cannot decrypt. It is restored all the same, so that the
 * right key can still decrypt it later. */
static void check_key(struct op *op, struct unpacking *u, const struct backup_content *content)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct slice plain;
	if (!u->reading->manifest->run.has_sealed_content || !seal_has_magic(content->bytes))
		return;
	struct error *err = blob_decrypt_value(u->reading->content_keys, op,
		(struct blob_id){content->id}, content->bytes, &plain);
	if (err && !u->undecryptable++)
		u->reading->report_damage(
			arena_printf(&op->arena, "%s: content.key_file does not open its mail: %s",
				entry_title(&op->arena, u->entry), err->message));
	arena_release(&op->arena, mark);
}

static void note_damaged_copy(struct op *op, const struct run_read_options *reading,
	struct restore_counts *counts, const struct error *err)
{
	counts->damaged_copies++;
	reading->report_damage(
		arena_printf(&op->arena, "one of two copies: %s", error_chain(&op->arena, err)));
}

static struct error *take_damaged_copy(struct op *op, void *context,
	const struct backup_chunk *chunk, struct slice bytes, const struct error *damage)
{
	struct unpacking *u = context;
	if (damage && chunk->pack != u->damaged_pack) {
		note_damaged_copy(op, u->reading, u->counts, damage);
		u->damaged_pack = chunk->pack;
	}
	return NULL;
}

static void take_damage(struct op *op, struct unpacking *u, const struct backup_chunk *chunk,
	const struct error *damage)
{
	hash_map_put(&u->damaged, uuid_as_slice(&chunk->key), u);
	if (chunk->pack == u->damaged_pack)
		u->counts->damaged++;
	else
		note_damage(op, u->reading, u->counts, entry_title(&op->arena, u->entry), damage);
	u->damaged_pack = chunk->pack;
}

static struct error *take_chunk(struct op *op, void *context, const struct backup_chunk *chunk,
	struct slice bytes, const struct error *damage)
{
	struct unpacking *u = context;
	struct backup_records records = backup_records_of(op, bytes);
	struct backup_record record;
	if (damage) {
		take_damage(op, u, chunk, damage);
		return NULL;
	}
	u->counts->bytes += chunk->length;
	while (backup_record_next(&records, &record)) {
		if (record.kind == RECORD_CONTENT)
			check_key(op, u, &record.content);
		if (u->target && record.kind == RECORD_ROW)
			TRY(take_row(op, u, &record.row));
		else if (u->target && record.kind == RECORD_CONTENT)
			RESTORE_WITH_RETRIES(u->reading, take_content(op, u, &record.content));
	}
	return records.err;
}

static struct error *flush(struct op *op, void *context)
{
	struct unpacking *u = context;
	RESTORE_WITH_RETRIES(u->reading, parallel_each_wide(op, u->object_count, put_object, u));
	u->objects = NULL;
	u->object_count = 0;

	if (u->target)
		RESTORE_WITH_RETRIES(u->reading,
			image_write_rows(op, mail_store_engine(u->target->mails), &u->rows));
	u->rows = (struct mutations){.arena = &op->arena};
	u->reading->progress(u->reading->context, u->counts);
	return NULL;
}

static struct error *unpack(struct op *op, struct unpacking *u)
{
	struct chunk_list chunks;
	TRY(chunks_of_entry(op, u->reading->store, u->entry, &chunks));
	u->rows = (struct mutations){.arena = &op->arena};
	TRY(chunks_visit(
		op, u->reading->store, chunks, &(struct chunk_visitor){take_chunk, flush, u}));
	return u->account ? image_writer_finish(op, u->account) : write_partition(op, u);
}

/* Restores or verifies one entry. An account that already has a head is not written again: the head
 * is written last, so the account is complete. */
static struct error *restore_or_verify_entry(struct op *op, struct unpacking *u, bool is_account)
{
	const struct run_read_options *reading = u->reading;
	const struct account_id account = {u->entry->id};
	const bool restores_account = is_account && u->target;
	uint64_t modseq = 0;
	if (restores_account)
		TRY(account_stored_modseq(op, u->target->mails, account, &modseq));
	if (restores_account && !modseq)
		u->account = image_writer_new(u->target->mails, account);
	struct error *err = modseq ? NULL : unpack(op, u);
	if (!err && restores_account)
		err = u->target->finish_account(op, reading->context, account, !u->undecryptable);
	if (err && !backup_error_is_damage(err))
		return err;
	if (err)
		note_damage(op, reading, u->counts, entry_title(&op->arena, u->entry), err);
	if (is_account && (err || u->damaged.count || u->entry->refresh_us == ENTRY_HAS_PROBLEMS))
		TRY(backup_report_losses(op, reading, u->entry, &u->damaged));
	u->counts->accounts += is_account && !err;
	u->counts->messages += err ? 0 : u->entry->messages;
	u->counts->undecryptable += u->undecryptable;
	return NULL;
}

/* ---- All entries ---- */

struct segment_work {
	const struct run_read_options *reading;
	const struct restore_target *target;
	struct restore_counts *counts;
	const struct hash_map *copied; /* the packs whose two copies are both read */
	struct entry_list entries;
	bool has_accounts;
	struct mutex lock; /* guards the members below, and the arena of `op` */
	size_t next;
	struct op *op;
	struct error *failure;
};

static struct error *try_entry(
	struct op *op, const struct segment_work *work, const struct backup_entry *entry)
{
	struct unpacking u = {.reading = work->reading,
		.target = work->target,
		.counts = work->counts,
		.entry = entry};
	struct arena_mark mark = arena_mark(&op->arena);
	arena_init(&u.arena);
	u.partition = (struct mutations){.arena = &u.arena};
	struct error *err = scrub_entry(op, u.reading->store, entry, work->copied,
		(struct chunk_visitor){take_damaged_copy, NULL, &u});
	err = op_release(op, mark, err);
	u.damaged_pack = 0;
	if (!err)
		err = restore_or_verify_entry(op, &u, work->has_accounts);
	hash_map_done(&u.damaged);
	arena_done(&u.arena);
	if (u.account)
		image_writer_free(u.account);
	return op_release(op, mark, err);
}

static struct error *read_entry(
	struct op *op, const struct segment_work *work, const struct backup_entry *entry)
{
	RESTORE_WITH_RETRIES(work->reading, try_entry(op, work, entry));
	return NULL;
}

static const struct backup_entry *next_entry(struct segment_work *work, const struct error *err)
{
	AUTO_LOCK(&work->lock);
	if (err && !work->failure)
		work->failure = op_error_copy(work->op, err);
	return work->failure || work->next == work->entries.count
		       ? NULL
		       : &work->entries.items[work->next++];
}

static void *read_entries(void *argument)
{
	struct segment_work *work = argument;
	for (const struct backup_entry *entry = next_entry(work, NULL); entry;) {
		AUTO_OP(op, "restore");
		const char *title = entry_title(&op.arena, entry);
		struct error *err = read_entry(&op, work, entry);
		entry = next_entry(work, err ? op_wrap(&op, err, "%s", title) : NULL);
	}
	return NULL;
}

static struct error *read_catalog(struct op *op, struct segment_work *work, struct slice name)
{
	struct entry_list more;
	RESTORE_WITH_RETRIES(work->reading, segment_entries(op, work->reading->store, name, &more));
	for (size_t i = 0; i < more.count; i++)
		*ARENA_PUSH(&op->arena, work->entries.items, work->entries.count) = more.items[i];
	return NULL;
}

static struct error *read_queued_entries(struct segment_work *work)
{
	const size_t count = MIN_OF(work->entries.count, (size_t)work->reading->jobs);
	thread_share_work(count, "restore", read_entries, work);

	work->entries = (struct entry_list){0};
	work->next = 0;
	return work->failure;
}

static struct error *check_both_copies(struct op *op, const struct run_read_options *reading,
	struct restore_counts *counts, const char *name)
{
	const char *const names[] = {name, backup_copy_name(&op->arena, name)};
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < ARRAY_SIZE(names) && reading->manifest->run.has_copies; i++) {
		struct slice plain;
		struct error *err = backup_store_load_one(op, reading->store, names[i], &plain);
		if (err && (error_is_outage(err) || backup_error_is_refusal(err)))
			return err;
		if (err)
			note_damaged_copy(op, reading, counts, err);
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static struct error *read_segments(struct op *op, const struct run_read_options *reading,
	const struct restore_target *target, struct restore_counts *counts,
	const struct hash_map *copied)
{
	const struct run_manifest *manifest = reading->manifest;
	struct segment_work work = {reading, target, counts, copied, .lock = MUTEX_INIT, .op = op};
	struct arena_mark mark = arena_mark(&op->arena);
	RESTORE_WITH_RETRIES(reading, check_both_copies(op, reading, counts,
					      run_manifest_name(&op->arena, &manifest->run)));
	for (size_t i = 0; i < manifest->segment_count; i++) {
		const struct backup_segment *segment = &manifest->segments[i];
		RESTORE_WITH_RETRIES(reading, check_both_copies(op, reading, counts,
						      arena_cstr(&op->arena, segment->name)));
		struct error *err = read_catalog(op, &work, segment->name);
		if (backup_error_is_damage(err))
			note_damage(op, reading, counts, "the catalog", err);
		else
			TRY(err);

		/* Entries are collected from several segments before the threads read them, because
		 * a large account has a segment to itself. */
		work.has_accounts = segment->has_accounts;
		if (!work.has_accounts || i + 1 == manifest->segment_count ||
			!segment[1].has_accounts || work.entries.count >= ENTRIES_AT_ONCE)
			TRY(op_release(op, mark, read_queued_entries(&work)));
	}
	return NULL;
}

/* Reads every entry, and writes it to `target` unless that is NULL. */
static struct error *read_run(struct op *op, const struct run_read_options *reading,
	const struct restore_target *target, struct restore_counts *counts)
{
	struct backup_pack *packs = reading->manifest->packs;
	struct hash_map copied = {0};
	for (size_t i = 0; i < reading->manifest->pack_count; i++)
		if (packs[i].has_copy)
			hash_map_put(&copied, pack_key(&packs[i].id), &packs[i]);
	struct error *err = read_segments(op, reading, target, counts, &copied);
	hash_map_done(&copied);
	return err;
}

struct error *backup_verify_run(
	struct op *op, const struct run_read_options *reading, struct restore_counts *counts)
{
	return read_run(op, reading, NULL, counts);
}

struct error *backup_restore_run(struct op *op, const struct run_read_options *reading,
	const struct restore_target *target, struct restore_counts *counts)
{
	struct engine *engine = mail_store_engine(target->mails);
	RESTORE_WITH_RETRIES(reading, begin_restore(op, target, reading));
	RESTORE_WITH_RETRIES(
		reading, backup_record_restored(op, engine, reading->manifest->run.id));
	return read_run(op, reading, target, counts);
}
