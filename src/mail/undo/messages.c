/* Undoes deletions, moves and flag changes. A commit acts on a UID, or on a MODSEQ that the history
 * has seen, so it cannot overrule a change that another client makes meanwhile. */

#include "mail/store/account/legal_hold.h"
#include "mail/store/internal.h"
#include "mail/store/messages/message_rows.h"
#include "mail/store/transaction.h"
#include "mail/undo/internal.h"
#include "mail/vault/internal.h"
#include "mail/vault/recall.h"

#define ATTEMPTS 3

/* ---- Decisions ---- */

static bool undoes_location_step(const struct history *history, const struct location_step *step)
{
	return is_selected(history, step->author) &&
	       (step->from->is_in_scope || step->to->is_in_scope);
}

static bool undoes_flag_step(const struct history *history, const struct flag_step *step)
{
	return is_selected(history, step->author) && step->folder->is_in_scope;
}

/* Returns the folder that the undo should put the copy in: the earliest of its former folders that
 * will exist. NULL: the copy stays where it is. */
static struct folder *wanted_folder(const struct history *history, const struct copy *copy)
{
	struct folder *wanted = NULL;
	for (const struct location_step *step = copy->places;
		step && undoes_location_step(history, step); step = step->below)
		if (undo_wanted_path(history, step->from).len)
			wanted = step->from;
	return wanted == copy->folder && !copy->is_deleted ? NULL : wanted;
}

/* Is `top` the copy's latest change of its flag, and should the undo revert that flag? */
static bool is_flag_to_undo(
	const struct history *history, const struct copy *copy, const struct flag_step *top)
{
	bool is_to_undo = false, is_reached = false;
	if (copy->is_deleted && message_flag_named(top->name) == FLAG_DELETED)
		return false;
	for (const struct flag_step *step = copy->flags; step; step = step->below) {
		if (!slice_equal_nocase(step->name, top->name))
			continue;
		is_reached |= step == top;
		if (!is_reached || !undoes_flag_step(history, step))
			break;
		is_to_undo = step->is_set == top->is_set;
	}
	return is_to_undo;
}

/* Returns the author of the later change that prevents undoing a selected move or deletion, or
 * NULL. */
static const struct author *find_later_location_change(
	const struct history *history, const struct copy *copy)
{
	const struct author *later = NULL;
	const struct folder *oldest = NULL;
	for (const struct location_step *step = copy->places; step; step = step->below)
		if (!undoes_location_step(history, step))
			later = later ? later : step->author;
		else if (later)
			return later;
		else
			oldest = step->from;
	return oldest && !undo_wanted_path(history, oldest).len && oldest->steps
		       ? oldest->steps->author
		       : NULL;
}

static const struct author *find_later_flag_change(
	const struct history *history, const struct copy *copy)
{
	for (const struct flag_step *step = copy->flags; step; step = step->below) {
		if (!undoes_flag_step(history, step))
			continue;
		if (copy->is_deleted && copy->places &&
			!undoes_location_step(history, copy->places))
			return copy->places->author;
		for (const struct flag_step *later = copy->flags; later != step;
			later = later->below)
			if (!undoes_flag_step(history, later) &&
				slice_equal_nocase(later->name, step->name))
				return later->author;
	}
	return NULL;
}

/* Describes a copy for the report. The message is not read if the report has no room for its
 * line. */
static struct error *name_copy(struct op *op, const struct undoing *u, const struct copy *copy,
	enum undo_line_kind kind, const char **ret_name)
{
	const struct history *history = &u->history;
	struct message_title title = {0};
	struct message_id id = copy->message;
	if (u->report->lines_of[kind] < UNDO_LINES_MAX) {
		if (ID_IS_NIL(id))
			TRY(message_id_at(op, history->store, history->account, copy->mailbox,
				copy->uid, &id));
		TRY(message_title_get(op, history->store, id, &title));
	}
	const char *name = title.subject.len ? arena_printf(&op->arena, "\"" SLICE_FMT "\"",
						       SLICE_ARG(title.subject))
					     : arena_printf(&op->arena, "UID %u", copy->uid);
	*ret_name = arena_printf(&op->arena, "%s %s " SLICE_FMT, name,
		copy->is_deleted ? "from" : "in", SLICE_ARG(copy->folder->last_path));
	return NULL;
}

