/* Recalls messages into the vault, and puts them back. The recall mark is durable before the
 * expunge, so there is no moment at which the user could restore the message. The mark also lists
 * the message's folders, because the deletion record has only the last one. */

#include "mail/vault/recall.h"

#include "mail/store/messages/message_rows.h"
#include "mail/store/messages/origin.h"
#include "mail/store/messages/to_vault.h"
#include "mail/store/transaction.h"
#include "mail/vault/internal.h"
#include "mail/vault/vault.h"
#include "storage/engine/rows.h"
#include "storage/schema/mail_search.h"

#define ATTEMPTS 5
/* Each folder takes one step of the transaction that puts the message back. */
#define FOLDERS_MAX TRANSACTION_STEPS_MAX
#define SUBSTITUTE_FOLDER "Recalled mail"

struct mark {
	bool found;
	struct engine_row stored;
	struct uuid search;
	struct mailbox_id folders[FOLDERS_MAX];
	size_t folder_count;
};

static struct error *read_mark(
	struct op *op, struct mail_store *store, struct recall_target target, struct mark *mark)
{
	struct recalled row;
	*mark = (struct mark){0};
	TRY(engine_get(store->engine, op, &recalled_table, ID_SLICE(target.account),
		key_id_row(&op->arena, 0, target.message.uuid), READ_NORMAL, &mark->found,
		&mark->stored));
	if (!mark->found)
		return NULL;

	mark->stored.key = key_id_row(&op->arena, 0, target.message.uuid);
	TRY(row_decode(op, &recalled_row, mark->stored.value, &row));
	struct reader ids = reader_of(row.folders);
	while (ids.rest.len && !ids.failed && mark->folder_count < FOLDERS_MAX)
		uuid_from_slice(reader_bytes(&ids, sizeof(struct uuid)),
			&mark->folders[mark->folder_count++].uuid);
	mark->search = row.search;
	return reader_is_complete(&ids)
		       ? NULL
		       : op_fail(op, ERR_CORRUPT,
				 "the folders of a recalled message cannot be read");
}

static struct error *write_mark(struct op *op, struct mail_store *store,
	struct recall_target target, const struct mark *mark)
{
	const struct slice ids =
		slice_of(mark->folders, mark->folder_count * sizeof(*mark->folders));
	return rows_put(store->engine, op, &recalled_table, ID_SLICE(target.account),
		key_id_row(&op->arena, 0, target.message.uuid), &recalled_row,
		&(struct recalled){target.search, ids},
		rows_version_above(mark->found ? mark->stored.version : 0));
}

struct error *vault_are_recalled(struct op *op, struct mail_store *store, struct account_id account,
	const struct message_id *ids, size_t count, bool *ret_are)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, count + 1);
	for (size_t i = 0; i < count; i++)
		reads[i] = (struct engine_read){
			&recalled_table, ID_SLICE(account), key_id_row(&op->arena, 0, ids[i].uuid)};
	TRY(engine_get_many(store->engine, op, reads, count, READ_NORMAL));
	for (size_t i = 0; i < count; i++)
		ret_are[i] = reads[i].found;
	return NULL;
}

/* ---- Locations ---- */

struct location {
	struct mailbox_id mailbox;
	struct message message;
};

struct locations {
	struct message_rows rows;
	struct location *items;
	size_t count;
};

static struct uid_set only(struct op *op, uint32_t uid)
{
	struct uid_set uids = {.arena = &op->arena};
	uid_set_add(&uids, uid);
	return uids;
}

/* A deleted folder is left out, because the server is already expunging its messages. */
static struct error *find_locations(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct locations *found)
{
	struct mailbox_list folders = {0};
	*found = (struct locations){0};
	op_require_fresh_reads(op);
	TRY(message_rows_now(op, store, account, id, &found->rows));
	if (found->rows.places.len)
		TRY(mailbox_list(op, store, account, &folders));

