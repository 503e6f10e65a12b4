/* Restores one account's mail from a backup run into a running server. The saved messages are
 * matched with those of the live account by their original message ids, and those without a match
 * are appended in batches, so the restore can be repeated. A damaged live message is replaced, and
 * purged mail is left out unless the request asks for it. If the run lacks mail, the report names
 * an older run that has it. */

#include "jobs/backup/restore_account.h"

#include "node/ahead.h"
#include "base/clock.h"
#include "base/suspects.h"
#include "base/world.h"
#include "jobs/backup/restore_content.h"
#include "jobs/backup/restore_target.h"
#include "jobs/backup/settings.h"
#include "jobs/backup/shared_content.h"
#include "mail/store/content/room.h"
#include "mail/store/messages/keywords.h"
#include "mail/vault/purge.h"
#include "storage/blob/blob_sealed.h"
#include "mail/model/keywords.h"
#include "mail/store/account/mover.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/folders/namespaces.h"
#include "mail/store/messages/append_several.h"
#include "mail/store/messages/origin.h"
#include "mail/store/transaction.h"
#include "storage/schema/message.h"
#include "users/scripts/script_edits.h"

#define PAGE 1000

/* A message in the live account. `is_taken` is set once it has been matched with a saved
 * message. */
struct live_copy {
	struct mailbox_id mailbox;
	uint32_t uid;
	bool is_damaged;
	bool is_taken;
	struct live_copy *next;
};

/* The next messages that may need a restore. They are read from the backup side by side, and
 * appended together. */
struct batch {
	struct batch_item {
		struct saved_message *saved;
		struct op op; /* its arena holds the request */
		struct append_request request;
		bool is_read;
		bool has_replaced; /* it has replaced a damaged live message */
	} items[AHEAD_BATCH];
	size_t count;
	uint64_t reserved;
};

struct restoring {
	struct backup_store *store;
	const struct backup_source *server;
	const struct account_restoration *request;
	const struct restoration_report *report;
	struct account_id source, target;
	struct arena arena;
	struct saved_account saved;
	struct hash_map selected; /* the ids of the saved messages in the selected folders */
	/* A message's id, or the id that it was restored from -> struct live_copy. */
	struct hash_map live;
	struct hash_map sound; /* the ids and origins of the undamaged live messages */
	struct batch batch;
};

/* ---- The live account ---- */

static bool is_within(struct slice path, struct slice folder)
{
	return slice_equal(path, folder) ||
	       (slice_starts_with(path, folder) && AT(path, folder.len) == '/');
}

/* A folder that has been renamed since gets its mail under the new name. */
static void choose_target(
	struct restoring *r, const struct mailbox_list *live, struct saved_folder *folder)
{
	const struct account_restoration *request = r->request;
	folder->is_selected = !request->folder.len || is_within(folder->path, request->folder);
	folder->target = path_unreserved(&r->arena, folder->path);
	if (request->into.len)
		folder->target = slice_printf(&r->arena, SLICE_FMT "/" SLICE_FMT,
			SLICE_ARG(request->into), SLICE_ARG(folder->path));
	for (size_t i = 0; i < live->count && !request->into.len; i++)
		if (ID_EQUAL(live->items[i].id, folder->id))
			folder->target = live->items[i].path;
}

static struct error *make_folder(struct op *op, struct restoring *r, struct saved_folder *folder)
{
	struct mail_step step = {.kind = MAIL_ENSURE_FOLDER, .path = folder->target};
	struct mail_transaction transaction = {.account = r->target, .steps = &step, .count = 1};
	struct mailbox_status status;
	struct error *err = mailbox_find(op, r->server->mails, r->target, folder->target, &status);
	if (err && err->kind == ERR_NOT_FOUND) {
		if (!folder->is_selected)
			return NULL;
		step.special_use = r->request->into.len ? 0 : folder->special_use;
		TRY(mailbox_transact(op, r->server->mails, &transaction));
		err = mailbox_find(op, r->server->mails, r->target, folder->target, &status);
	}
	TRY(err);
	folder->target_id = status.id;
	return NULL;
}

