/* Recognises an append that has been committed before, by its idempotency key. Until a commit is
 * applied, only the account's log has its key. After that, the idempotency row has it. So a lookup
 * notes the account's `applied` mark, reads the row, and searches the log after that mark. */

#include "mail/store/messages/append_private.h"

#include "base/metric.h"

METRIC_COUNTER(duplicates, "duplicates_absorbed_total", "Duplicate appends suppressed");

static struct engine_read idempotency_read(struct op *op, const struct append_request *request)
{
	return (struct engine_read){.table = &idempotency_table,
		.partition = key_idempotency(&op->arena, request->account, request->once_key),
		.key = key_kind_row(&op->arena, 0)};
}

static struct error *take_idempotency_row(
	struct op *op, struct append *append, const struct engine_read *read)
{
	append->has_once = read->found;
	if (!append->has_once)
		return NULL;
	struct error *err = row_decode(op, &idempotency_row, read->row.value, &append->once);
	/* A damaged row counts as missing. The mail is delivered, at worst twice. */
	append->has_once = !err;
	return err && err->kind == ERR_CORRUPT ? NULL : err;
}

static struct error *read_idempotency_row(struct op *op, struct append *append)
{
	if (!append->request->once_key.len)
		return NULL;
	struct engine_read read = idempotency_read(op, append->request);
	TRY(engine_get_many(append->store->engine, op, &read, 1, READ_NORMAL));
	return take_idempotency_row(op, append, &read);
}

/* The thread lookup allocates one spare element of `reads`, which takes the idempotency row. */
size_t append_list_reads(struct op *op, struct append *append)
{
	size_t count = append->threads.read_count;
	if (append->request->once_key.len)
		append->threads.reads[count++] = idempotency_read(op, append->request);
	return count;
}

struct error *append_take_reads(struct op *op, struct append *append)
{
	const struct engine_read *read = &append->threads.reads[append->threads.read_count];
	return append->request->once_key.len ? take_idempotency_row(op, append, read) : NULL;
}

static struct error *copy_applied(struct op *op, const struct head *head, void *context)
{
	*(uint64_t *)context = head_applied(head);
	return NULL;
}

/* Every uncertain commit with this idempotency key is resolved first, so that a retry does not
 * deliver twice. */
struct error *append_begin_key_lookup(struct op *op, struct append *append)
{
	const struct append_request *request = append->request;
	struct ledger_entry entry;
	struct commit *commit = append->store->commit;
	bool applied;
	if (!request->once_key.len)
		return NULL;
	while (ledger_find_idempotency_key(
		op, commit_ledger(commit), request->account, request->once_key, &entry))
		TRY(commit_resolve(op, commit, &entry, &applied));
	return commit_read_cached(
		op, commit, request->account, copy_applied, &append->once_applied);
}

/* Finds out whether an append with this idempotency key has been committed. *ret_row is the log row
 * that proves it, or NULL if the proof is the idempotency row. */
static struct error *find_earlier_append(struct op *op, struct append *append,
	struct commit_plan *plan, bool *ret_is_done, const struct log_row **ret_row)
{
	const struct slice key = append->request->once_key;
	*ret_row = NULL;
	*ret_is_done = false;
	if (!key.len)
		return NULL;
	/* The cached log starts after the point that the idempotency row covers, so a delivery in
	 * between would be missed. Read the row again. */
	const struct head *head = plan_head(plan);
	if (head_log_floor(head) > append->once_applied) {
		TRY(read_idempotency_row(op, append));
		append->once_applied = head->state.applied;
	}
	/* Search only the later log. For applied changes the idempotency row decides, because it
	 * expires when the key should. */
	TRY(plan_find_idempotency_key(op, plan, key, append->once_applied, ret_row));
	/* The log is newer than the idempotency row, so it takes precedence. The exception is a
	 * key that `import forget` has released, for which both the row and the log row that
	 * created it are ignored. */
	bool is_released = append->has_once && append->once.released;
	if (*ret_row && is_released &&
		uuid_equal((*ret_row)->row.operation_id, append->once.operation_id))
		*ret_row = NULL;
	/* An idempotency row that is written with its commit can be read before a standby has
	 * either, and a failover then loses both. So for a MODSEQ above the known head, only the
	 * log proves the delivery. */
	bool may_be_lost = engine_is_atomic(append->store->engine) &&
			   append->once.modseq > append->once_applied;
	*ret_is_done = *ret_row || (append->has_once && !is_released && !may_be_lost);
	return NULL;
}

