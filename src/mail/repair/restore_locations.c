#include "mail/store/internal.h"

#include "base/log.h"
#include "mail/repair/internal.h"

/* Restores lost location rows. Locations are a projection, so a missing one does not prove that a
 * message is gone. The mailboxes' message rows are searched instead, after they have been repaired
 * from the log. */

struct location_search {
	struct mail_store *store;
	struct account_id account;
	const struct hash_map *wanted;
	struct hash_map *found;
	uint64_t as_of; /* the version for restored locations; any later change outranks it */
	const struct mailbox_status *mailbox;
	struct uid_set read; /* the UIDs in this mailbox that have a row */
};

static void put_location(
	const struct location_search *s, const struct message *message, struct mutations *out)
{
	struct arena *arena = out->arena;
	struct message_location place = {.modseq = message->modseq};
	mutations_put(out, &message_table, key_id(arena, message->id.uuid),
		key_location(arena, s->mailbox->id, message->uid),
		row_encode_in(arena, &message_location_row, &place), s->as_of);
}

static struct error *search_page(
	struct op *op, void *context, const struct message *messages, size_t count)
{
	struct location_search *s = context;
	struct mutations out = {.arena = &op->arena};
	for (size_t i = 0; i < count; i++) {
		uid_set_add(&s->read, messages[i].uid);
		if (hash_map_find(s->wanted, ID_SLICE(messages[i].id))) {
			hash_map_put(s->found, ID_SLICE(messages[i].id), s->store);
			put_location(s, &messages[i], &out);
			log_warn(op, "place-restored", FIELD_ID("message", op, messages[i].id.uuid),
				FIELD_U64("uid", messages[i].uid));
		}
	}
	return engine_write(s->store->engine, op, out.items, out.count, DURABLE);
}

/* Does a message lack its row? The snapshot is taken after the rows were read. A message that is in
 * it, and whose UID was assigned before that read, must have been among the rows. */
static struct error *lacks_rows(struct op *op, const struct location_search *s, bool *ret_lacks)
{
	struct snapshot *snapshot;
	*ret_lacks = false;
	op_require_fresh_reads(op);
	TRY(mailbox_snapshot(op, s->store, s->account, s->mailbox->id, &snapshot));
	for (uint32_t i = 0; i < snapshot_count(snapshot) && !*ret_lacks; i++) {
		uint32_t uid = snapshot_at(snapshot, i).uid;
		*ret_lacks = uid < s->mailbox->uidnext && !uid_set_contains(&s->read, uid);
	}
	snapshot_unref(snapshot);
	return NULL;
}

/* Marks every wanted message as found. This is for a mailbox in which a message's row is lost: its
 * id is then unknown, so it could be any of them. */
static void find_all(struct op *op, const struct location_search *s)
{
	struct hash_cursor cursor = {0};
	struct slice message;
	while (hash_map_next(s->wanted, &cursor, &message, NULL))
		hash_map_put(s->found, message, s->store);
	log_error(op, "message-rows-damaged", FIELD_ID("mailbox", op, s->mailbox->id.uuid));
}

static struct error *search_mailbox(struct op *op, struct location_search *s)
{
	struct arena read = {0}; /* separate, because each page releases the operation's arena */
	bool lacks = false;
	uid_set_init(&s->read, &read);
	struct error *err = walk_messages(op, s->store, s->account, s->mailbox, search_page, s);
	if (!err)
		err = lacks_rows(op, s, &lacks);
	/* An expunge can remove rows before our head shows it. This commit is ordered after it, so
	 * the second check sees it. */
	if (!err && lacks) {
		uint64_t modseq;
		err = step_modseq(op, s->store, s->account, &modseq);
		if (!err)
			err = lacks_rows(op, s, &lacks);
	}
	arena_done(&read);
	if (!err && lacks)
		find_all(op, s);
	return err;
}

struct error *restore_locations(struct op *op, struct mail_store *store, struct account_id account,
	const struct hash_map *wanted, struct hash_map *inout_found)
{
	struct location_search s = {
		.store = store, .account = account, .wanted = wanted, .found = inout_found};
	struct account_repair_report report = {0};
	struct mailbox_list list;
	/* Message rows may be lost too, so repair them first. */
	struct error *err = repair_by_log(op, store, account, NULL, &report);
	/* The account was removed, together with all of its mail. */
	if (err && err->kind == ERR_NOT_FOUND)
		return NULL;
	TRY(err);
	TRY(step_modseq(op, store, account, &s.as_of));
	TRY(mailbox_list(op, store, account, &list));
	for (size_t i = 0; i < list.count; i++) {
		s.mailbox = &list.items[i];
		err = search_mailbox(op, &s);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}