static struct error *make_folders(
	struct op *op, struct restoring *r, const struct mailbox_list *live)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct hash_cursor cursor = {0};
	bool has_selected = false;
	for (void *value; hash_map_next(&r->saved.folders, &cursor, NULL, &value);) {
		struct saved_folder *folder = value;
		choose_target(r, live, folder);
		has_selected |= folder->is_selected;
		TRY(op_release(op, mark, make_folder(op, r, folder)));
	}
	return has_selected ? NULL
			    : op_fail(op, ERR_NOT_FOUND, "the backup has no folder " SLICE_FMT,
				      SLICE_ARG(r->request->folder));
}

/* Checks whether a live message is damaged. The read bypasses the cache, which may still have
 * content that the store has lost. */
static struct error *find_damage(
	struct op *op, struct restoring *r, const struct message *message, bool *ret_is_damaged)
{
	AUTO_OP(read, "restore-account");
	struct slice bytes;
	read.bypasses_cache = true;
	struct error *err =
		message_content(&read, r->server->mails, message, 0, UINT64_MAX, &bytes);
	*ret_is_damaged = backup_error_is_damage(err) && !suspect_refusal(err);
	return backup_error_is_damage(err) ? NULL : op_error_copy(op, err);
}

typedef struct error *(*page_visitor)(struct op *op, struct restoring *r, struct mailbox_id mailbox,
	const struct message *messages, size_t count);

static struct error *visit_page(struct op *op, struct restoring *r, struct mailbox_id mailbox,
	const struct snapshot *snapshot, uint32_t from, page_visitor visit)
{
	struct uid_set uids = {.arena = &op->arena};
	struct message *messages;
	size_t count;
	for (uint32_t at = from; at < snapshot_count(snapshot) && at - from < PAGE; at++)
		uid_set_add(&uids, snapshot_at(snapshot, at).uid);
	TRY(mailbox_messages(op, r->server->mails, r->target, mailbox, &uids, &messages, &count));
	TRY(visit(op, r, mailbox, messages, count));
	return backup_keep_pace(op, r->server, count);
}

static struct error *read_origins(struct op *op, struct restoring *r,
	const struct message *messages, size_t count, struct message_id **ret_origins)
{
	struct message_id *ids = ARENA_ARRAY(&op->arena, struct message_id, count + 1);
	*ret_origins = ARENA_ARRAY(&op->arena, struct message_id, count + 1);
	for (size_t i = 0; i < count; i++)
		ids[i] = messages[i].id;
	return message_origins(op, r->server->mails, ids, count, *ret_origins);
}

/* Records a page of live messages. Each is identified by its id if the backup has that id, and
 * otherwise by the id of the message that it was restored from. */
static struct error *note_page(struct op *op, struct restoring *r, struct mailbox_id mailbox,
	const struct message *messages, size_t count)
{
	struct message_id *names;
	TRY(read_origins(op, r, messages, count, &names));
	bool *is_read = ARENA_ARRAY(&op->arena, bool, count + 1);
	READ_AHEAD(ahead, r->server->mails, AHEAD_FOR_JOB);
	for (size_t i = 0; i < count; i++) {
		if (hash_map_find(&r->saved.contents, ID_SLICE(messages[i].id)))
			names[i] = messages[i].id;
		is_read[i] = hash_map_find(&r->selected, ID_SLICE(names[i])) ||
			     !ID_EQUAL(names[i], messages[i].id);
		if (is_read[i])
			read_ahead_add(&ahead, &messages[i], 1);
	}

	for (size_t i = 0; i < count; i++) {
		struct live_copy *copy = ARENA_NEW(&r->arena, struct live_copy);
		if (is_read[i])
			TRY(find_damage(op, r, &messages[i], &copy->is_damaged));
		copy->mailbox = mailbox;
		copy->uid = messages[i].uid;
		copy->next = hash_map_put(&r->live, ID_SLICE(names[i]), copy);
	}
	return NULL;
}

static struct error *visit_folder(
	struct op *op, struct restoring *r, struct mailbox_id mailbox, page_visitor visit)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct snapshot *snapshot;
	struct error *err = NULL;
	TRY(mailbox_snapshot(op, r->server->mails, r->target, mailbox, &snapshot));
	for (uint32_t from = 0; !err && from < snapshot_count(snapshot); from += PAGE)
		err = op_release(op, mark, visit_page(op, r, mailbox, snapshot, from, visit));
	snapshot_unref(snapshot);
	return err;
}

