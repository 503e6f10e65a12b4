/* Copies one part of a backup run: the tables, or a share of the accounts. Each step writes one
 * segment, which records the part's progress, so any node can resume the part from its last
 * segment. An account that is unchanged since the base run keeps its earlier entry. An account that
 * cannot be read keeps its earlier entry too, and the run records a problem. */

#include "jobs/backup/part.h"

#include <stdlib.h>

#include "node/clock_guard.h"
#include "base/log.h"
#include "jobs/backup/runs.h"
#include "jobs/backup/scrub.h"
#include "jobs/backup/settings.h"
#include "jobs/backup/tables.h"
#include "base/clock.h"
#include "mail/store/account/known_damage.h"
#include "storage/commit/commit.h"
#include "storage/schema/homes.h"

#define PAGE 256
/* A segment ends when it reaches any of these three limits. */
#define SEGMENT_ACCOUNTS 10000
#define SEGMENT_PACKS 32
#define SEGMENT_NS (300 * NS_PER_S)
#define PROBLEMS_PER_ENTRY 10
/* The prefixes of the problem texts that backup_parts_cover_server() looks for. */
#define TABLES_UNREAD "this part"
#define ACCOUNTS_UNLISTED "the accounts cannot be listed"

static const struct uuid tables_before = {{0}}, tables_after = {{[15] = 1}};

struct backup_part {
	struct part_output output;
	const struct backup_run *run;
	uint32_t number;
	bool is_loaded, is_done;
	/* The base run's clock was ahead, so that run may have left out vault mail as expired. No
	 * account then counts as unchanged. */
	bool has_future_base;
	struct hash_map base;    /* id -> struct backup_entry of the base run */
	struct hash_map to_read; /* the packs to verify: id -> struct backup_pack */
	struct hash_map damaged; /* the ids of the damaged packs */
	size_t segment_count;
	struct buf cursor;
	struct backup_totals totals; /* the part's totals, without the pack writer's counts */
	/* The state of the segment being made. */
	struct buf records;
	uint64_t accounts_before, begun_ns;
};

struct backup_part *backup_part_new(const struct backup_source *source, struct backup_store *store,
	const struct backup_run *run, uint32_t number)
{
	struct backup_part *part = HEAP_NEW(struct backup_part);
	*part = (struct backup_part){
		.output = {*source, {store, run->number}}, .run = run, .number = number};
	arena_init(&part->output.arena);
	hash_map_init(&part->output.outdated);
	hash_map_init(&part->output.shared);
	return part;
}

void backup_part_free(struct backup_part *part)
{
	if (!part)
		return;
	pack_writer_done(&part->output.writer);
	hash_map_done(&part->output.outdated);
	hash_map_done(&part->output.shared);
	hash_map_done(&part->base);
	hash_map_done(&part->to_read);
	hash_map_done(&part->damaged);
	arena_done(&part->output.arena);
	buf_done(&part->cursor);
	buf_done(&part->records);
	free(part);
}

struct backup_totals backup_part_totals(const struct backup_part *part)
{
	struct backup_totals totals = part->totals;
	totals.bytes += part->output.writer.bytes;
	totals.objects += part->output.writer.objects;
	return totals;
}

static const char *prefix_of(struct arena *arena, const struct backup_run *run, uint32_t number)
{
	return arena_printf(arena, "%s%03u.", run_prefix(arena, run->number, run->id), number);
}

struct error *backup_part_segments(struct op *op, struct backup_store *store,
	const struct backup_run *run, uint32_t number, struct backup_names *ret_names)
{
	return backup_store_list(op, store, prefix_of(&op->arena, run, number), ret_names);
}

