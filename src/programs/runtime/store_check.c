/* Refuses settings with which the stored mail would be unreadable. The store records its needs,
 * which are the content stores and keys that its mail requires, and a node compares them with what
 * its settings provide. If the settings lack a need, or the store has no record, a sample of the
 * mail is read as evidence. A node that passes the check updates the record. */

#include "programs/runtime/store_check.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/parallel.h"
#include "jobs/backup/restore.h"
#include "mail/store/follow.h"
#include "programs/runtime/content_keys.h"
#include "programs/runtime/start_step.h"
#include "storage/bucket/blob_owner.h"
#include "storage/blob/blob_sealed.h"
#include "storage/cluster/running.h"
#include "storage/commit/commit.h"
#include "storage/engine/change_log.h"
#include "storage/schema/feature_level.h"
#include "storage/schema/message.h"
#include "storage/schema/queue.h"
#include "storage/bucket/blob_s3.h"

#define RECORD_TIMEOUT_NS (3 * NS_PER_S)
#define SAMPLE_TIMEOUT_NS (60 * NS_PER_S)
/* The numbers of messages that are read as evidence: SMALL_SAMPLE if the store has no record, and
 * LARGE_SAMPLE if the settings lack a recorded need. */
#define SMALL_SAMPLE 64
#define LARGE_SAMPLE 1000
#define WRITTEN_NEEDS 2

#define PLACE_SETTINGS "content.store, s3.endpoint, s3.bucket and s3.prefix"

static void add(struct op *op, struct store_needs *needs, const char *need)
{
	*ARENA_PUSH(&op->arena, needs->items, needs->count) = slice_from_cstr(need);
}

struct store_needs store_check_provided(struct op *op, const struct storage *storage)
{
	struct store_needs needs = {0};
	const struct store_needs keys = content_keys_provided(op, keyring_keys(&content_keyring));
	add(op, &needs, storage_content_name(&op->arena));
	for (size_t i = 0; i < keys.count; i++)
		*ARENA_PUSH(&op->arena, needs.items, needs.count) = keys.items[i];
	if (storage->content.fallback)
		add(op, &needs, content_fallback_name(&op->arena));
	return needs;
}

struct error *store_check_explain(struct op *op, struct slice need)
{
	if (store_need_is_content_store(need))
		return op_fail(op, ERR_INVALID,
			"the store keeps content in " SLICE_FMT "; correct " PLACE_SETTINGS
			", or name it in content.fallback_store until `holdfastctl store "
			"move-content` has finished",
			SLICE_ARG(need));
	if (slice_equal(need, SLICE(NEED_PLAIN)))
		return op_fail(op, ERR_INVALID,
			"the store has unencrypted content; set content.accept_plain until "
			"`holdfastctl store encrypt` has finished");
	return op_fail(op, ERR_INVALID,
		"the store has encrypted content; set content.key_file to a file with "
		"the " SLICE_FMT,
		SLICE_ARG(need));
}

static struct error *refuse(struct op *op, const char *reason)
{
	return op_fail(op, ERR_INVALID,
		"%s. To give that mail up, run `holdfastctl store accept-loss`", reason);
}

/* ---- Evidence from the mail itself ---- */

struct sample {
	const struct storage *storage;
	struct slice *ids;
	bool is_everything, has_queue;
	atomic_uint found, missing; /* messages whose content was found or missing */
	atomic_uint opened, unopened, lacking_key;
};

static struct error *try_message(struct op *op, void *context, size_t index)
{
	struct sample *sample = context;
	struct engine_rows rows;
	struct slice bytes;
	struct blob_id id;
	bool is_wanted = false;
	TRY(engine_scan(sample->storage->engine, op, &message_table, sample->ids[index], SLICE_NONE,
		SLICE_NONE, 2, false, READ_NORMAL, &rows));
	/* Only these kinds of row show that the content must exist. A failed delivery may leave the
	 * other kinds. */
	for (size_t i = 0; i < rows.count; i++) {
		struct reader key = reader_of(rows.rows[i].key);
		const uint8_t kind = reader_u8(&key);
		is_wanted |= kind == MESSAGE_HOLD || kind == MESSAGE_LOCATION ||
			     kind == MESSAGE_DELETION || kind == MESSAGE_SHARER;
	}
	if (!is_wanted || !uuid_from_slice(sample->ids[index], &id.uuid))
		return NULL;

