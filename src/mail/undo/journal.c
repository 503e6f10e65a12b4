/* Lists who changed what in an account, newest first. It walks the log backwards from the head, and
 * turns each change into events with a sentence of text. On the way it tracks each folder's name at
 * the time of the change, and the ids of messages that have since left their folders. The walk ends
 * when the page is full, the filter's period is passed, or the log ends. */

#include "mail/undo/journal.h"

#include "base/hash_map.h"
#include "format/text/charset.h"
#include "mail/model/uid_cursor.h"
#include "mail/store/mailbox.h"
#include "storage/schema/message.h"

#define LOG_PAGE 256

enum action {
	ADDED,
	COPIED,
	RESTORED,
	MOVED,
	DELETED,
	FLAGGED,
	CREATED,
	RENAMED,
	REMOVED,
	SHARED,
	SETTING
};
const char *const journal_action_names[] = {"add", "copy", "restore", "move", "delete", "flag",
	"create-folder", "rename-folder", "delete-folder", "acl", "setting", NULL};

struct folder {
	struct mailbox_id id;
	struct slice path;
	bool is_live, is_readable;
	/* The messages that the server expunged after the folder's deletion. */
	struct message_id *cleaned;
	size_t cleaned_count;
};

struct walk {
	struct op *op; /* its arena holds one page of the log */
	struct arena *kept;
	struct mail_store *store;
	struct account_id account;
	const struct journal_filter *filter;
	struct slice words; /* filter->subject, folded */
	struct journal_page *page;
	struct hash_map folders;
	struct hash_map gone; /* mailbox and UID -> the message, if it has left the mailbox since */
	const struct change *change;
	struct actor actor;
};

/* The messages that an event is about, given either by their ids or by their UIDs in the event's
 * folder. */
struct subjects {
	const struct message_id *ids;
	size_t count;
	const struct uid_set *uids;
};

static struct folder *folder_of(struct walk *w, struct mailbox_id id)
{
	struct folder *folder = hash_map_find(&w->folders, ID_SLICE(id));
	if (!folder) {
		folder = ARENA_NEW(w->kept, struct folder);
		*folder = (struct folder){id, SLICE("a deleted folder")};
		hash_map_put(&w->folders, ID_SLICE(id), folder);
	}
	return folder;
}

/* ---- Events ---- */

static bool is_wanted(const struct walk *w, const struct folder *folder, struct slice target)
{
	const struct journal_filter *filter = w->filter;
	if (filter->until_us && w->change->modseq >= filter->until_us)
		return false;
	if (filter->guest && (!folder->is_readable || w->actor.kind != ACTOR_USER ||
				     !slice_equal(w->actor.name, filter->guest_login)))
		return false;
	return actor_matches(&w->actor, filter->by) &&
	       (!filter->folder.len || path_is_within(folder->path, filter->folder) ||
		       path_is_within(target, filter->folder));
}

static struct error *add_title(struct walk *w, struct message_id id, struct journal_event *event)
{
	struct arena_mark mark = arena_mark(&w->op->arena);
	struct message_title title;
	TRY(message_title_get(w->op, w->store, id, &title));
	bool matches = !w->words.len || utf8_contains(&w->op->arena, title.subject, w->words) ||
		       utf8_contains(&w->op->arena, title.from, w->words);
	if (matches && (title.subject.len || title.from.len))
		event->titles[event->title_count++] = (struct message_title){
			arena_dup(w->kept, title.subject), arena_dup(w->kept, title.from)};
	arena_release(&w->op->arena, mark);
	return NULL;
}

/* Without words to search for, only the first few messages are read. */
static struct error *add_titles(struct walk *w, const struct folder *folder,
	struct subjects subjects, struct journal_event *event)
{
	const size_t most =
		w->words.len ? subjects.count : MIN_OF(subjects.count, (size_t)JOURNAL_TITLES_MAX);
	struct uid_cursor cursor = {0};
	for (size_t i = 0; i < most && event->title_count < JOURNAL_TITLES_MAX; i++) {
		struct message_id id = subjects.ids ? subjects.ids[i] : (struct message_id){0};
		uint32_t uid;
		if (subjects.uids && uid_cursor_next(subjects.uids, &cursor, &uid)) {
			const struct message_id *gone = hash_map_find(
				&w->gone, key_location(&w->op->arena, folder->id, uid));
			if (gone)
				id = *gone;
			else
				TRY(message_id_at(
					w->op, w->store, w->account, folder->id, uid, &id));
		}
		if (!ID_IS_NIL(id))
			TRY(add_title(w, id, event));
	}
	return NULL;
}