static struct error *report_overruled(struct op *op, struct undoing *u, const struct copy *copy)
{
	const struct author *later = find_later_location_change(&u->history, copy);
	const char *name;
	later = later ? later : find_later_flag_change(&u->history, copy);
	if (!later)
		return NULL;
	TRY(name_copy(op, u, copy, LINE_KEPT, &name));
	undo_add_kept(op, u, name, later);
	return NULL;
}

/* ---- Deletions ---- */

struct source {
	struct message_id message;
	struct message_rows rows;
	struct mailbox_id mailbox; /* the mailbox of a copy that still exists; nil: there is none */
	uint32_t uid;
};

/* Finds the message to restore from. If no folder has a copy, that is the newest message with the
 * same origin. */
static struct error *find_source(struct op *op, const struct history *history,
	const struct family *family, struct source *ret_source)
{
	*ret_source = (struct source){0};
	for (size_t i = 0; i < family->member_count && ID_IS_NIL(ret_source->mailbox); i++) {
		ret_source->message = family->members[i];
		TRY(message_rows_now(op, history->store, history->account, ret_source->message,
			&ret_source->rows));
		struct reader place = reader_of(buf_as_slice(&ret_source->rows.places));
		uuid_from_slice(
			reader_bytes(&place, sizeof(struct uuid)), &ret_source->mailbox.uuid);
		ret_source->uid = reader_u32(&place);
	}
	return NULL;
}

/* *ret_why is NULL if the message can be restored. */
static struct error *check_source(struct op *op, const struct history *history,
	const struct source *source, const char **ret_why)
{
	const struct message_rows *rows = &source->rows;
	bool is_on_hold = false, is_recalled;
	*ret_why = NULL;
	if (!ID_IS_NIL(source->mailbox))
		return NULL;
	TRY(vault_are_recalled(
		op, history->store, history->account, &source->message, 1, &is_recalled));
	if (rows->has_gone && !vault_keeps(&rows->gone, false))
		TRY(account_is_on_hold(op, history->store, history->account, &is_on_hold));
	if (rows->has_gone && rows->gone.state == GONE_PURGED)
		*ret_why = "it was purged";
	else if (rows->has_gone && rows->gone.state == GONE_RESTORED)
		*ret_why = "it was restored elsewhere";
	else if (!rows->has_gone || !vault_keeps(&rows->gone, is_on_hold))
		*ret_why = "the vault no longer has it";
	else if (is_recalled)
		*ret_why = "an administrator has recalled it";
	return NULL;
}

static struct error *restore_by_copying(struct op *op, const struct history *history,
	const struct copy *copy, const struct source *source, struct mailbox_id to)
{
	struct uid_set uids = {.arena = &op->arena};
	struct mail_step steps[] = {
		{.kind = MAIL_REQUIRE, .mailbox = source->mailbox, .uids = &uids},
		{.kind = MAIL_COPY, .mailbox = source->mailbox, .uids = &uids, .to = to},
		{.kind = MAIL_CHANGE_FLAGS,
			.of_append = &steps[1],
			.flags = {FLAGS_REPLACE, copy->system_flags, copy->keywords.names,
				copy->keywords.count}}};
	struct mail_transaction transaction = {
		.account = history->account, .steps = steps, .count = ARRAY_SIZE(steps)};
	uid_set_add(&uids, source->uid);
	return mailbox_transact(op, history->store, &transaction);
}

static struct error *restore_from_vault(struct op *op, const struct history *history,
	const struct copy *copy, const struct source *source, struct mailbox_id to)
{
	struct append_request request;
	struct append_result result;
	TRY(vault_request(
		op, history->store, history->account, source->message, &source->rows, &request));
	request.mailbox = to;
	request.flags = copy->system_flags;
	request.keywords = copy->keywords.names;
	request.keyword_count = copy->keywords.count;
	TRY(mailbox_append(op, history->store, &request, &result));
	TRY(vault_mark_restored(op, history->store, source->message, &source->rows, true));
	return NULL;
}

/* Restores a deleted copy. The actor's note in the log tells a later replay which deleted copy the
 * new one replaces. */