/* Claims an unmatched live copy of the message in `folder`, or in any folder if that is NULL. */
static bool take_copy(
	struct restoring *r, struct message_id name, const struct saved_folder *folder)
{
	for (struct live_copy *copy = hash_map_find(&r->live, ID_SLICE(name)); copy;
		copy = copy->next)
		if (!copy->is_taken && (!folder || ID_EQUAL(copy->mailbox, folder->id) ||
					       ID_EQUAL(copy->mailbox, folder->target_id))) {
			copy->is_taken = true;
			return true;
		}
	return false;
}

/* ---- Restoring ---- */

/* Reads content from the run. `ret_summary` is left unchanged if the chunk has no summary. */
static struct error *read_content(struct op *op, struct restoring *r,
	const struct saved_account *account, struct uuid id, struct buf *content,
	struct message_summary_columns *ret_summary)
{
	struct backup_record record;
	struct slice bytes, plain;
	TRY(saved_content_read(op, r->store, account, id, &bytes));
	struct backup_records records = backup_records_of(op, bytes);
	while (backup_record_next(&records, &record)) {
		if (backup_record_is_row_of(&record, &message_table))
			TRY(row_decode(op, &message_summary_row, record.row.value, ret_summary));
		if (record.kind != RECORD_CONTENT)
			continue;
		struct error *err = blob_decrypt_value(mail_store_blobs(r->server->mails), op,
			(struct blob_id){id}, record.content.bytes, &plain);
		if (err)
			return op_fail(op, ERR_CORRUPT, "%s", err->message);
		buf_append(content, plain);
	}
	return records.err;
}

/* Replaces a damaged live message in one commit. The replacement keeps the message's current folder
 * and flags. */
static struct error *replace(struct op *op, struct restoring *r, const struct live_copy *copy,
	struct append_request request)
{
	struct mail_store *mails = r->server->mails;
	struct append_batch batch = {.requests = &request,
		.count = 1,
		.replaced_mailbox = copy->mailbox,
		.replaced_uid = copy->uid};
	struct uid_set uids = {.arena = &op->arena};
	struct append_result result;
	struct snapshot *snapshot;
	struct message *live;
	size_t count;
	uid_set_add(&uids, copy->uid);
	TRY(mailbox_messages(op, mails, r->target, copy->mailbox, &uids, &live, &count));
	if (!count)
		return op_fail(
			op, ERR_NOT_FOUND, "its damaged copy was moved or deleted meanwhile");
	TRY(mailbox_snapshot(op, mails, r->target, copy->mailbox, &snapshot));
	const struct keyword_names keywords = message_keywords(&op->arena, snapshot, live);
	request.mailbox = copy->mailbox;
	request.flags = live->flags;
	request.keywords = keywords.names;
	request.keyword_count = keywords.count;
	request.ignores_quota = true;
	struct error *err = mailbox_append_batch(op, mails, &batch, &result);
	snapshot_unref(snapshot);
	/* The damaged message is marked as replaced. If it stayed in the vault, every later backup
	 * run would be incomplete. */
	return err ? err : vault_mark_replaced(op, mails, r->target, live->id);
}

static struct live_copy *find_damaged(const struct restoring *r, struct message_id name)
{
	struct live_copy *copy = hash_map_find(&r->live, ID_SLICE(name));
	while (copy && !copy->is_damaged)
		copy = copy->next;
	return copy;
}

static struct error *read_message(struct op *op, struct restoring *r,
	const struct saved_account *account, const struct saved_message *saved,
	struct append_request *ret_request)
{
	const struct message *message = &saved->message;
	struct message_summary_columns summary = {0};
	struct buf content = buf_in(&op->arena);
	TRY(read_content(op, r, account, message->id.uuid, &content, &summary));
	if (!ID_EQUAL(message->id, message->blob_id))
		TRY(read_content(op, r, account, message->blob_id.uuid, &content,
			&(struct message_summary_columns){0}));
	/* The size is checked too, because the run may have copied another message's object, which
	 * passes its own checksum. */
	if (message->size && content.len != message->size)
		return op_fail(op, ERR_CORRUPT, "its content does not have its recorded size");

	const struct keyword_names keywords =
		keyword_names_in(&op->arena, &saved->folder->slots, &message->keywords);
	*ret_request = (struct append_request){.account = r->target,
		.mailbox = saved->folder->target_id,
		.content = buf_as_slice(&content),
		.flags = message->flags & (uint16_t)~FLAG_DELETED,
		.keywords = keywords.names,
		.keyword_count = keywords.count,
		.internal_date_us = message->internal_date_us,
		.smtp_envelope = summary.smtp_envelope,
		.origin = {uuid_is_nil(summary.origin_id) ? message->id.uuid : summary.origin_id}};
	return NULL;
}

