/* Builds the history that an undo works from, by replaying the log forwards from the start of the
 * period. The history has stacks of steps for each folder's names and rights, and for each copy's
 * locations and flags. An ordinary change pushes a step with its author, and a change by an earlier
 * undo pops the steps that it reversed. A client's COPY followed by an expunge of the original is
 * treated as a move. */

#include "mail/model/keywords.h"
#include "node/clock_guard.h"
#include "mail/model/uid_cursor.h"
#include "mail/store/internal.h"
#include "mail/store/messages/origin.h"
#include "mail/undo/actors.h"
#include "mail/undo/internal.h"

#define LOG_PAGE 256

struct mailbox_history {
	struct folder *folder;
	/* The author of the folder's deletion, to whom the later expunges are attributed. */
	const struct author *deleted_by;
};

struct replay {
	struct op *op;
	struct history *history;
	const struct change *change;
	const struct author *author;
};

static bool is_undo(const struct replay *r)
{
	return r->change->actor.kind == ACTOR_UNDO;
}

static const struct author *author_of(struct history *history, const struct change *change)
{
	const struct undo_request *request = history->request;
	const struct actor seen = actor_as_seen_by(&change->actor, request->viewer);
	struct arena *arena = &history->arena;
	struct author *author = ARENA_NEW(arena, struct author);
	*author = (struct author){change->modseq,
		{seen.kind, arena_dup(arena, seen.name), arena_dup(arena, seen.credential),
			arena_dup(arena, seen.protocol), arena_dup(arena, seen.address)},
		change->modseq <= request->until_us && seen.kind != ACTOR_UNDO &&
			seen.kind != ACTOR_SERVER && actor_matches(&seen, request->by)};
	return author;
}

/* ---- Folders ---- */

static void note_name(struct history *history, struct folder *folder, struct slice path)
{
	const struct slice scope = history->request->folder;
	if (path.len && !slice_equal(folder->last_path, path))
		folder->last_path = arena_dup(&history->arena, path);
	folder->is_in_scope |= !scope.len || path_is_within(path, scope);
}

static struct mailbox_history *add_mailbox_history(
	struct history *history, struct mailbox_id id, struct folder *folder)
{
	struct mailbox_history *mailbox = ARENA_NEW(&history->arena, struct mailbox_history);
	mailbox->folder = folder;
	folder->id = id;
	hash_map_put(&history->mailboxes, ID_SLICE(id), mailbox);
	return mailbox;
}

static struct mailbox_history *mailbox_of(struct history *history, struct mailbox_id id)
{
	struct mailbox_history *mailbox = hash_map_find(&history->mailboxes, ID_SLICE(id));
	if (mailbox)
		return mailbox;
	const struct slice *path = hash_map_find(&history->live, ID_SLICE(id));
	struct folder *folder = ARENA_NEW(&history->arena, struct folder);
	*ARENA_PUSH(&history->arena, history->folders, history->folder_count) = folder;
	folder->path = path ? *path : SLICE_NONE;
	note_name(history, folder, folder->path);
	return add_mailbox_history(history, id, folder);
}

struct folder *history_find_folder(const struct history *history, struct mailbox_id id)
{
	const struct mailbox_history *mailbox = hash_map_find(&history->mailboxes, ID_SLICE(id));
	return mailbox ? mailbox->folder : NULL;
}

static void push_name(struct replay *r, struct folder *folder, struct slice before)
{
	struct name_step *step = ARENA_NEW(&r->history->arena, struct name_step);
	*step = (struct name_step){r->author, arena_dup(&r->history->arena, before), folder->steps};
	folder->steps = step;
}

static void pop_names(struct folder *folder, struct slice path)
{
	for (bool is_reached = false; folder->steps && !is_reached;
		folder->steps = folder->steps->below)
		is_reached = slice_equal(folder->steps->before, path);
}