	struct reader places = reader_of(buf_as_slice(&found->rows.places));
	while (places.rest.len && !places.failed) {
		struct mailbox_id mailbox = {0};
		struct message *messages;
		size_t count = 0;
		uuid_from_slice(reader_bytes(&places, sizeof(struct uuid)), &mailbox.uuid);
		const struct uid_set uids = only(op, reader_u32(&places));
		if (!mailbox_list_find(&folders, mailbox))
			continue;
		struct error *err =
			mailbox_messages(op, store, account, mailbox, &uids, &messages, &count);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (err || !count)
			return op_fail(op, ERR_CONFLICT, "the message was moved meanwhile");
		*ARENA_PUSH(&op->arena, found->items, found->count) =
			(struct location){mailbox, *messages};
	}
	return NULL;
}

/* ---- Reading ---- */

/* If a deleted message has been restored to a folder, replaces *inout_id by the new id that the
 * restore gave it. */
static struct error *find_present_id(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_rows *rows, struct message_id *inout_id)
{
	struct origin_query query = {.date_us = rows->gone.internal_date_us};
	TRY(message_origins(op, store, inout_id, 1, &query.origin));
	if (rows->has_gone && !rows->places.len)
		TRY(messages_find_by_origin(op, store, account, &query, 1));
	if (query.found)
		*inout_id = query.copy.message;
	return NULL;
}

struct origin_search {
	struct mail_store *store;
	struct message_id origin, found;
	uint64_t internal_date_us;
};

static struct error *take_if_same_origin(
	struct op *op, void *context, const struct vault_message *message)
{
	struct origin_search *search = context;
	struct message_id origin;
	if (message->internal_date_us != search->internal_date_us)
		return NULL;
	TRY(message_origins(op, search->store, &message->id, 1, &origin));
	if (ID_EQUAL(origin, search->origin))
		search->found = message->id;
	return NULL;
}

/* Replaces *inout_id by the id of the message's restored copy, which is either in a folder or, if
 * it was deleted again, in the vault. */
static struct error *follow_restore(struct op *op, struct mail_store *store,
	struct account_id account, const struct message_rows *rows, struct message_id *inout_id)
{
	struct origin_search search = {.store = store,
		.found = *inout_id,
		.internal_date_us = rows->gone.internal_date_us};
	TRY(find_present_id(op, store, account, rows, inout_id));
	if (!ID_EQUAL(*inout_id, search.found))
		return NULL;
	TRY(message_origins(op, store, inout_id, 1, &search.origin));
	TRY(vault_each(op, store, account,
		&(struct vault_filter){.since_us = deleted_at(&rows->gone)},
		&(struct vault_visitor){take_if_same_origin, &search}));
	*inout_id = search.found;
	return NULL;
}

struct error *vault_read_anywhere(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct slice *ret_bytes)
{
	struct locations found;
	struct vault_message deleted;
	TRY(find_locations(op, store, account, id, &found));
	if (!found.count && found.rows.has_gone && found.rows.gone.state == GONE_RESTORED) {
		TRY(follow_restore(op, store, account, &found.rows, &id));
		TRY(find_locations(op, store, account, id, &found));
	}
	if (found.count)
		return message_content(op, store, &found.items->message, 0, UINT64_MAX, ret_bytes);
	TRY(vault_get(op, store, account, id, &deleted));
	return vault_content(op, store, &deleted, ret_bytes);
}

/* ---- Recalling ---- */

static void add_folder(struct mark *mark, struct mailbox_id folder)
{
	for (size_t i = 0; i < mark->folder_count; i++)
		if (ID_EQUAL(mark->folders[i], folder))
			return;
	if (mark->folder_count < FOLDERS_MAX)
		mark->folders[mark->folder_count++] = folder;
}