struct error *backup_part_progress(struct op *op, struct backup_store *store,
	const struct backup_run *run, uint32_t number, struct backup_progress *ret_progress,
	size_t *ret_count)
{
	struct backup_names names;
	struct backup_record first;
	struct slice bytes;
	*ret_progress = (struct backup_progress){0};
	TRY(backup_part_segments(op, store, run, number, &names));
	if (ret_count)
		*ret_count = names.count;
	if (!names.count)
		return NULL;
	TRY(backup_store_load(op, store, names.items[names.count - 1].name, &bytes));
	struct backup_records records = backup_records_of(op, bytes);
	if (!backup_record_next(&records, &first) || first.kind != RECORD_PROGRESS)
		return op_fail(
			op, ERR_CORRUPT, "%s is not a segment", names.items[names.count - 1].name);
	*ret_progress = first.progress;
	return NULL;
}

/* ---- The base run ---- */

static bool has_accounts(const struct backup_part *part)
{
	return part->number && part->number <= part->run->account_parts;
}

/* Does this part back up the account? Accounts are divided by the last bytes of their id, which are
 * random. */
static bool is_own(const struct backup_part *part, struct uuid account)
{
	if (!ID_IS_NIL(part->output.source.only))
		return uuid_equal(account, part->output.source.only.uuid);
	uint32_t bits = (uint32_t)account.bytes[14] << 8 | account.bytes[15];
	return bits % part->run->account_parts + 1 == part->number;
}

static bool is_outdated(const struct backup_pack *pack, uint64_t now_us)
{
	return pack->used < pack->weight &&
	       (pack->used < pack->weight / 2 ||
		       pack->created_us + backup_config.repack_ms * 1000 <= now_us);
}

/* Loads one segment of the base run. If it is damaged, its accounts are copied in full. */
static struct error *load_base_segment(struct op *op, struct backup_part *part, struct slice name)
{
	struct arena *arena = &part->output.arena;
	struct entry_list entries;
	struct error *err = segment_entries(op, part->output.writer.store, name, &entries);
	for (size_t i = 0; !err && i < entries.count; i++) {
		if (has_accounts(part) && !is_own(part, entries.items[i].id))
			continue;
		struct backup_entry *entry = ARENA_NEW(arena, struct backup_entry);
		*entry = entries.items[i];
		entry->address = arena_dup(arena, entry->address);
		entry->packs = arena_dup(arena, entry->packs);
		hash_map_put(&part->base, uuid_as_slice(&entry->id), entry);
	}
	return backup_error_is_damage(err) ? NULL : err;
}

static struct error *load_base(struct op *op, struct backup_part *part)
{
	struct run_manifest base;
	uint64_t now_us = clock_realtime_us();
	TRY(run_manifest_read(
		op, part->output.writer.store, arena_cstr(&op->arena, part->run->base), &base));
	part->has_future_base = clock_is_in_future(base.run.ended_us);
	struct reader ids = reader_of(part->run->packs_to_read);
	for (uint64_t id = reader_u64(&ids); !ids.failed; id = reader_u64(&ids))
		hash_map_put(&part->to_read, pack_key(&id),
			ARENA_NEW(&part->output.arena, struct backup_pack));
	for (size_t i = 0; i < base.pack_count; i++) {
		const struct backup_pack *pack = &base.packs[i];
		struct backup_pack *to_read = hash_map_find(&part->to_read, pack_key(&pack->id));
		if (to_read)
			*to_read = *pack;
		if (is_outdated(pack, now_us))
			hash_map_put(&part->output.outdated, pack_key(&pack->id), part);
	}
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < base.segment_count; i++)
		if (base.segments[i].has_accounts == has_accounts(part))
			TRY(op_release(
				op, mark, load_base_segment(op, part, base.segments[i].name)));
	return NULL;
}

static struct error *load(struct op *op, struct backup_part *part)
{
	struct backup_progress progress;
	TRY(backup_part_progress(op, part->output.writer.store, part->run, part->number, &progress,
		&part->segment_count));
	buf_append(&part->cursor, progress.cursor);
	part->totals = progress.totals;
	part->is_done = progress.is_last;
	part->is_loaded = true;
	return part->run->base.len && !part->is_done ? load_base(op, part) : NULL;
}