static struct error *try_to_restore(struct op *op, struct undoing *u, const struct copy *copy,
	const struct folder *folder, const char **ret_why)
{
	const struct history *history = &u->history;
	struct source source;
	TRY(find_source(op, history, copy->family, &source));
	TRY(check_source(op, history, &source, ret_why));
	if (*ret_why || u->is_preview)
		return NULL;
	op->actor.note = key_location(&op->arena, copy->mailbox, copy->uid);
	struct error *err = (ID_IS_NIL(source.mailbox) ? restore_from_vault : restore_by_copying)(
		op, history, copy, &source, folder->id);
	op->actor.note = SLICE_NONE;
	if (!err || (err->kind != ERR_NOT_FOUND && err->kind != ERR_CORRUPT &&
			    err->kind != ERR_INVALID))
		return err;
	*ret_why = error_chain(&op->arena, err);
	return NULL;
}

/* Restores a copy. Its source or its folder may change meanwhile, so a failed commit is retried.
 * *ret_folder is the folder that it was restored to, or NULL. */
static struct error *restore_copy(
	struct op *op, struct undoing *u, const struct copy *copy, const struct folder **ret_folder)
{
	const char *why = NULL, *name;
	*ret_folder = NULL;
	for (int attempt = 0; attempt < (u->is_preview ? 1 : ATTEMPTS); attempt++) {
		const struct folder *folder = wanted_folder(&u->history, copy);
		if (!folder || !copy->is_deleted)
			return NULL;
		TRY(try_to_restore(op, u, copy, folder, &why));
		TRY(undo_go_on(op, u, 1));
		if (!why) {
			u->report->counts[UNDO_RESTORED]++;
			*ret_folder = folder;
			return NULL;
		}
	}
	TRY(name_copy(op, u, copy, LINE_LOST, &name));
	u->report->counts[UNDO_LOST]++;
	undo_add_line(u, LINE_LOST, "%s: %s", name, why);
	return NULL;
}

/* ---- Groups of copies that one commit can change ---- */

struct group {
	const struct folder *from, *to; /* a move's folders; restored copies have only `to` */
	struct slice flag;
	bool is_set; /* the flag's current state */
	const struct copy **copies;
	size_t count;
};

struct groups {
	struct arena arena;
	struct hash_map by_key;
	struct group **items;
	size_t count;
};

static void add_to_group(struct groups *groups, struct group wanted, const struct copy *copy)
{
	const uintptr_t fixed[] = {(uintptr_t)wanted.from, (uintptr_t)wanted.to, wanted.is_set};
	struct buf key = buf_heap();
	buf_append(&key, slice_of(fixed, sizeof(fixed)));
	buf_append(&key, wanted.flag);
	struct group *group = hash_map_find(&groups->by_key, buf_as_slice(&key));
	if (!group) {
		group = ARENA_NEW(&groups->arena, struct group);
		*group = wanted;
		hash_map_put(&groups->by_key, buf_as_slice(&key), group);
		*ARENA_PUSH(&groups->arena, groups->items, groups->count) = group;
	}
	buf_done(&key);
	*ARENA_PUSH(&groups->arena, group->copies, group->count) = copy;
}

static bool needs_flag_change(
	const struct history *history, const struct copy *copy, const struct group *group)
{
	for (const struct flag_step *step = copy->flags; step; step = step->below)
		if (slice_equal_nocase(step->name, group->flag))
			return step->is_set == group->is_set &&
			       is_flag_to_undo(history, copy, step);
	return false;
}

/* Returns the UIDs of the group's copies that no other client has changed since the group was
 * formed. */
static struct uid_set pending_uids(
	struct op *op, const struct history *history, const struct group *group)
{
	struct uid_set uids = {.arena = &op->arena};
	for (size_t i = 0; i < group->count; i++) {
		const struct copy *copy = group->copies[i];
		/* NOLINTNEXTLINE(*NullDereference): groups of moves and flags have `from`. */
		if (!copy->is_deleted && ID_EQUAL(copy->mailbox, group->from->id) &&
			(group->to ? wanted_folder(history, copy) == group->to
				   : needs_flag_change(history, copy, group)))
			uid_set_add(&uids, copy->uid);
	}
	return uids;
}