static struct error *find_purged(
	struct op *op, const struct restoring *r, struct purge_query *queries, size_t count)
{
	return r->request->wants_purged ? NULL
					: vault_find_purged(op, r->server->mails, r->source,
						  r->target, queries, count);
}

static bool lacks_sound_copy(const struct restoring *r, struct message_id name)
{
	return !hash_map_find(&r->live, ID_SLICE(name)) || find_damaged(r, name);
}

static void add_failure(
	struct op *op, struct restoring *r, const char *what, const struct error *err)
{
	++*r->report->failed;
	r->report->add_finding(r->report->context,
		arena_printf(&op->arena, "%s: %s", what, error_chain(&op->arena, err)));
}

/* Counts a message that cannot be restored. Returns only an error that must stop the restore. */
static struct error *fail_message(
	struct op *op, struct restoring *r, const struct saved_message *saved, struct error *err)
{
	if (!err)
		return NULL;
	const char *what = arena_printf(&op->arena, SLICE_FMT ", UID %u",
		SLICE_ARG(saved->folder->path), saved->message.uid);
	if (!backup_error_is_damage(err) && err->kind != ERR_INVALID)
		return err->kind == ERR_LIMIT ? op_wrap(op, err, "restore %s", what) : err;
	add_failure(op, r, what, err);
	return NULL;
}

/* ---- Batches ---- */

static void batch_clear(struct batch *batch)
{
	while (batch->count)
		op_done(&batch->items[--batch->count].op);
	ahead_release(batch->reserved);
	batch->reserved = 0;
}

/* Fills the batch with the messages from *inout_next on. A message for which no memory can be
 * reserved gets a batch of its own. */
static struct error *gather(struct op *op, struct restoring *r, size_t *inout_next)
{
	struct batch *batch = &r->batch;
	const uint64_t until_ns = clock_monotonic_ns() + AHEAD_GATHER_NS;
	for (bool is_full = false; !is_full && *inout_next < r->saved.message_count;
		++*inout_next) {
		struct saved_message *saved = &r->saved.messages[*inout_next];
		const uint64_t size = saved->message.size;
		if (!saved->folder || !saved->folder->is_selected)
			continue;
		if (saved->is_present && !find_damaged(r, saved->message.id)) {
			++*r->report->present;
			continue;
		}
		const bool fits = size && size <= AHEAD_MESSAGE_MAX &&
				  ahead_reserve(&batch->reserved, AHEAD_COST(size));
		if (!fits && batch->count)
			break;

		struct batch_item *item = &batch->items[batch->count++];
		*item = (struct batch_item){.saved = saved};
		op_init(&item->op, "restore-account");
		TRY(backup_keep_pace(op, r->server, 1));
		is_full = !fits || batch->count == BATCH_LIMIT(AHEAD_BATCH) ||
			  clock_monotonic_ns() >= until_ns;
	}
	return NULL;
}

static struct error *read_item(struct op *op, struct restoring *r, struct batch_item *item)
{
	const struct error *err =
		read_message(&item->op, r, &r->saved, item->saved, &item->request);
	item->is_read = !err;
	return op_error_copy(op, err);
}

static struct error *read_early(struct op *op, void *context, size_t index)
{
	struct restoring *r = context;
	struct batch_item *item = &r->batch.items[index];
	struct error *err =
		lacks_sound_copy(r, item->saved->message.id) ? read_item(op, r, item) : NULL;
	return backup_error_is_damage(err) ? NULL : err;
}

/* Replaces the message's damaged live copies. *ret_is_missing: it must also be appended. */
static struct error *match_item(
	struct op *op, struct restoring *r, struct batch_item *item, bool *ret_is_missing)
{
	struct saved_message *saved = item->saved;
	const struct append_request *request = &item->request;
	saved->is_present = saved->is_present || take_copy(r, saved->message.id, NULL);
	if (saved->is_present && !find_damaged(r, saved->message.id))
		return NULL;

