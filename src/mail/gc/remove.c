/* Removes the messages and blobs of a batch, in the order of README.md, so that a retry after a
 * crash at any point can finish the removal. */

#include "mail/gc/batch.h"

#include "base/byte_cache.h"
#include "base/clock.h"
#include "base/metric.h"
#include "base/world.h"
#include "mail/store/content/equal_bodies.h"
#include "mail/store/messages/subject_blocks.h"
#include "storage/engine/buckets.h"
#include "storage/engine/rows.h"
#include "storage/schema/content.h"

METRIC_COUNTER(blobs_removed, "blobs_removed_total", "Blobs removed after the grace period");

static bool is_sharer(const struct candidate *c)
{
	return !ID_EQUAL(c->message, c->blob);
}

static struct error *write_rows(struct op *op, struct batch *batch, const struct mutations *rows)
{
	return engine_write(batch->store->engine, op, rows->items, rows->count, DURABLE);
}

static struct error *remove_with_timeout(
	struct op *op, struct mail_store *store, const struct blob_id *blobs, size_t count)
{
	if (!count)
		return NULL;
	uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + CONTENT_REQUEST_NS;
	/* A store may not support bulk removal. */
	struct error *err = count == 1 ? blob_remove(store->blobs, op, *blobs)
				       : blob_remove_many(store->blobs, op, blobs, count);
	op->deadline_ns = deadline_ns;
	return err;
}

static struct engine_read read_of_summary(struct arena *arena, struct uuid message)
{
	return (struct engine_read){.table = &message_table,
		.partition = key_id(arena, message),
		.key = key_kind_row(arena, MESSAGE_SUMMARY)};
}

/* A committed message keeps its blob reference for as long as it has a summary. If the reference is
 * missing, other messages that share the blob may have lost theirs too, so sharers_protect_blob()
 * protects the blob. */
static struct error *keep_if_reference_is_lost(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	struct arena *arena = &op->arena;
	const struct candidate **sharers = ARENA_ARRAY(arena, const struct candidate *, count + 1);
	size_t asked = 0;
	struct mutations references = {.arena = arena};
	for (size_t i = 0; i < count; i++) {
		if (!is_sharer(list[i]) || !list[i]->has_deletion)
			continue;
		sharers[asked++] = list[i];
		put_blob_references(
			&references, list[i]->account, list[i]->message, list[i]->blob, 0);
	}
	struct engine_read *reads = ARENA_ARRAY(arena, struct engine_read, references.count + 1);
	for (size_t i = 0; i < references.count; i++)
		reads[i] = (struct engine_read){.table = references.items[i].table,
			.partition = references.items[i].partition,
			.key = references.items[i].key};
	TRY(engine_get_many(batch->store->engine, op, reads, references.count, READ_NORMAL));
	for (size_t i = 0; i < references.count; i++) {
		const struct candidate *c = sharers[i * asked / references.count];
		struct engine_read summary = read_of_summary(arena, c->message.uuid);
		/* The summary is read after the reference, because a concurrent collector deletes
		 * the summary first. */
		if (!reads[i].found)
			TRY(engine_get_many(batch->store->engine, op, &summary, 1, READ_NORMAL));
		if (summary.found)
			TRY(sharers_protect_blob(op, batch->store->engine, c->blob, c->account));
	}
	return NULL;
}

/* Erases the stored sort keys, with one scan for each account. */
static struct error *erase_subjects(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	bool is_done[BATCH_MAX] = {0};
	for (size_t i = 0; i < count; i++) {
		const struct account_id account = list[i]->account;
		if (is_done[i] || ID_IS_NIL(account))
			continue;

		struct message_id messages[BATCH_MAX];
		size_t message_count = 0;
		for (size_t j = i; j < count; j++) {
			if (!ID_EQUAL(list[j]->account, account))
				continue;
			messages[message_count++] = list[j]->message;
			is_done[j] = true;
		}
		TRY(subject_blocks_erase(op, batch->store, account, messages, message_count));
	}
	return NULL;
}

static void delete_summary(struct mutations *out, const struct candidate *c, uint64_t now_us)
{
	/* The message has no location, and a purge is recorded in its deletion record (invariants 5
	 * and 2 of README.md). */
	INVARIANT(!c->has_location || is_planted(BUG_FORGOTTEN_LOCATION));
	INVARIANT(!c->is_purged || (c->has_deletion && c->gone.state == GONE_PURGED));
	mutations_delete(out, &message_table, key_id(out->arena, c->message.uuid),
		key_kind_row(out->arena, MESSAGE_SUMMARY), now_us);
}

/* Adds deletes of the message's references. A message that shares no content rarely has any, so the
 * embedded store deletes only those that exist or are damaged. There a read is cheaper than a
 * tombstone, and no delayed write can appear later. */