static void change_rights(
	struct replay *r, struct folder *folder, const struct acl_difference *change)
{
	struct arena *arena = &r->history->arena;
	struct grantee *grantee = folder->grantees;
	while (grantee && !(ID_EQUAL(grantee->entry.account, change->entry.account) &&
				  grantee->entry.is_negative == change->entry.is_negative))
		grantee = grantee->next;
	if (!grantee) {
		grantee = ARENA_NEW(arena, struct grantee);
		*grantee = (struct grantee){change->entry, NULL, folder->grantees};
		grantee->entry.name = arena_dup(arena, change->entry.name);
		folder->grantees = grantee;
	}
	grantee->entry.rights = change->rights;
	if (!is_undo(r)) {
		struct rights_step *step = ARENA_NEW(arena, struct rights_step);
		*step = (struct rights_step){r->author, change->entry.rights, grantee->steps};
		grantee->steps = step;
		return;
	}
	/* If no step began with these rights, the undo has so far only revoked rights, and will
	 * grant others later. The steps then stay. */
	for (struct rights_step *step = grantee->steps; step; step = step->below)
		if (step->before == change->rights) {
			grantee->steps = step->below;
			return;
		}
}

/* Returns the deleted folder that a new one replaces, or NULL. A commit of an undo names that
 * folder. */
static struct folder *find_predecessor(const struct replay *r, struct slice path)
{
	struct mailbox_id named;
	struct folder *folder = hash_map_find(&r->history->dead, path);
	if (is_undo(r) && uuid_from_slice(r->change->actor.note, &named.uuid))
		folder = history_find_folder(r->history, named);
	return folder && !folder->path.len && (is_undo(r) || slice_equal(folder->last_path, path))
		       ? folder
		       : NULL;
}

static struct error *replay_folder(struct replay *r, const struct journal_item *item)
{
	struct history *history = r->history;
	const struct folder_state before = item->fields.before, after = item->fields.after;
	struct folder *replaced = before.path.len ? NULL : find_predecessor(r, after.path);
	struct mailbox_history *mailbox =
		replaced ? add_mailbox_history(history, item->mailbox, replaced)
			 : mailbox_of(history, item->mailbox);
	struct folder *folder = mailbox->folder;
	struct acl_difference *differences;
	size_t count;
	note_name(history, folder, before.path);
	note_name(history, folder, after.path);
	folder->path = after.path.len ? folder->last_path : SLICE_NONE;
	if (!after.path.len) {
		mailbox->deleted_by = r->author;
		folder->special_use = before.special_use;
		hash_map_put(&history->dead, before.path, folder);
	}
	if (!before.path.len && !replaced)
		return NULL;
	bool has_new_name = !slice_equal(before.path, after.path);
	if (has_new_name && !replaced && !is_undo(r))
		push_name(r, folder, before.path);
	else if (has_new_name && !slice_equal(r->change->actor.note, NOTE_TEMPORARY))
		pop_names(folder, after.path);
	TRY(acl_differences(r->op, before.acl, after.acl, &differences, &count));
	for (size_t i = 0; i < count; i++)
		change_rights(r, folder, &differences[i]);
	return NULL;
}

/* ---- Copies ---- */

static void put_at(struct replay *r, struct copy *copy, struct mailbox_id mailbox, uint32_t uid)
{
	copy->folder = mailbox_of(r->history, mailbox)->folder;
	copy->mailbox = mailbox;
	copy->uid = uid;
	copy->is_deleted = false;
	hash_map_put(&r->history->places, key_location(&r->op->arena, mailbox, uid), copy);
}

static struct copy *copy_at(struct replay *r, struct mailbox_id mailbox, uint32_t uid)
{
	struct history *history = r->history;
	struct copy *copy =
		hash_map_find(&history->places, key_location(&r->op->arena, mailbox, uid));
	if (copy)
		return copy;
	copy = ARENA_NEW(&history->arena, struct copy);
	*ARENA_PUSH(&history->arena, history->copies, history->copy_count) = copy;
	put_at(r, copy, mailbox, uid);
	return copy;
}

