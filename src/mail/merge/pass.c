/* Appends the messages of an older generation to a newer one, folder by folder.
 *
 * Each commit stores how far the pass has come, and succeeds only if the stored position is still
 * the one at which its messages were chosen. So a pass can be resumed, and nodes that run it
 * together add nothing twice. */

#include "mail/merge/internal.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/digest.h"
#include "base/sort.h"
#include "base/world.h"
#include "mail/store/messages/by_date.h"
#include "mail/store/messages/keywords.h"
#include "mail/store/folders/uidvalidity.h"
#include "mail/model/uid_gaps.h"
#include "mail/store/folders/kept.h"

#define PAGE_UIDS BATCH_LIMIT(500)

/* ---- The source ---- */

static struct error *copy_source(struct op *op, const struct head *head, void *context)
{
	struct source *source = context;
	struct arena *arena = &op->arena;
	struct hash_cursor cursor = {0};
	void *value;
	TRY(row_decode(op, &account_static_row,
		row_encode_in(arena, &account_static_row, &head->state), &source->state));
	source->folders = ARENA_ARRAY(arena, struct source_folder, head->mailboxes.count + 1);
	source->folder_count = 0;
	while (hash_map_next(&head->mailboxes, &cursor, NULL, &value)) {
		const struct head_mailbox *mailbox = value;
		struct source_folder *folder = &source->folders[source->folder_count++];
		folder->id = mailbox->id;
		TRY(row_decode(op, &account_mailbox_row,
			row_encode_in(arena, &account_mailbox_row, &mailbox->row), &folder->row));
	}
	source->outbox = NULL;
	source->outbox_count = 0;
	for (cursor = (struct hash_cursor){0};
		hash_map_next(&head->intents, &cursor, NULL, &value);) {
		const struct head_intent *intent = value;
		if (intent->row.kind == INTENT_SEND)
			*ARENA_PUSH(arena, source->outbox, source->outbox_count) =
				(struct head_intent){intent->operation_id,
					{INTENT_SEND, arena_dup(arena, intent->row.detail)}};
	}
	qsort(source->folders, source->folder_count, sizeof(*source->folders), sort_by_uuid);
	return NULL;
}

struct error *source_read(struct op *op, struct mail_store *store, struct source *source)
{
	return commit_read(op, store->commit, source->pin, copy_source, source);
}

struct error *source_page(struct op *op, struct mail_store *store, const struct source *source,
	const struct source_folder *folder, uint32_t *inout_uid, struct message **ret_messages,
	size_t *ret_count)
{
	struct uid_set uids = {.arena = &op->arena};
	uint32_t end = (uint32_t)MIN_OF((uint64_t)*inout_uid + PAGE_UIDS, folder->row.uidnext);
	if (store->is_stopping)
		return op_fail(op, ERR_CANCELLED, "the node is stopping");
	uid_set_add_range(&uids, *inout_uid, end - 1);
	*inout_uid = (uint32_t)uid_after_gaps(folder->row.uid_gaps, end);
	return read_messages(
		op, store, source->pin, NULL, folder->id, &uids, ret_messages, ret_count);
}

struct mailbox_id successor_folder(struct account_id generation, struct mailbox_id folder)
{
	const struct uuid input[] = {generation.uuid, folder.uuid};
	uint8_t digest[SHA256_SIZE];
	sha256_of(slice_of(input, sizeof(input)), digest);
	memcpy(&folder, digest, sizeof(folder));
	return folder;
}

/* ---- The position ---- */

struct position {
	uint32_t source;
	uint8_t kind;
	uint8_t is_done;
	uint64_t pass; /* the MODSEQ of the pass's first commit; 0: none yet */
	struct uuid folder;
	uint32_t uid; /* the next UID in that folder */
	uint64_t seen, taken;
};

/* clang-format off */
static const struct column position_columns[] = {
	COLUMN(position, source, COLUMN_U32),
	COLUMN(position, kind, COLUMN_U8),
	COLUMN(position, is_done, COLUMN_U8),
	COLUMN(position, pass, COLUMN_U64),
	COLUMN(position, folder, COLUMN_UUID),
	COLUMN(position, uid, COLUMN_U32),
	COLUMN(position, seen, COLUMN_U64),
	COLUMN(position, taken, COLUMN_U64)};
/* clang-format on */
static const struct row_type position_row = ROW_TYPE(position, position_columns);

/* One commit of a pass. */
struct step {
	struct mail_store *store;
	const struct pass *pass;
	struct slice stored; /* the stored position that this step starts from */
	struct position next;
	const struct source_folder *folder; /* NULL: the pass ends */
	struct message *messages;
	size_t count;
};

static struct error *copy_position(struct op *op, const struct head *head, void *context)
{
	*(struct slice *)context = arena_dup(&op->arena, head->state.merge);
	return NULL;
}

