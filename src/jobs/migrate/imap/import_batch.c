/* Stores the messages that an import has fetched. Each one gets a record under its UIDVALIDITY and
 * UID at the source, so that a later run does not fetch it again. If the source's UIDVALIDITY has
 * changed, the messages are fetched again and matched with the old records by SHA-256. A match gets
 * a new record instead of a second copy, and the old records are dropped when the mailbox is
 * finished. */

#include "base/digest.h"
#include "base/clock.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/imap/import_private.h"
#include "mail/store/messages/append_several.h"

/* ---- The target mailbox ---- */

/* Finds a mailbox by its special use, because the source's "Sent Items" is our "Sent". */
static const struct mailbox_status *with_use(const struct mailbox_list *list, uint32_t use)
{
	for (size_t i = 0; use && i < list->count; i++)
		if (list->items[i].special_use & use)
			return &list->items[i];
	return NULL;
}

static struct error *find_or_make(
	struct op *op, struct importing *importing, uint32_t special_use, struct mailbox_id *ret_id)
{
	const struct import_config *config = &importing->config;
	struct slice path = importing->work.from->path;
	struct mailbox_status status;
	/* The folder is created without inherited rights. After a failed step it would no longer
	 * count as new, and would keep such rights. */
	struct error *err = (source_offers(&importing->source, "ACL") ? mailbox_create_unshared
								      : mailbox_create)(
		op, config->store, config->account, path, special_use, ret_id);
	importing->work.is_target_new = !err;
	if (!err || err->kind != ERR_EXISTS)
		return err;
	TRY(mailbox_find(op, config->store, config->account, path, &status));
	*ret_id = status.id;
	return NULL;
}

static struct error *put_source(struct op *op, const struct importing *importing)
{
	const struct import_request *request = &importing->request;
	const struct mailbox_work *work = &importing->work;
	const struct imported_source now = {.host = request->host,
		.user = request->act_as.len ? request->act_as : request->user,
		.mailbox = work->from->name,
		.uidvalidity = work->uidvalidity,
		.mailbox_id = work->target.uuid};
	return record_put_source(
		op, importing->config.store, importing->config.account, work->record, &now);
}

/* Finds or creates the target mailbox. The record has the target's id, so a target that is renamed
 * here stays the target. */
static struct error *find_target(struct op *op, struct importing *importing)
{
	struct mailbox_work *work = &importing->work;
	const struct import_config *config = &importing->config;
	const struct source_mailbox *from = work->from;
	struct imported_source known;
	struct mailbox_list list;
	bool is_known;
	/* With `into`, no folder is merged into the account's special-use folders. */
	uint32_t use = importing->request.into.len ? 0 : from->special_use;
	TRY(record_find_source(
		op, config->store, config->account, work->record, &is_known, &known));
	work->is_first = !is_known;
	TRY(mailbox_list(op, config->store, config->account, &list));
	const struct mailbox_status *target =
		is_known ? mailbox_list_find(&list, (struct mailbox_id){known.mailbox_id}) : NULL;
	/* Clients that keep their UIDs know the folder by its name. */
	if (!target && !importing->request.keeps_uids)
		target = with_use(&list, use);
	if (target)
		work->target = target->id;
	else
		TRY(find_or_make(op, importing, use, &work->target));
	/* Once a folder has the source's UIDVALIDITY, no import may give it other UIDs. */
	work->keeps_uids =
		importing->request.keeps_uids ||
		(target && target->keeps_uids && target->uidvalidity == work->uidvalidity);
	if (from->is_subscribed && !is_known)
		TRY(mailbox_subscribe(op, config->store, config->account,
			target ? target->path : from->path, true));
	if (target && is_known && known.uidvalidity == work->uidvalidity)
		return NULL;
	return put_source(op, importing);
}

static void tell_not_kept(
	struct op *op, struct importing *importing, struct import_report *report, const char *why)
{
	importing->work.keeps_uids = false;
	import_report_message(op, importing, report, IMPORT_FAILED, 0,
		arena_printf(&op->arena,
			"its UIDs are not kept, because %s; it has a new UIDVALIDITY", why));
}