static const struct backup_entry *base_entry(const struct backup_part *part, struct uuid id)
{
	return hash_map_find(&part->base, uuid_as_slice(&id));
}

/* Marks a damaged pack as outdated, so that its chunks are written again. Entries that were already
 * processed found their own chunks in it intact, and the next run copies those chunks to a new
 * pack. */
static struct error *note_damage(struct op *op, void *context, const struct backup_chunk *chunk,
	struct slice records, const struct error *damage)
{
	struct backup_part *part = context;
	if (damage && !hash_map_put(&part->damaged, pack_key(&chunk->pack), part)) {
		log_warn(op, "backup-pack-damaged", FIELD_ERROR(op, damage));
		hash_map_put(&part->output.outdated, pack_key(&chunk->pack), part);
		backup_record_put(&part->records, RECORD_PACK,
			&(struct backup_pack){.id = chunk->pack, .weight = PACK_LOST_WEIGHT});
	}
	return NULL;
}

static struct error *pace_scrub(struct op *op, void *context)
{
	return backup_keep_pace(op, &((struct backup_part *)context)->output.source, 1);
}

static struct error *scrub(
	struct op *op, struct backup_part *part, const struct backup_entry *earlier)
{
	struct arena_mark mark = arena_mark(&op->arena);
	return op_release(op, mark,
		scrub_entry(op, part->output.writer.store, earlier, &part->to_read,
			(struct chunk_visitor){note_damage, pace_scrub, part}));
}

/* ---- Entries ---- */

static void add_entry(struct backup_part *part, const struct backup_entry *entry)
{
	backup_record_put(&part->records, RECORD_ENTRY, entry);
	part->totals.accounts += has_accounts(part);
	part->totals.messages += entry->messages;
}

static void add_problem(
	struct op *op, struct backup_part *part, const struct backup_entry *entry, const char *text)
{
	const char *line = arena_printf(&op->arena, "%s: %s", entry_title(&op->arena, entry), text);
	backup_record_put(
		&part->records, RECORD_PROBLEM, &(struct backup_problem){slice_from_cstr(line)});
	part->totals.problems++;
}

/* An entry with problems is read again by the next run. */
static struct error *finish_entry(
	struct op *op, struct backup_part *part, struct indexer *indexer, struct backup_entry entry)
{
	TRY(indexer_finish(op, indexer, &entry));
	for (size_t i = 0; i < MIN_OF(indexer->problem_count, (size_t)PROBLEMS_PER_ENTRY); i++)
		add_problem(op, part, &entry, indexer->problems[i]);
	if (indexer->problem_count > PROBLEMS_PER_ENTRY)
		add_problem(op, part, &entry,
			arena_printf(&op->arena, "%zu more problems",
				indexer->problem_count - PROBLEMS_PER_ENTRY));
	if (indexer->problem_count)
		entry.refresh_us = ENTRY_HAS_PROBLEMS;
	add_entry(part, &entry);
	return NULL;
}

static void keep_earlier(struct op *op, struct backup_part *part, struct uuid id, const char *what,
	const struct error *err)
{
	const struct backup_entry *earlier = base_entry(part, id);
	struct backup_entry entry = earlier ? *earlier : (struct backup_entry){.id = id};
	add_problem(op, part, &entry,
		arena_printf(&op->arena, "%s cannot be read, so this run has %s: %s", what,
			earlier ? "its previous state" : "nothing of it",
			error_chain(&op->arena, err)));
	entry.refresh_us = ENTRY_HAS_PROBLEMS;
	if (earlier)
		add_entry(part, &entry);
}

/* Records whether damage blocks the account's backup. A part that copies a single account records
 * nothing, because it reads a checkpoint and not the live store. */
static struct error *record_result(
	struct op *op, const struct backup_part *part, struct account_id account, bool is_blocked)
{
	const struct backup_source *source = &part->output.source;
	if (!ID_IS_NIL(source->only))
		return NULL;
	return known_damage_record_backup(
		op, mail_store_engine(source->mails), account, is_blocked);
}