static struct error *read_position(struct op *op, struct step *step)
{
	const struct pass *pass = step->pass;
	struct position *at = &step->next;
	op_require_fresh_reads(op);
	TRY(commit_read(op, step->store->commit, pass->target, copy_position, &step->stored));
	if (step->stored.len)
		TRY(row_decode(op, &position_row, step->stored, at));
	/* Other passes begin only after the first has ended. */
	if (pass->kind == PASS_FIRST && at->kind > PASS_FIRST)
		at->is_done = true;
	else if (at->kind != pass->kind || at->source != pass->source->generation)
		*at = (struct position){.source = pass->source->generation, .kind = pass->kind};
	return NULL;
}

/* ---- Choosing messages ---- */

/* Drops the messages that an earlier pass has merged. One that this pass has merged from another
 * folder is kept, so that it appears in both. */
static struct error *drop_taken(struct op *op, struct step *step)
{
	struct arena *arena = &op->arena;
	struct engine_read *reads = ARENA_ARRAY(arena, struct engine_read, step->count + 1);
	size_t kept = 0;
	for (size_t i = 0; i < step->count; i++)
		reads[i] = (struct engine_read){.table = &taken_table,
			.partition = key_taken(
				arena, step->pass->target_id.uuid, step->messages[i].id.uuid),
			.key = key_id_row(arena, 0, step->messages[i].id.uuid)};
	TRY(engine_get_many(step->store->engine, op, reads, step->count, READ_NORMAL));
	for (size_t i = 0; i < step->count; i++) {
		struct taken taken = {0};
		/* A damaged record counts as missing, because a duplicate is better than a loss. */
		bool is_taken = reads[i].found && !reads[i].row.is_damaged;
		if (is_taken)
			TRY(row_decode(op, &taken_row, reads[i].row.value, &taken));
		if (!is_taken || taken.pass == step->next.pass)
			step->messages[kept++] = step->messages[i];
	}
	step->count = kept;
	return NULL;
}

/* Moves the position on until there are messages to take, or the source ends. */
static struct error *choose(struct op *op, struct step *step)
{
	const struct source *source = step->pass->source;
	struct position *at = &step->next;
	for (size_t i = 0; i < source->folder_count; i++) {
		step->folder = &source->folders[i];
		int order = uuid_compare(step->folder->id.uuid, at->folder);
		if (order < 0 || step->folder->row.deleted_modseq)
			continue;
		at->folder = step->folder->id.uuid;
		at->uid = order ? 1 : MAX_OF(at->uid, 1u);
		while (at->uid < step->folder->row.uidnext) {
			struct arena_mark mark = arena_mark(&op->arena);
			TRY(source_page(op, step->store, source, step->folder, &at->uid,
				&step->messages, &step->count));
			at->seen += step->count;
			if (step->pass->kind != PASS_FIRST && !is_planted(BUG_TAKEN_TWICE))
				TRY(drop_taken(op, step));
			at->taken += step->count;
			if (step->count)
				return NULL;
			arena_release(&op->arena, mark);
		}
	}
	step->folder = NULL;
	at->is_done = true;
	return NULL;
}

/* ---- The commit ---- */

static struct mailbox_id plan_target(
	struct op *op, struct commit_plan *plan, const struct step *step, struct buf *entry)
{
	const struct source_folder *folder = step->folder;
	struct mailbox_id id = successor_folder(step->pass->target_id, folder->id);
	const struct account_mailbox *row = plan_mailbox(plan, id);
	if ((row && !row->deleted_modseq) || plan_find_path(plan, folder->row.path, &id))
		return id;
	id.uuid = uuid_v7();
	add_mailbox(op, plan, entry, id, folder->row.path, 0);
	plan_subscribe(plan, folder->row.path, true);
	return id;
}

/* If the folder has no room for new keywords, the messages keep only the keywords that the folder
 * already has. */
static struct error *plan_slots(struct op *op, struct commit_plan *plan, const struct step *step,
	struct mailbox_id to, struct keyword_names *ret_from, struct keyword_names *ret_to)
{
	struct keyword_set used = {0};
	TRY(mailbox_keyword_slots(op, &step->folder->row, ret_from));
	for (size_t i = 0; i < step->count; i++)
		for (size_t k = 0; k < ARRAY_SIZE(used.bits); k++)
			used.bits[k] |= step->messages[i].keywords.bits[k];
	const struct keyword_names wanted = keyword_names_in(&op->arena, ret_from, &used);
	struct error *err = plan_keyword_slots(op, step->store, plan, to, &wanted, ret_to);
	if (!err || err->kind != ERR_LIMIT)
		return err;
	return mailbox_keyword_slots(op, plan_mailbox(plan, to), ret_to);
}