static void add_member(struct history *history, struct family *family, struct message_id message)
{
	hash_map_put(&history->families, ID_SLICE(message), family);
	for (size_t i = 0; i < family->member_count; i++)
		if (ID_EQUAL(family->members[i], message))
			return;
	*ARENA_PUSH(&history->arena, family->members, family->member_count) = message;
}

static struct error *join_family(struct replay *r, struct copy *copy)
{
	struct history *history = r->history;
	struct family *family = hash_map_find(&history->families, ID_SLICE(copy->message));
	struct message_id origin;
	if (copy->family)
		return NULL;
	if (!family) {
		TRY(message_origins(r->op, history->store, &copy->message, 1, &origin));
		family = hash_map_find(&history->families, ID_SLICE(origin));
		if (!family)
			family = ARENA_NEW(&history->arena, struct family);
		hash_map_put(&history->families, ID_SLICE(origin), family);
	}
	add_member(history, family, copy->message);
	copy->family = family;
	copy->next_in_family = family->copies;
	family->copies = copy;
	return NULL;
}

static struct location_step *new_location_step(struct replay *r, const struct author *author,
	struct folder *from, struct folder *to, struct location_step *below)
{
	struct location_step *step = ARENA_NEW(&r->history->arena, struct location_step);
	*step = (struct location_step){author, from, to, below};
	return step;
}

/* Pops the copy's location steps, up to and including the one that left `folder`. Returns false if
 * none did. */
static bool pop_location_steps(struct copy *copy, const struct folder *folder)
{
	bool is_reached = false;
	for (; copy->places && !is_reached; copy->places = copy->places->below)
		is_reached = copy->places->from == folder;
	return is_reached;
}

/* Returns the family's deleted copy that was last in this folder. If there is none and `is_exact`
 * is false, returns any deleted copy. */
static struct copy *find_deleted(
	const struct family *family, const struct folder *folder, bool is_exact)
{
	struct copy *any = NULL;
	for (struct copy *copy = family ? family->copies : NULL; copy;
		copy = copy->next_in_family) {
		if (!copy->is_deleted || !copy->places)
			continue;
		if (copy->folder == folder)
			return copy;
		any = any ? any : copy;
	}
	return is_exact ? NULL : any;
}

static void replay_move(struct replay *r, const struct log_item *to, uint32_t from_uid)
{
	struct copy *copy = copy_at(r, r->change->move->mailbox, from_uid);
	struct folder *from = copy->folder;
	copy->message.uuid = to->row.message_id;
	put_at(r, copy, to->mailbox, to->uid);
	if (!is_undo(r)) {
		copy->places = new_location_step(r, r->author, from, copy->folder, copy->places);
		return;
	}
	if (pop_location_steps(copy, copy->folder))
		return;
	/* An earlier undo of a longer period saw the COPY that preceded this deletion, and treated
	 * the two as a move. */
	struct copy *deleted = find_deleted(
		hash_map_find(&r->history->families, ID_SLICE(copy->message)), copy->folder, true);
	if (deleted)
		*deleted = (struct copy){.is_deleted = true,
			.folder = deleted->folder,
			.family = deleted->family,
			.next_in_family = deleted->next_in_family};
}

static bool is_same_client(const struct actor *left, const struct actor *right)
{
	return left->kind == right->kind && slice_equal(left->name, right->name) &&
	       slice_equal(left->credential, right->credential) &&
	       slice_equal(left->protocol, right->protocol);
}

/* A client without MOVE copies a message and then expunges the original. The copy continues the
 * original's history, as after a move. */