static bool add_ids(struct walk *w, struct subjects subjects, struct journal_event *event)
{
	for (size_t i = 0; subjects.ids && i < subjects.count; i++)
		if (hash_map_find(w->filter->messages, ID_SLICE(subjects.ids[i])))
			*ARENA_PUSH(w->kept, event->ids, event->id_count) = subjects.ids[i];
	return event->id_count > 0;
}

static struct error *add_event(struct walk *w, enum action action, const struct folder *folder,
	struct slice target, struct subjects subjects, const char *text)
{
	const struct actor *actor = &w->actor;
	struct journal_event event = {.at_us = w->change->modseq,
		.action = journal_action_names[action],
		.folder = folder->path,
		.message_count = subjects.count};
	if (!is_wanted(w, folder, target))
		return NULL;
	if (!w->filter->messages)
		TRY(add_titles(w, folder, subjects, &event));
	else if (!add_ids(w, subjects, &event))
		return NULL;
	if (w->words.len && !event.title_count)
		return NULL;
	event.actor = (struct actor){actor->kind, arena_dup(w->kept, actor->name),
		arena_dup(w->kept, actor->credential), arena_dup(w->kept, actor->protocol),
		arena_dup(w->kept, actor->address)};
	event.target = arena_dup(w->kept, target);
	event.text = arena_cstr(w->kept, slice_from_cstr(text));
	*ARENA_PUSH(w->kept, w->page->events, w->page->count) = event;
	return NULL;
}

static const char *messages_text(struct walk *w, uint64_t count)
{
	return count_text(&w->op->arena, count, "message");
}

#define SENTENCE(w, ...) arena_printf(&(w)->op->arena, __VA_ARGS__)

/* ---- Messages ---- */

static struct subjects note_gone(struct walk *w, const struct log_item *item)
{
	struct message_id *ids = ARENA_ARRAY(w->kept, struct message_id, item->expunged_count + 1);
	for (size_t i = 0; i < item->expunged_count; i++) {
		ids[i] = item->expunged[i].message;
		hash_map_put(&w->gone,
			key_location(&w->op->arena, item->mailbox, item->expunged[i].uid), &ids[i]);
	}
	return (struct subjects){ids, item->expunged_count};
}

static struct error *report_deletion(struct walk *w, const struct log_item *item)
{
	struct folder *folder = folder_of(w, item->mailbox);
	const struct subjects gone = note_gone(w, item);
	if (!slice_equal(folder->path, item->path))
		folder->path = arena_dup(w->kept, item->path);
	if (w->actor.kind != ACTOR_SERVER || folder->is_live)
		return add_event(w, DELETED, folder, SLICE_NONE, gone,
			SENTENCE(w, "deleted %s from " SLICE_FMT, messages_text(w, gone.count),
				SLICE_ARG(folder->path)));
	for (size_t i = 0; i < gone.count; i++)
		*ARENA_PUSH(w->kept, folder->cleaned, folder->cleaned_count) = gone.ids[i];
	return NULL;
}

static struct error *report_move(struct walk *w, const struct log_item *item)
{
	const struct folder *from = folder_of(w, item->mailbox);
	const struct folder *to = folder_of(w, w->change->appends->mailbox);
	const struct subjects gone = note_gone(w, item);
	const struct slice target =
		w->filter->guest && !to->is_readable ? SLICE("another folder") : to->path;
	return add_event(w, MOVED, from, target, gone,
		SENTENCE(w, "moved %s from " SLICE_FMT " to " SLICE_FMT,
			messages_text(w, gone.count), SLICE_ARG(from->path), SLICE_ARG(target)));
}

