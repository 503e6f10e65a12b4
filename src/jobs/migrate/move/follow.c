/* Fetches the mail that reaches the old server after the switch, by adding the messages above each
 * folder's stored position. Idempotency keys prevent duplicates if a pass stops between adding a
 * message and storing the position. */

#include "base/digest.h"
#include "base/keyed_hash.h"
#include "jobs/migrate/move/private.h"

struct following {
	/* This member must be first, because add_messages() casts its address to this struct. */
	struct fetching fetching;
	struct position *position;
};

/* Finds the local folder for new mail of `from`. It looks for the recorded id before the path,
 * because the user may have renamed or deleted the folder here. */
static struct error *find_target(struct op *op, const struct mover *mover,
	const struct source_mailbox *from, struct mailbox_id *inout_id)
{
	const struct import_config *config = &mover->config;
	struct slice path = from->path;
	struct mailbox_list list;
	op_require_fresh_reads(op);
	TRY(mailbox_list(op, config->store, config->account, &list));
	const struct mailbox_status *named = NULL;
	for (size_t i = 0; i < list.count; i++) {
		if (ID_EQUAL(list.items[i].id, *inout_id))
			return NULL;
		if (slice_equal(list.items[i].path, path))
			named = &list.items[i];
	}
	if (named) {
		*inout_id = named->id;
		return NULL;
	}
	return mailbox_create_subscribed(op, config->store, config->account, path, inout_id);
}

static struct error *add_messages(
	struct op *op, struct fetching *fetching, struct append_request *messages, size_t count)
{
	struct position *position = ((struct following *)fetching)->position;
	TRY(find_target(op, fetching->mover, fetching->from, &position->mailbox));
	for (size_t i = 0; i < count; i++) {
		struct buf name = buf_in(&op->arena);
		uint8_t key[SHA256_SIZE];
		sha256_of(messages[i].content, key);
		buf_append(&name, slice_of(key, sizeof(key)));
		buf_u32(&name, position->uidvalidity);
		buf_u32(&name, messages[i].uid);
		buf_append(&name, position->raw);
		sha256_of(buf_as_slice(&name), key);
		keyed_hash_digest(key);
		messages[i].once_key = slice_of(key, IDEMPOTENCY_KEY_SIZE);
		messages[i].mailbox = position->mailbox;
		TRY(fetch_append(op, fetching, messages[i]));
	}
	return NULL;
}

/* Advances the position if `from` is still only a view. Otherwise selects `from` again. */
static struct error *pass_over_view(struct op *op, struct source *source,
	const struct source_mailbox *from, struct position *position, bool *ret_is_view)
{
	uint32_t uidnext = source->numbers.uidnext, uidvalidity;
	TRY(source_is_view(op, source, from, ret_is_view));
	if (*ret_is_view) {
		position->next_uid = MAX_OF(position->next_uid, uidnext);
		return NULL;
	}
	TRY(source_select(op, source, from, NULL, &uidvalidity));
	return uidvalidity == position->uidvalidity
		       ? NULL
		       : op_fail(op, ERR_UNAVAILABLE, SLICE_FMT " has just been renumbered",
				 SLICE_ARG(from->name));
}

/* Adds the UIDs of `range` that are not among the ascending `listed`. */
static void add_unlisted(
	struct uid_set *set, struct uid_range range, const uint32_t *listed, size_t count)
{
	uint64_t first = range.first;
	for (size_t i = 0; i < count && listed[i] <= range.last; i++) {
		if (listed[i] > first)
			uid_set_add_range(set, (uint32_t)first, listed[i] - 1);
		first = MAX_OF(first, (uint64_t)listed[i] + 1);
	}
	if (first <= range.last)
		uid_set_add_range(set, (uint32_t)first, range.last);
}

/* While the old server counts more messages than it lists, any wanted UID that is not listed may be
 * a message, and is recorded as missed. Holding the position back instead would add the listed
 * messages again after their idempotency keys expire. */
static void miss_unlisted(const struct position *position, uint32_t uidnext, const uint32_t *listed,
	size_t count, struct uid_set *missed)
{
	for (size_t i = 0; i < position->missed.count; i++)
		add_unlisted(missed, position->missed.ranges[i], listed, count);
	if (uidnext > position->next_uid)
		add_unlisted(missed,
			(struct uid_range){MAX_OF(position->next_uid, 1u), uidnext - 1}, listed,
			count);
}