static bool continue_in_copy(struct replay *r, struct copy *original)
{
	struct copy *copy = original->family->copies;
	while (copy && (copy == original || !copy->copied_by ||
			       (original->copied_by &&
				       original->copied_by->modseq >= copy->copied_by->modseq) ||
			       !is_same_client(&copy->copied_by->actor, &r->author->actor)))
		copy = copy->next_in_family;
	if (!copy)
		return false;
	struct location_step **bottom = &copy->places;
	struct flag_step **last = &copy->flags, *inherited = original->flags;
	while (*bottom)
		bottom = &(*bottom)->below;
	*bottom = new_location_step(r, r->author, original->folder, copy->folder, original->places);
	while (*last)
		last = &(*last)->below;
	while (inherited && inherited->author->modseq > copy->copied_by->modseq)
		inherited = inherited->below;
	*last = inherited;
	copy->copied_by = original->copied_by;
	original->copied_by = NULL;
	original->replaced_by = copy;
	original->places = NULL;
	original->flags = NULL;
	return true;
}

static struct error *replay_deletion(struct replay *r, const struct log_item *item)
{
	struct arena *arena = &r->history->arena;
	struct mailbox_history *mailbox = mailbox_of(r->history, item->mailbox);
	struct folder *folder = mailbox->folder;
	const struct author *author = mailbox->deleted_by ? mailbox->deleted_by : r->author;
	if (!mailbox->deleted_by && !folder->path.len)
		note_name(r->history, folder, item->path);
	/* An earlier release has deleted the folder. Only its name is known. */
	if (r->author->actor.kind == ACTOR_UNKNOWN && !folder->path.len && !folder->steps) {
		push_name(r, folder, item->path);
		hash_map_put(&r->history->dead, item->path, folder);
	}
	for (size_t i = 0; i < item->expunged_count; i++) {
		const struct expunged_message *gone = &item->expunged[i];
		struct copy *copy = copy_at(r, item->mailbox, gone->uid);
		copy->message = gone->message;
		copy->is_deleted = true;
		copy->system_flags = gone->flags & (uint16_t)~FLAG_DELETED;
		copy->keywords = keyword_names_in(arena, &item->slots, &gone->keywords);
		for (size_t k = 0; k < copy->keywords.count; k++)
			copy->keywords.names[k] = arena_dup(arena, copy->keywords.names[k]);
		TRY(join_family(r, copy));
		if (mailbox->deleted_by || r->author->actor.kind != ACTOR_USER ||
			!continue_in_copy(r, copy))
			copy->places = new_location_step(r, author, folder, folder, copy->places);
	}
	return NULL;
}

/* Replays the restore of a deleted copy. A message is always restored without \Deleted, so the
 * steps for that flag are dropped. */
static void replay_restore(struct replay *r, struct copy *copy, const struct log_item *to)
{
	struct folder *from = copy->folder;
	copy->message.uuid = to->row.message_id;
	add_member(r->history, copy->family, copy->message);
	put_at(r, copy, to->mailbox, to->uid);
	for (struct flag_step **step = &copy->flags; *step;)
		if (message_flag_named((*step)->name) == FLAG_DELETED)
			*step = (*step)->below;
		else
			step = &(*step)->below;
	if (is_undo(r) || from == copy->folder)
		pop_location_steps(copy, copy->folder);
	else
		copy->places = new_location_step(r, r->author, from, copy->folder, copy->places);
}

/* Splits the history of a copy from that of its original. They look like a move here, but an
 * earlier undo of a shorter period has restored the original. */
static void split_false_move(struct copy *original)
{
	struct location_step **step = &original->replaced_by->places;
	while (*step && (*step)->from != original->folder)
		step = &(*step)->below;
	original->places = *step;
	*step = NULL;
	original->replaced_by = NULL;
}