static struct error *report_appends(struct walk *w)
{
	static const char *const verbs[] = {
		[ADDED] = "added", [COPIED] = "copied", [RESTORED] = "restored"};
	const struct change *change = w->change;
	const struct folder *folder = folder_of(w, change->appends->mailbox);
	struct message_id *ids =
		ARENA_ARRAY(&w->op->arena, struct message_id, change->append_count);
	enum action action = change->appends->row.first_uid ? COPIED : ADDED;
	if (change->is_merge || change->actor.kind == ACTOR_UNDO ||
		!ID_IS_NIL(change_origin(change, change->appends->uid)))
		action = RESTORED;
	for (size_t i = 0; i < change->append_count; i++) {
		ids[i] = w->filter->messages ? change_origin(change, change->appends[i].uid)
					     : (struct message_id){0};
		if (ID_IS_NIL(ids[i]))
			ids[i].uuid = change->appends[i].row.message_id;
	}
	return add_event(w, action, folder, SLICE_NONE,
		(struct subjects){ids, change->append_count},
		SENTENCE(w, "%s %s to " SLICE_FMT, verbs[action],
			messages_text(w, change->append_count), SLICE_ARG(folder->path)));
}

static struct error *report_flags(
	struct walk *w, struct mailbox_id mailbox, const struct uid_set *uids, const char *what)
{
	const struct folder *folder = folder_of(w, mailbox);
	const struct subjects subjects = {NULL, uid_set_size(uids), uids};
	return add_event(w, FLAGGED, folder, SLICE_NONE, subjects,
		SENTENCE(w, "%s %s in " SLICE_FMT, what, messages_text(w, subjects.count),
			SLICE_ARG(folder->path)));
}

static void add_names(struct arena *arena, struct keyword_names *all, struct keyword_names more)
{
	for (size_t i = 0; i < more.count; i++)
		if (keyword_names_find(all, more.names[i]) < 0)
			*ARENA_PUSH(arena, all->names, all->count) = more.names[i];
}

static struct error *report_transitions(struct walk *w, const struct journal_item *item)
{
	struct arena *arena = &w->op->arena;
	const struct log_journal *fields = &item->fields;
	struct keyword_names set = {0}, cleared = {0};
	struct uid_set uids = {.arena = arena};
	struct buf what = buf_in(arena);
	for (size_t i = 0; i < fields->transition_count; i++) {
		const struct flag_transition *one = &fields->transitions[i];
		add_names(arena, &set,
			flags_gained(arena, &fields->slots, &one->before, &one->after));
		add_names(arena, &cleared,
			flags_gained(arena, &fields->slots, &one->after, &one->before));
		uid_set_add_all(&uids, &one->uids);
	}
	for (size_t i = 0; i < set.count; i++)
		buf_printf(&what, "%s" SLICE_FMT " ", i ? "" : "set ", SLICE_ARG(set.names[i]));
	if (set.count && cleared.count)
		buf_printf(&what, "and ");
	for (size_t i = 0; i < cleared.count; i++)
		buf_printf(&what, "%s" SLICE_FMT " ", i ? "" : "cleared ",
			SLICE_ARG(cleared.names[i]));
	buf_printf(&what, "on");
	return report_flags(w, item->mailbox, &uids, arena_cstr(arena, buf_as_slice(&what)));
}

/* ---- Folders ---- */

static struct error *report_acl(
	struct walk *w, const struct folder *folder, const struct log_journal *fields)
{
	struct acl_difference *differences;
	size_t count;
	TRY(acl_differences(w->op, fields->before.acl, fields->after.acl, &differences, &count));
	for (size_t i = 0; i < count; i++)
		TRY(add_event(w, SHARED, folder, SLICE_NONE, (struct subjects){0},
			SENTENCE(w, "set the rights on " SLICE_FMT " of %s",
				SLICE_ARG(folder->path),
				acl_entry_text(&w->op->arena, &differences[i].entry,
					differences[i].rights))));
	return NULL;
}

static struct error *report_folder(struct walk *w, const struct journal_item *item)
{
	const struct slice before = item->fields.before.path, after = item->fields.after.path;
	struct folder *folder = folder_of(w, item->mailbox);
	const struct subjects cleaned = {folder->cleaned, folder->cleaned_count};
	folder->path = arena_dup(w->kept, before.len ? before : after);
	if (!before.len)
		return add_event(w, CREATED, folder, SLICE_NONE, (struct subjects){0},
			SENTENCE(w, "created the folder " SLICE_FMT, SLICE_ARG(after)));
	if (!after.len)
		return add_event(w, REMOVED, folder, SLICE_NONE, cleaned,
			SENTENCE(w, "deleted the folder " SLICE_FMT "%s%s", SLICE_ARG(before),
				cleaned.count ? " with " : "",
				cleaned.count ? messages_text(w, cleaned.count) : ""));
	if (slice_equal(before, after))
		return report_acl(w, folder, &item->fields);
	return add_event(w, RENAMED, folder, after, (struct subjects){0},
		SENTENCE(w, "renamed the folder " SLICE_FMT " to " SLICE_FMT, SLICE_ARG(before),
			SLICE_ARG(after)));
}