static struct error *follow_folder(struct op *op, struct mover *mover,
	const struct source_mailbox *from, struct position *position, struct arena *arena)
{
	struct uid_set missed = {.arena = arena};
	struct following following = {
		{mover, from, .take = add_messages, .missed = &missed}, position};
	uint32_t *uids;
	size_t count, wanted = 0;
	bool is_view;
	if (mover->source.numbers.uidnext == position->next_uid &&
		uid_set_is_empty(&position->missed))
		return NULL;
	if (from->view && ID_IS_NIL(position->mailbox)) {
		TRY(pass_over_view(op, &mover->source, from, position, &is_view));
		if (is_view)
			return NULL;
	}
	TRY(fetch_uids(op, mover, &uids, &count));
	for (size_t i = 0; i < count; i++)
		if (uids[i] >= position->next_uid || uid_set_contains(&position->missed, uids[i]))
			uids[wanted++] = uids[i];
	TRY(fetch_messages(op, &following.fetching, uids, wanted));

	if (mover->source.shortfall)
		miss_unlisted(position, mover->source.numbers.uidnext, uids, wanted, &missed);
	position->next_uid = MAX_OF(position->next_uid, mover->source.numbers.uidnext);
	position->missed = missed;
	return NULL;
}

/* Finds the folder's position by its UIDVALIDITY, also after a rename. Positions are never dropped,
 * because a folder that is invisible for one pass must not count as new. */
static struct position *find_position(const struct source *source,
	const struct source_mailbox *from, struct position *positions, size_t count)
{
	struct position *renamed = NULL;
	for (struct position *one = positions; one < positions + count; one++) {
		if (one->uidvalidity != source->numbers.uidvalidity)
			continue;
		if (slice_equal(one->raw, from->raw))
			return one;
		/* A new folder can share the UIDVALIDITY of a deleted one, but then has lower UIDs.
		 */
		if (!source_find(source, one->raw) && one->next_uid <= source->numbers.uidnext)
			renamed = one;
	}
	return renamed;
}

static struct error *store_positions(
	struct op *op, struct mover *mover, const struct position *positions, size_t count)
{
	mover->positions.len = 0;
	for (size_t i = 0; i < count; i++)
		position_append(&mover->positions, &positions[i]);
	if (slice_equal(buf_as_slice(&mover->positions), mover->record.positions))
		return NULL;
	mover->record.positions = arena_dup(&op->arena, buf_as_slice(&mover->positions));
	return record_store(op, mover);
}

static struct error *follow_all(struct op *op, struct mover *mover, struct arena *arena)
{
	struct source *source = &mover->source;
	struct position *positions;
	size_t count;
	TRY(positions_decode(op, mover->record.positions, &positions, &count));
	if (!count)
		return op_fail(op, ERR_CORRUPT, "the record of the move is missing");
	TRY(move_open_source(op, mover));
	for (const struct source_mailbox *from = source->mailboxes;
		from < source->mailboxes + source->count; from++) {
		uint32_t uidvalidity = 0;
		if (!from->is_selectable || !from->is_chosen)
			continue;
		struct error *err =
			from->fault ? NULL : source_select(op, source, from, NULL, &uidvalidity);
		TRY(unless_declined(err));
		if (from->fault || err) {
			fetch_miss_folder(op, mover, from, from->fault);
			continue;
		}
		struct position *position = find_position(source, from, positions, count);
		if (!position) {
			position = ARENA_PUSH(&op->arena, positions, count);
			*position = (struct position){.uidvalidity = uidvalidity, .next_uid = 1};
		}
		position->raw = from->raw;
		uint32_t before = position->next_uid;
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, follow_folder(op, mover, from, position, arena)));
		if (position->next_uid != before)
			TRY(store_positions(op, mover, positions, count));
	}
	return store_positions(op, mover, positions, count);
}

struct error *follow_pass(struct op *op, struct mover *mover)
{
	struct arena arena = {0};
	struct error *err = follow_all(op, mover, &arena);
	arena_done(&arena);
	return err;
}