static struct error *keep_uids(struct op *op, struct importing *importing,
	struct uid_keeping keeping, struct import_report *report)
{
	struct mailbox_work *work = &importing->work;
	if (!work->keeps_uids)
		return NULL;
	keeping.mailbox = work->target;
	keeping.source = work->numbers;
	TRY(folder_keep_uids(op, importing->config.store, importing->config.account, &keeping));
	if (!keeping.is_kept)
		tell_not_kept(op, importing, report,
			modseq_can_be_kept(work->numbers.highest_modseq)
				? "the folder has, or has had, other mail"
				: "its HIGHESTMODSEQ is too high");
	if (ID_EQUAL(work->target, keeping.mailbox))
		return NULL;
	work->target = keeping.mailbox;
	return put_source(op, importing);
}

/* ---- Finding what was imported before ---- */

struct known {
	struct importing *importing;
	struct mailbox_work *work;
	struct uid_set uids;    /* imported under the current UIDVALIDITY */
	struct hash_map places; /* the local message locations of those records */
	struct uid_set targets; /* the local UIDs of those records in the target mailbox */
	bool has_former;
};

static struct slice place_of(const struct imported_message *message, char bytes[static 20])
{
	memcpy(bytes, message->mailbox_id.bytes, sizeof(message->mailbox_id.bytes));
	memcpy(bytes + sizeof(message->mailbox_id.bytes), &message->uid, sizeof(message->uid));
	return slice_of(bytes, 20);
}

static struct error *note_known(struct op *op, void *context, const struct record *record)
{
	struct known *known = context;
	char place[20];
	if (record->source_uidvalidity != known->work->uidvalidity) {
		known->has_former = true;
		return NULL;
	}
	uid_set_add(&known->uids, record->source_uid);
	hash_map_put(&known->places, place_of(&record->message, place), known);
	if (uuid_equal(record->message.mailbox_id, known->work->target.uuid))
		uid_set_add(&known->targets, record->message.uid);
	return NULL;
}

/* Adds a record of an earlier UIDVALIDITY to the vanished messages, because the source may have
 * renumbered the mailbox after sync_prepare(). */
static struct error *note_former(struct op *op, void *context, const struct record *record)
{
	struct known *known = context;
	char place[20];
	/* A local message that already matches a current UID must not match a second one. */
	if (record->source_uidvalidity != known->work->uidvalidity &&
		!hash_map_find(&known->places, place_of(&record->message, place)))
		sync_note_renumbered(known->importing, record);
	return NULL;
}

struct error *import_batch_begin(
	struct op *op, struct importing *importing, struct import_report *report)
{
	const struct import_config *config = &importing->config;
	struct mailbox_work *work = &importing->work;
	struct known known = {importing, work};
	TRY(find_target(op, importing));
	uid_set_init(&known.uids, &work->arena);
	uid_set_init(&known.targets, &work->arena);
	struct error *err =
		record_each(op, config->store, config->account, work->record, note_known, &known);
	if (!err && known.has_former)
		err = record_each(
			op, config->store, config->account, work->record, note_former, &known);
	work->known = known.uids;
	hash_map_done(&known.places);
	TRY(err);
	if (gmail_shares_content(importing))
		TRY(gmail_find_unrecorded(op, importing, &known.targets));
	return keep_uids(op, importing,
		(struct uid_keeping){
			.may_begin = uid_set_is_empty(&known.uids) && !known.has_former},
		report);
}

/* ---- Appending ---- */

struct slice import_flag_names(struct arena *arena, const struct source_message *message)
{
	struct buf names = buf_in(arena);
	for (size_t i = 0; i < message->flag_count; i++)
		if (message_flag_named(message->flags[i]) || keyword_is_valid(message->flags[i]))
			flag_list_add(&names, message->flags[i]);
	return buf_as_slice(&names);
}

static void take_flags(
	struct op *op, const struct source_message *message, struct append_request *append)
{
	struct slice *keywords = ARENA_ARRAY(&op->arena, struct slice, message->flag_count + 1);
	for (size_t i = 0; i < message->flag_count; i++) {
		const uint16_t flag = message_flag_named(message->flags[i]);
		append->flags |= flag;
		if (!flag && keyword_is_valid(message->flags[i]))
			keywords[append->keyword_count++] = message->flags[i];
	}
	append->keywords = keywords;
}

/* Reports the flags and NUL bytes that the stored copy of a message may lack. */
static void report_losses(struct op *op, struct importing *importing,
	const struct source_message *message, struct import_report *report)
{
	if (message->may_lack_nul)
		import_report_dated(op, importing, report, IMPORT_NOTES, message,
			"the source may have sent NUL bytes as 0x80");
	for (size_t i = 0; i < message->flag_count; i++) {
		const struct slice name = message->flags[i];
		/* \Recent belongs to a session, and is not stored. */
		if (!message_flag_named(name) && !keyword_is_valid(name) &&
			!slice_equal_nocase(name, SLICE("\\Recent")))
			import_report_dated(op, importing, report, IMPORT_FAILED, message,
				arena_printf(&op->arena, "without the flag " SLICE_FMT,
					SLICE_ARG(slice_range(name, 0, 100))));
	}
}

