#include "mail/model/projections.h"
#include "mail/model/keywords.h"
#include "storage/schema/content.h"
#include "storage/schema/homes.h"
#include "storage/schema/listing.h"

/* Derives the changes to the projections from a log entry. No other file knows this mapping: the
 * commit path, the overlay and repair all call this one. */

struct flag_edit {
	enum flag_mode mode;
	uint16_t flags;
	struct keyword_set keywords;
};

static struct error *edit_flags(
	struct op *op, const struct row_change *change, struct slice old, struct slice *ret_value)
{
	const struct flag_edit *edit = change->edit_data;
	struct mailbox_message row;
	struct keyword_set keywords;
	TRY(row_decode(op, &mailbox_message_row, old, &row));
	if (!keyword_set_decode(row.keywords, &keywords))
		return op_fail(op, ERR_CORRUPT, "the keywords of a message cannot be read");
	flags_apply(edit->mode, edit->flags, &edit->keywords, &row.flags, &keywords);
	row.keywords = keyword_set_encode(&op->arena, &keywords);
	row.modseq = change->modseq;
	*ret_value = row_encode_in(&op->arena, &mailbox_message_row, &row);
	return NULL;
}

static void derive_flags(
	struct op *op, const struct log_item *item, uint64_t modseq, struct row_changes *out)
{
	struct arena *arena = &op->arena;
	struct flag_edit *kept = ARENA_NEW(arena, struct flag_edit);
	*kept = (struct flag_edit){item->mode, item->flags, item->keywords};
	struct slice partition = SLICE_NONE;
	uint32_t bucket = UINT32_MAX;
	for (size_t i = 0; i < item->uids.count; i++)
		for (uint64_t uid = item->uids.ranges[i].first; uid <= item->uids.ranges[i].last;
			uid++) {
			if (uid >> MAILBOX_MESSAGE_BUCKET_BITS != bucket) {
				bucket = (uint32_t)(uid >> MAILBOX_MESSAGE_BUCKET_BITS);
				partition = key_message_bucket(arena, item->mailbox, (uint32_t)uid);
			}
			row_changes_add(out, &(struct row_change){.table = &mailbox_message_table,
						     .partition = partition,
						     .key = key_u32_row(arena, (uint32_t)uid),
						     .modseq = modseq,
						     .kind = ROW_EDIT,
						     .edit = edit_flags,
						     .edit_data = kept});
		}
}

static struct error *edit_thread(
	struct op *op, const struct row_change *change, struct slice old, struct slice *ret_value)
{
	struct mailbox_message row;
	TRY(row_decode(op, &mailbox_message_row, old, &row));
	row.thread_id = *(const struct uuid *)change->edit_data;
	*ret_value = row_encode_in(&op->arena, &mailbox_message_row, &row);
	return NULL;
}

/* A copy of a message is in the date listing from the moment that it has a thread id. */
static void derive_listings(struct op *op, struct account_id account, const struct log_item *item,
	uint64_t modseq, struct row_changes *out)
{
	struct arena *arena = &op->arena;
	const struct thread_pointer row = {item->row.thread_id};
	const struct date_key key = {
		item->row.internal_date_us, {item->row.message_id}, item->mailbox, item->uid};
	if (uuid_is_nil(row.thread_id))
		return;
	struct row_change change = {.table = &message_date_table,
		.partition = key_date_period(arena, account, date_period(key.date_us)),
		.key = key_date(arena, &key),
		.modseq = modseq,
		.kind = ROW_PUT,
		.value = row_encode_in(arena, &thread_pointer_row, &row)};
	row_changes_add(out, &change);
	change.table = &thread_key_table;
	for (struct reader keys = reader_of(item->thread_keys); keys.rest.len;) {
		uint64_t thread_key = reader_u64(&keys);
		change.partition = key_thread_shard(arena, account, thread_key);
		change.key = key_u64_row(arena, thread_key);
		row_changes_add(out, &change);
	}
}

/* The message keeps its own MODSEQ: its flags have not changed. */
static void derive_thread(
	struct op *op, const struct log_item *item, uint64_t modseq, struct row_changes *out)
{
	struct arena *arena = &op->arena;
	struct uuid *kept = ARENA_NEW(arena, struct uuid);
	*kept = item->row.thread_id;
	row_changes_add(
		out, &(struct row_change){.table = &mailbox_message_table,
			     .partition = key_message_bucket(arena, item->mailbox, item->uid),
			     .key = key_u32_row(arena, item->uid),
			     .modseq = modseq,
			     .kind = ROW_EDIT,
			     .edit = edit_thread,
			     .edit_data = kept});
}