	struct error *err =
		blob_read(sample->storage->content.stored, op, id, 0, UINT64_MAX, &bytes);
	if (err && err->kind != ERR_NOT_FOUND)
		return err->kind == ERR_CORRUPT ? NULL : err;
	if (!blob_is_inline(id))
		++*(err ? &sample->missing : &sample->found);
	if (err)
		return NULL;

	err = blob_decrypt_value(sample->storage->blobs, op, id, bytes, &bytes);
	++*(err ? &sample->unopened : &sample->opened);
	sample->lacking_key += err && err->kind == ERR_UNAVAILABLE;
	return NULL;
}

static struct error *take_sample(
	struct op *op, const struct storage *storage, size_t limit, struct sample *sample)
{
	size_t count;
	op->deadline_ns = clock_monotonic_ns() + SAMPLE_TIMEOUT_NS;
	sample->storage = storage;
	TRY(engine_partitions(
		storage->engine, op, &queue_mail_table, SLICE_NONE, 1, &sample->ids, &count));
	sample->has_queue = count != 0;
	TRY(engine_partitions(
		storage->engine, op, &message_table, SLICE_NONE, limit, &sample->ids, &count));
	sample->is_everything = count < limit;
	return parallel_each(op, count, try_message, sample);
}

/* Checks a sample of the mail when there is no record to compare with. Content counts as misplaced
 * or undecryptable only if none of the sample works, or a key is lacking, so that some damaged mail
 * is not taken for a wrong setting. With several data centres missing content is tolerated, because
 * a new one may not have it yet. */
static struct error *require_readable(struct op *op, const struct storage *storage)
{
	struct sample sample = {0};
	if (storage->content.was_unavailable)
		return op_fail(op, ERR_UNAVAILABLE, "the object store does not answer");
	TRY(take_sample(op, storage, SMALL_SAMPLE, &sample));
	if (sample.missing && !sample.found && !storage->engine->has_remote_datacenters)
		return refuse(op, arena_printf(&op->arena,
					  "the content of the stored mail is not in %s; "
					  "correct " PLACE_SETTINGS,
					  storage_content_name(&op->arena)));
	if (sample.lacking_key || (sample.unopened && !sample.opened))
		return refuse(op, "the stored mail cannot be decrypted; correct content.key_file "
				  "or content.accept_plain");
	return NULL;
}

/* Applies the pending log entries, and takes the sample again. With Cassandra, a node that has
 * stopped can leave its last messages only in their accounts' logs, and a sample that stands for
 * all mail must include them. */
static struct error *complete_sample(
	struct op *op, const struct storage *storage, struct sample *sample)
{
	struct account_id *accounts;
	size_t count;
	TRY(mail_store_dirty_accounts(op, storage->mails, &accounts, &count));
	for (size_t i = 0; i < count; i++) {
		struct error *err =
			commit_apply_now(op, mail_store_commit(storage->mails), accounts[i]);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}

	*sample = (struct sample){0};
	return take_sample(op, storage, LARGE_SAMPLE, sample);
}

/* Fails unless all mail is readable without `need`, which the settings lack. The sample must cover
 * all mail, unless the new bucket is a copy of the recorded one that was made by other means. A
 * sample cannot tell which of two buckets is the newer, so the recorded one is never marked as
 * released. */
static struct error *require_unneeded(
	struct op *op, const struct storage *storage, struct slice need, bool is_new_place)
{
	struct sample sample = {0};
	const char *reason = store_check_explain(op, need)->message;
	/* From feature level 9 on, a missing key is always refused, because it may also encrypt
	 * rows that no sample of mail covers. */
	if (slice_starts_with(need, SLICE(NEED_KEY)) && features_allow(FEATURE_LEVEL_9))
		return refuse(op, reason);
	struct error *err = take_sample(op, storage, LARGE_SAMPLE, &sample);
	if (!err && sample.is_everything && storage->cluster)
		err = complete_sample(op, storage, &sample);
	if (err)
		return op_fail(op, ERR_INVALID,
			"%s. Whether mail still needs that cannot be checked: %s", reason,
			error_chain(&op->arena, err));