	if (!item->is_read)
		TRY(read_item(op, r, item));
	TRY(mail_store_require_room(op, r->server->mails, request->content.len));
	for (struct live_copy *copy; (copy = find_damaged(r, saved->message.id)) ||
				     (copy = find_damaged(r, request->origin));) {
		TRY(replace(op, r, copy, *request));
		copy->is_damaged = false;
		item->has_replaced = true;
		++*r->report->replaced;
	}
	/* The saved message may itself have come from a restore, and may have been restored again
	 * since. */
	*ret_is_missing = !saved->is_present && !take_copy(r, request->origin, saved->folder) &&
			  !take_copy(r, request->origin, NULL);
	return NULL;
}

/* Appends those of the messages that have not been purged. */
static struct error *append_items(
	struct op *op, struct restoring *r, const struct batch_item **items, size_t count)
{
	struct purge_query queries[AHEAD_BATCH];
	struct append_request requests[AHEAD_BATCH];
	struct append_result results[AHEAD_BATCH];
	for (size_t i = 0; i < count; i++)
		queries[i] =
			(struct purge_query){items[i]->saved->message.id, items[i]->request.origin};
	TRY(find_purged(op, r, queries, count));

	size_t wanted = 0;
	for (size_t i = 0; i < count; i++) {
		if (queries[i].was_purged) {
			++*(items[i]->has_replaced ? r->report->restored : r->report->purged);
			continue;
		}
		requests[wanted] = items[i]->request;
		items[wanted++] = items[i];
	}

	for (size_t at = 0, most = wanted; at < wanted; most = 1) {
		size_t done;
		struct error *err = mailbox_append_several(
			op, r->server->mails, requests + at, most, results, &done);
		*r->report->restored += done;
		at += done;
		if (err)
			TRY(fail_message(op, r, items[at++]->saved, err));
	}
	return NULL;
}

static struct error *restore_batch(struct op *op, struct restoring *r)
{
	struct batch *batch = &r->batch;
	const struct error *failure =
		backup_config.directory || batch->count < 2
			? NULL
			: ahead_each(op, AHEAD_BATCH, batch->count, read_early, r);
	if (failure)
		ahead_report_failure(op, failure);

	const struct batch_item *missing[AHEAD_BATCH];
	size_t count = 0;
	for (struct batch_item *item = batch->items; item < batch->items + batch->count; item++) {
		bool is_missing = false;
		struct error *err = match_item(op, r, item, &is_missing);
		TRY(fail_message(op, r, item->saved, err));
		if (is_missing)
			missing[count++] = item;
		else if (!err)
			++*(item->has_replaced ? r->report->restored : r->report->present);
	}
	return append_items(op, r, missing, count);
}

/* Restores the saved messages that the live account lacks. Live messages are first matched within
 * their saved folder. A live message that then matches in another folder has been moved there. */
static struct error *restore_missing(struct op *op, struct restoring *r)
{
	const struct restoration_report *report = r->report;
	struct arena_mark mark = arena_mark(&op->arena);
	struct saved_message *end = r->saved.messages + r->saved.message_count;
	for (struct saved_message *saved = r->saved.messages; saved != end; saved++) {
		saved->is_present = saved->folder && take_copy(r, saved->message.id, saved->folder);
		*report->total += saved->folder && saved->folder->is_selected;
	}
	for (size_t next = 0; next < r->saved.message_count; batch_clear(&r->batch)) {
		TRY(gather(op, r, &next));
		TRY(op_release(op, mark, restore_batch(op, r)));
	}
	if (*report->purged)
		report->add_finding(
			report->context, "purged mail was left out; --with-purged restores it too");
	return NULL;
}

/* ---- Scripts and findings ---- */

/* Restores one Sieve script, unless the user already has it under any name. No existing script is
 * overwritten. */
static struct error *restore_script(
	struct op *op, struct restoring *r, const struct user_script *script)
{
	struct script_edit edit = {.kind = SCRIPT_CREATE,
		.name = script->name,
		.source = script->source,
		.id = uuid_v7()};
	struct script_set live;
	TRY(scripts_read(op, r->server->mails, r->target, &live));
	for (size_t i = 0; i < live.count; i++)
		if (slice_equal(live.scripts[i].source, script->source))
			return NULL;
	for (unsigned number = 1; script_set_find(&live, edit.name); number++)
		edit.name = slice_printf(
			&op->arena, SLICE_FMT "-restored-%u", SLICE_ARG(script->name), number);
	TRY(scripts_edit(op, r->server->mails, r->target, &edit));
	++*r->report->scripts;
	return NULL;
}