static struct record new_record(
	struct op *op, const struct mailbox_work *work, const struct source_message *message)
{
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	sha256_of(message->content, digest);
	return (struct record){work->uidvalidity, message->uid,
		{.sha256 = slice_of(digest, SHA256_SIZE),
			.size = message->content.len,
			.flags = import_flag_names(&op->arena, message),
			.received_us = message->date_us}};
}

static void note_appended(struct op *op, struct importing *importing,
	const struct append_result *result, struct record *record, struct import_report *report)
{
	const struct mailbox_work *work = &importing->work;
	if (work->keeps_uids && !result->was_done_before &&
		result->uidvalidity != work->uidvalidity)
		tell_not_kept(op, importing, report,
			arena_printf(&op->arena, "it was past UID %u", record->source_uid));
	record->message.mailbox_id = result->mailbox.uuid;
	record->message.uidvalidity = result->uidvalidity;
	record->message.uid = result->uid;
	report->counts[result->was_done_before ? IMPORT_THERE : IMPORT_ADDED]++;
	report->counts[IMPORT_BYTES] += result->was_done_before ? 0 : record->message.size;
}

/* The records are written together, after the messages. After a failure in between, the idempotency
 * keys keep the next run from appending the messages again. */
static struct error *append_all(struct op *op, struct importing *importing,
	const struct source_message *messages, struct record *records, size_t count,
	struct import_report *report, size_t *inout_done)
{
	const struct import_config *config = &importing->config;
	const struct mailbox_work *work = &importing->work;
	struct append_request *requests = ARENA_ARRAY(&op->arena, struct append_request, count);
	struct append_result *results = ARENA_ARRAY(&op->arena, struct append_result, count);
	for (size_t i = 0; i < count; i++) {
		requests[i] = (struct append_request){.account = config->account,
			.mailbox = work->target,
			.content = messages[i].content,
			.internal_date_us = messages[i].date_us,
			.once_key = record_idempotency_key(
				&op->arena, config->account, work->record, &records[i]),
			.uid = work->keeps_uids ? messages[i].uid : 0};
		take_flags(op, &messages[i], &requests[i]);
	}

	const bool wanted_source_uids = work->keeps_uids; /* note_appended() may clear that */
	size_t done, recorded = 0;
	struct error *refusal =
		mailbox_append_several(op, config->store, requests, count, results, &done);
	struct error *err = NULL;
	for (; recorded < done && !err; recorded++) {
		report_losses(op, importing, &messages[recorded], report);
		note_appended(op, importing, &results[recorded], &records[recorded], report);
		if (wanted_source_uids)
			err = sync_remove_moved(
				op, importing, records[recorded].message.sha256, report);
	}
	TRY(record_put(op, config->store, config->account, work->record, records, recorded));
	*inout_done += recorded;
	return err ? err : refusal;
}

/* Returns true if the message has moved at the source, and can be moved here too. In a folder that
 * keeps its UIDs it is appended again, because a move would assign the next UID. */
static bool is_moved(const struct importing *importing, const struct record *record)
{
	return !importing->work.keeps_uids &&
	       hash_map_find(&importing->sync.vanished, record->message.sha256);
}

struct error *import_batch(struct op *op, struct importing *importing,
	const struct source_message *messages, size_t count, struct import_report *report,
	size_t *inout_done)
{
	struct record *records = ARENA_ARRAY(&op->arena, struct record, count + 1);
	for (size_t i = 0; i < count; i++)
		records[i] = new_record(op, &importing->work, &messages[i]);

	for (size_t at = 0, end; at < count; at = end) {
		end = at + 1;
		if (is_moved(importing, &records[at])) {
			TRY(sync_move(op, importing, &messages[at], records[at].message.sha256,
				report, &(bool){false}));
			++*inout_done;
			continue;
		}
		while (end < count && !is_moved(importing, &records[end]))
			end++;
		TRY(append_all(
			op, importing, messages + at, records + at, end - at, report, inout_done));
	}
	return NULL;
}

struct error *import_batch_end(
	struct op *op, struct importing *importing, struct import_report *report)
{
	return keep_uids(op, importing, (struct uid_keeping){.is_complete = true}, report);
}