static struct error *expunge_locations(struct op *op, struct mail_store *store,
	struct account_id account, const struct locations *found)
{
	for (size_t i = 0; i < found->count; i++) {
		const struct uid_set uids = only(op, found->items[i].message.uid);
		struct error *err = mailbox_expunge_to_vault(
			op, store, account, found->items[i].mailbox, &uids);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

struct error *vault_recall(struct op *op, struct mail_store *store, struct recall_target target,
	uint16_t *inout_flags, bool *ret_exists)
{
	struct locations found;
	struct mark mark;
	TRY(read_mark(op, store, target, &mark));
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		TRY(find_locations(op, store, target.account, target.message, &found));
		for (size_t i = 0; i < found.count; i++) {
			add_folder(&mark, found.items[i].mailbox);
			*inout_flags |= found.items[i].message.flags;
		}
		if (found.count || (!mark.found && !attempt))
			TRY(write_mark(op, store, target, &mark));
		if (!found.count) {
			*ret_exists = found.rows.places.len ||
				      vault_has(&found.rows, target.account, true);
			return NULL;
		}
		TRY(expunge_locations(op, store, target.account, &found));
	}
	return op_fail(op, ERR_CONFLICT, "the message keeps being moved or copied");
}

/* ---- Putting back ---- */

/* Finds or creates the folder for mail whose own folder is deleted. It is at the top level and has
 * no ACL, because nothing records who could read the deleted folder. */
static struct error *find_substitute(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id *ret_id)
{
	struct slice path = SLICE(SUBSTITUTE_FOLDER);
	for (unsigned number = 2;; number++) {
		struct mailbox_status folder;
		struct error *err = mailbox_find(op, store, account, path, &folder);
		if (err && err->kind == ERR_NOT_FOUND)
			break;
		TRY(err);
		*ret_id = folder.id;
		if (!folder.acl.len)
			return NULL;
		path = slice_printf(&op->arena, SUBSTITUTE_FOLDER " %u", number);
	}
	TRY(mailbox_subscribe(op, store, account, path, true));
	return mailbox_create_unshared(op, store, account, path, 0, ret_id);
}

/* Appends the message to the folders that its recall mark lists. They are found by id, because a
 * path may now lead to a folder with other readers. */
static struct error *restore(struct op *op, struct mail_store *store, struct recall_target target,
	const struct mark *mark, const struct message_rows *rows)
{
	struct append_request request;
	struct mailbox_list folders;
	struct mark present = {0};
	TRY(vault_request(op, store, target.account, target.message, rows, &request));
	TRY(mailbox_list(op, store, target.account, &folders));
	for (size_t i = 0; i < mark->folder_count; i++) {
		struct mailbox_id folder = mark->folders[i];
		if (!mailbox_list_find(&folders, folder))
			TRY(find_substitute(op, store, target.account, &folder));
		add_folder(&present, folder);
	}

	struct mail_step *steps = ARENA_ARRAY(&op->arena, struct mail_step, present.folder_count);
	request.mailbox = present.folders[0];
	request.ignores_quota = true;
	steps[0] = (struct mail_step){.kind = MAIL_APPEND, .append = request};
	for (size_t i = 1; i < present.folder_count; i++)
		steps[i] = (struct mail_step){
			.kind = MAIL_COPY, .of_append = steps, .to = present.folders[i]};
	TRY(mailbox_transact(op, store,
		&(struct mail_transaction){.account = target.account,
			.once_key = request.once_key,
			.steps = steps,
			.count = present.folder_count}));
	return vault_mark_restored(op, store, target.message, rows, false);
}

static struct error *read_own_mark(
	struct op *op, struct mail_store *store, struct recall_target target, struct mark *mark)
{
	TRY(read_mark(op, store, target, mark));
	return mark->found && !uuid_equal(mark->search, target.search)
		       ? op_fail(op, ERR_EXISTS, "another search has recalled it")
		       : NULL;
}

static struct error *remove_mark(
	struct op *op, struct mail_store *store, struct account_id account, const struct mark *mark)
{
	return mark->found ? rows_delete(store->engine, op, &recalled_table, ID_SLICE(account),
				     &mark->stored, 1)
			   : NULL;
}

struct error *vault_put_back(struct op *op, struct mail_store *store, struct recall_target target,
	struct message_id *ret_id)
{
	struct message_rows rows;
	struct mark mark;
	TRY(read_own_mark(op, store, target, &mark));
	TRY(vault_read_rows(op, store, target.account, &target.message, 1, &rows));

	const bool is_back = rows.places.len || (rows.has_gone && rows.gone.state == GONE_RESTORED);
	if (mark.folder_count && !is_back)
		TRY(restore(op, store, target, &mark, &rows));
	*ret_id = target.message;
	TRY(find_present_id(op, store, target.account, &rows, ret_id));
	return remove_mark(op, store, target.account, &mark);
}

struct error *vault_unmark_recalled(
	struct op *op, struct mail_store *store, struct recall_target target)
{
	struct mark mark;
	TRY(read_own_mark(op, store, target, &mark));
	return remove_mark(op, store, target.account, &mark);
}