static struct error *move_back(struct op *op, struct undoing *u, const struct group *group)
{
	const struct history *history = &u->history;
	struct copy_result result = {.count = group->count};
	const struct uid_set uids = pending_uids(op, history, group);
	struct error *err = u->is_preview ? NULL
					  : mailbox_move(op, history->store, history->account,
						    group->from->id, &uids, group->to->id, &result);
	u->report->counts[UNDO_MOVED] += result.count;
	TRY(err);
	undo_add_line(u, LINE_CHANGE, "move %s from " SLICE_FMT " back to " SLICE_FMT,
		count_text(&op->arena, result.count, "message"), SLICE_ARG(group->from->last_path),
		SLICE_ARG(undo_wanted_path(history, group->to)));
	return undo_go_on(op, u, group->count);
}

static struct error *revert_flag(struct op *op, struct undoing *u, const struct group *group)
{
	const struct history *history = &u->history;
	const uint16_t flag = message_flag_named(group->flag);
	undo_add_line(u, LINE_CHANGE, "%s " SLICE_FMT " on %s in " SLICE_FMT,
		group->is_set ? "clear" : "set", SLICE_ARG(group->flag),
		count_text(&op->arena, group->count, "message"),
		SLICE_ARG(undo_wanted_path(history, group->from)));
	for (int attempt = 0; attempt < ATTEMPTS && !u->is_preview; attempt++) {
		const struct uid_set uids = pending_uids(op, history, group);
		const struct flag_change change = {.mode = group->is_set ? FLAGS_REMOVE : FLAGS_ADD,
			.flags = flag,
			.keywords = &group->flag,
			.keyword_count = !flag,
			.has_unchanged_since = true,
			.unchanged_since = history->modseq};
		struct flag_result result;
		/* NOLINTNEXTLINE(*NullDereference): a group of flags has `from`. */
		TRY(mailbox_change_flags(op, history->store, history->account, group->from->id,
			&uids, &change, &result));
		TRY(undo_go_on(op, u, group->count));
		if (uid_set_is_empty(&result.modified))
			break;
	}
	return NULL;
}

static void group_flags(struct undoing *u, struct groups *groups, const struct copy *copy,
	const struct folder *folder)
{
	bool has_any = false;
	for (const struct flag_step *step = copy->flags; step; step = step->below) {
		if (!is_flag_to_undo(&u->history, copy, step))
			continue;
		add_to_group(groups, (struct group){folder, NULL, step->name, step->is_set}, copy);
		has_any = true;
	}
	u->report->counts[UNDO_FLAGS] += has_any;
}

/* A deleted copy is restored at once. The rest of the work is put into groups. */
static struct error *take_copy(
	struct op *op, struct undoing *u, struct groups *groups, const struct copy *copy)
{
	const struct folder *folder = wanted_folder(&u->history, copy);
	TRY(report_overruled(op, u, copy));
	if (copy->is_deleted) {
		TRY(restore_copy(op, u, copy, &folder));
		if (folder)
			add_to_group(groups, (struct group){.to = folder}, copy);
	} else if (folder) {
		add_to_group(groups, (struct group){copy->folder, folder}, copy);
	} else {
		folder = copy->folder;
	}
	if (folder && undo_wanted_path(&u->history, folder).len)
		group_flags(u, groups, copy, folder);
	return NULL;
}

/* Flags are changed last, because a group names the folder that its copies end up in. */
static struct error *run_groups(struct op *op, struct undoing *u, struct groups *groups)
{
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0, count = u->history.copy_count; i < count; i++)
		TRY(op_release(op, mark, take_copy(op, u, groups, u->history.copies[i])));
	for (size_t i = 0; i < groups->count; i++) {
		const struct group *group = groups->items[i];
		if (group->from && group->to)
			TRY(op_release(op, mark, move_back(op, u, group)));
		else if (group->to)
			undo_add_line(u, LINE_CHANGE, "restore %s to " SLICE_FMT,
				count_text(&op->arena, group->count, "message"),
				SLICE_ARG(undo_wanted_path(&u->history, group->to)));
	}
	for (size_t i = 0; i < groups->count; i++)
		if (!groups->items[i]->to)
			TRY(op_release(op, mark, revert_flag(op, u, groups->items[i])));
	return NULL;
}

struct error *undo_messages(struct op *op, struct undoing *u)
{
	struct groups groups = {0};
	struct error *err = run_groups(op, u, &groups);
	hash_map_done(&groups.by_key);
	arena_done(&groups.arena);
	return err;
}