static struct error *delete_references(struct op *op, struct engine *engine,
	const struct candidate *c, uint64_t now_us, struct mutations *out)
{
	size_t at = out->count;
	delete_sharer(out, c->message, c->blob, now_us);
	if (engine->is_shared || is_sharer(c) || !c->has_deletion)
		return NULL;

	while (at < out->count) {
		const struct mutation *row = &out->items[at];
		struct engine_read read = {row->table, row->partition, row->key};
		struct error *err = engine_get_many(engine, op, &read, 1, READ_NORMAL);
		if (err && err->kind != ERR_CORRUPT)
			return err;
		if (err || read.found)
			at++;
		else
			out->items[at] = out->items[--out->count];
	}
	return NULL;
}

/* Deletes the summaries, references and Message-ID rows. */
static struct error *delete_messages(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	struct arena *arena = &op->arena;
	/* Take the deletes' version before sharers_protect_blob() writes its reference. That
	 * reference then has a higher version, and survives the deletes for a candidate that orphan
	 * collection filed for the same blob. */
	const uint64_t now_us = clock_realtime_us();
	TRY(keep_if_reference_is_lost(op, batch, list, count));
	struct mutations first = {.arena = arena};
	struct mutations rest = {.arena = arena};
	for (size_t i = 0; i < count; i++) {
		const struct candidate *c = list[i];
		/* Delete the summary before the reference. In the other order, a retry after a
		 * crash would conclude that the reference was lost. */
		delete_summary(is_sharer(c) ? &first : &rest, c, now_us);
		TRY(delete_references(op, batch->store->engine, c, now_us, &rest));
		/* The content's hold row is deleted again. If the content was released during a
		 * network partition, the first delete has not reached every data centre. */
		if (!c->has_deletion && batch->store->engine->has_remote_datacenters)
			mutations_delete(&rest, &message_table, key_id(arena, c->message.uuid),
				key_kind_row(arena, MESSAGE_HOLD), now_us);
		struct slice names[2];
		for (size_t n = c->name_hash ? keys_message_names(arena, c->name_hash, names) : 0;
			n--;)
			mutations_delete(&rest, &message_name_table, names[n],
				key_message_name(arena, c->account, c->message), now_us);
	}
	TRY(write_rows(op, batch, &first));
	for (size_t i = 0; i < count; i++)
		byte_cache_forget(batch->store->summaries, list[i]->message.uuid);
	return write_rows(op, batch, &rest);
}

static struct error *remove_own_parts(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	struct blob_id parts[BATCH_MAX];
	size_t part_count = 0;
	for (size_t i = 0; i < count; i++)
		if (is_sharer(list[i]))
			parts[part_count++] = (struct blob_id){list[i]->message.uuid};
	return remove_with_timeout(op, batch->store, parts, part_count);
}

/* Checks the first half of invariant 9: a blob is still in use while the message with the same id
 * has a summary. */
static struct error *find_summaries(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count);
	for (size_t i = 0; i < count; i++)
		reads[i] = read_of_summary(&op->arena, list[i]->blob.uuid);
	TRY(engine_get_many(batch->store->engine, op, reads, count, READ_NORMAL));
	for (size_t i = 0; i < count; i++)
		list[i]->is_unreferenced = !reads[i].found;
	return NULL;
}

/* Checks the second half of invariant 9: a blob is still in use while a reference from any message
 * is recorded. */
static struct error *find_references(struct op *op, struct batch *batch, struct candidate *c)
{
	struct engine *engine = batch->store->engine;
	struct sharers sharers;
	if (!c->is_unreferenced)
		return NULL;
	c->blob_is_young = blob_may_gain_sharers(c->blob);
	TRY(sharers_list(op, engine, c->blob, 1, &sharers));
	bool is_shared = sharers.count != 0;
	/* The delivery's other recipients may have their home in another data centre, and their
	 * references need not have arrived here. */
	if (!is_shared && is_sharer(c) && engine->has_remote_datacenters)
		TRY(blob_is_shared_anywhere(op, engine, c->blob, &is_shared));
	c->is_unreferenced = !is_shared;
	return NULL;
}

/* Invariant 3: a deduplicated body outlasts its last message for as long as an append may still
 * reuse it. The blob gets a new candidate that is due after that time. The candidate has an unused
 * message id, so that the removed message's rows and its finished candidate do not apply to it. */
static struct error *postpone_young_blob(struct op *op, struct batch *batch, struct candidate *c)
{
	if (!c->is_unreferenced || !c->blob_is_young)
		return NULL;
	c->is_unreferenced = false;

	struct arena *arena = &op->arena;
	const struct message_id nobody = {blob_new_inline_id().uuid};
	const struct blob_candidate row = {.blob_id = c->blob.uuid};
	const uint64_t version = MAX_OF(clock_realtime_us(),
		blob_put_us(c->blob) + BODY_KEPT_US - mail_settings.grace_ms * 1000);
	struct mutations rows = {.arena = arena};
	mutations_put(&rows, &blob_candidate_table, key_candidates(arena, nobody, version),
		key_id_row(arena, 0, nobody.uuid), row_encode_in(arena, &blob_candidate_row, &row),
		version);
	return write_rows(op, batch, &rows);
}

