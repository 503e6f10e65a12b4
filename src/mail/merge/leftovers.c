/* Deletes the rows of a generation that has been merged.
 *
 * Such a generation takes no commits, so the rows are derived from a log entry that is never
 * stored. That entry says that the messages have moved away, which keeps them out of the vault. */

#include "mail/merge/internal.h"

#include "base/clock.h"
#include "mail/model/projections.h"
#include "mail/store/documents/document_annotations.h"

/* Writes the rows that are derived from the entry. The message rows come last, because a retry uses
 * them to find the remaining work. */
static struct error *write_derived(struct op *op, struct engine *engine, struct account_id account,
	const struct buf *entry, uint64_t version)
{
	const struct log_row log = {.modseq = version, .row.entry = buf_as_slice(entry)};
	struct row_changes changes;
	struct mutations all = {.arena = &op->arena}, parts[2];
	row_changes_init(&changes, &op->arena);
	TRY(derive_projections(op, account, &log, &changes));
	TRY(projection_rows(op, engine, &changes, &all));
	for (size_t part = 0; part < ARRAY_SIZE(parts); part++) {
		parts[part] = (struct mutations){
			.items = ARENA_ARRAY(&op->arena, struct mutation, all.count + 1)};
		for (size_t i = 0; i < all.count; i++)
			if ((all.items[i].table == &mailbox_message_table) == part)
				parts[part].items[parts[part].count++] = all.items[i];
		TRY(engine_write(
			engine, op, parts[part].items, parts[part].count, DURABLE_EVERYWHERE));
	}
	return NULL;
}

static struct error *delete_page(struct op *op, struct mail_store *store, struct account_id account,
	const struct source *source, const struct source_folder *folder, uint32_t *inout_uid,
	uint64_t version)
{
	struct buf entry = log_entry_begin(&op->arena);
	struct message *messages;
	size_t count;
	TRY(source_page(op, store, source, folder, inout_uid, &messages, &count));
	struct expunged_message *gone = ARENA_ARRAY(&op->arena, struct expunged_message, count + 1);
	for (size_t i = 0; i < count; i++)
		gone[i] = (struct expunged_message){.uid = messages[i].uid,
			.message = messages[i].id,
			.blob = messages[i].blob_id,
			.thread_id = messages[i].thread_id,
			.internal_date_us = messages[i].internal_date_us};
	log_entry_expunge(&entry, folder->id, gone, count);
	return write_derived(op, store->engine, account, &entry, version);
}

static struct error *release_documents(struct op *op, struct mail_store *store,
	struct account_id account, const struct source *source)
{
	struct document_ref *documents;
	size_t count;
	TRY(documents_list(op, store, source->pin, &documents, &count));
	for (size_t i = 0; i < count; i++) {
		bool is_current;
		TRY(document_is_current(op, store, account, documents[i].version, &is_current));
		if (!is_current)
			TRY(document_release(op, store, account, documents[i].version));
	}
	return NULL;
}

struct error *delete_leftovers(struct op *op, struct mail_store *store, struct account_id account,
	const struct source *source)
{
	for (size_t i = 0; i < source->folder_count; i++) {
		const struct source_folder *folder = &source->folders[i];
		uint64_t version = MAX_OF(clock_realtime_us(), source->state.modseq + 1);
		struct arena_mark mark = arena_mark(&op->arena);
		for (uint32_t uid = 1; uid < folder->row.uidnext;)
			TRY(op_release(op, mark,
				delete_page(op, store, account, source, folder, &uid, version)));
		struct buf entry = log_entry_begin(&op->arena);
		log_acl(op, &entry, folder->id, folder->row.acl, false);
		TRY(write_derived(op, store->engine, account, &entry, version));
		TRY(op_release(op, mark, remove_map(op, store, folder->id, version)));
	}
	return release_documents(op, store, account, source);
}