/* The quota does not apply: the mail has been accepted. */
static struct error *plan_messages(
	struct op *op, struct commit_plan *plan, const struct step *step, uint64_t pass)
{
	const struct account_mailbox *from = &step->folder->row;
	const struct uidvalidity_history history = uidvalidity_history_of(from);
	struct buf entry = log_entry_begin(&op->arena);
	struct keyword_names old_slots, slots;
	struct mailbox_id to = plan_target(op, plan, step, &entry);
	TRY(plan_slots(op, plan, step, to, &old_slots, &slots));
	struct account_mailbox *row = plan_change_mailbox(plan, to);
	keyword_slots_store(&op->arena, &slots, row);
	kept_skip_reserved(&op->arena, row);
	log_entry_taken(&entry, step->pass->target_id, pass);
	for (size_t i = 0; i < step->count; i++) {
		struct message message = step->messages[i];
		struct mailbox_message stored;
		/* The first UID and UIDVALIDITY are recorded, so that the message keeps its POP3
		 * UIDL. */
		if (!message.first_uid) {
			message.first_uidvalidity = uidvalidity_at_arrival(history, message.uid);
			message.first_uid = message.uid;
		}
		if (step->pass->kind == PASS_FIRST)
			kept_raise_uidnext(&op->arena, row, message.uid);
		if (row->uidnext == UINT32_MAX)
			return op_fail(op, ERR_LIMIT, "the mailbox has no UIDs left");
		message.uid = row->uidnext++;
		message.modseq = plan_modseq(plan);
		message.keywords = keyword_set_translate(&message.keywords, &old_slots, &slots);
		count_message(row, message.flags, message.size, +1);
		plan_state(plan)->used_bytes += message.size;
		plan_state(plan)->used_count++;
		TRY(plan_date_period(op, plan, message.internal_date_us));
		message_to_row(&op->arena, &message, &stored);
		log_entry_append(&entry, to, message.uid, row->uidvalidity, &stored, SLICE_NONE);
	}
	row->highest_modseq = plan_modseq(plan);
	plan_log(plan, buf_as_slice(&entry));
	return NULL;
}

/* Ends a takeover. New mail must get higher UIDs than any that a client has seen at the old home.
 */
static void plan_uid_jumps(struct op *op, struct commit_plan *plan, const struct pass *pass)
{
	const struct source *source = pass->source;
	struct buf entry = log_entry_begin(&op->arena);
	for (size_t i = 0; i < source->folder_count; i++) {
		const struct account_mailbox *from = &source->folders[i].row;
		struct mailbox_id id;
		if (from->deleted_modseq || !plan_find_path(plan, from->path, &id))
			continue;

		struct account_mailbox *row = plan_change_mailbox(plan, id);
		kept_raise_uidnext(&op->arena, row, MAX_OF(from->uidnext, from->reserved_uids));
		/* The UID jump is skipped for this planted bug, because it would hide the bug from
		 * a short test. */
		if (!is_planted(BUG_KEPT_UIDVALIDITY))
			uidvalidity_skip_lost_uids(&op->arena, row, 0);
		row->highest_modseq = plan_modseq(plan);
		log_entry_mailbox(&entry, id);
	}
	plan_log(plan, buf_as_slice(&entry));
}

static struct error *plan_step(struct op *op, struct commit_plan *plan, void *context)
{
	const struct step *step = context;
	struct account_static *state = plan_state(plan);
	struct position next = step->next;
	struct mailbox_id inbox;
	/* Another node has already advanced the pass. */
	if (!slice_equal(state->merge, step->stored))
		return NULL;
	next.pass = next.pass ? next.pass : plan_modseq(plan);
	state->merge = row_encode_in(&op->arena, &position_row, &next);
	state->uidvalidity_last =
		MAX_OF(state->uidvalidity_last, step->pass->source->state.uidvalidity_last);
	plan_log(plan, SLICE(""));
	if (!step->folder && step->pass->kind == PASS_FIRST)
		plan_uid_jumps(op, plan, step->pass);

	/* An account without an INBOX has been removed, and gets no mail back. */
	bool is_removed =
		step->pass->kind != PASS_FIRST && !plan_find_path(plan, SLICE("INBOX"), &inbox);
	return step->folder && !is_removed ? plan_messages(op, plan, step, next.pass) : NULL;
}

static struct error *run_step(
	struct op *op, struct mail_store *store, struct pass *pass, bool *ret_is_done)
{
	struct step step = {.store = store, .pass = pass};
	struct commit_change change = {.plan = plan_step, .context = &step};
	TRY(read_position(op, &step));
	/* The log is applied after the position is read, so that `taken` covers every commit up to
	 * that position. */
	TRY(commit_apply_now(op, store->commit, pass->target));
	*ret_is_done = step.next.is_done;
	pass->seen = step.next.seen;
	pass->taken = step.next.taken;
	if (*ret_is_done)
		return NULL;
	TRY(choose(op, &step));
	TRY(commit_run(op, store->commit, pass->target, &change));
	pass->has_committed |= change.modseq != 0;
	return NULL;
}

struct error *pass_run(struct op *op, struct mail_store *store, struct pass *pass)
{
	for (;;) {
		bool is_done = false;
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, run_step(op, store, pass, &is_done)));
		if (is_done)
			return NULL;
		if (pass->until_ns && clock_monotonic_ns() > pass->until_ns)
			return op_fail(op, ERR_TIMEOUT, "its mail is still being merged");
	}
}
