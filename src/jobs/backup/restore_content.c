/* Content never changes under its id, so whatever a run has under the id of damaged content is
 * exactly what was lost. */

#include "jobs/backup/restore_content.h"

#include "base/suspects.h"
#include "mail/store/content/read_ahead.h"
#include "mail/store/documents/document_annotations.h"
#include "mail/vault/vault.h"
#include "storage/blob/blob_fallback.h"
#include "storage/blob/blob_sealed.h"
#include "storage/bucket/blob_s3.h"
#include "storage/engine/row_cipher.h"

struct repairing {
	struct backup_store *store;
	const struct backup_source *server;
	const struct saved_account *saved;
	const struct restoration_report *report;
};

/* Reads content from the backup run. The bytes are those of the content store, so they may be
 * compressed or encrypted. */
static struct error *read_saved(
	struct op *op, const struct repairing *r, struct blob_id id, struct slice *ret_stored)
{
	struct backup_record record;
	struct slice bytes;
	TRY(saved_content_read(op, r->store, r->saved, id.uuid, &bytes));
	struct backup_records records = backup_records_of(op, bytes);
	while (backup_record_next(&records, &record))
		if (record.kind == RECORD_CONTENT) {
			*ret_stored = record.content.bytes;
			return NULL;
		}
	return records.err ? records.err : op_fail(op, ERR_CORRUPT, "the run lacks its content");
}

/* Counts the result of one repair. It returns only an error that must stop the restore. */
static struct error *count_result(struct op *op, const struct repairing *r, struct error *err,
	const char *what, const char *way_out)
{
	if (err && !backup_error_is_damage(err))
		return err;
	++*(err ? r->report->failed : r->report->replaced);
	if (err)
		r->report->add_finding(r->report->context,
			arena_printf(&op->arena, "%s stays damaged: %s; try another --run, or %s",
				what, error_chain(&op->arena, err), way_out));
	return NULL;
}

/* Restores exactly the lost version of a document. An older version is never used instead, because
 * it may have a forwarding rule that the user has removed. */
static struct error *restore_document(struct op *op, const struct repairing *r,
	struct account_id account, struct document_ref lost)
{
	struct mail_store *mails = r->server->mails;
	struct slice stored = SLICE_NONE, plain;
	TRY(read_saved(op, r, lost.version, &stored));
	TRY(error_reclassify(
		blob_decrypt_value(mail_store_blobs(mails), op, lost.version, stored, &plain),
		ERR_CORRUPT));
	return document_replace(
		op, mails, account, &(struct document_guard){lost.name, lost.version}, plain);
}

static struct error *restore_blob(struct op *op, const struct repairing *r, struct blob_id id)
{
	struct slice stored = SLICE_NONE, renewed = SLICE_NONE;
	bool was_written;
	TRY(read_saved(op, r, id, &stored));
	/* The content is encrypted again, because the backup may have it under a key that has since
	 * been retired. */
	if (row_cipher_is_on())
		TRY(blob_reencrypt_value(op, id, stored, &renewed));
	return blob_ensure_copy(
		r->server->stored, op, id, renewed.ptr ? renewed : stored, &was_written);
}

static struct error *read_deleted(
	struct op *op, const struct repairing *r, const struct vault_message *message)
{
	OP_MODE(op, bypasses_cache, true);
	struct slice bytes;
	struct error *err = vault_content(op, r->server->mails, message, &bytes);
	return vault_content_is_lost(message, err) || (err && err->kind != ERR_NOT_FOUND) ? err
											  : NULL;
}

/* A message with a shared body has two blobs. Only one of them may need a repair, so it is no
 * failure if the run lacks the other. */
static struct error *restore_deleted(
	struct op *op, void *context, const struct vault_message *message)
{
	const struct repairing *r = context;
	const struct blob_id ids[] = {{message->id.uuid}, message->blob};
	TRY(backup_keep_pace(op, r->server, 1));
	struct error *err = read_deleted(op, r, message);
	if (!backup_error_is_damage(err) || suspect_refusal(err))
		return suspect_refusal(err) ? NULL : err;

	/* This empty read-ahead replaces that of the vault's walk, which would return the content
	 * as it was before the repair. */
	READ_AHEAD(empty, r->server->mails, AHEAD_FOR_JOB);
	for (size_t i = 0; i < ARRAY_SIZE(ids) && backup_error_is_damage(err); i++) {
		err = restore_blob(op, r, ids[i]);
		if (!err)
			err = read_deleted(op, r, message);
	}

	const char *what = arena_printf(
		&op->arena, "the deleted message %s", uuid_text(&op->arena, message->id.uuid));
	if (!blob_s3_removal_is_deferred(err))
		return count_result(op, r, err, what, "give it up with holdfastctl vault purge");

	/* The damaged object must be removed first, and a node may not remove objects from a bucket
	 * for some time after it starts. */
	++*r->report->failed;
	r->report->add_finding(r->report->context,
		arena_printf(&op->arena, "%s cannot be replaced yet: %s; repeat the command later",
			what, error_chain(&op->arena, err)));
	return NULL;
}

struct error *restore_other_content(struct op *op, struct backup_store *store,
	const struct backup_source *server, const struct saved_account *saved,
	struct account_id account, const struct restoration_report *report)
{
	struct repairing r = {store, server, saved, report};
	struct document_ref *lost;
	size_t count;
	TRY(documents_find_lost(op, server->mails, account, &lost, &count));
	for (size_t i = 0; i < count; i++)
		TRY(count_result(op, &r, restore_document(op, &r, account, lost[i]),
			arena_printf(&op->arena, "the document \"" SLICE_FMT "\"",
				SLICE_ARG(lost[i].name)),
			"empty it with holdfastctl repair ADDRESS --accept-loss"));

	return vault_each(op, server->mails, account, &(struct vault_filter){0},
		&(struct vault_visitor){restore_deleted, &r, .reads_content = true});
}