	const bool is_copy = is_new_place && sample.found && storage->content.s3 &&
			     slice_starts_with(need, SLICE(NEED_BUCKET));
	const bool is_unneeded =
		store_need_is_content_store(need)
			? !sample.missing && (sample.is_everything || is_copy)
			: !sample.unopened && sample.is_everything && !sample.has_queue;
	return is_unneeded ? NULL : refuse(op, reason);
}

/* ---- The record ---- */

static struct error *record(
	struct op *op, struct engine *engine, struct store_needs recorded, struct store_needs needs)
{
	struct change_log *log = change_log_of(engine);
	for (size_t i = needs.count; i-- > 0;) {
		if (store_needs_have(recorded, needs.items[i]))
			continue;
		/* A new content store resets the change log, because a running copy to another
		 * engine relies on the content staying where it is. */
		if (log && store_need_is_content_store(needs.items[i]) &&
			!uuid_is_nil(change_log_state(log).id))
			TRY(change_log_reset(op, log, (struct uuid){0}));
		TRY(store_need_set(op, engine, needs.items[i], true));
	}
	return NULL;
}

/* Records the first `count` of the provided needs, and drops those that are not provided. */
static struct error *update(struct op *op, struct engine *engine, struct store_needs recorded,
	struct store_needs provided, size_t count)
{
	TRY(record(op, engine, recorded, (struct store_needs){provided.items, count}));
	for (size_t i = 0; i < recorded.count; i++)
		if (!store_needs_have(provided, recorded.items[i]))
			TRY(store_need_set(op, engine, recorded.items[i], false));
	return NULL;
}

struct own_content {
	struct slice datacenter, stores;
};

static bool disagrees(const struct node_info *node, const void *context)
{
	const struct own_content *own = context;
	return slice_equal(node->datacenter, own->datacenter) &&
	       !node_contents_agree(own->stores, node->settings.content);
}

static struct error *require_readers(struct op *op, const struct storage *storage)
{
	const struct own_content own = {
		storage->engine->datacenter, slice_from_cstr(storage_describe_content(&op->arena))};
	const struct node_info *other;
	op->deadline_ns = clock_monotonic_ns() + SAMPLE_TIMEOUT_NS;
	TRY(node_find_running(op, storage->engine, storage->node, disagrees, &own, &other));
	return other ? op_fail(op, ERR_INVALID,
			       "content.store: the node " SLICE_FMT " reads only " SLICE_FMT
			       "; first give every node the new store as content.fallback_store",
			       SLICE_ARG(other->name), SLICE_ARG(other->settings.content))
		     : NULL;
}

/* Refuses a content store that the mail was moved out of. It still has the oldest mail, so a sample
 * would not show what it lacks. To move back to it, the operator names the present store as the
 * fallback. */
static struct error *refuse_released_place(struct op *op, struct engine *engine,
	struct store_needs recorded, struct store_needs provided)
{
	const struct slice place = provided.items[0];
	bool was_released = false;
	if (!store_needs_have(recorded, place))
		TRY(store_place_was_released(op, engine, place, &was_released));

	for (size_t i = 0; was_released && i < recorded.count; i++)
		if (store_need_is_content_store(recorded.items[i]) &&
			!store_needs_have(provided, recorded.items[i]))
			return refuse(
				op, arena_printf(&op->arena,
					    "the content has moved out of " SLICE_FMT ", and %s",
					    SLICE_ARG(place),
					    store_check_explain(op, recorded.items[i])->message));
	return NULL;
}

/* Refuses settings with which mail would be unreadable, here or on another node. *ret_count is how
 * many of the provided needs the node has to record before it serves. */