/* Defers all incoming mail if the tables or the list of accounts are damaged, because a restore
 * would then lack new users and queued mail. Returns `err`, the result of reading them. */
static struct error *defer_all_if_damaged(
	struct op *op, const struct backup_part *part, struct error *err)
{
	if (err && err->kind == ERR_CORRUPT && !part->output.writer.has_failed)
		TRY(record_result(op, part, DAMAGE_ALL_ACCOUNTS, true));
	return err;
}

bool backup_parts_cover_server(struct arena *arena, const struct run_manifest *manifest)
{
	const char *title = entry_title(arena, &(struct backup_entry){.id = tables_before});
	const char *unread = arena_printf(arena, "%s: " TABLES_UNREAD, title);
	const char *unlisted = arena_printf(arena, "%s: " ACCOUNTS_UNLISTED, title);
	for (size_t i = 0; i < manifest->problem_count; i++)
		if (slice_starts_with(manifest->problems[i], slice_from_cstr(unread)) ||
			slice_starts_with(manifest->problems[i], slice_from_cstr(unlisted)))
			return false;

	/* If the list of problems was truncated, the answer is no, because one of those two
	 * problems may have been left out. */
	return manifest->problem_count >= manifest->run.totals.problems;
}

static struct error *index_tables(struct op *op, struct backup_part *part, struct indexer *indexer)
{
	const struct backup_entry *earlier[] = {
		base_entry(part, tables_before), base_entry(part, tables_after)};
	for (size_t i = 0; i < ARRAY_SIZE(earlier); i++)
		if (earlier[i]) {
			TRY(scrub(op, part, earlier[i]));
			TRY(indexer_reuse(op, indexer, earlier[i]));
		}
	if (!part->number) {
		TRY(defer_all_if_damaged(op, part, tables_copy_before_accounts(op, indexer)));
		return finish_entry(op, part, indexer, (struct backup_entry){.id = tables_before});
	}
	const char *name =
		arena_printf(&op->arena, "%s%06u", prefix_of(&op->arena, part->run, 0), 0);
	struct entry_list first;
	TRY(segment_entries(op, part->output.writer.store, slice_from_cstr(name), &first));
	for (size_t i = 0; i < first.count; i++)
		TRY(indexer_leave_out(op, indexer, &first.items[i]));
	TRY(defer_all_if_damaged(op, part, tables_copy_after_accounts(op, indexer)));
	return finish_entry(op, part, indexer, (struct backup_entry){.id = tables_after});
}

static struct error *copy_tables(struct op *op, struct backup_part *part)
{
	struct indexer indexer;
	indexer_init(&indexer, &part->output);
	struct error *err = index_tables(op, part, &indexer);
	indexer_done(&indexer);
	part->is_done = true;
	/* If the tables are damaged, the base run's copy of them is kept, so that the accounts' new
	 * mail is still backed up. */
	const struct uuid id = part->number ? tables_after : tables_before;
	if (!err || err->kind != ERR_CORRUPT || part->output.writer.has_failed ||
		!base_entry(part, id))
		return err;
	keep_earlier(op, part, id, TABLES_UNREAD, err);
	return NULL;
}

/* ---- Accounts ---- */

/* Adds the account to its entry. With `may_repeat`, missing content gives ERR_CONFLICT, because it
 * may have been purged since the image was read. */
static struct error *index_account(struct op *op, struct backup_part *part, struct indexer *indexer,
	struct account_id account, bool may_repeat)
{
	const struct backup_source *source = &part->output.source;
	const struct image_sink sink = indexer_sink(indexer, base_entry(part, account.uuid));
	struct account_image image;
	TRY(account_image_read(op, source->mails, account, &sink, &image));
	if (indexer->problem_count && may_repeat)
		return op_fail(op, ERR_CONFLICT, "%s", indexer->problems[0]);
	for (size_t i = 0; i < image.problem_count; i++)
		indexer_add_problem(indexer, image.problems[i]);
	part->totals.changed++;
	return finish_entry(op, part, indexer,
		(struct backup_entry){.id = account.uuid,
			.address = image.address,
			.modseq = image.modseq,
			.refresh_us = image.expires_us,
			.is_removed = image.is_removed,
			.messages = image.messages});
}

