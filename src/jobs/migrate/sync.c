/* Carries flag changes and moves over from an IMAP source. IMAP has no identity that survives a
 * move, so a move is a new message with the content of one whose UID has vanished. */

#include "format/text/utf7.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/import_private.h"
#include "jobs/migrate/message_change.h"

/* A message that was imported, and that the source no longer has under its recorded UID. */
struct vanished {
	struct uuid source;
	struct record record;
	struct vanished *next; /* with the same SHA-256 */
};

struct location {
	struct uuid mailbox;
	uint32_t uid;
};

struct survey {
	struct arena *arena;
	struct uuid source;   /* the record of the mailbox that is being examined */
	uint32_t uidvalidity; /* 0: the mailbox no longer exists */
	struct uid_set uids;
	struct hash_map taken; /* local messages that a record already stands for */
	struct vanished *found;
};

static bool take_location(struct survey *survey, const struct imported_message *message)
{
	const struct location location = {message->mailbox_id, message->uid};
	return !hash_map_put(&survey->taken, slice_of(&location, sizeof(location)), survey);
}

static struct error *note_record(struct op *op, void *context, const struct record *record)
{
	struct survey *survey = context;
	if (record->source_uidvalidity == survey->uidvalidity &&
		uid_set_contains(&survey->uids, record->source_uid)) {
		take_location(survey, &record->message);
		return NULL;
	}
	struct vanished *vanished = ARENA_NEW(survey->arena, struct vanished);
	*vanished = (struct vanished){survey->source, *record, survey->found};
	vanished->record.message.sha256 = arena_dup(survey->arena, record->message.sha256);
	vanished->record.message.flags = arena_dup(survey->arena, record->message.flags);
	survey->found = vanished;
	return NULL;
}

/* Returns false if the record belongs to another import. *ret_mailbox is NULL if the source no
 * longer has the mailbox. */
static bool find_mailbox(struct op *op, const struct importing *importing,
	const struct record_source *known, const struct source_mailbox **ret_mailbox)
{
	struct buf utf7 = buf_in(&op->arena);
	utf7_print(&utf7, known->source.mailbox);
	const struct slice names[] = {buf_as_slice(&utf7), known->source.mailbox};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		if (!uuid_equal(known->id, record_id(&importing->request, false, names[i])))
			continue;
		*ret_mailbox = source_find(&importing->source, names[i]);
		if (*ret_mailbox && !(*ret_mailbox)->is_selectable)
			*ret_mailbox = NULL;
		return true;
	}
	return false;
}

static struct error *read_uids(struct op *op, struct importing *importing,
	const struct source_mailbox *mailbox, struct survey *survey)
{
	struct source *source = &importing->source;
	/* Mail that has been filed in another folder has left a view's own. */
	const bool is_view =
		import_takes_own_mail(importing, mailbox) && mailbox->is_chosen && !mailbox->fault;
	uint32_t *uids;
	size_t count, elsewhere;
	if (is_view && !importing->census.taken_ns)
		TRY(census_take(op, source, &importing->census));
	TRY(source_select(op, source, mailbox, NULL, &survey->uidvalidity));
	TRY(source_uids(op, source, &uids, &count));
	if (is_view)
		TRY(census_keep_own(
			op, &importing->census, source, NULL, uids, &count, &elsewhere));

	/* A message that the source does not list may still be there. */
	if (source->shortfall)
		uid_set_add_range(&survey->uids, 1, UINT32_MAX);
	for (size_t i = 0; i < count; i++)
		uid_set_add(&survey->uids, uids[i]);
	return NULL;
}

