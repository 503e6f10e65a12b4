/* An empty folder adopts the source's UIDVALIDITY, and reserves the UIDs below the source's
 * UIDNEXT. Imported messages take their own UIDs in ascending order, and other mail gets UIDs above
 * the reserved ones. If a wanted UID has already been passed, the folder gets a new UIDVALIDITY.
 * The account's MODSEQ is raised above the source's, and its UIDVALIDITY generator avoids the kept
 * value, so that what clients have cached from the source stays valid. */

#include "mail/store/folders/kept.h"

#include "base/clock.h"
#include "mail/model/uid_gaps.h"
#include "mail/store/account/mover.h"
#include "mail/store/folders/namespaces.h"
#include "mail/store/folders/uidvalidity.h"
#include "mail/store/internal.h"

/* How far a kept value may push the account's counters ahead of the clock. */
#define LEAD_MAX_S 86400

/* ---- UIDs ---- */

bool folder_keeps_uids(const struct account_mailbox *row)
{
	return row->uidl_validity && !row->former_uidvalidities.len;
}

void kept_raise_uidnext(struct arena *arena, struct account_mailbox *row, uint32_t uidnext)
{
	if (uidnext <= row->uidnext)
		return;
	row->uid_gaps = uid_gaps_add(arena, row->uid_gaps, row->uidnext, uidnext - 1);
	row->uidnext = uidnext;
}

void kept_skip_reserved(struct arena *arena, struct account_mailbox *row)
{
	kept_raise_uidnext(arena, row, row->reserved_uids);
}

void plan_next_uid(struct op *op, struct commit_plan *plan, struct buf *entry,
	struct mailbox_id mailbox, uint32_t wanted)
{
	struct account_mailbox *row = plan_change_mailbox(plan, mailbox);
	if (!wanted || !folder_keeps_uids(row))
		kept_skip_reserved(&op->arena, row);
	else if (wanted < row->uidnext || wanted == UINT32_MAX)
		plan_renew_mailbox(op, plan, entry, mailbox);
	else
		kept_raise_uidnext(&op->arena, row, wanted);
}

/* ---- UIDVALIDITY ---- */

/* Ensures that this UIDVALIDITY is never generated for another folder. For a value near the clock,
 * it is enough to advance the counter. */
static void reserve_uidvalidity(struct op *op, struct commit_plan *plan, uint32_t value)
{
	struct account_static *state = plan_state(plan);
	struct reader reader = reader_of(state->kept_uidvalidities);
	struct buf list = buf_in(&op->arena);
	size_t at = 0;
	if (value <= clock_realtime_us() / US_PER_S + LEAD_MAX_S)
		state->uidvalidity_last = MAX_OF(state->uidvalidity_last, value);
	if (value <= state->uidvalidity_last)
		return;
	for (uint32_t other; (other = reader_u32(&reader)) && other <= value; at += sizeof(other))
		if (other == value)
			return;
	buf_append(&list, slice_range(state->kept_uidvalidities, 0, at));
	buf_u32(&list, value);
	buf_append(&list, slice_from(state->kept_uidvalidities, at));
	state->kept_uidvalidities = buf_as_slice(&list);
}

static void adopt(struct commit_plan *plan, struct mailbox_id id, uint32_t uidvalidity)
{
	struct account_mailbox *row = plan_change_mailbox(plan, id);
	row->uidvalidity = uidvalidity;
	row->uidl_validity =
		plan_take_uidvalidity(plan, (uint32_t)(clock_realtime_us() / US_PER_S));
	row->highest_modseq = plan_modseq(plan);
	row->foreign_modseq = plan_modseq(plan) - 1;
}

static void mark_shared(struct op *op, struct commit_plan *plan)
{
	struct mailbox_id *ids;
	const struct account_mailbox **rows;
	struct hash_map first = {0}; /* UIDVALIDITY -> its first mailbox in `ids` */
	size_t count;
	plan_all_mailboxes(op, plan, &ids, &rows, &count);
	for (size_t i = 0; i < count; i++) {
		if (rows[i]->deleted_modseq)
			continue;
		const struct mailbox_id *other = hash_map_put(
			&first, slice_of(&rows[i]->uidvalidity, sizeof(uint32_t)), &ids[i]);
		if (!other)
			continue;
		plan_change_mailbox(plan, *other)->is_uidvalidity_shared = true;
		plan_change_mailbox(plan, ids[i])->is_uidvalidity_shared = true;
	}
	hash_map_done(&first);
}

