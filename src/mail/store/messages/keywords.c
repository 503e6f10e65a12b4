#include "mail/store/messages/keywords.h"

#include "mail/store/internal.h"

/* Assigns a mailbox's 256 keyword slots to names, and reuses slots that no message needs. */

struct keyword_set snapshot_used_keywords(const struct snapshot *snapshot)
{
	struct keyword_set used = {0};
	/* A full table of keyword sets does not record the keywords of every message, so all
	 * keywords count as used. */
	if (snapshot->keywords && snapshot->keywords->count >= KEYWORD_SETS_MAX) {
		memset(&used, 0xff, sizeof(used));
		return used;
	}
	for (uint32_t at = 0; at < snapshot_count(snapshot); at++) {
		struct snapshot_message message = snapshot_at(snapshot, at);
		const struct keyword_set *set = snapshot_keywords(snapshot, &message);
		for (size_t i = 0; i < ARRAY_SIZE(used.bits); i++)
			used.bits[i] |= set->bits[i];
	}
	return used;
}

/* Returns the first unused slot, or KEYWORDS_MAX if there is none. */
static unsigned first_unused(const struct keyword_set *used)
{
	unsigned bit = 0;
	while (bit < KEYWORDS_MAX && keyword_set_has(used, bit))
		bit++;
	return bit;
}

bool snapshot_takes_new_keyword(const struct snapshot *snapshot)
{
	if (snapshot_keyword_names(snapshot)->count < KEYWORDS_MAX)
		return true;
	struct keyword_set used = snapshot_used_keywords(snapshot);
	return first_unused(&used) < KEYWORDS_MAX;
}

struct keyword_names message_keywords(
	struct arena *arena, const struct snapshot *snapshot, const struct message *message)
{
	struct snapshot_message known;
	uint32_t position;
	if (!snapshot_find(snapshot, message->uid, &position, &known))
		return (struct keyword_names){0};
	/* If the row and the snapshot differ in MODSEQ, the row's bits may stand for other names,
	 * so the snapshot's bits are used. */
	return keyword_names_in(arena, snapshot_keyword_names(snapshot),
		known.modseq == message->modseq ? &message->keywords
						: snapshot_keywords(snapshot, &known));
}

struct error *mailbox_keyword_slots(
	struct op *op, const struct account_mailbox *row, struct keyword_names *ret_slots)
{
	if (!keyword_names_decode(&op->arena, row->keywords, ret_slots))
		return op_fail(op, ERR_CORRUPT, "the keywords of a mailbox cannot be read");
	return NULL;
}

static struct error *add_used(struct op *op, struct mail_store *store, struct commit_plan *plan,
	struct mailbox_id mailbox, struct keyword_set *inout_taken)
{
	struct snapshot *snapshot;
	TRY(plan_snapshot(op, store, plan, mailbox, &snapshot));
	struct keyword_set used = snapshot_used_keywords(snapshot);
	snapshot_unref(snapshot);
	for (size_t i = 0; i < ARRAY_SIZE(used.bits); i++)
		inout_taken->bits[i] |= used.bits[i];
	return NULL;
}

struct error *plan_keyword_slots(struct op *op, struct mail_store *store, struct commit_plan *plan,
	struct mailbox_id mailbox, const struct keyword_names *wanted,
	struct keyword_names *ret_slots)
{
	struct keyword_names slots = {0};
	*ret_slots = slots;
	if (!wanted->count)
		return NULL;
	TRY(mailbox_keyword_slots(op, plan_mailbox(plan, mailbox), &slots));
	slots.names = arena_grow(&op->arena, slots.names, slots.count * sizeof(struct slice),
		KEYWORDS_MAX * sizeof(struct slice));
	struct keyword_set taken = keyword_set_of(&slots, wanted->names, wanted->count);
	bool knows_used = false;
	for (size_t i = 0; i < wanted->count; i++) {
		struct slice name = wanted->names[i];
		if (!keyword_is_valid(name) || keyword_names_find(&slots, name) >= 0)
			continue;
		if (slots.count == KEYWORDS_MAX && !knows_used) {
			TRY(add_used(op, store, plan, mailbox, &taken));
			knows_used = true;
		}
		unsigned bit =
			slots.count < KEYWORDS_MAX ? (unsigned)slots.count++ : first_unused(&taken);
		if (bit == KEYWORDS_MAX)
			return op_fail(op, ERR_LIMIT,
				"a mailbox can have %d keywords in use; remove one from all of its "
				"messages first",
				KEYWORDS_MAX);
		slots.names[bit] = name;
		keyword_set_add(&taken, bit);
	}
	*ret_slots = slots;
	return NULL;
}

struct error *plan_incoming_keywords(struct op *op, struct mail_store *store,
	struct commit_plan *plan, struct mailbox_id mailbox, const struct keyword_names *wanted,
	struct keyword_names *ret_slots)
{
	struct error *err = plan_keyword_slots(op, store, plan, mailbox, wanted, ret_slots);
	if (err && err->kind == ERR_LIMIT)
		error_reclassify(err, ERR_INVALID);
	return err;
}

void keyword_slots_store(
	struct arena *arena, const struct keyword_names *slots, struct account_mailbox *row)
{
	if (slots->count)
		row->keywords = keyword_names_encode(arena, slots);
}
