#include "mail/store/internal.h"

#include "base/random.h"
#include "mail/repair/internal.h"

/* Damage to a share of the rows shows in a few of them, however many there are. A sample writes
 * nothing and decides nothing but what is looked at first. */

/* Of damage to one row in a hundred, of one kind alone, they show nothing once in 150 times. */
#define MESSAGES 500
#define ROWS_OF_MESSAGE 3

struct sample {
	struct mail_store *store;
	struct account_id account;
	uint64_t applied;
	uint64_t skipped; /* messages that are still to be passed over */
	uint32_t wanted;  /* and to be looked at behind them */
	bool is_damaged;
};

/* Adds the messages of which all is there. */
static struct error *find_whole(struct op *op, const struct sample *s, struct mailbox_id mailbox,
	const struct uid_set *uids, struct uid_set *out)
{
	struct uid_set unplaced = {.arena = &op->arena};
	struct message *messages;
	struct message_summary_columns *summaries;
	size_t count;
	TRY(read_messages(op, s->store, s->account, NULL, mailbox, uids, &messages, &count));
	TRY(find_unplaced(op, s->store->engine, mailbox, s->applied, messages, count, &unplaced));
	TRY(summaries_find(op, s->store, messages, count, READ_NORMAL, &summaries));
	for (size_t i = 0; i < count; i++)
		if (summaries[i].envelope.len && !uid_set_contains(&unplaced, messages[i].uid))
			uid_set_add(out, messages[i].uid);
	return NULL;
}

static struct error *sample_mailbox(struct op *op, struct sample *s, struct mailbox_id mailbox)
{
	struct uid_set uids = {.arena = &op->arena};
	struct uid_set whole = {.arena = &op->arena};
	struct snapshot *snapshot;
	TRY(mailbox_snapshot(op, s->store, s->account, mailbox, &snapshot));
	for (uint64_t at = s->skipped; at < snapshot_count(snapshot) && s->wanted;
		at++, s->wanted--)
		uid_set_add(&uids, snapshot_at(snapshot, (uint32_t)at).uid);
	snapshot_unref(snapshot);
	TRY(find_whole(op, s, mailbox, &uids, &whole));
	if (uid_set_size(&whole) == uid_set_size(&uids))
		return NULL;
	/* What was expunged meanwhile lacks nothing. */
	op_look_again(op);
	TRY(mailbox_snapshot(op, s->store, s->account, mailbox, &snapshot));
	for (uint32_t at = 0; at < snapshot_count(snapshot) && !s->is_damaged; at++) {
		uint32_t uid = snapshot_at(snapshot, at).uid;
		s->is_damaged = uid_set_contains(&uids, uid) && !uid_set_contains(&whole, uid);
	}
	snapshot_unref(snapshot);
	return NULL;
}

struct error *sample_account(struct op *op, struct mail_store *store, struct account_id account,
	const struct solve_scope *scope, bool *ret_is_damaged)
{
	struct sample s = {.store = store, .account = account, .wanted = MESSAGES};
	struct mailbox_list list;
	uint64_t total = 0;
	TRY(read_applied(op, store, account, &s.applied));
	TRY(mailbox_list(op, store, account, &list));
	for (size_t i = 0; i < list.count; i++)
		total += list.items[i].messages;
	s.skipped = total > MESSAGES ? random_below(total - MESSAGES + 1) : 0;
	for (size_t i = 0; i < list.count && s.wanted; i++) {
		if (s.skipped < list.items[i].messages)
			TRY(sample_mailbox(op, &s, list.items[i].id));
		s.skipped -= MIN_OF(s.skipped, (uint64_t)list.items[i].messages);
	}
	*ret_is_damaged = s.is_damaged;
	return s.is_damaged ? NULL
			    : solve_keep_pace(
				      op, scope, (size_t)(MESSAGES - s.wanted) * ROWS_OF_MESSAGE);
}
