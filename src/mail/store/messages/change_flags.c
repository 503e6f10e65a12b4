/* Changes flags and keywords, with one commit for each CHUNK_OF_MESSAGES changed messages. */

#include "mail/store/messages/keywords.h"
#include "base/world.h"
#include "mail/store/internal.h"

#include "storage/engine/reserve.h"
#include "mail/model/log_journal.h"
#include "mail/store/steps.h"

struct flagging {
	struct mail_store *store;
	struct mailbox_id mailbox;
	const struct uid_set *uids;
	const struct flag_change *change;
	uint32_t from_uid; /* earlier commits have handled the lower UIDs */

	/* The state of the commit being planned. */
	struct uid_set changed;
	struct uid_set modified;
	uint64_t modseq;
	uint64_t count;
	uint32_t next_uid; /* 0: this commit is the last */
	bool rows_are_behind;
};

/* Computes one message's new flags. Returns false if neither its flags nor its keywords change. */
static bool changes_message(const struct flag_change *change, const struct keyword_set *wanted,
	const struct snapshot *snapshot, const struct snapshot_message *message,
	uint16_t *ret_flags)
{
	uint16_t flags = message->flags;
	struct keyword_set keywords = *snapshot_keywords(snapshot, message);
	flag_change_apply(change, wanted, &flags, &keywords);
	*ret_flags = flags;
	return flags != message->flags ||
	       !keyword_set_equal(&keywords, snapshot_keywords(snapshot, message));
}

/* Updates `deleted_bytes`. The snapshot has no sizes, so this reads the message rows. */
static struct error *count_deleted_bytes(struct op *op, struct flagging *f,
	struct commit_plan *plan, const struct snapshot *snapshot, struct account_mailbox *row,
	const struct uid_set *set, int direction)
{
	struct message *messages;
	size_t count;
	if (uid_set_is_empty(set))
		return NULL;
	TRY(read_known(op, f->store, plan, snapshot, set, &messages, &count, &f->rows_are_behind));
	for (size_t i = 0; i < count; i++)
		row->deleted_bytes += (uint64_t)direction * messages[i].size;
	return NULL;
}

struct counted {
	struct uid_set deleted;   /* \Deleted is set */
	struct uid_set undeleted; /* \Deleted is cleared */
};

static void count_flags(struct account_mailbox *row, uint16_t before, uint16_t after, uint32_t uid,
	struct counted *counted)
{
	uint16_t come = after & (uint16_t)~before;
	uint16_t gone = before & (uint16_t)~after;
	row->unseen -= (come & FLAG_SEEN) != 0;
	row->unseen += (gone & FLAG_SEEN) != 0;
	row->deleted += (come & FLAG_DELETED) != 0;
	row->deleted -= (gone & FLAG_DELETED) != 0;
	if (come & FLAG_DELETED)
		uid_set_add(&counted->deleted, uid);
	if (gone & FLAG_DELETED)
		uid_set_add(&counted->undeleted, uid);
}

static void walk_wanted(struct flagging *f, const struct snapshot *snapshot,
	const struct keyword_set *wanted, struct account_mailbox *row, struct counted *counted)
{
	const struct flag_change *change = f->change;
	for (size_t i = 0; i < f->uids->count; i++) {
		struct uid_range range = f->uids->ranges[i];
		if (range.last < f->from_uid)
			continue;
		uint32_t first = MAX_OF(range.first, f->from_uid);
		for (uint32_t at = snapshot_lower_bound(snapshot, first);
			at < snapshot_count(snapshot); at++) {
			struct snapshot_message message = snapshot_at(snapshot, at);
			uint16_t flags;
			if (message.uid > range.last)
				break;
			if (f->count == BATCH_LIMIT(CHUNK_OF_MESSAGES)) {
				f->next_uid = message.uid;
				return;
			}
			if (change->has_unchanged_since &&
				message.modseq > change->unchanged_since) {
				uid_set_add(&f->modified, message.uid);
				continue;
			}
			if (!changes_message(change, wanted, snapshot, &message, &flags))
				continue;
			uid_set_add(&f->changed, message.uid);
			f->count++;
			count_flags(row, message.flags, flags, message.uid, counted);
		}
	}
}