static struct error *replay_append(struct replay *r, const struct log_item *item)
{
	const struct message_id origin = change_origin(r->change, item->uid);
	struct family *family = hash_map_find(&r->history->families, ID_SLICE(origin));
	struct copy *deleted = NULL;
	if (is_undo(r))
		deleted = hash_map_find(&r->history->places, r->change->actor.note);
	else if (!ID_IS_NIL(origin))
		deleted =
			find_deleted(family, mailbox_of(r->history, item->mailbox)->folder, false);
	if (deleted && deleted->is_deleted) {
		if (deleted->replaced_by)
			split_false_move(deleted);
		replay_restore(r, deleted, item);
		return NULL;
	}
	if (family && !ID_IS_NIL(origin))
		add_member(r->history, family, (struct message_id){item->row.message_id});
	if (!item->row.first_uid || r->change->actor.kind != ACTOR_USER)
		return NULL;
	struct copy *copy = copy_at(r, item->mailbox, item->uid);
	copy->message.uuid = item->row.message_id;
	copy->copied_by = r->author;
	return join_family(r, copy);
}

static void toggle(struct replay *r, struct copy *copy, struct slice name, bool is_set)
{
	if (!is_undo(r)) {
		struct flag_step *step = ARENA_NEW(&r->history->arena, struct flag_step);
		*step = (struct flag_step){r->author, copy->folder, name, is_set, copy->flags};
		copy->flags = step;
		return;
	}
	struct flag_step **step = &copy->flags;
	while (*step && !slice_equal_nocase((*step)->name, name))
		step = &(*step)->below;
	if (*step && (*step)->is_set != is_set)
		*step = (*step)->below;
}

static void toggle_all(struct replay *r, struct mailbox_id mailbox, const struct uid_set *uids,
	struct keyword_names names, bool is_set)
{
	for (size_t i = 0; i < names.count; i++) {
		struct slice name = arena_dup(&r->history->arena, names.names[i]);
		struct uid_cursor cursor = {0};
		for (uint32_t uid; uid_cursor_next(uids, &cursor, &uid);)
			toggle(r, copy_at(r, mailbox, uid), name, is_set);
	}
}

static void replay_flags(struct replay *r, const struct journal_item *item)
{
	struct arena *arena = &r->op->arena;
	const struct keyword_names *slots = &item->fields.slots;
	/* A flag change with a note was made by an undo, and only gives a restored copy the flags
	 * that it had when it was deleted. */
	if (r->change->actor.note.len)
		return;
	for (size_t i = 0; i < item->fields.transition_count; i++) {
		const struct flag_transition *one = &item->fields.transitions[i];
		toggle_all(r, item->mailbox, &one->uids,
			flags_gained(arena, slots, &one->before, &one->after), true);
		toggle_all(r, item->mailbox, &one->uids,
			flags_gained(arena, slots, &one->after, &one->before), false);
	}
}

/* ---- The log ---- */

static bool is_unrecorded(const struct history *history, const struct change *change)
{
	return change->actor.kind == ACTOR_UNKNOWN &&
	       change->modseq <= history->request->until_us &&
	       (change->flags || change->changes_folder ||
		       (history->request->by.len && (change->move || change->deletion)));
}

static struct error *replay_change(
	struct op *op, struct history *history, const struct change *change)
{
	struct replay r = {op, history, change, author_of(history, change)};
	history->unrecorded += is_unrecorded(history, change);
	for (size_t i = 0; i < change->journal_count; i++)
		if (change->journal[i].fields.kind == LOG_JOURNAL_FOLDER)
			TRY(replay_folder(&r, &change->journal[i]));
		else if (change->journal[i].fields.kind == LOG_JOURNAL_FLAGS)
			replay_flags(&r, &change->journal[i]);
	if (change->deletion)
		TRY(replay_deletion(&r, change->deletion));
	for (size_t i = 0; i < change->append_count; i++)
		if (change->move)
			replay_move(&r, &change->appends[i], change->move->expunged[i].uid);
		else
			TRY(replay_append(&r, &change->appends[i]));
	return NULL;
}

/* A change is never dated before the one that precedes it. So after the clock was ahead, the log
 * does not tell which changes fall into a period that begins after the jump. */