static void derive_unlisting(struct op *op, struct account_id account, const struct log_item *item,
	const struct expunged_message *gone, uint64_t modseq, struct row_changes *out)
{
	const struct date_key key = {
		gone->internal_date_us, gone->message, item->mailbox, gone->uid};
	if (uuid_is_nil(gone->thread_id))
		return;
	row_changes_add(out,
		&(struct row_change){.table = &message_date_table,
			.partition = key_date_period(&op->arena, account, date_period(key.date_us)),
			.key = key_date(&op->arena, &key),
			.modseq = modseq,
			.kind = ROW_DELETE});
}

static void derive_append(struct op *op, struct account_id account, const struct log_item *item,
	const struct log_row *log, struct row_changes *out)
{
	struct arena *arena = &op->arena;
	struct message_location place = {.modseq = log->modseq};
	struct mailbox_message row = item->row;
	row.modseq = log->modseq;
	row_changes_add(
		out, &(struct row_change){.table = &mailbox_message_table,
			     .partition = key_message_bucket(arena, item->mailbox, item->uid),
			     .key = key_u32_row(arena, item->uid),
			     .modseq = log->modseq,
			     .kind = ROW_PUT,
			     .value = row_encode_in(arena, &mailbox_message_row, &row)});
	row_changes_add(out, &(struct row_change){.table = &message_table,
				     .partition = key_id(arena, row.message_id),
				     .key = key_location(arena, item->mailbox, item->uid),
				     .modseq = log->modseq,
				     .kind = ROW_PUT,
				     .value = row_encode_in(arena, &message_location_row, &place)});
}

/* Derives the idempotency row. `append` is the entry's last append, whose result is reported to a
 * retry; it is all zero if the entry has none. */
static void derive_once(struct op *op, struct account_id account, const struct log_item *append,
	const struct log_row *log, struct row_changes *out)
{
	struct arena *arena = &op->arena;
	struct once once = {.operation_id = log->row.operation_id,
		.modseq = log->modseq,
		.mailbox_id = append->mailbox.uuid,
		.uid = append->uid,
		.uidvalidity = append->uidvalidity,
		.message_id = append->row.message_id};
	row_changes_add(
		out, &(struct row_change){.table = &idempotency_table,
			     .partition = key_idempotency(arena, account, log->row.once_key),
			     .key = key_kind_row(arena, 0),
			     .modseq = log->modseq,
			     .kind = ROW_PUT,
			     .value = row_encode_in(arena, &idempotency_row, &once)});
}

/* Derives the deletion record and the vault row. Garbage collection, restores and purges change
 * these rows later, so mail/repair/repair_vault.c verifies them separately. */
static void derive_gone(struct op *op, struct account_id account, const struct log_item *item,
	const struct expunged_message *message, uint64_t modseq, struct row_changes *out)
{
	struct arena *arena = &op->arena;
	struct vault vault = {.modseq = modseq, .deleted_us = item->deleted_us};
	struct message_deletion gone = {.modseq = modseq,
		.account_id = account.uuid,
		.blob_id = message->blob.uuid,
		.mailbox_id = item->mailbox.uuid,
		.path = item->path,
		.internal_date_us = message->internal_date_us,
		.flags = message->flags,
		.in_vault = item->in_vault,
		.deleted_us = item->deleted_us};
	struct keyword_names keywords = keyword_names_in(arena, &item->slots, &message->keywords);
	if (keywords.count)
		gone.keywords = keyword_names_encode(arena, &keywords);
	row_changes_add(out, &(struct row_change){.table = &message_table,
				     .partition = key_id(arena, message->message.uuid),
				     .key = key_kind_row(arena, MESSAGE_DELETION),
				     .modseq = modseq,
				     .kind = ROW_PUT,
				     .value = row_encode_in(arena, &message_deletion_row, &gone)});
	if (!item->in_vault)
		return;
	row_changes_add(out, &(struct row_change){.table = &vault_table,
				     .partition = key_vault(arena, account, modseq),
				     .key = key_id_row(arena, 0, message->message.uuid),
				     .modseq = modseq,
				     .kind = ROW_PUT,
				     .value = row_encode_in(arena, &vault_row, &vault)});
}

