/* Works out from the log and the catalog whether each copy was visible at the start and at the end
 * of a window, and sums that up by message, thread and folder. The log is read up to the catalog's
 * MODSEQ, because a copy that is gone by now is named only by its expunge. */

#include "mail/catalog/changes.h"

#include <stdlib.h>

#include "base/metric.h"
#include "mail/catalog/catalog_private.h"
#include "mail/model/log_entry.h"

METRIC_COUNTER(lists_made, "catalog_change_lists_total",
	"Lists of changes that were computed from the log for JMAP");

#define COPIES_MAX 200000

enum moment { SINCE, UNTIL, MOMENTS };

/* A message, a thread or a folder. */
struct subject {
	struct uuid id;
	bool exists[MOMENTS];
	bool is_changed;
	bool is_affected; /* a thread or folder with a changed message */
	/* The MODSEQs at which a folder was created and deleted. Each is 0 if that happened before
	 * the range of MODSEQs that is compared, or has not happened. */
	uint64_t created, deleted;
};

struct copy_history {
	struct subject *folder;
	uint32_t uid;
	struct message_id message;
	struct uuid thread;
	uint64_t added, removed; /* MODSEQs; added is 0 if before the window, removed if never */
	bool has_new_flags;      /* its flags changed between the SINCE and UNTIL states */
	bool is_marked, is_mark_known; /* whether \Deleted is set after the last log item */
	/* For each moment: whether \Deleted has changed an odd number of times since then. */
	bool is_deleted_toggled_later[MOMENTS];
};

struct reading {
	struct op *op;
	struct arena kept; /* outlives each page of the log */
	const struct catalog *catalog;
	uint64_t at[MOMENTS];
	bool is_known, has_seen_until_modseq, has_deleted_folder, has_changed_special_use;
	struct hash_map copies, messages, threads, folders;
	struct buf histories;     /* pointers to the values of `copies` */
	struct buf subscriptions; /* slices */
};

static struct subject *subject_of(struct reading *r, struct hash_map *map, struct uuid id)
{
	struct subject *subject = hash_map_find(map, uuid_as_slice(&id));
	if (!subject) {
		subject = ARENA_NEW(&r->kept, struct subject);
		subject->id = id;
		hash_map_put(map, uuid_as_slice(&id), subject);
	}
	return subject;
}

static struct copy_history *history_of(struct reading *r, struct mailbox_id folder, uint32_t uid)
{
	const struct {
		struct mailbox_id folder;
		uint32_t uid;
	} key = {folder, uid};
	struct copy_history *history = hash_map_find(&r->copies, slice_of(&key, sizeof(key)));
	if (history)
		return history;
	history = ARENA_NEW(&r->kept, struct copy_history);
	history->folder = subject_of(r, &r->folders, folder.uuid);
	history->uid = uid;
	hash_map_put(&r->copies, slice_of(&key, sizeof(key)), history);
	buf_append(&r->histories, slice_of(&history, sizeof(void *)));
	r->is_known &= r->copies.count <= COPIES_MAX;
	return history;
}

static struct copy_history *history_at(const struct reading *r, size_t index)
{
	return ((struct copy_history **)(void *)r->histories.ptr)[index];
}

/* ---- The log ---- */

static void take_append(struct reading *r, const struct log_item *item, uint64_t modseq)
{
	struct copy_history *history = history_of(r, item->mailbox, item->uid);
	history->message.uuid = item->row.message_id;
	history->thread =
		thread_or_own(&r->catalog->contents, item->row.thread_id, history->message);
	history->added = modseq;
	history->is_marked = item->row.flags & FLAG_DELETED;
	history->is_mark_known = true;
}

static void take_flags(struct reading *r, const struct log_item *item, uint64_t modseq)
{
	for (uint32_t uid = uid_set_from(&item->uids, 1); uid;
		uid = uid_set_from(&item->uids, uid + 1)) {
		struct copy_history *history = history_of(r, item->mailbox, uid);
		history->has_new_flags |= modseq <= r->at[UNTIL];
		if (!uid_set_contains(&item->toggled, uid))
			continue;
		history->is_deleted_toggled_later[SINCE] ^= true;
		history->is_deleted_toggled_later[UNTIL] ^= modseq > r->at[UNTIL];
		history->is_marked = item->mode != FLAGS_REMOVE && (item->flags & FLAG_DELETED);
		history->is_mark_known = true;
	}
}