static struct error *survey_all(
	struct op *op, struct importing *importing, struct survey *survey, bool *ret_of_source)
{
	const struct import_config *config = &importing->config;
	struct record_source *known;
	size_t count;
	TRY(record_sources(op, config->store, config->account, &known, &count));
	for (size_t i = 0; i < count; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		const struct source_mailbox *mailbox;
		if (!find_mailbox(op, importing, &known[i], &mailbox))
			continue;
		survey->source = known[i].id;
		survey->uidvalidity = 0;
		uid_set_init(&survey->uids, &op->arena);
		struct error *err = mailbox ? read_uids(op, importing, mailbox, survey) : NULL;
		/* Nothing counts as vanished from a mailbox that cannot be opened. */
		if (err && import_gives_up_mailbox(importing, err))
			continue;
		*ret_of_source = err != NULL;
		TRY(err);
		TRY(record_each(
			op, config->store, config->account, known[i].id, note_record, survey));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

void sync_reset(struct importing *importing)
{
	hash_map_done(&importing->sync.vanished);
	arena_done(&importing->sync.arena);
	hash_map_init(&importing->sync.vanished);
	arena_init(&importing->sync.arena);
	importing->sync.is_prepared = false;
}

struct error *sync_prepare(struct op *op, struct importing *importing, bool *ret_of_source)
{
	struct sync_state *sync = &importing->sync;
	struct survey survey = {.arena = &sync->arena};
	hash_map_init(&survey.taken);
	struct error *err = survey_all(op, importing, &survey, ret_of_source);
	while (!err && survey.found) {
		struct vanished *vanished = survey.found;
		survey.found = vanished->next;
		if (take_location(&survey, &vanished->record.message))
			vanished->next = hash_map_put(
				&sync->vanished, vanished->record.message.sha256, vanished);
	}
	hash_map_done(&survey.taken);
	sync->is_prepared = !err;
	return err;
}

/* Changes the local message and updates *inout_row. *ret_failed: it was reported as failed. */
static struct error *apply(struct op *op, struct importing *importing,
	const struct source_message *message, struct mailbox_id destination,
	struct imported_message *inout_row, struct import_report *report, bool *ret_failed)
{
	struct changed_message changed;
	const struct message_change change = {.account = importing->config.account,
		.mailbox = {inout_row->mailbox_id},
		.uid = inout_row->uid,
		.sha256 = inout_row->sha256,
		.size = inout_row->size,
		.old_flags = inout_row->flags,
		.new_flags = import_flag_names(&op->arena, message),
		.destination = destination};
	struct error *err = message_change_apply(op, importing->config.store, &change, &changed);
	*ret_failed = err && (err->kind == ERR_LIMIT || err->kind == ERR_CORRUPT);
	if (*ret_failed) {
		import_report_dated(op, importing, report, IMPORT_FAILED, message, err->message);
		return NULL;
	}
	TRY(err);
	enum import_count outcome = IMPORT_THERE;
	if (changed.is_found && !ID_EQUAL(change.mailbox, destination))
		outcome = IMPORT_MOVED;
	else if (changed.is_found && !flag_list_equal(change.old_flags, change.new_flags))
		outcome = IMPORT_UPDATED;
	report->counts[outcome]++;
	inout_row->flags = change.new_flags;
	if (changed.is_found) {
		inout_row->mailbox_id = destination.uuid;
		inout_row->uidvalidity = changed.uidvalidity;
		inout_row->uid = changed.uid;
	}
	return NULL;
}

struct error *sync_flags(struct op *op, struct importing *importing,
	const struct source_message *message, struct import_report *report)
{
	const struct import_config *config = &importing->config;
	const struct mailbox_work *work = &importing->work;
	struct record record = {work->uidvalidity, message->uid};
	bool is_found;
	bool has_failed;
	TRY(record_find(op, config->store, config->account, work->record, work->uidvalidity,
		message->uid, &is_found, &record.message));
	if (!is_found ||
		flag_list_equal(record.message.flags, import_flag_names(&op->arena, message))) {
		report->counts[IMPORT_THERE]++;
		return NULL;
	}
	TRY(apply(op, importing, message, (struct mailbox_id){record.message.mailbox_id},
		&record.message, report, &has_failed));
	return has_failed
		       ? NULL
		       : record_put(op, config->store, config->account, work->record, &record, 1);
}

/* Prefers a message from the same mailbox, which was only renumbered. */
static struct vanished *take_vanished(struct importing *importing, struct slice sha256)
{
	struct vanished *first = hash_map_find(&importing->sync.vanished, sha256);
	struct vanished **chosen = &first;
	if (!first)
		return NULL;
	for (struct vanished **link = &first; *link; link = &(*link)->next)
		if (uuid_equal((*link)->source, importing->work.record)) {
			chosen = link;
			break;
		}
	struct vanished *taken = *chosen;
	*chosen = taken->next;
	hash_map_put(&importing->sync.vanished, sha256, first);
	return taken;
}

struct error *sync_move(struct op *op, struct importing *importing,
	const struct source_message *message, struct slice sha256, struct import_report *report,
	bool *ret_is_done)
{
	const struct import_config *config = &importing->config;
	const struct mailbox_work *work = &importing->work;
	bool has_failed;
	const struct vanished *vanished = take_vanished(importing, sha256);
	*ret_is_done = vanished != NULL;
	if (!vanished)
		return NULL;
	struct record record = {work->uidvalidity, message->uid, vanished->record.message};
	TRY(apply(op, importing, message, work->target, &record.message, report, &has_failed));
	if (has_failed)
		return NULL;
	/* A crash between these two writes causes a duplicate. In the other order, the old record
	 * could later absorb a real copy of the message. */
	TRY(record_remove(op, config->store, config->account, vanished->source, &vanished->record));
	return record_put(op, config->store, config->account, work->record, &record, 1);
}

struct error *sync_remove_moved(struct op *op, struct importing *importing, struct slice sha256,
	struct import_report *report)
{
	const struct import_config *config = &importing->config;
	const struct vanished *vanished = take_vanished(importing, sha256);
	struct expunge_result result = {0};
	struct uid_set uids;
	if (!vanished)
		return NULL;
	uid_set_init(&uids, &op->arena);
	uid_set_add(&uids, vanished->record.message.uid);
	struct error *err = mailbox_expunge(op, config->store, config->account,
		(struct mailbox_id){vanished->record.message.mailbox_id}, &uids, false, &result);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	if (result.modseq && report->counts[IMPORT_ADDED]) {
		report->counts[IMPORT_ADDED]--;
		report->counts[IMPORT_MOVED]++;
	}
	return record_remove(
		op, config->store, config->account, vanished->source, &vanished->record);
}