static void remove_folder(
	struct op *op, struct commit_plan *plan, struct buf *entry, struct mailbox_id id)
{
	log_entry_notice(entry, id,
		(struct log_notice){.kind = NOTICE_DELETED, .path = plan_mailbox(plan, id)->path});
	plan_removal(op, plan, entry, id);
	plan_forget_metadata(op, plan, &id);
}

/* A folder's rights come from the source, not from its parent. */
static void add_folder(struct op *op, struct commit_plan *plan, struct buf *entry,
	const struct mirrored_folder *folder, struct slice acl)
{
	*plan_add_mailbox(plan, folder->id) = (struct account_mailbox){.path = folder->path,
		.uidnext = 1,
		.special_use = folder->special_use,
		.created_modseq = plan_modseq(plan),
		.acl = acl};
	adopt(plan, folder->id, folder->uidvalidity);
	log_entry_mailbox(entry, folder->id);
	log_entry_notice(entry, folder->id,
		(struct log_notice){.kind = NOTICE_CREATED, .path = folder->path});
	log_acl(op, entry, folder->id, acl, true);
}

/* ---- One folder ---- */

bool modseq_can_be_kept(uint64_t highest_modseq)
{
	return highest_modseq <= clock_realtime_us() + LEAD_MAX_S * US_PER_S;
}

struct keeping {
	struct uid_keeping *request;
	struct metadata_list metadata;
	struct mailbox_id id; /* result: the folder's id */
};

/* A folder that has already assigned UIDs is replaced by a new one, because its rows, maps and
 * index cannot restart at a lower UID. */
static void begin_keeping(struct op *op, struct commit_plan *plan, struct buf *entry,
	struct keeping *keeping, struct account_mailbox old)
{
	uint32_t uidvalidity = keeping->request->source.uidvalidity;
	if (old.uidnext == 1 && !old.former_uidvalidities.len && !old.uidl_validity) {
		adopt(plan, keeping->id, uidvalidity);
	} else {
		const struct mirrored_folder folder = {
			{uuid_v7()}, old.path, uidvalidity, old.special_use};
		remove_folder(op, plan, entry, keeping->id);
		add_folder(op, plan, entry, &folder, old.acl);
		plan_copied_metadata(op, plan, entry, &keeping->metadata, folder.id);
		keeping->id = folder.id;
	}
	mark_shared(op, plan);
}

static bool has_numbers(const struct account_mailbox *row, const struct uid_keeping *request)
{
	uint32_t end = request->is_complete ? row->uidnext : row->reserved_uids;
	return end >= request->source.uidnext &&
	       row->foreign_modseq >= request->source.highest_modseq;
}