static struct error *require_fitting_settings(struct op *op, struct storage *storage,
	struct store_needs recorded, struct store_needs provided, size_t *ret_count)
{
	const bool is_new_place = !store_needs_have(recorded, provided.items[0]);
	bool has_marker = true;
	*ret_count = recorded.count ? WRITTEN_NEEDS : provided.count;
	for (size_t i = 0; i < recorded.count; i++) {
		if (store_needs_have(provided, recorded.items[i]))
			continue;
		TRY(require_unneeded(op, storage, recorded.items[i], is_new_place));
		*ret_count = provided.count;
	}
	if (storage->content.fallback)
		TRY(require_readers(op, storage));

	/* A bucket without our owner marker must pass a sample, because it may be a bucket of the
	 * same name at another endpoint. */
	if (storage->content.owner && !is_new_place)
		TRY(storage->content.was_unavailable
				? op_fail(op, ERR_UNAVAILABLE, "the object store does not answer")
				: blob_owner_has_marker(op, storage->content.owner, &has_marker));
	return recorded.count && has_marker ? NULL : require_readable(op, storage);
}

static struct error *check(struct op *op, struct storage *storage, bool is_starting)
{
	const struct store_needs provided = store_check_provided(op, storage);
	struct store_needs recorded;
	struct store_state state;
	size_t count;
	op->deadline_ns = clock_monotonic_ns() + RECORD_TIMEOUT_NS;
	struct error *err = store_state_get(op, storage->engine, &state);
	TRY(is_starting ? start_step_name_damage(
				  op, "the record of whether the store is retired", err)
			: err);
	TRY(store_require_live(op, &state));

	/* The record is read and written again in every check, because another node may have
	 * dropped a need of this node while no mail depended on it. */
	TRY(store_needs_get(op, storage->engine, &recorded));
	TRY(refuse_released_place(op, storage->engine, recorded, provided));
	if (storage->is_checked) {
		TRY(record(op, storage->engine, recorded,
			(struct store_needs){provided.items, WRITTEN_NEEDS}));
		return content_keys_refresh(op, storage, recorded);
	}

	TRY(require_fitting_settings(op, storage, recorded, provided, &count));
	/* In a running node, content_probe does the claiming. */
	if (is_starting)
		TRY(content_claim(op, &storage->content));
	op->deadline_ns = clock_monotonic_ns() + RECORD_TIMEOUT_NS;
	TRY(update(op, storage->engine, recorded, provided, count));
	TRY(store_needs_get(op, storage->engine, &recorded));
	TRY(content_keys_refresh(op, storage, recorded));
	storage->is_checked = true;
	return NULL;
}

struct error *store_check(struct op *op, struct storage *storage)
{
	AUTO_OP(checking, "store check");
	struct error *err = check(&checking, storage, true);
	if (err && err->kind == ERR_INVALID)
		return op_error_copy(op, err);
	if (err)
		log_info(op, "store-unchecked", FIELD_ERROR(op, err));
	return storage->is_checked ? NULL : content_claim(op, &storage->content);
}

struct error *store_check_strictly(struct op *op, struct storage *storage)
{
	AUTO_OP(checking, "store check");
	return op_error_copy(op, check(&checking, storage, true));
}

struct error *store_check_again(struct op *op, struct storage *storage)
{
	TRY(backup_refuse_incomplete_restore(op, storage->engine));
	op->deadline_ns = clock_monotonic_ns() + RECORD_TIMEOUT_NS;
	if (storage->content.was_unavailable && !blob_s3_check(op, storage->content.s3))
		storage->content.was_unavailable = false;
	return check(op, storage, false);
}

struct error *store_check_accept(struct op *op, struct storage *storage)
{
	const struct store_needs provided = store_check_provided(op, storage);
	struct store_needs recorded;
	TRY(store_needs_get(op, storage->engine, &recorded));
	TRY(content_claim(op, &storage->content));
	for (size_t i = 0; i < recorded.count; i++)
		if (slice_starts_with(recorded.items[i], SLICE(NEED_KEY)) &&
			!store_needs_have(provided, recorded.items[i]))
			TRY(store_place_release(op, storage->engine, recorded.items[i]));
	return update(op, storage->engine, recorded, provided, provided.count);
}