/* The log has no flags for the source of a move. The move's targets precede it in the same order,
 * and `target_marks` has a byte for each that says whether it has \Deleted. */
static void take_expunge(
	struct reading *r, const struct log_item *item, uint64_t modseq, struct slice target_marks)
{
	for (size_t i = 0; i < item->expunged_count; i++) {
		const struct expunged_message *gone = &item->expunged[i];
		struct copy_history *history = history_of(r, item->mailbox, gone->uid);
		history->message = gone->message;
		history->thread =
			thread_or_own(&r->catalog->contents, gone->thread_id, gone->message);
		history->removed = modseq;
		if (!history->is_mark_known)
			history->is_marked = item->is_deletion
						     ? gone->flags & FLAG_DELETED
						     : i < target_marks.len && AT(target_marks, i);
	}
}

static bool patches_column(const struct log_account_row *change, size_t offset)
{
	for (size_t i = 0; i < account_mailbox_row.column_count; i++)
		if (account_mailbox_row.columns[i].offset == offset)
			return change->action == LOG_ROW_PATCH && (change->columns >> i & 1);
	return false;
}

static struct error *take_account_row(
	struct reading *r, const struct log_item *item, uint64_t modseq)
{
	const struct log_account_row *change = &item->account_row;
	struct account_mailbox row;
	if (change->key.len && AT(change->key, 0) == ACCOUNT_SUBSCRIPTION &&
		modseq <= r->at[UNTIL]) {
		const struct slice name = arena_dup(&r->kept, slice_from(change->key, 1));
		buf_append(&r->subscriptions, slice_of(&name, sizeof(name)));
	}
	if (change->key.len || ID_IS_NIL(item->mailbox) || change->action == LOG_ROW_DELETE)
		return NULL;
	TRY(row_decode(r->op, &account_mailbox_row, change->value, &row));
	struct subject *folder = subject_of(r, &r->folders, item->mailbox.uuid);
	if (change->action == LOG_ROW_PUT)
		folder->created = modseq;
	if (row.deleted_modseq)
		folder->deleted = row.deleted_modseq;
	if (modseq <= r->at[UNTIL]) {
		r->has_deleted_folder |= row.deleted_modseq != 0;
		r->has_changed_special_use |=
			patches_column(change, offsetof(struct account_mailbox, special_use));
	}
	/* A renewed UIDVALIDITY means that the account was restored, so the changes are unknown. */
	r->is_known &= !row.former_uidvalidities.len;
	return NULL;
}

static struct error *take_entry(struct reading *r, struct slice entry, uint64_t modseq)
{
	struct log_reader log = log_entry_read(r->op, entry);
	struct buf target_marks = buf_in(&r->op->arena);
	const bool is_owner = r->catalog->key.is_owner;
	struct log_item item;
	log.wants_account_rows = is_owner;
	r->is_known &= log.format != 1;
	while (entry.len && r->is_known && log_reader_next(&log, &item)) {
		if (item.kind == LOG_APPEND)
			buf_u8(&target_marks, item.row.flags & FLAG_DELETED);
		if (!is_owner && !catalog_folder(r->catalog, item.mailbox))
			continue;
		r->is_known &= item.kind != LOG_THREAD;
		if (item.kind == LOG_APPEND)
			take_append(r, &item, modseq);
		else if (item.kind == LOG_FLAGS)
			take_flags(r, &item, modseq);
		else if (item.kind == LOG_EXPUNGE)
			take_expunge(r, &item, modseq, buf_as_slice(&target_marks));
		else if (item.kind == LOG_ACCOUNT_ROW)
			TRY(take_account_row(r, &item, modseq));
		else if (is_owner && modseq <= r->at[UNTIL] && !ID_IS_NIL(item.mailbox))
			subject_of(r, &r->folders, item.mailbox.uuid)->is_changed = true;
	}
	return log.err;
}