static struct error *result_of_log(
	struct op *op, const struct log_row *row, struct append_result *result)
{
	struct log_reader log = log_entry_read(op, row->row.entry);
	struct log_item item;
	while (log_reader_next(&log, &item))
		if (item.kind == LOG_APPEND) {
			*result = (struct append_result){.mailbox = item.mailbox,
				.message.uuid = item.row.message_id,
				.blob.uuid = item.row.blob_id,
				.uid = item.uid,
				.uidvalidity = item.uidvalidity,
				.modseq = row->modseq,
				.was_done_before = true};
			return NULL;
		}
	return log.err ? log.err
		       : op_fail(op, ERR_CORRUPT, "an idempotency key has no matching append");
}

static struct error *answer_duplicate(struct op *op, const struct append *append,
	const struct commit_plan *plan, const struct log_row *row)
{
	metric_add(&duplicates, 1);
	if (row) {
		TRY(plan_replicate(op, plan, row));
		append->result->was_done_before = true;
		return append->own ? NULL : result_of_log(op, row, append->result);
	}
	*append->result = (struct append_result){.mailbox.uuid = append->once.mailbox_id,
		.message.uuid = append->once.message_id,
		.uid = append->once.uid,
		.uidvalidity = append->once.uidvalidity,
		.modseq = append->once.modseq,
		.was_done_before = true};
	return NULL;
}

struct error *append_check_duplicate(
	struct op *op, struct append *append, struct commit_plan *plan, bool *ret_is_duplicate)
{
	const struct log_row *row;
	TRY(find_earlier_append(op, append, plan, ret_is_duplicate, &row));
	return *ret_is_duplicate ? answer_duplicate(op, append, plan, row) : NULL;
}

/* A delivery in the unapplied log is newer than the idempotency row. Such a delivery will write
 * that row later, and a release of the key must have a higher version than that write. `applied` is
 * read before the row, so that no delivery falls between the two. */
struct error *append_find_latest(struct op *op, struct append *append)
{
	struct commit *commit = append->store->commit;
	struct account_id account = append->request->account;
	uint64_t applied;
	const struct log_row *row;
	TRY(commit_read_cached(op, commit, account, copy_applied, &applied));
	TRY(commit_find_idempotency_key(
		op, commit, account, append->request->once_key, applied, &row));
	if (!row)
		return read_idempotency_row(op, append);
	append->has_once = true;
	append->once = (struct once){.operation_id = row->row.operation_id, .modseq = row->modseq};
	struct log_reader log = log_entry_read(op, row->row.entry);
	for (struct log_item item;
		uuid_is_nil(append->once.message_id) && log_reader_next(&log, &item);)
		if (item.kind == LOG_APPEND)
			append->once.message_id = item.row.message_id;
	return log.err;
}

struct error *mailbox_find_appended(struct op *op, struct mail_store *store,
	struct account_id account, struct slice once_key, struct message_id *ret_message)
{
	struct append_request request = {.account = account, .once_key = once_key};
	struct append append = {.store = store, .request = &request};
	TRY(append_find_latest(op, &append));
	ret_message->uuid = append.has_once ? append.once.message_id : (struct uuid){0};
	return NULL;
}

struct error *mailbox_release_idempotency_key(
	struct op *op, struct mail_store *store, struct account_id account, struct slice once_key)
{
	struct arena *arena = &op->arena;
	struct append_request request = {.account = account, .once_key = once_key};
	struct append append = {.store = store, .request = &request};
	TRY(append_find_latest(op, &append));
	if (!append.has_once || append.once.released)
		return NULL;
	append.once.released = 1;
	struct mutations rows = {.arena = arena};
	mutations_put(&rows, &idempotency_table, key_idempotency(arena, account, once_key),
		key_kind_row(arena, 0), row_encode_in(arena, &idempotency_row, &append.once),
		append.once.modseq + 1);
	return engine_write(store->engine, op, rows.items, rows.count, RELAXED);
}