static struct error *require_no_clock_jump(
	struct op *op, const struct history *history, uint64_t modseq)
{
	const uint64_t since_us = history->request->since_us;
	if (history->modseq >= since_us || !clock_is_in_future(modseq) ||
		clock_is_in_future(since_us))
		return NULL;
	return op_fail(op, ERR_INVALID,
		"the account's latest changes are dated in the future, because a clock was wrong, "
		"so the period cannot be trusted; restore deleted mail from the vault, or begin "
		"before the clock was wrong");
}

/* Replays one page of the log. Changes before a gap cannot be undone, because the gap may hide
 * later changes by others. */
static struct error *replay_page(struct op *op, void *context, const struct log_walk *page)
{
	struct history *history = context;
	for (size_t i = 0; i < page->count; i++) {
		const struct log_row *row = &page->rows[i];
		struct change change;
		TRY(require_no_clock_jump(op, history, row->modseq));
		if (row->row.previous > history->modseq)
			history->known_from = row->modseq;
		TRY(change_decode(op, row, &change));
		TRY(replay_change(op, history, &change));
		history->modseq = row->modseq;
	}
	return NULL;
}

struct error *history_catch_up(struct op *op, struct history *history)
{
	const struct log_taker taker = {LOG_PAGE, replay_page, history, true};
	struct arena_mark mark = arena_mark(&op->arena);
	op_require_fresh_reads(op);
	return op_release(op, mark,
		commit_log_each(
			op, history->store->commit, history->account, history->modseq, &taker));
}

struct start {
	struct history *history;
	struct mailbox_id *deleted;
	size_t deleted_count;
};

/* Records the paths of the live folders, and lists the deleted ones. A failover begins a new log,
 * so nothing is known before the creation of the new generation's INBOX. */
static struct error *take_head(struct op *op, const struct head *head, void *context)
{
	struct start *start = context;
	struct history *history = start->history;
	struct hash_cursor cursor = {0};
	for (void *value; hash_map_next(&head->mailboxes, &cursor, NULL, &value);) {
		const struct head_mailbox *mailbox = value;
		if (mailbox->row.deleted_modseq) {
			*ARENA_PUSH(&op->arena, start->deleted, start->deleted_count) = mailbox->id;
			continue;
		}
		struct slice *path = ARENA_NEW(&history->arena, struct slice);
		*path = arena_dup(&history->arena, mailbox->row.path);
		hash_map_put(&history->live, ID_SLICE(mailbox->id), path);
		if (head->epoch.generation && slice_equal(*path, SLICE("INBOX")) &&
			mailbox->row.created_modseq > history->modseq)
			history->known_from = mailbox->row.created_modseq;
	}
	return NULL;
}

/* The log names the messages of a deleted folder only when they have been expunged. */
static struct error *finish_deletions(struct op *op, const struct start *start)
{
	const struct actor actor = op->actor;
	struct error *err = NULL;
	op->actor = (struct actor){0};
	for (size_t i = 0; i < start->deleted_count && (!err || err->kind == ERR_NOT_FOUND); i++)
		err = expunge_removed(
			op, start->history->store, start->history->account, start->deleted[i]);
	op->actor = actor;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

struct error *history_load(struct op *op, struct mail_store *store, struct account_id account,
	const struct undo_request *request, struct history *history)
{
	struct start start = {history};
	*history = (struct history){.store = store,
		.account = account,
		.request = request,
		.modseq = request->since_us ? request->since_us - 1 : 0};
	arena_init(&history->arena);
	hash_map_init(&history->live);
	hash_map_init(&history->mailboxes);
	hash_map_init(&history->dead);
	hash_map_init(&history->places);
	hash_map_init(&history->families);
	op_require_fresh_reads(op);
	TRY(commit_read(op, store->commit, account, take_head, &start));
	TRY(finish_deletions(op, &start));
	return history_catch_up(op, history);
}

void history_done(struct history *history)
{
	hash_map_done(&history->live);
	hash_map_done(&history->mailboxes);
	hash_map_done(&history->dead);
	hash_map_done(&history->places);
	hash_map_done(&history->families);
	arena_done(&history->arena);
}