/* Messages that have the same flags and keywords after the change. */
struct flag_group {
	uint16_t flags;
	struct keyword_set keywords;
	struct uid_set uids;
};

/* A log item cannot express "replace, but keep these flags". So this logs one FLAGS_REPLACE item
 * for each distinct result. */
static void log_results(struct op *op, const struct flagging *f, const struct snapshot *snapshot,
	const struct keyword_set *wanted, const struct uid_set *toggled, struct buf *entry)
{
	struct flag_group *groups = ARENA_ARRAY(&op->arena, struct flag_group, f->count);
	size_t count = 0;
	for (uint32_t uid = uid_set_from(&f->changed, 1); uid;
		uid = uid_set_from(&f->changed, uid + 1)) {
		struct snapshot_message message =
			snapshot_at(snapshot, snapshot_lower_bound(snapshot, uid));
		struct flag_group result = {.flags = message.flags,
			.keywords = *snapshot_keywords(snapshot, &message),
			.uids.arena = &op->arena};
		flag_change_apply(f->change, wanted, &result.flags, &result.keywords);
		size_t at = 0;
		while (at < count &&
			(groups[at].flags != result.flags ||
				!keyword_set_equal(&groups[at].keywords, &result.keywords)))
			at++;
		if (at == count)
			groups[count++] = result;
		uid_set_add(&groups[at].uids, uid);
	}
	for (size_t i = 0; i < count; i++)
		log_entry_flags(entry, f->mailbox, FLAGS_REPLACE, groups[i].flags,
			&groups[i].keywords, &groups[i].uids, toggled);
}

static struct error *log_former_flags(struct op *op, const struct flagging *f,
	const struct snapshot *snapshot, const struct account_mailbox *row,
	const struct keyword_set *wanted, struct buf *entry)
{
	struct flag_transition *groups = NULL;
	struct keyword_names slots;
	size_t count = 0;
	for (uint32_t uid = uid_set_from(&f->changed, 1); uid;
		uid = uid_set_from(&f->changed, uid + 1)) {
		struct snapshot_message message =
			snapshot_at(snapshot, snapshot_lower_bound(snapshot, uid));
		const struct flag_state before = {
			message.flags, *snapshot_keywords(snapshot, &message)};
		size_t at = 0;
		while (at < count &&
			(groups[at].before.flags != before.flags ||
				!keyword_set_equal(&groups[at].before.keywords, &before.keywords)))
			at++;
		if (at == count) {
			struct flag_transition *added = ARENA_PUSH(&op->arena, groups, count);
			*added = (struct flag_transition){before, before, {.arena = &op->arena}};
			flag_change_apply(
				f->change, wanted, &added->after.flags, &added->after.keywords);
		}
		uid_set_add(&groups[at].uids, uid);
	}
	TRY(mailbox_keyword_slots(op, row, &slots));
	log_journal_flags(entry, f->mailbox, &slots, groups, count);
	return NULL;
}

/* Finds the bits of the keywords that the change names. Removing an unknown keyword does not
 * allocate a slot. */
static struct error *plan_wanted(struct op *op, const struct flagging *f, struct commit_plan *plan,
	struct keyword_set *ret_wanted)
{
	const struct flag_change *change = f->change;
	const struct keyword_names names = {
		(struct slice *)change->keywords, change->keyword_count};
	struct keyword_names slots = {0};
	*ret_wanted = (struct keyword_set){0};
	if (!names.count)
		return NULL;
	if (change->mode == FLAGS_REMOVE) {
		TRY(mailbox_keyword_slots(op, plan_mailbox(plan, f->mailbox), &slots));
	} else {
		for (size_t i = 0; i < names.count; i++)
			if (!keyword_is_valid(names.names[i]))
				return op_fail(op, ERR_INVALID, "invalid keyword: " SLICE_FMT,
					SLICE_ARG(slice_range(
						names.names[i], 0, KEYWORD_LENGTH_MAX)));
		TRY(plan_keyword_slots(op, f->store, plan, f->mailbox, &names, &slots));
		keyword_slots_store(&op->arena, &slots, plan_change_mailbox(plan, f->mailbox));
	}
	*ret_wanted = keyword_set_of(&slots, names.names, names.count);
	return NULL;
}

