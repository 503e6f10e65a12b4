#include "mail/store/internal.h"

#include "base/log.h"
#include "mail/repair/internal.h"

/* Places say which mailboxes have a message, and are a projection like others: one that was lost
 * says nothing. The mailbox's own rows say where their content is, and what their places are; and
 * of a message that has lost its row too the log may tell. */

struct search_for_places {
	struct mail_store *store;
	struct account_id account;
	const struct hash_map *wanted;
	struct hash_map *found;
	uint64_t as_of; /* places are written at: before whatever changes from now on */
	const struct mailbox_status *mailbox;
	struct uid_set read; /* of the mailbox: those that have a row */
};

static void write_place(
	const struct search_for_places *s, const struct message *message, struct mutations *out)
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
	struct search_for_places *s = context;
	struct mutations out;
	mutations_init(&out, &op->arena);
	for (size_t i = 0; i < count; i++) {
		uid_set_add(&s->read, messages[i].uid);
		if (hash_map_find(s->wanted, ID_SLICE(messages[i].id))) {
			hash_map_put(s->found, ID_SLICE(messages[i].id), s->store);
			write_place(s, &messages[i], &out);
			log_warn(op, "place-restored", FIELD_ID("message", op, messages[i].id.uuid),
				FIELD_U64("uid", messages[i].uid));
		}
	}
	return engine_write(s->store->engine, op, out.items, out.count, DURABLE);
}

/* Looked at behind the rows: what is there now, and was before them, must have been among them. */
static struct error *lacks_rows(struct op *op, const struct search_for_places *s, bool *ret_lacks)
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

/* Which content is that of a message without a row nobody knows: it may be any. */
static void find_all(struct op *op, const struct search_for_places *s)
{
	struct hash_cursor cursor = {0};
	struct slice message;
	while (hash_map_next(s->wanted, &cursor, &message, NULL))
		hash_map_put(s->found, message, s->store);
	log_error(op, "message-rows-damaged", FIELD_ID("mailbox", op, s->mailbox->id.uuid));
}

static struct error *search_mailbox(struct op *op, struct search_for_places *s)
{
	struct arena read; /* the pages' own memory is given back */
	bool lacks = false;
	arena_init(&read);
	uid_set_init(&s->read, &read);
	struct error *err = walk_messages(op, s->store, s->account, s->mailbox, search_page, s);
	if (!err)
		err = lacks_rows(op, s, &lacks);
	/* An expunge takes rows before the head knows of it: this commit comes behind that. */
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
	struct search_for_places s = {
		.store = store, .account = account, .wanted = wanted, .found = inout_found};
	struct account_repair_report report = {0};
	struct mailbox_list list;
	/* Rows may be lost as well as places. */
	struct error *err = repair_by_log(op, store, account, NULL, &report);
	/* The account has gone, and all that was its own. */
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