/* Restored scripts stay inactive, because a script can send the user's mail elsewhere. */
static struct error *restore_scripts(struct op *op, struct restoring *r)
{
	struct buf document = buf_in(&op->arena);
	struct script_set saved;
	TRY(read_content(op, r, &r->saved, r->saved.scripts.uuid, &document,
		&(struct message_summary_columns){0}));
	TRY(script_set_decode(op, buf_as_slice(&document), &saved));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < saved.count; i++) {
		struct error *err = restore_script(op, r, &saved.scripts[i]);
		if (err && error_is_outage(err))
			return err;
		if (err)
			add_failure(op, r,
				arena_printf(&op->arena, "script " SLICE_FMT,
					SLICE_ARG(saved.scripts[i].name)),
				err);
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static void report_problems(struct op *op, struct restoring *r, const struct run_manifest *manifest,
	const struct backup_entry *entry)
{
	const struct slice title = slice_printf(&op->arena, "%s: ", entry_title(&op->arena, entry));
	for (size_t i = 0; i < manifest->problem_count; i++)
		if (slice_starts_with(manifest->problems[i], title))
			r->report->add_finding(r->report->context,
				arena_printf(&op->arena,
					"run %u is incomplete, so an older one may have "
					"more: " SLICE_FMT,
					manifest->run.number, SLICE_ARG(manifest->problems[i])));
	if (r->saved.damage)
		add_failure(op, r, "some of the account's rows", r->saved.damage);
}

/* ---- Older runs ---- */

static struct error *note_sound(struct op *op, struct restoring *r, struct mailbox_id mailbox,
	const struct message *messages, size_t count)
{
	struct message_id *origins;
	TRY(read_origins(op, r, messages, count, &origins));
	for (size_t i = 0; i < count; i++) {
		const struct message_id origin = origins[i];
		if (find_damaged(r, messages[i].id) || find_damaged(r, origin))
			continue;
		hash_map_put(&r->sound, ID_SLICE(messages[i].id), r);
		hash_map_put(&r->sound, ID_SLICE(origin), r);
	}
	return NULL;
}

/* Sets *ret_advice if the run can restore a selected message that the user lacks. */
static struct error *search_run(struct op *op, struct restoring *r, const struct run_name *run,
	struct uuid account, struct saved_account *older, const char **ret_advice)
{
	struct run_manifest manifest;
	struct backup_entry entry;
	TRY(run_manifest_read(op, r->store, run->object, &manifest));
	TRY(run_find_account(op, r->store, &manifest, account, SLICE_NONE, &entry));
	if (!entry.index_length || entry.is_removed)
		return NULL;
	TRY(saved_account_read(op, r->store, &entry, older));
	TRY(saved_account_add_shared(op, r->store, &manifest, older));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < older->message_count && !*ret_advice; i++) {
		const struct saved_message *saved = &older->messages[i];
		const struct slice folder = r->request->folder;
		struct append_request message = {0};
		if (!saved->folder || (folder.len && !is_within(saved->folder->path, folder)) ||
			hash_map_find(&r->sound, ID_SLICE(saved->message.id)))
			continue;
		struct error *err = read_message(op, r, older, saved, &message);
		struct purge_query query = {saved->message.id, message.origin};
		if (!err)
			err = find_purged(op, r, &query, 1);
		if (!err && !query.was_purged &&
			!hash_map_find(&r->sound, ID_SLICE(message.origin)))
			*ret_advice = arena_printf(&r->arena,
				"run %u has mail that the user still lacks, such as " SLICE_FMT
				", UID %u; repeat the command with --run %u, but that also "
				"brings back mail that was deleted since",
				run->number, SLICE_ARG(saved->folder->path), saved->message.uid,
				run->number);
		TRY(op_release(op, mark, backup_error_is_damage(err) ? NULL : err));
	}
	return backup_keep_pace(op, r->server, older->message_count);
}

/* Searches older runs, because a run that was made after the loss lacks the mail too. *ret_advice
 * names the newest run that has mail which the user still lacks, or is NULL. A run that cannot be
 * read is skipped. */