static struct error *plan_keeping(struct op *op, struct commit_plan *plan, void *context)
{
	struct keeping *keeping = context;
	struct uid_keeping *request = keeping->request;
	const struct source_numbers source = request->source;
	const struct account_mailbox *row;
	struct buf entry = log_entry_begin(&op->arena);
	keeping->id = request->mailbox;
	TRY(plan_live_mailbox(op, plan, keeping->id, &row));
	bool is_same = row->uidvalidity == source.uidvalidity;
	bool is_continued = is_same && folder_keeps_uids(row);
	bool was_given_up = !is_same && uidvalidity_is_valid_for_uid(
						uidvalidity_history_of(row), source.uidvalidity, 0);
	request->is_kept =
		modseq_can_be_kept(source.highest_modseq) &&
		(is_continued || (request->may_begin && !row->messages && !was_given_up));
	if (request->is_kept ? is_continued && has_numbers(row, request) : !is_same)
		return NULL;
	reserve_uidvalidity(op, plan, source.uidvalidity);
	if (request->is_kept) {
		plan_raise_modseq(plan, source.highest_modseq);
		if (!is_continued)
			begin_keeping(op, plan, &entry, keeping, *row);
		struct account_mailbox *changed = plan_change_mailbox(plan, keeping->id);
		changed->reserved_uids = MAX_OF(changed->reserved_uids, source.uidnext);
		changed->foreign_modseq = MAX_OF(changed->foreign_modseq, source.highest_modseq);
		changed->highest_modseq = plan_modseq(plan);
		if (request->is_complete)
			kept_skip_reserved(&op->arena, changed);
		log_entry_mailbox(&entry, keeping->id);
	} else {
		plan_renew_mailbox(op, plan, &entry, keeping->id);
	}
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *folder_keep_uids(struct op *op, struct mail_store *store, struct account_id account,
	struct uid_keeping *request)
{
	struct keeping keeping = {.request = request};
	struct commit_change change = {.plan = plan_keeping, .context = &keeping};
	struct metadata_list all;
	if (request->may_begin) {
		TRY(mailbox_metadata(op, store, account, &all));
		keeping.metadata = metadata_of(&all, request->mailbox);
	}
	TRY(commit_run(op, store->commit, account, &change));
	request->mailbox = keeping.id;
	return NULL;
}

/* ---- All folders ---- */

struct error *folder_check_path(struct op *op, struct slice *inout_path)
{
	*inout_path = canonical_path(op, *inout_path);
	if (path_is_reserved(*inout_path))
		return op_fail(op, ERR_INVALID, "the name is reserved for shared mailboxes");
	return check_path(op, *inout_path);
}

struct mirroring {
	struct mirrored_folder *folders;
	size_t count;
	bool *is_new;
	struct hash_map wanted; /* the folders that must exist, by id */
};

static struct error *continue_folder(struct op *op, struct commit_plan *plan, struct buf *entry,
	const struct mirrored_folder *folder)
{
	const struct account_mailbox *old;
	TRY(plan_live_mailbox(op, plan, folder->id, &old));
	bool is_renamed = !slice_equal(old->path, folder->path);
	if (!is_renamed && old->special_use == folder->special_use)
		return NULL;
	if (is_renamed)
		log_entry_notice(entry, folder->id,
			(struct log_notice){NOTICE_RENAMED, folder->path, old->path});
	struct account_mailbox *row = plan_change_mailbox(plan, folder->id);
	row->path = folder->path;
	row->special_use = folder->special_use;
	log_entry_mailbox(entry, folder->id);
	return NULL;
}

static struct error *plan_mirror(struct op *op, struct commit_plan *plan, void *context)
{
	const struct mirroring *m = context;
	struct mailbox_id *ids;
	const struct account_mailbox **rows;
	size_t count;
	struct buf entry = log_entry_begin(&op->arena);
	size_t empty_length = entry.len;
	TRY(plan_check_writable(op, plan));
	if (!uuid_equal(plan_state(plan)->mover, op->id))
		return op_fail(op, ERR_INVALID, "the account is not marked for a move");
	plan_all_mailboxes(op, plan, &ids, &rows, &count);
	for (size_t i = 0; i < count; i++)
		if (!rows[i]->deleted_modseq && !hash_map_find(&m->wanted, ID_SLICE(ids[i])))
			remove_folder(op, plan, &entry, ids[i]);
	for (size_t i = 0; i < m->count; i++)
		if (m->is_new[i])
			reserve_uidvalidity(op, plan, m->folders[i].uidvalidity);
	for (size_t i = 0; i < m->count; i++)
		if (m->is_new[i])
			add_folder(op, plan, &entry, &m->folders[i], SLICE_NONE);
		else
			TRY(continue_folder(op, plan, &entry, &m->folders[i]));
	if (entry.len == empty_length)
		return NULL;
	mark_shared(op, plan);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

struct error *folders_mirror(struct op *op, struct mail_store *store, struct account_id account,
	struct mirrored_folder *folders, size_t count)
{
	struct mirroring m = {folders, count, ARENA_ARRAY(&op->arena, bool, count + 1)};
	struct commit_change change = {.plan = plan_mirror, .context = &m};
	hash_map_init(&m.wanted);
	for (size_t i = 0; i < count; i++) {
		m.is_new[i] = ID_IS_NIL(folders[i].id);
		if (m.is_new[i])
			folders[i].id.uuid = uuid_v7();
		hash_map_put(&m.wanted, ID_SLICE(folders[i].id), &folders[i]);
	}
	struct error *err = commit_run(op, store->commit, account, &change);
	hash_map_done(&m.wanted);
	return err;
}