static struct error *plan_on_snapshot(struct op *op, struct flagging *f, struct commit_plan *plan,
	const struct snapshot *snapshot)
{
	struct keyword_set wanted;
	struct counted counted;
	TRY(plan_wanted(op, f, plan, &wanted));
	struct account_mailbox *row = plan_change_mailbox(plan, f->mailbox);
	uid_set_init(&f->changed, &op->arena);
	uid_set_init(&f->modified, &op->arena);
	uid_set_init(&counted.deleted, &op->arena);
	uid_set_init(&counted.undeleted, &op->arena);
	f->modseq = f->count = 0;
	f->next_uid = 0;
	walk_wanted(f, snapshot, &wanted, row, &counted);
	if (uid_set_is_empty(&f->changed))
		return NULL;
	TRY(count_deleted_bytes(op, f, plan, snapshot, row, &counted.deleted, +1));
	TRY(count_deleted_bytes(op, f, plan, snapshot, row, &counted.undeleted, -1));
	row->highest_modseq = f->modseq = plan_modseq(plan);
	struct buf entry = log_entry_begin(&op->arena);
	/* One change never both sets and clears \Deleted, so one of these sets is empty. */
	const struct uid_set *toggled =
		counted.deleted.count ? &counted.deleted : &counted.undeleted;
	if (f->change->kept_flags || f->change->keeps_keywords)
		log_results(op, f, snapshot, &wanted, toggled, &entry);
	else
		log_entry_flags(&entry, f->mailbox, f->change->mode, f->change->flags & FLAGS_ALL,
			&wanted, &f->changed, toggled);
	TRY(log_former_flags(op, f, snapshot, row, &wanted, &entry));
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

static struct error *plan_flags(struct op *op, struct commit_plan *plan, void *context)
{
	struct flagging *f = context;
	const struct account_mailbox *row;
	struct snapshot *snapshot;
	TRY(plan_live_mailbox(op, plan, f->mailbox, &row));
	TRY(plan_snapshot(op, f->store, plan, f->mailbox, &snapshot));
	struct error *err = plan_on_snapshot(op, f, plan, snapshot);
	snapshot_unref(snapshot);
	return err;
}

struct error *plan_flags_step(struct op *op, const struct step_scope *scope, struct mail_step *step)
{
	struct flagging f = {.store = scope->store,
		.mailbox = scope->mailbox,
		.uids = scope->uids,
		.change = &step->flags};
	struct error *err = plan_flags(op, scope->plan, &f);
	*scope->rows_are_behind = f.rows_are_behind;
	step->flagged = (struct flag_result){f.changed, f.modified, f.modseq};
	return err;
}

static void join(struct uid_set *all, const struct uid_set *part)
{
	for (size_t i = 0; i < part->count; i++)
		uid_set_add_range(all, part->ranges[i].first, part->ranges[i].last);
}

/* Adds the commit's changes to the result, and frees what the commit has allocated in the arena. */
static void add_result(
	struct op *op, const struct flagging *f, struct arena_mark mark, struct flag_result *result)
{
	struct arena scratch = {0};
	struct uid_set changed = {.arena = &scratch}, modified = {.arena = &scratch};
	join(&changed, &f->changed);
	join(&modified, &f->modified);
	arena_release(&op->arena, mark);
	join(&result->changed, &changed);
	join(&result->modified, &modified);
	result->modseq = f->modseq ? f->modseq : result->modseq;
	arena_done(&scratch);
}

struct error *mailbox_change_flags(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	const struct flag_change *change, struct flag_result *ret_result)
{
	USE_DISK_RESERVE_IF(op, change->flags & FLAG_DELETED);
	struct flagging f = {.store = store, .mailbox = mailbox, .uids = uids, .change = change};
	*ret_result = (struct flag_result){0};
	uid_set_init(&ret_result->changed, &op->arena);
	uid_set_init(&ret_result->modified, &op->arena);
	do {
		struct commit_change commit_change = {
			.plan = plan_flags, .context = &f, .commits_if_noop = true};
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(commit_with_repair(op, store, account, &commit_change, &f.rows_are_behind));
		add_result(op, &f, mark, ret_result);
		f.from_uid = f.next_uid;
		if (f.next_uid)
			op_report_progress(op, uid_set_size(&ret_result->changed));
	} while (f.next_uid);
	return NULL;
}
