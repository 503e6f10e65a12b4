/* Carries flag changes and moves over from an IMAP source. IMAP has no identity that survives a
 * move, so a move is a new message with the content of one whose UID has vanished. */

#include "format/text/utf7.h"
#include "jobs/migrate/flag_list.h"
#include "jobs/migrate/imap/import_private.h"
#include "jobs/migrate/message_change.h"

/* A message that was imported, and that the source no longer has under its recorded UID. */
struct vanished {
	struct uuid source;
	struct record record;
	struct vanished *next; /* the next vanished message with the same SHA-256 */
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

static struct vanished *new_vanished(
	struct arena *arena, struct uuid source, const struct record *record, struct vanished *next)
{
	struct vanished *vanished = ARENA_NEW(arena, struct vanished);
	*vanished = (struct vanished){source, *record, next};
	vanished->record.message.sha256 = arena_dup(arena, record->message.sha256);
	vanished->record.message.flags = arena_dup(arena, record->message.flags);
	return vanished;
}

static struct error *note_record(struct op *op, void *context, const struct record *record)
{
	struct survey *survey = context;
	if (record->source_uidvalidity == survey->uidvalidity &&
		uid_set_contains(&survey->uids, record->source_uid)) {
		take_location(survey, &record->message);
		return NULL;
	}
	survey->found = new_vanished(survey->arena, survey->source, record, survey->found);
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
	/* A message that has been filed in another folder counts as vanished from a view. */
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

void sync_note_renumbered(struct importing *importing, const struct record *record)
{
	struct sync_state *sync = &importing->sync;
	const struct imported_message *message = &record->message;
	struct vanished *first = hash_map_find(&sync->vanished, message->sha256);
	for (const struct vanished *one = first; one; one = one->next)
		if (uuid_equal(one->record.message.mailbox_id, message->mailbox_id) &&
			one->record.message.uid == message->uid)
			return;
	hash_map_put(&sync->vanished, message->sha256,
		new_vanished(&sync->arena, importing->work.record, record, first));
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

/* ---- Mail that was archived in Gmail ---- */

struct archiving {
	struct importing *importing;
	struct import_report *report;
	struct record_source inbox;
	struct uuid label; /* the record of the mailbox that is being examined */
	struct mailbox_list folders;
};

/* Applies an empty change, because message_change_apply() verifies the message's content. */
static struct error *has_content(struct op *op, const struct import_config *config,
	const struct imported_message *row, bool *ret_has)
{
	const struct message_change none = {config->account, {row->mailbox_id}, row->uid,
		row->sha256, row->size, .destination = {row->mailbox_id}};
	struct changed_message found;
	TRY(message_change_apply(op, config->store, &none, &found));
	*ret_has = found.is_found;
	return NULL;
}

/* A copy counts only if it is readable, and not on its way to being deleted. */
static struct error *is_kept_here(struct op *op, const struct archiving *archiving,
	const struct imported_message *copy, bool *ret_is)
{
	const struct import_config *config = &archiving->importing->config;
	struct uid_set uids = {.arena = &op->arena};
	struct message *here = NULL;
	size_t count = 0;
	uid_set_add(&uids, copy->uid);
	for (size_t i = 0; i < archiving->folders.count; i++) {
		const struct mailbox_status *folder = &archiving->folders.items[i];
		if (uuid_equal(folder->id.uuid, copy->mailbox_id) &&
			!(folder->special_use & (SPECIAL_TRASH | SPECIAL_JUNK)))
			TRY(mailbox_messages(op, config->store, config->account, folder->id, &uids,
				&here, &count));
	}
	*ret_is = false;
	if (!count || here->flags & message_flag_named(SLICE("\\Deleted")))
		return NULL;
	return has_content(op, config, copy, ret_is);
}

static struct error *leave_inbox(struct op *op, const struct archiving *archiving,
	const struct record *left, const struct imported_message *copy)
{
	const struct import_config *config = &archiving->importing->config;
	struct uid_set uids = {.arena = &op->arena};
	struct expunge_result result;
	bool may_leave = false;
	TRY(has_content(op, config, &left->message, &may_leave));
	if (may_leave)
		TRY(is_kept_here(op, archiving, copy, &may_leave));
	if (!may_leave)
		return NULL;

	uid_set_add(&uids, left->message.uid);
	TRY(mailbox_expunge(op, config->store, config->account,
		(struct mailbox_id){left->message.mailbox_id}, &uids, false, &result));
	archiving->report->counts[IMPORT_MESSAGES]++;
	archiving->report->counts[IMPORT_MOVED]++;
	return record_remove(op, config->store, config->account, archiving->inbox.id, left);
}

static struct error *note_labelled(struct op *op, void *context, const struct record *record)
{
	const struct archiving *archiving = context;
	const struct import_config *config = &archiving->importing->config;
	const struct record *left = NULL;
	for (const struct vanished *one =
			hash_map_find(&archiving->importing->sync.vanished, record->message.sha256);
		one; one = one->next) {
		/* A message that has lost this label too may have been deleted in Gmail, so it
		 * stays in INBOX. */
		if (uuid_equal(one->source, archiving->label))
			return NULL;
		if (uuid_equal(one->source, archiving->inbox.id) &&
			one->record.source_uidvalidity == archiving->inbox.source.uidvalidity)
			left = &one->record;
	}
	if (!left || uuid_equal(left->message.mailbox_id, record->message.mailbox_id))
		return NULL;
	if (!config->goes_on(config->context))
		return op_fail(op, ERR_CANCELLED, "the import is stopping");

	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err =
		op_release(op, mark, leave_inbox(op, archiving, left, &record->message));
	if (!err || (err->kind != ERR_CORRUPT && err->kind != ERR_NOT_FOUND))
		return err;
	import_note(op, archiving->report, IMPORT_NOTES,
		"INBOX UID %u: it is archived, but stays in INBOX: %s", left->source_uid,
		err->message);
	return NULL;
}

struct error *sync_archived(
	struct op *op, struct importing *importing, struct import_report *report)
{
	const struct import_config *config = &importing->config;
	const struct source_mailbox *inbox = source_find(&importing->source, SLICE("INBOX")),
				    *label;
	if (!inbox || !inbox->is_chosen || !importing->sync.vanished.count)
		return NULL;

	struct archiving archiving = {
		importing, report, {record_id(&importing->request, false, inbox->raw)}};
	struct record_source *known;
	size_t count;
	TRY(record_find_source(op, config->store, config->account, archiving.inbox.id,
		&(bool){false}, &archiving.inbox.source));
	TRY(mailbox_list(op, config->store, config->account, &archiving.folders));
	TRY(record_sources(op, config->store, config->account, &known, &count));

	for (size_t i = 0; i < count; i++) {
		archiving.label = known[i].id;
		if (find_mailbox(op, importing, &known[i], &label) && label && label != inbox)
			TRY(record_each(op, config->store, config->account, known[i].id,
				note_labelled, &archiving));
	}
	return NULL;
}
