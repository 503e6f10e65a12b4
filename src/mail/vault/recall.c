/* The mark is durable before the expunge, so there is no moment at which the user could restore the
 * message. It also lists the folders, because the deletion record has only the last. */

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
/* Each folder takes two steps of the transaction that puts the message back. */
#define FOLDERS_MAX (TRANSACTION_STEPS_MAX / 2)

struct mark {
	bool found;
	struct engine_row stored;
	struct uuid search;
	struct slice paths[FOLDERS_MAX];
	size_t path_count;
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
	struct reader paths = reader_of(row.paths);
	while (paths.rest.len && !paths.failed && mark->path_count < FOLDERS_MAX)
		mark->paths[mark->path_count++] = reader_slice(&paths);
	mark->search = row.search;
	return reader_is_complete(&paths)
		       ? NULL
		       : op_fail(op, ERR_CORRUPT,
				 "the folders of a recalled message cannot be read");
}

static struct error *write_mark(struct op *op, struct mail_store *store,
	struct recall_target target, const struct mark *mark)
{
	struct buf paths = buf_in(&op->arena);
	for (size_t i = 0; i < mark->path_count; i++)
		buf_slice(&paths, mark->paths[i]);
	return rows_put(store->engine, op, &recalled_table, ID_SLICE(target.account),
		key_id_row(&op->arena, 0, target.message.uuid), &recalled_row,
		&(struct recalled){target.search, buf_as_slice(&paths)},
		rows_version_above(mark->found ? mark->stored.version : 0));
}

struct error *vault_is_recalled(struct op *op, struct mail_store *store, struct account_id account,
	struct message_id id, bool *ret_is)
{
	struct engine_row row;
	return engine_get(store->engine, op, &recalled_table, ID_SLICE(account),
		key_id_row(&op->arena, 0, id.uuid), READ_NORMAL, ret_is, &row);
}

/* ---- Locations ---- */

struct location {
	struct mailbox_id mailbox;
	struct slice path;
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
		const struct mailbox_status *folder = mailbox_list_find(&folders, mailbox);
		if (!folder)
			continue;
		struct error *err =
			mailbox_messages(op, store, account, mailbox, &uids, &messages, &count);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (err || !count)
			return op_fail(op, ERR_CONFLICT, "the message was moved meanwhile");
		*ARENA_PUSH(&op->arena, found->items, found->count) =
			(struct location){mailbox, folder->path, *messages};
	}
	return NULL;
}

struct error *vault_read_anywhere(struct op *op, struct mail_store *store,
	struct account_id account, struct message_id id, struct slice *ret_bytes)
{
	struct locations found;
	struct vault_message deleted;
	TRY(find_locations(op, store, account, id, &found));
	if (found.count)
		return message_content(op, store, &found.items->message, 0, UINT64_MAX, ret_bytes);
	TRY(vault_get(op, store, account, id, &deleted));
	return vault_content(op, store, &deleted, ret_bytes);
}

/* ---- Recalling ---- */

static void add_path(struct mark *mark, struct slice path)
{
	for (size_t i = 0; i < mark->path_count; i++)
		if (slice_equal(mark->paths[i], path))
			return;
	if (mark->path_count < FOLDERS_MAX)
		mark->paths[mark->path_count++] = path;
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
			add_path(&mark, found.items[i].path);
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

static struct error *restore(struct op *op, struct mail_store *store, struct recall_target target,
	const struct mark *mark, const struct message_rows *rows)
{
	struct mail_step *steps = ARENA_ARRAY(&op->arena, struct mail_step, 2 * mark->path_count);
	struct mail_step *append = &steps[mark->path_count];
	for (size_t i = 0; i < mark->path_count; i++) {
		steps[i] = (struct mail_step){.kind = MAIL_ENSURE_FOLDER, .path = mark->paths[i]};
		append[i] = (struct mail_step){
			.kind = MAIL_COPY, .of_append = append, .path = mark->paths[i]};
	}
	*append = (struct mail_step){.kind = MAIL_APPEND};
	TRY(vault_request(op, store, target.account, target.message, rows, &append->append));
	append->append.path = mark->paths[0];
	append->append.ignores_quota = true;

	TRY(mailbox_transact(op, store,
		&(struct mail_transaction){.account = target.account,
			.once_key = append->append.once_key,
			.steps = steps,
			.count = 2 * mark->path_count}));
	return vault_mark_restored(op, store, target.message, rows, false);
}

/* A restored message has a new id. */
static struct error *find_present_id(struct op *op, struct mail_store *store,
	struct recall_target target, const struct message_rows *rows, struct message_id *ret_id)
{
	struct message_id origin;
	struct date_key copy;
	bool found = false;
	TRY(message_origins(op, store, &target.message, 1, &origin));
	if (rows->has_gone && !rows->places.len)
		TRY(message_find_by_origin(op, store, target.account, origin,
			rows->gone.internal_date_us, &found, &copy));
	*ret_id = found ? copy.message : target.message;
	return NULL;
}

struct error *vault_put_back(struct op *op, struct mail_store *store, struct recall_target target,
	struct message_id *ret_id)
{
	struct message_rows rows;
	struct mark mark;
	TRY(read_mark(op, store, target, &mark));
	if (mark.found && !uuid_equal(mark.search, target.search))
		return op_fail(op, ERR_EXISTS, "another search has recalled it");
	TRY(vault_read_rows(op, store, target.account, target.message, &rows));

	const bool is_back = rows.places.len || (rows.has_gone && rows.gone.state == GONE_RESTORED);
	if (mark.path_count && !is_back)
		TRY(restore(op, store, target, &mark, &rows));
	TRY(find_present_id(op, store, target, &rows, ret_id));
	return mark.found ? rows_delete(store->engine, op, &recalled_table,
				    ID_SLICE(target.account), &mark.stored, 1)
			  : NULL;
}