static struct error *take_row(
	struct op *op, struct catalog_log_walk *walk, const struct log_row *row)
{
	struct reading *r = walk->context;
	TRY(take_entry(r, row->row.entry, row->modseq));
	r->has_seen_until_modseq |= row->modseq == r->at[UNTIL];
	walk->is_whole = r->is_known;
	return NULL;
}

static struct error *read_log(struct reading *r)
{
	struct catalog_log_walk walk = {r->at[SINCE], r->catalog->account_modseq, take_row, r};
	r->is_known = true;
	TRY(catalog_walk_log(r->op, r->catalog, &walk));
	r->is_known = walk.is_whole && r->has_seen_until_modseq;
	return NULL;
}

/* ---- The catalog ---- */

static void take_current(struct reading *r, const struct catalog_copy *copy)
{
	struct copy_history *history = history_of(r, copy->folder->id, copy->uid);
	history->message = copy->message->id;
	history->thread = copy->message->thread->id;
	history->is_marked = copy->flags & FLAG_DELETED;
}

/* The messages of a deleted folder count as removed when the folder was deleted, even if they are
 * expunged later. */
static void take_deleted_folders(struct reading *r)
{
	struct hash_cursor cursor = {0};
	void *value;
	while (hash_map_next(&r->folders, &cursor, NULL, &value)) {
		const struct subject *subject = value;
		const struct catalog_folder *folder =
			catalog_folder(r->catalog, (struct mailbox_id){subject->id});
		for (size_t i = 0;
			subject->deleted && folder && i < folder->copy_count && r->is_known; i++)
			if (!folder->copies[i]->is_gone)
				take_current(r, folder->copies[i]);
	}
}

/* Adds the other copies of the changed messages and threads. Whether a message or thread exists
 * also depends on copies that the log does not mention. */
static void take_related_copies(struct reading *r)
{
	for (size_t i = 0, count = r->copies.count; i < count && r->is_known; i++) {
		const struct copy_history *history = history_at(r, i);
		const struct catalog_folder *folder =
			catalog_folder(r->catalog, (struct mailbox_id){history->folder->id});
		const struct catalog_copy *copy =
			folder ? contents_copy(folder, history->uid) : NULL;
		if (copy)
			take_current(r, copy);
		/* If neither the log nor the catalog names the message, its row is lost. */
		r->is_known &= !ID_IS_NIL(history->message);
		if (hash_map_find(&r->threads, uuid_as_slice(&history->thread)))
			continue;
		subject_of(r, &r->threads, history->thread);
		const struct catalog_thread *thread = catalog_thread(r->catalog, history->thread);
		for (const struct catalog_message *message = thread ? thread->messages : NULL;
			message; message = message->next)
			for (copy = message->copies; copy; copy = copy->next)
				take_current(r, copy);
	}
}

/* ---- Summing up ---- */

static bool exists_at(uint64_t from, uint64_t to, uint64_t modseq)
{
	return from <= modseq && (!to || modseq < to);
}

static void date_folders(struct reading *r)
{
	struct hash_cursor cursor = {0};
	void *value;
	while (hash_map_next(&r->folders, &cursor, NULL, &value)) {
		struct subject *subject = value;
		const struct catalog_folder *folder =
			catalog_folder(r->catalog, (struct mailbox_id){subject->id});
		bool is_long_gone = !subject->deleted && (!folder || folder->deleted_modseq);
		for (int moment = SINCE; moment < MOMENTS; moment++)
			subject->exists[moment] =
				!is_long_gone &&
				exists_at(subject->created, subject->deleted, r->at[moment]);
	}
}

static bool is_visible(const struct reading *r, const struct copy_history *copy, enum moment moment)
{
	return copy->folder->exists[moment] &&
	       exists_at(copy->added, copy->removed, r->at[moment]) &&
	       copy->is_marked == copy->is_deleted_toggled_later[moment];
}