static struct error *try_account(
	struct op *op, struct backup_part *part, struct indexer *indexer, struct account_id account)
{
	const struct backup_entry *earlier = base_entry(part, account.uuid);
	struct arena_mark mark = arena_mark(&op->arena);
	bool has_learnt = !earlier;
	for (bool may_repeat = true;; indexer_restart(op, indexer)) {
		struct error *err = has_learnt ? NULL : indexer_reuse(op, indexer, earlier);
		has_learnt = !err;
		err = op_release(op, mark,
			err ? err : index_account(op, part, indexer, account, may_repeat));
		if (!err)
			return record_result(op, part, account, false);
		if (err->kind == ERR_CANCELLED || part->output.writer.has_failed)
			return err;
		if (err->kind == ERR_CONFLICT && may_repeat) {
			may_repeat = false;
		} else if (error_is_outage(err) && part_output_wait(&part->output)) {
			TRY(backup_keep_pace(op, &part->output.source, 0));
		} else {
			keep_earlier(op, part, account.uuid, "the account", err);
			return err->kind == ERR_CORRUPT ? record_result(op, part, account, true)
							: NULL;
		}
	}
}

static struct error *copy_account(
	struct op *op, struct backup_part *part, struct account_id account)
{
	struct indexer indexer;
	indexer_init(&indexer, &part->output);
	struct error *err = try_account(op, part, &indexer, account);
	indexer_done(&indexer);
	return err;
}

static bool is_unchanged(
	const struct backup_part *part, const struct backup_entry *entry, uint64_t modseq)
{
	if (entry->modseq != modseq || !entry->has_copies || part->has_future_base ||
		(entry->refresh_us && entry->refresh_us <= clock_realtime_us()))
		return false;
	if (known_damage_of((struct account_id){entry->id}) & DAMAGE_BLOCKS_BACKUP)
		return false;
	struct reader packs = reader_of(entry->packs);
	for (uint64_t pack, bytes; backup_next_pack_use(&packs, &pack, &bytes);)
		if (hash_map_find(&part->output.outdated, slice_of(&pack, sizeof(pack))))
			return false;
	return true;
}

static bool segment_is_full(const struct backup_part *part)
{
	return part->totals.accounts - part->accounts_before >= SEGMENT_ACCOUNTS ||
	       part->output.writer.objects >= SEGMENT_PACKS ||
	       clock_monotonic_ns() - part->begun_ns >= SEGMENT_NS;
}

static void set_cursor(struct backup_part *part, struct slice partition)
{
	part->cursor.len = 0;
	buf_append(&part->cursor, partition);
}

/* Copies the remaining accounts that the base run names. It is for when a damaged block prevents
 * listing the accounts. */
static struct error *copy_known_accounts(
	struct op *op, struct backup_part *part, const struct error *damage)
{
	const struct slice cursor = buf_as_slice(&part->cursor);
	struct hash_cursor at = {0};
	struct account_id account;
	add_problem(op, part, &(struct backup_entry){.id = tables_before},
		arena_printf(&op->arena, ACCOUNTS_UNLISTED ", so this run may lack new ones: %s",
			error_chain(&op->arena, damage)));
	for (void *entry; hash_map_next(&part->base, &at, NULL, &entry);) {
		account.uuid = ((const struct backup_entry *)entry)->id;
		if (slice_compare(ID_SLICE(account), cursor) > 0)
			TRY(copy_account(op, part, account));
	}
	part->is_done = true;
	return NULL;
}

