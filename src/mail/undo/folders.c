/* Undoes renames and deletions of folders, one folder in each commit. */

#include "base/clock.h"
#include "mail/store/account/mover.h"
#include "mail/store/folders/uidvalidity.h"
#include "mail/store/internal.h"
#include "mail/undo/internal.h"

#define ALTERNATIVES_MAX 100

static bool undoes_name_step(
	const struct history *history, const struct folder *folder, const struct name_step *step)
{
	return folder->is_in_scope && is_selected(history, step->author);
}

struct slice undo_wanted_path(const struct history *history, const struct folder *folder)
{
	struct slice path = folder->path;
	for (const struct name_step *step = folder->steps;
		step && undoes_name_step(history, folder, step); step = step->below)
		path = step->before;
	return path;
}

static bool is_to_be_renamed(const struct history *history, const struct folder *folder)
{
	return folder && folder->path.len &&
	       !slice_equal(folder->path, undo_wanted_path(history, folder));
}

/* ---- Commits ---- */

struct naming {
	const struct folder *folder;
	struct slice path;
};

static struct error *plan_rename(
	struct op *op, struct commit_plan *plan, const struct naming *naming, struct buf *entry)
{
	const struct folder *folder = naming->folder;
	const struct account_mailbox *row;
	TRY(plan_live_mailbox(op, plan, folder->id, &row));
	if (!slice_equal(row->path, folder->path))
		return op_fail(op, ERR_NOT_FOUND, "the folder has just been renamed");
	const bool is_uidvalidity_shared = row->is_uidvalidity_shared;
	plan_change_mailbox(plan, folder->id)->path = naming->path;
	log_entry_mailbox(entry, folder->id);
	if (is_uidvalidity_shared)
		plan_renew_mailbox(op, plan, entry, folder->id);
	log_entry_notice(
		entry, folder->id, (struct log_notice){NOTICE_RENAMED, naming->path, folder->path});
	return NULL;
}

/* The recreated folder inherits no ACL, and gets no special use that another folder now has. */
static struct error *plan_creation(
	struct op *op, struct commit_plan *plan, const struct naming *naming, struct buf *entry)
{
	const struct mailbox_id id = {uuid_v7()};
	const struct account_mailbox **rows;
	struct mailbox_id *ids;
	struct buf inheriting = log_entry_begin(&op->arena);
	uint32_t special_use = naming->folder->special_use;
	size_t count;
	plan_all_mailboxes(op, plan, &ids, &rows, &count);
	if (count >= MAILBOXES_MAX)
		return op_fail(
			op, ERR_LIMIT, "an account can have at most %d mailboxes", MAILBOXES_MAX);
	for (size_t i = 0; i < count; i++)
		special_use &= ~rows[i]->special_use;
	add_mailbox(op, plan, &inheriting, id, naming->path, special_use);
	plan_change_mailbox(plan, id)->acl = SLICE_NONE;
	log_entry_mailbox(entry, id);
	log_entry_notice(
		entry, id, (struct log_notice){.kind = NOTICE_CREATED, .path = naming->path});
	return NULL;
}