static struct error *search_older(struct op *op, struct restoring *r, uint32_t number,
	struct uuid account, const char **ret_advice)
{
	struct mailbox_list live;
	struct run_list runs;
	*ret_advice = NULL;
	TRY(runs_list(op, r->store, &runs));
	if (!runs.count || runs.items->number >= number)
		return NULL;
	TRY(mailbox_list(op, r->server->mails, r->target, &live));
	for (size_t i = 0; i < live.count; i++)
		TRY(visit_folder(op, r, live.items[i].id, note_sound));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = runs.count; i-- > 0 && !*ret_advice;) {
		struct saved_account older;
		if (runs.items[i].number >= number)
			continue;
		saved_account_init(&older);
		struct error *err = search_run(op, r, &runs.items[i], account, &older, ret_advice);
		saved_account_done(&older);
		const bool must_stop = err && (error_is_outage(err) || err->kind == ERR_CANCELLED);
		TRY(op_release(op, mark, must_stop ? err : NULL));
	}
	return NULL;
}

/* Older runs nearly always have mail that was deleted on purpose, so they are searched only after a
 * failure, if the entry has problems, or if nothing was restored and the operator named no run. */
static struct error *name_older_run(
	struct op *op, struct restoring *r, uint32_t number, const struct backup_entry *entry)
{
	const struct restoration_report *report = r->report;
	const bool was_in_vain =
		!*report->restored && !*report->replaced && !*report->scripts && !r->request->run;
	const char *advice;
	if (!was_in_vain && !*report->failed && entry->refresh_us != ENTRY_HAS_PROBLEMS)
		return NULL;
	TRY(search_older(op, r, number, entry->id, &advice));
	if (advice)
		report->add_finding(report->context, advice);
	if (advice && !*report->failed)
		++*report->failed;
	return NULL;
}

static struct error *restore(struct op *op, struct restoring *r, struct accounts *accounts)
{
	struct run_manifest manifest;
	struct backup_entry entry;
	struct mailbox_list live;
	const struct target_lookup target = {
		r->store, &manifest, r->server->mails, accounts, r->request, r->report};
	TRY(mail_store_require_room(op, r->server->mails, 0));
	TRY(run_manifest_choose(op, r->store, r->request->chosen_run, &manifest));
	TRY(restore_find_source(op, &target, &entry));
	r->source.uuid = entry.id;
	TRY(saved_account_read(op, r->store, &entry, &r->saved));
	TRY(saved_account_add_shared(op, r->store, &manifest, &r->saved));
	TRY(restore_find_target(op, &target, &entry, &r->target));
	TRY(account_require_unlocked(op, r->server->mails, r->target));
	report_problems(op, r, &manifest, &entry);
	TRY(mailbox_list(op, r->server->mails, r->target, &live));
	struct error *err = make_folders(op, r, &live);
	if (err && err->kind == ERR_NOT_FOUND) {
		const char *advice;
		TRY(search_older(op, r, manifest.run.number, entry.id, &advice));
		return advice ? op_fail(op, ERR_NOT_FOUND, "%s; %s", err->message, advice) : err;
	}
	TRY(err);
	for (size_t i = 0; i < r->saved.message_count; i++)
		if (r->saved.messages[i].folder && r->saved.messages[i].folder->is_selected)
			hash_map_put(&r->selected, ID_SLICE(r->saved.messages[i].message.id), r);
	for (size_t i = 0; i < live.count; i++)
		TRY(visit_folder(op, r, live.items[i].id, note_page));
	TRY(restore_missing(op, r));
	if (uuid_equal(entry.id, r->target.uuid) && !r->request->folder.len)
		TRY(restore_other_content(
			op, r->store, r->server, &r->saved, r->target, r->report));
	if (r->request->wants_scripts && !ID_IS_NIL(r->saved.scripts))
		TRY(restore_scripts(op, r));
	return name_older_run(op, r, manifest.run.number, &entry);
}

struct error *backup_restore_account(struct op *op, struct backup_store *store,
	const struct backup_source *server, struct accounts *accounts,
	const struct account_restoration *request, const struct restoration_report *report)
{
	struct restoring r = {
		.store = store, .server = server, .request = request, .report = report};
	saved_account_init(&r.saved);
	struct error *err = restore(op, &r, accounts);
	batch_clear(&r.batch);
	saved_account_done(&r.saved);
	hash_map_done(&r.selected);
	hash_map_done(&r.live);
	hash_map_done(&r.sound);
	arena_done(&r.arena);
	return err;
}