/* ---- The log ---- */

static struct error *report_change(struct walk *w, const struct change *change)
{
	w->change = change;
	w->actor = actor_as_seen_by(&change->actor, w->filter->viewer);
	if (change->move)
		TRY(report_move(w, change->move));
	else if (change->append_count)
		TRY(report_appends(w));
	if (change->deletion)
		TRY(report_deletion(w, change->deletion));
	if (change->flags && !change->journal_count)
		TRY(report_flags(
			w, change->flags->mailbox, &change->flags->uids, "changed the flags of"));
	for (size_t i = change->journal_count; i-- > 0;)
		if (change->journal[i].fields.kind == LOG_JOURNAL_FLAGS)
			TRY(report_transitions(w, &change->journal[i]));
		else if (change->journal[i].fields.kind == LOG_JOURNAL_FOLDER)
			TRY(report_folder(w, &change->journal[i]));
		else if (change->journal[i].fields.kind == LOG_JOURNAL_SETTING)
			TRY(add_event(w, SETTING, &(struct folder){.path = SLICE("")}, SLICE_NONE,
				(struct subjects){0},
				arena_cstr(&w->op->arena, change->journal[i].fields.sentence)));
	return NULL;
}

/* Sets rewind->next to 0 at the end. */
static struct error *read_page(struct walk *w, struct log_rewind *rewind)
{
	struct log_row *rows;
	size_t count;
	TRY(commit_log_back(
		w->op, mail_store_commit(w->store), w->account, rewind, LOG_PAGE, &rows, &count));
	if (!count) {
		w->page->begins_us = rewind->next;
		rewind->next = 0;
	}
	for (size_t i = 0; i < count; i++) {
		struct change change;
		w->page->has_more =
			rows[i].modseq >= w->filter->since_us && w->page->count >= w->filter->limit;
		if (w->page->has_more || rows[i].modseq < w->filter->since_us) {
			rewind->next = 0;
			break;
		}
		TRY(change_decode(w->op, &rows[i], &change));
		struct error *err = report_change(w, &change);
		w->change = NULL;
		TRY(err);
	}
	return NULL;
}

static struct error *take_head(struct op *op, const struct head *head, void *context)
{
	struct walk *w = context;
	struct hash_cursor cursor = {0};
	w->page->begins_us = head->state.modseq;
	for (void *value; hash_map_next(&head->paths, &cursor, NULL, &value);) {
		const struct head_mailbox *mailbox = value;
		struct folder *folder = folder_of(w, mailbox->id);
		unsigned rights = 0;
		if (w->filter->guest)
			TRY(acl_rights(op, mailbox->row.acl, *w->filter->guest, &rights));
		*folder = (struct folder){mailbox->id, arena_dup(w->kept, mailbox->row.path), true,
			(rights & RIGHT_READ) != 0};
	}
	return NULL;
}

static struct error *walk_log(struct walk *w)
{
	TRY(commit_read(w->op, mail_store_commit(w->store), w->account, take_head, w));
	struct log_rewind rewind = {.next = w->page->begins_us};
	struct arena_mark mark = arena_mark(&w->op->arena);
	w->page->begins_us = 0;
	while (rewind.next && rewind.next >= w->filter->since_us)
		TRY(op_release(w->op, mark, read_page(w, &rewind)));
	return NULL;
}

struct error *account_journal(struct op *op, struct mail_store *store, struct account_id account,
	const struct journal_filter *filter, struct journal_page *ret_page)
{
	AUTO_OP(reading, "journal");
	struct walk w = {.op = &reading,
		.kept = &op->arena,
		.store = store,
		.account = account,
		.filter = filter,
		.words = utf8_fold(&op->arena, filter->subject),
		.page = ret_page};
	reading.deadline_ns = op->deadline_ns;
	*ret_page = (struct journal_page){0};
	struct error *err = walk_log(&w);
	hash_map_done(&w.folders);
	hash_map_done(&w.gone);
	return op_error_copy(op, err);
}