static void derive_expunge(struct op *op, struct account_id account, const struct log_item *item,
	uint64_t modseq, struct row_changes *out)
{
	struct arena *arena = &op->arena;
	for (size_t i = 0; i < item->expunged_count; i++) {
		const struct expunged_message *gone = &item->expunged[i];
		struct blob_candidate candidate = {.blob_id = gone->blob.uuid,
			.account_id = account.uuid,
			.deleted_us = item->deleted_us};
		row_changes_add(out,
			&(struct row_change){.table = &mailbox_message_table,
				.partition = key_message_bucket(arena, item->mailbox, gone->uid),
				.key = key_u32_row(arena, gone->uid),
				.modseq = modseq,
				.kind = ROW_DELETE});
		/* The message's row was lost, so the log has only its UID. */
		if (uuid_is_nil(gone->message.uuid))
			continue;
		row_changes_add(out, &(struct row_change){.table = &message_table,
					     .partition = key_id(arena, gone->message.uuid),
					     .key = key_location(arena, item->mailbox, gone->uid),
					     .modseq = modseq,
					     .kind = ROW_DELETE});
		row_changes_add(out,
			&(struct row_change){.table = &blob_candidate_table,
				.partition = key_candidates(arena, gone->message,
					deletion_time(modseq, item->deleted_us)),
				.key = key_id_row(arena, 0, gone->message.uuid),
				.modseq = modseq,
				.kind = ROW_PUT,
				.value = row_encode_in(arena, &blob_candidate_row, &candidate)});
		derive_unlisting(op, account, item, gone, modseq, out);
		if (item->is_deletion)
			derive_gone(op, account, item, gone, modseq, out);
	}
}

static void derive_grants(struct op *op, struct account_id account, const struct log_item *item,
	uint64_t modseq, struct row_changes *out)
{
	struct arena *arena = &op->arena;
	struct shared_to row = {.modseq = modseq};
	for (size_t i = 0; i < item->grant_count; i++) {
		struct row_change change = {.table = &shared_to_table,
			.partition = key_id(arena, item->grants[i].account.uuid),
			.key = key_shared_to(arena, account, item->mailbox),
			.modseq = modseq,
			.kind = ROW_DELETE};
		if (item->grants[i].is_granted) {
			change.kind = ROW_PUT;
			change.value = row_encode_in(arena, &shared_to_row, &row);
		}
		row_changes_add(out, &change);
	}
}

static void derive_taken(struct op *op, const struct log_item *taken, const struct log_item *append,
	uint64_t modseq, struct row_changes *out)
{
	struct arena *arena = &op->arena;
	row_changes_add(out,
		&(struct row_change){.table = &taken_table,
			.partition = key_taken(arena, taken->mailbox.uuid, append->row.message_id),
			.key = key_id_row(arena, 0, append->row.message_id),
			.modseq = modseq,
			.kind = ROW_PUT,
			.value = row_encode_in(arena, &taken_row, &(struct taken){taken->pass})});
}

struct error *derive_projections(struct op *op, struct account_id account,
	const struct log_row *log, struct row_changes *out)
{
	if (!log->row.entry.len)
		return NULL;
	struct log_reader reader = log_entry_read(op, log->row.entry);
	struct log_item item, append = {0}, taken = {0};
	reader.wants_taken = true;
	while (log_reader_next(&reader, &item))
		switch (item.kind) {
		case LOG_APPEND:
			derive_append(op, account, &item, log, out);
			append = item;
			if (taken.pass)
				derive_taken(op, &taken, &item, log->modseq, out);
			derive_listings(op, account, &item, log->modseq, out);
			break;
		case LOG_THREAD:
			derive_thread(op, &item, log->modseq, out);
			derive_listings(op, account, &item, log->modseq, out);
			break;
		case LOG_FLAGS:
			derive_flags(op, &item, log->modseq, out);
			break;
		case LOG_EXPUNGE:
			derive_expunge(op, account, &item, log->modseq, out);
			break;
		case LOG_GRANTS:
			derive_grants(op, account, &item, log->modseq, out);
			break;
		case LOG_TAKEN:
			taken = item;
			break;
		case LOG_DELETION:
		case LOG_MAILBOX:
		case LOG_METADATA:
		case LOG_ACCOUNT_ROW:
		case LOG_NOTICE:
		case LOG_JOURNAL:
			break;
		}
	if (log->row.once_key.len && !reader.err)
		derive_once(op, account, &append, log, out);
	return reader.err;
}

void keep_derived(struct row_changes *out, const struct row_change *change)
{
	struct row_change copy = *change;
	copy.partition = arena_dup(out->arena, change->partition);
	copy.key = arena_dup(out->arena, change->key);
	copy.value = arena_dup(out->arena, change->value);
	if (change->kind == ROW_EDIT) {
		size_t size =
			change->edit == edit_flags ? sizeof(struct flag_edit) : sizeof(struct uuid);
		copy.edit_data = memcpy(arena_alloc(out->arena, size), change->edit_data, size);
	}
	row_changes_add(out, &copy);
}
