/* Gmail shows a message once in the folder of each of its labels. The import downloads the message
 * for the first label, and copies it locally for the other labels, so the copies share their
 * content. */

#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/imap/import_private.h"
#include "jobs/migrate/message_change.h"

/* How many of the target's newest messages may be copies whose record was not written. */
#define RECENT_MAX 500

bool gmail_shares_content(const struct importing *importing)
{
	return source_is_gmail(&importing->source) && !importing->request.keeps_uids &&
	       !importing->config.is_export && !importing->config.only_compares;
}

/* Finds recent copies whose record was not written. A copy has no idempotency key, but keeps the id
 * of its original. */
struct error *gmail_find_unrecorded(
	struct op *op, struct importing *importing, const struct uid_set *recorded)
{
	const struct import_config *config = &importing->config;
	struct mailbox_work *work = &importing->work;
	struct uid_set uids = {.arena = &op->arena};
	struct snapshot *snapshot;
	struct message *messages;
	size_t count;
	TRY(mailbox_snapshot(op, config->store, config->account, work->target, &snapshot));
	const uint32_t total = snapshot_count(snapshot);
	for (uint32_t i = total - MIN_OF(total, RECENT_MAX); i < total; i++)
		if (!uid_set_contains(recorded, snapshot_at(snapshot, i).uid))
			uid_set_add(&uids, snapshot_at(snapshot, i).uid);
	const uint32_t uidvalidity = snapshot_uidvalidity(snapshot);
	snapshot_unref(snapshot);
	if (uid_set_is_empty(&uids))
		return NULL;

	TRY(mailbox_messages(
		op, config->store, config->account, work->target, &uids, &messages, &count));
	for (size_t i = 0; i < count; i++) {
		struct changed_message *copy = ARENA_NEW(&work->arena, struct changed_message);
		*copy = (struct changed_message){true, uidvalidity, messages[i].uid};
		hash_map_put(&work->unrecorded, ID_SLICE(messages[i].id), copy);
	}
	return NULL;
}

/* Sets message->original if the sighting has been imported, and is still where it was put. */
static struct error *try_sighting(struct op *op, struct importing *importing,
	const struct sighting *sighting, struct source_message *message)
{
	const struct import_config *config = &importing->config;
	const struct census_folder *folder = &importing->census.folders[sighting->folder];
	struct uid_set uids = {.arena = &op->arena};
	struct imported_message record;
	struct message *here;
	size_t count;
	bool is_found;
	if (slice_equal(folder->raw, importing->work.from->raw))
		return NULL;
	TRY(record_find(op, config->store, config->account,
		record_id(&importing->request, false, folder->raw), folder->uidvalidity,
		sighting->uid, &is_found, &record));
	if (!is_found)
		return NULL;

	uid_set_add(&uids, record.uid);
	struct error *err = mailbox_messages(op, config->store, config->account,
		(struct mailbox_id){record.mailbox_id}, &uids, &here, &count);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	if (!count || here->size != record.size || here->internal_date_us != record.received_us)
		return NULL;

	struct gmail_original *original = ARENA_NEW(&op->arena, struct gmail_original);
	*original = (struct gmail_original){record, here->id};
	message->original = original;
	return NULL;
}

struct error *gmail_find_original(
	struct op *op, struct importing *importing, struct source_message *message)
{
	const struct sighting *sightings;
	const size_t count = census_find(&importing->census, message->gmail_id, &sightings);
	for (size_t i = 0; i < count && !message->original; i++)
		TRY(try_sighting(op, importing, &sightings[i], message));
	return NULL;
}

static struct error *copy_original(struct op *op, struct importing *importing,
	const struct imported_message *original, struct changed_message *ret_copy)
{
	const struct import_config *config = &importing->config;
	struct uid_set uids = {.arena = &op->arena};
	struct copy_result copied;
	uid_set_add(&uids, original->uid);
	TRY(mailbox_copy(op, config->store, config->account,
		(struct mailbox_id){original->mailbox_id}, &uids, importing->work.target, &copied));
	if (!copied.count)
		return op_fail(op, ERR_CONFLICT, "a message was removed before it could be copied");
	*ret_copy = (struct changed_message){true, copied.uidvalidity, copied.to[0]};
	return NULL;
}

/* The flags may have changed at the source since the original was imported. */
static struct error *update_flags(struct op *op, const struct import_config *config,
	struct slice flags, struct imported_message *inout_row)
{
	const struct mailbox_id mailbox = {inout_row->mailbox_id};
	const struct message_change change = {config->account, mailbox, inout_row->uid,
		inout_row->sha256, inout_row->size, inout_row->flags, flags, mailbox};
	struct changed_message changed;
	if (flag_list_equal(inout_row->flags, flags))
		return NULL;
	inout_row->flags = flags;
	return message_change_apply(op, config->store, &change, &changed);
}

struct error *gmail_copy(struct op *op, struct importing *importing,
	const struct source_message *message, struct import_report *report)
{
	const struct import_config *config = &importing->config;
	struct mailbox_work *work = &importing->work;
	struct record record = {work->uidvalidity, message->uid, message->original->record};
	struct imported_message *row = &record.message;
	struct changed_message copy = {0};
	bool is_moved = false;
	TRY(sync_move(op, importing, message, row->sha256, report, &is_moved));
	if (is_moved)
		return NULL;

	const struct changed_message *earlier =
		hash_map_remove(&work->unrecorded, ID_SLICE(message->original->id));
	if (earlier)
		copy = *earlier;
	else
		TRY(copy_original(op, importing, row, &copy));
	row->mailbox_id = work->target.uuid;
	row->uidvalidity = copy.uidvalidity;
	row->uid = copy.uid;
	TRY(update_flags(op, config, import_flag_names(&op->arena, message), row));
	report->counts[earlier ? IMPORT_THERE : IMPORT_ADDED]++;
	return record_put(op, config->store, config->account, work->record, &record, 1);
}