/* A client that renames or deletes a folder usually moves or ends its subscription too. */
static struct error *plan_naming(struct op *op, struct commit_plan *plan, void *context)
{
	const struct naming *naming = context;
	const struct slice former = naming->folder->path;
	struct buf entry = log_entry_begin(&op->arena);
	struct mailbox_id other;
	TRY(plan_check_writable(op, plan));
	if (plan_find_path(plan, naming->path, &other))
		return op_fail(op, ERR_EXISTS, "another folder has the name");
	TRY(check_path(op, naming->path));
	TRY(former.len ? plan_rename(op, plan, naming, &entry)
		       : plan_creation(op, plan, naming, &entry));
	if (!former.len || plan_is_subscribed(plan, former))
		plan_subscribe(plan, naming->path, true);
	if (former.len && plan_is_subscribed(plan, former))
		plan_subscribe(plan, former, false);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

/* *ret_is_done is false if the name is taken, or the folder has just been changed. */
static struct error *set_folder_path(struct op *op, struct undoing *u, const struct folder *folder,
	struct slice path, struct slice note, bool *ret_is_done)
{
	struct naming naming = {folder, path};
	struct commit_change change = {.plan = plan_naming, .context = &naming};
	op->actor.note = note;
	struct error *err = commit_run(op, u->history.store->commit, u->history.account, &change);
	op->actor.note = SLICE_NONE;
	*ret_is_done = !err;
	if (err && err->kind != ERR_EXISTS && err->kind != ERR_NOT_FOUND)
		return err;
	return undo_go_on(op, u, 1);
}

/* ---- Renames ---- */

/* *ret_occupant is NULL if the history does not touch the folder that has the path. */
static struct error *find_occupant(struct op *op, const struct history *history, struct slice path,
	bool *ret_is_taken, const struct folder **ret_occupant)
{
	struct mailbox_status status;
	struct error *err = mailbox_find(op, history->store, history->account, path, &status);
	*ret_is_taken = !err;
	*ret_occupant = err ? NULL : history_find_folder(history, status.id);
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

enum rename_chain { CHAIN_FREE, CHAIN_CIRCULAR, CHAIN_BLOCKED };

/* Follows the chain of folders that must be renamed before this one can get its name back.
 * *ret_first is the end of the chain, which must be renamed first. */
static struct error *follow_rename_chain(struct op *op, const struct history *history,
	const struct folder *folder, enum rename_chain *ret_chain, const struct folder **ret_first)
{
	*ret_first = folder;
	*ret_chain = CHAIN_BLOCKED;
	for (size_t i = 0; i < history->folder_count; i++) {
		const struct folder *occupant;
		bool is_taken;
		TRY(find_occupant(
			op, history, undo_wanted_path(history, *ret_first), &is_taken, &occupant));
		if (!is_taken || occupant == folder)
			*ret_chain = is_taken ? CHAIN_CIRCULAR : CHAIN_FREE;
		if (*ret_chain != CHAIN_BLOCKED || !is_to_be_renamed(history, occupant))
			break;
		*ret_first = occupant;
	}
	return NULL;
}

static void report_rename(struct undoing *u, struct slice from, struct slice to)
{
	u->report->counts[UNDO_FOLDERS]++;
	undo_add_line(u, LINE_CHANGE, "rename the folder " SLICE_FMT " back to " SLICE_FMT,
		SLICE_ARG(from), SLICE_ARG(to));
}

static struct error *rename_back(struct op *op, struct undoing *u, const struct folder *folder)
{
	const struct history *history = &u->history;
	for (bool is_done = true; is_done && is_to_be_renamed(history, folder);) {
		const struct folder *first;
		enum rename_chain chain;
		TRY(follow_rename_chain(op, history, folder, &chain, &first));
		if (chain == CHAIN_BLOCKED)
			break;
		if (u->is_preview) {
			report_rename(u, folder->path, undo_wanted_path(history, folder));
			return NULL;
		}
		const struct slice from = first->path, to = undo_wanted_path(history, first);
		if (chain == CHAIN_CIRCULAR) {
			const char *aside = arena_printf(
				&op->arena, "undo-%s", uuid_text(&op->arena, first->id.uuid));
			TRY(set_folder_path(
				op, u, first, slice_from_cstr(aside), NOTE_TEMPORARY, &is_done));
			continue;
		}
		TRY(set_folder_path(op, u, first, to, SLICE_NONE, &is_done));
		if (is_done)
			report_rename(u, from, to);
	}
	if (!is_to_be_renamed(history, folder))
		return NULL;
	u->report->counts[UNDO_KEPT]++;
	undo_add_line(u, LINE_KEPT,
		"the name of the folder " SLICE_FMT ": another folder is called " SLICE_FMT,
		SLICE_ARG(folder->path), SLICE_ARG(undo_wanted_path(history, folder)));
	return NULL;
}

/* ---- Deletions ---- */

static struct error *recreate(struct op *op, struct undoing *u, const struct folder *folder)
{
	const struct slice wanted = undo_wanted_path(&u->history, folder);
	const struct mailbox_id id = folder->id;
	struct slice path = wanted;
	for (unsigned attempt = 1; !folder->path.len && attempt <= ALTERNATIVES_MAX; attempt++) {
		const struct folder *occupant;
		bool is_done = false, is_taken;
		TRY(find_occupant(op, &u->history, path, &is_taken, &occupant));
		if (u->is_preview)
			is_done = !is_taken || is_to_be_renamed(&u->history, occupant);
		else if (!is_taken)
			TRY(set_folder_path(op, u, folder, path, ID_SLICE(id), &is_done));
		if (is_done) {
			u->report->counts[UNDO_FOLDERS]++;
			undo_add_line(
				u, LINE_CHANGE, "restore the folder " SLICE_FMT, SLICE_ARG(path));
			return NULL;
		}
		path = slice_printf(
			&op->arena, SLICE_FMT " (restored %u)", SLICE_ARG(wanted), attempt);
	}
	return folder->path.len
		       ? NULL
		       : op_fail(op, ERR_EXISTS, "no name is free for the folder " SLICE_FMT,
				 SLICE_ARG(wanted));
}

static void report_later_change(struct op *op, struct undoing *u, const struct folder *folder)
{
	const struct author *later = NULL;
	for (const struct name_step *step = folder->steps; step; step = step->below) {
		if (!undoes_name_step(&u->history, folder, step)) {
			later = later ? later : step->author;
		} else if (later) {
			undo_add_kept(op, u,
				arena_printf(&op->arena, "the folder " SLICE_FMT,
					SLICE_ARG(folder->last_path)),
				later);
			return;
		}
	}
}

/* Renames come first, because they free names. */
struct error *undo_folders(struct op *op, struct undoing *u)
{
	const struct history *history = &u->history;
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < history->folder_count; i++) {
		report_later_change(op, u, history->folders[i]);
		TRY(op_release(op, mark, rename_back(op, u, history->folders[i])));
	}
	for (size_t i = 0; i < history->folder_count; i++)
		if (!history->folders[i]->path.len &&
			undo_wanted_path(history, history->folders[i]).len)
			TRY(op_release(op, mark, recreate(op, u, history->folders[i])));
	return NULL;
}