static struct error *remove_blobs(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	struct blob_id blobs[BATCH_MAX];
	size_t blob_count = 0;
	for (size_t i = 0; i < count; i++) {
		bool is_wanted = list[i]->is_unreferenced;
		/* Each blob is listed once, although several messages that shared it may be in the
		 * batch. */
		for (size_t j = 0; j < blob_count && is_wanted; j++)
			is_wanted = !ID_EQUAL(blobs[j], list[i]->blob);
		if (is_wanted)
			blobs[blob_count++] = list[i]->blob;
	}
	TRY(remove_with_timeout(op, batch->store, blobs, blob_count));
	batch->removed += blob_count;
	metric_add(&blobs_removed, (int64_t)blob_count);
	return NULL;
}

/* Returns the version for deleting the deletion record and the vault row. The rows of a later
 * deletion have a higher version, so they survive. */
static uint64_t tombstone_version(const struct candidate *c)
{
	return c->state == CANDIDATE_OPEN ? rows_version_above(c->deletion_version) : c->version;
}

/* An account's vault list is read whole, so it must not accumulate a tombstone per message. Every
 * entry up to a candidate is past its grace period, and one partition delete removes them all. An
 * entry that a repair rewrote later is deleted by itself. So is every entry under a legal hold,
 * because the hold keeps the other entries. */
static struct error *drop_vault_entries(struct op *op, struct mail_store *store,
	struct candidate *const *list, size_t count, struct mutations *out)
{
	struct arena *arena = &op->arena;
	struct engine_read *reads = ARENA_ARRAY(arena, struct engine_read, count + 1);
	bool is_held[BATCH_MAX];
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){.table = &vault_table,
			.partition = key_vault(arena, list[i]->account, list[i]->version),
			.key = key_id_row(arena, 0, list[i]->message.uuid)};
	TRY(candidates_are_on_hold(op, store, list, count, is_held));
	TRY(engine_get_many(store->engine, op, reads, count, READ_NORMAL));
	for (size_t i = 0; i < count; i++) {
		const struct engine_read *read = &reads[i];
		if (is_held[i] || (read->found && read->row.version > list[i]->version))
			mutations_delete(out, &vault_table, read->partition, read->key,
				tombstone_version(list[i]));
		else
			mutations_delete(
				out, &vault_table, read->partition, SLICE_NONE, list[i]->version);
	}
	return NULL;
}

/* Removes the deletion records and the vault entries. */
static struct error *delete_deletion_records(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	struct arena *arena = &op->arena;
	struct candidate *expired[BATCH_MAX] = {0};
	size_t expired_count = 0;
	struct mutations rows = {.arena = arena};
	for (size_t i = 0; i < count; i++) {
		const struct candidate *c = list[i];
		if (!c->has_deletion)
			continue;
		const uint64_t version = tombstone_version(c);
		struct slice key = key_id_row(arena, 0, c->message.uuid);
		struct slice earlier = key_vault(arena, c->account, c->version);
		struct slice latest = key_vault(arena, c->account, c->gone.modseq);
		mutations_delete(&rows, &message_table, key_id(arena, c->message.uuid),
			key_kind_row(arena, MESSAGE_DELETION), version);
		/* Deleting a partition also removes the older vault entries. That is wrong for a
		 * purge, which comes before the retention has passed, and for a deletion whose
		 * MODSEQ is not its time. */
		if (batch->store->engine->drops_partitions && !c->is_purged &&
			c->arose_us == c->version)
			expired[expired_count++] = list[i];
		else
			mutations_delete(&rows, &vault_table, earlier, key, version);
		if (!slice_equal(earlier, latest))
			mutations_delete(&rows, &vault_table, latest, key, version);
		if (c->is_purged)
			bucket_put_receipt(&rows, &blob_candidate_table,
				key_candidates(arena, c->message, deleted_at(&c->gone)), key,
				version);
	}
	TRY(drop_vault_entries(op, batch->store, expired, expired_count, &rows));
	return write_rows(op, batch, &rows);
}

static struct error *finish_candidates(
	struct op *op, struct batch *batch, struct candidate *const *list, size_t count)
{
	struct mutations receipts = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++)
		bucket_put_receipt(&receipts, &blob_candidate_table,
			key_shard(&op->arena, list[i]->shard, list[i]->day),
			key_id_row(&op->arena, 0, list[i]->message.uuid), list[i]->version);
	return write_rows(op, batch, &receipts);
}

const struct step removing_steps[STEPS_MAX] = {
	{CANDIDATE_OPEN, .many = erase_subjects},
	{CANDIDATE_OPEN, .many = delete_messages},
	{CANDIDATE_OPEN, .many = remove_own_parts},
	{CANDIDATE_OPEN, .many = find_summaries},
	{CANDIDATE_OPEN, .one = find_references},
	{CANDIDATE_OPEN, .one = postpone_young_blob},
	{CANDIDATE_OPEN, .many = remove_blobs},
	{CANDIDATE_OPEN | CANDIDATE_DROPPED, .many = delete_deletion_records},
	{CANDIDATE_OPEN | CANDIDATE_DROPPED | CANDIDATE_SETTLED, .many = finish_candidates},
};