static struct error *copy_page(struct op *op, struct backup_part *part)
{
	struct mail_store *mails = part->output.source.mails;
	struct account_id accounts[PAGE];
	uint64_t modseqs[PAGE];
	struct slice *partitions, own[PAGE];
	size_t listed, count = 0;
	struct engine *engine = mail_store_engine(mails);
	struct error *err = engine_partitions(engine, op, &account_table,
		buf_as_slice(&part->cursor), PAGE, &partitions, &listed);
	err = defer_all_if_damaged(op, part, err);
	/* The fallback to the base run's accounts works only for the embedded store, which lists
	 * accounts in the order of their ids. */
	if (err && err->kind == ERR_CORRUPT && part->base.count && !engine->is_shared)
		return copy_known_accounts(op, part, err);
	TRY(err);
	part->is_done = !listed;
	for (size_t i = 0; i < listed; i++)
		if (account_of_partition(partitions[i], &accounts[count]) &&
			is_own(part, accounts[count].uuid))
			own[count++] = partitions[i];
	/* If the batch read of the heads fails, the MODSEQs become 0, so that each account is read
	 * by itself. */
	if (count && commit_stored_modseqs(op, mail_store_commit(mails), accounts, count, modseqs))
		memset(modseqs, 0, sizeof(modseqs));
	for (size_t i = 0; i < count; i++) {
		const struct backup_entry *earlier = base_entry(part, accounts[i].uuid);
		if (earlier)
			TRY(scrub(op, part, earlier));
		if (earlier && is_unchanged(part, earlier, modseqs[i]))
			add_entry(part, earlier);
		else
			TRY(copy_account(op, part, accounts[i]));
		set_cursor(part, own[i]);
		if (segment_is_full(part))
			return NULL;
	}
	if (listed)
		set_cursor(part, partitions[listed - 1]);
	return backup_keep_pace(op, &part->output.source, count);
}

static struct error *copy_accounts(struct op *op, struct backup_part *part)
{
	struct arena_mark mark = arena_mark(&op->arena);
	part->accounts_before = part->totals.accounts;
	part->begun_ns = clock_monotonic_ns();
	part->output.waited_ns = 0;
	while (!part->is_done && !segment_is_full(part))
		TRY(op_release(op, mark, copy_page(op, part)));
	return NULL;
}

static struct error *write_segment(struct op *op, struct backup_part *part)
{
	struct pack_writer *writer = &part->output.writer;
	struct buf segment = buf_in(&op->arena);
	TRY(pack_writer_flush(op, writer));
	part->totals = backup_part_totals(part);
	writer->bytes = writer->objects = 0;
	backup_record_put(&segment, RECORD_PROGRESS,
		&(struct backup_progress){
			buf_as_slice(&part->cursor), part->is_done, part->totals});
	buf_append(&segment, buf_as_slice(&writer->records));
	buf_append(&segment, buf_as_slice(&part->records));
	writer->records.len = part->records.len = 0;
	const char *name = arena_printf(&op->arena, "%s%06zu",
		prefix_of(&op->arena, part->run, part->number), part->segment_count++);
	return backup_store_save(op, writer->store, name, buf_as_slice(&segment));
}

struct error *backup_part_step(struct op *op, struct backup_part *part, bool *ret_is_done)
{
	struct arena_mark mark = arena_mark(&op->arena);
	if (!part->is_loaded)
		TRY(op_release(op, mark, load(op, part)));
	*ret_is_done = part->is_done;
	if (part->is_done)
		return NULL;
	struct error *err = has_accounts(part) ? copy_accounts(op, part) : copy_tables(op, part);
	if (!err)
		err = write_segment(op, part);
	/* Another node has written this segment first, or a pack's random id was in use. The next
	 * attempt starts the segment again. */
	if (err && err->kind == ERR_EXISTS)
		error_reclassify(err, ERR_CONFLICT);
	*ret_is_done = part->is_done;
	return err;
}