static void sum_up(struct reading *r)
{
	for (size_t i = 0; i < r->copies.count; i++) {
		const struct copy_history *copy = history_at(r, i);
		struct subject *message = subject_of(r, &r->messages, copy->message.uuid);
		bool was = is_visible(r, copy, SINCE), is = is_visible(r, copy, UNTIL);
		message->exists[SINCE] |= was;
		message->exists[UNTIL] |= is;
		message->is_changed |= was != is || (is && copy->has_new_flags);
	}
	for (size_t i = 0; i < r->copies.count; i++) {
		const struct copy_history *copy = history_at(r, i);
		const struct subject *message = subject_of(r, &r->messages, copy->message.uuid);
		struct subject *thread = subject_of(r, &r->threads, copy->thread);
		thread->exists[SINCE] |= message->exists[SINCE];
		thread->exists[UNTIL] |= message->exists[UNTIL];
		thread->is_changed |= message->exists[SINCE] != message->exists[UNTIL];
		thread->is_affected |= message->is_changed;
		copy->folder->is_affected |=
			message->is_changed &&
			(is_visible(r, copy, SINCE) || is_visible(r, copy, UNTIL));
	}
}

static int compare_ids(const void *left, const void *right)
{
	return uuid_compare(((const struct change *)left)->id, ((const struct change *)right)->id);
}

static struct change_list list(struct reading *r, const struct hash_map *map, bool takes_affected)
{
	struct change_list out = {ARENA_ARRAY(&r->op->arena, struct change, map->count + 1)};
	struct hash_cursor cursor = {0};
	void *value;
	while (hash_map_next(map, &cursor, NULL, &value)) {
		const struct subject *subject = value;
		bool was = subject->exists[SINCE], is = subject->exists[UNTIL];
		if (was != is ||
			(is && (subject->is_changed || (takes_affected && subject->is_affected))))
			out.items[out.count++] = (struct change){subject->id,
				!is    ? CHANGE_DESTROYED
				: !was ? CHANGE_CREATED
				       : CHANGE_UPDATED,
				was && is && !subject->is_changed};
	}
	qsort(out.items, out.count, sizeof(*out.items), compare_ids);
	return out;
}

static struct error *read_changes(struct reading *r, struct catalog_changes *out)
{
	TRY(read_log(r));
	take_deleted_folders(r);
	take_related_copies(r);
	if (!r->is_known)
		return NULL;
	date_folders(r);
	sum_up(r);
	const size_t name_count = r->subscriptions.len / sizeof(struct slice);
	struct slice *names = ARENA_ARRAY(&r->op->arena, struct slice, name_count + 1);
	for (size_t i = 0; i < name_count; i++)
		names[i] =
			arena_dup(&r->op->arena, ((struct slice *)(void *)r->subscriptions.ptr)[i]);
	*out = (struct catalog_changes){.is_known = true,
		.messages = list(r, &r->messages, false),
		.threads = list(r, &r->threads, false),
		.folders = list(r, &r->folders, true),
		.affected_threads = list(r, &r->threads, true),
		.has_deleted_folder = r->has_deleted_folder,
		.has_changed_special_use = r->has_changed_special_use,
		.subscriptions = names,
		.subscription_count = name_count};
	return NULL;
}

struct error *catalog_changes(struct op *op, const struct catalog *catalog, uint64_t since,
	uint64_t until, struct catalog_changes *ret_changes)
{
	struct reading r = {.op = op,
		.catalog = catalog,
		.at = {since, until},
		.histories = buf_in(&r.kept),
		.subscriptions = buf_in(&r.kept)};
	struct hash_map *maps[] = {&r.copies, &r.messages, &r.threads, &r.folders};
	*ret_changes = (struct catalog_changes){
		.is_known = since == until && until == catalog->state.modseq};
	if (since >= until || until > catalog->state.modseq)
		return NULL;
	for (size_t i = 0; i < ARRAY_SIZE(maps); i++)
		hash_map_init(maps[i]);
	arena_init(&r.kept);
	metric_add(&lists_made, 1);
	struct error *err = read_changes(&r, ret_changes);
	arena_done(&r.kept);
	for (size_t i = 0; i < ARRAY_SIZE(maps); i++)
		hash_map_done(maps[i]);
	return err;
}
