/* Scans an account's folders and vault. A message that is moved during a scan gets a new MODSEQ, so
 * the scan repeats over the changed messages until it has seen each folder's latest change. The
 * vault is scanned last, so it includes mail that was deleted meanwhile. */

#include "jobs/recall/scan.h"

#include "base/digest.h"

#define PAGE 200
#define PASSES_MAX 20

/* ---- One message ---- */

static struct error *read_content(struct op *op, const struct scan *scan, struct scanned *message)
{
	if (message->content.ptr)
		return NULL;
	return message->live ? message_content(op, scan->store, message->live, 0, UINT64_MAX,
				       &message->content)
			     : vault_content(op, scan->store, message->deleted, &message->content);
}

struct error *scanned_matches(struct op *op, const struct scan *scan, struct scanned *message,
	const struct search_record *search, bool *ret_matches)
{
	struct message_summary summary;
	*ret_matches = false;
	if (message->received_us < search->row.since_us)
		return NULL;
	if (!message->envelope.len && message->live) {
		TRY(message_summary_get(op, scan->store, scan->account, message->live, &summary));
		message->envelope = summary.envelope;
	}

	enum term_verdict verdict = vault_terms_compare(
		&op->arena, search->terms, search->term_count, message->envelope, NULL);
	if (verdict == TERMS_NEED_CONTENT) {
		TRY(read_content(op, scan, message));
		verdict = vault_terms_compare(&op->arena, search->terms, search->term_count,
			message->envelope, &message->content);
	}
	*ret_matches = verdict == TERMS_MATCH;
	return NULL;
}

struct error *scanned_digest(
	struct op *op, const struct scan *scan, struct scanned *message, struct slice *ret_digest)
{
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	TRY(read_content(op, scan, message));
	sha256_of(message->content, digest);
	*ret_digest = slice_of(digest, SHA256_SIZE);
	return NULL;
}

struct search_hit scanned_hit(struct arena *arena, const struct scan *scan,
	const struct scanned *message, struct slice digest)
{
	return (struct search_hit){.id = message->id.uuid,
		.row = {.account = scan->account.uuid,
			.message = message->id.uuid,
			.path = arena_dup(arena, message->path),
			.flags = message->flags,
			.received_us = message->received_us,
			.size = message->size,
			.sha256 = arena_dup(arena, digest),
			.was_deleted = message->deleted != NULL}};
}

static struct error *visit(struct op *op, struct scan *scan, struct scanned *message)
{
	const struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = op_release(op, mark, scan->visit(op, scan, message));
	if (!err || (err->kind != ERR_CORRUPT && err->kind != ERR_NOT_FOUND))
		return err;
	scan->unreadable++;
	return NULL;
}

static struct error *pace(struct op *op, const struct scan *scan, size_t rows)
{
	return !scan->pace || scan->pace(scan->pace_context, rows)
		       ? NULL
		       : op_fail(op, ERR_CANCELLED, "the task is stopping");
}

/* ---- Folders ---- */

static struct error *scan_page(struct op *op, struct scan *scan,
	const struct mailbox_status *folder, const struct snapshot *snapshot, uint64_t since,
	uint32_t *inout_at)
{
	struct uid_set uids = {.arena = &op->arena};
	struct message *rows;
	struct slice *envelopes;
	size_t count = 0;
	for (; *inout_at < snapshot_count(snapshot) && count < PAGE; ++*inout_at) {
		const struct snapshot_message one = snapshot_at(snapshot, *inout_at);
		if (one.modseq >= since)
			uid_set_add(&uids, one.uid);
		count += one.modseq >= since;
	}
	if (!count)
		return NULL;

	TRY(pace(op, scan, count));
	TRY(mailbox_messages(op, scan->store, scan->account, folder->id, &uids, &rows, &count));
	if (!count)
		return NULL;
	TRY(message_envelopes_get(op, scan->store, rows, count, &envelopes));
	for (size_t i = 0; i < count; i++)
		TRY(visit(op, scan,
			&(struct scanned){rows[i].id, folder->path, rows[i].flags,
				rows[i].internal_date_us, rows[i].size, rows[i].save_date_us,
				.live = &rows[i], .envelope = envelopes[i]}));
	return NULL;
}

static struct error *scan_folder(
	struct op *op, struct scan *scan, const struct mailbox_status *folder, uint64_t since)
{
	struct snapshot *snapshot;
	struct error *err = NULL;
	TRY(mailbox_snapshot(op, scan->store, scan->account, folder->id, &snapshot));
	for (uint32_t at = 0; !err && at < snapshot_count(snapshot);) {
		const struct arena_mark mark = arena_mark(&op->arena);
		err = op_release(op, mark, scan_page(op, scan, folder, snapshot, since, &at));
	}
	snapshot_unref(snapshot);
	return err;
}

/* Visits the messages from the MODSEQ *inout_since on, and advances it. */
static struct error *scan_folders(struct op *op, struct scan *scan, uint64_t *inout_since)
{
	const uint64_t since = *inout_since;
	struct mailbox_list folders;
	op_require_fresh_reads(op);
	TRY(mailbox_list(op, scan->store, scan->account, &folders));
	for (size_t i = 0; i < folders.count; i++) {
		const struct mailbox_status *folder = &folders.items[i];
		if (!folder->messages || folder->highest_modseq < since)
			continue;
		*inout_since = MAX_OF(*inout_since, folder->highest_modseq + 1);
		/* The mail of a folder that was deleted meanwhile goes to the vault. */
		struct error *err = scan_folder(op, scan, folder, since);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

/* ---- The account ---- */

static struct error *visit_deleted(
	struct op *op, void *context, const struct vault_message *message)
{
	struct scan *scan = context;
	TRY(pace(op, scan, 1));
	scan->unreadable += message->is_unreadable;
	if (message->is_unreadable)
		return NULL;
	return visit(op, scan,
		&(struct scanned){message->id, message->path, message->flags,
			message->internal_date_us, message->size, message->deleted_us,
			.deleted = message, .envelope = message->envelope});
}

struct error *scan_account(struct op *op, struct scan *scan)
{
	const uint64_t start =
		scan->changed_since_us - MIN_OF(scan->changed_since_us, SCAN_CLOCK_MARGIN_US);
	uint64_t since = start, before;
	int passes = 0;
	do {
		if (++passes > PASSES_MAX)
			return op_fail(
				op, ERR_LIMIT, "its mail changes faster than it can be read");
		before = since;
		TRY(scan_folders(op, scan, &since));
	} while (since != before);

	if (!scan->includes_vault)
		return NULL;
	TRY(mailbox_finish_deletions(op, scan->store, scan->account));
	return vault_each(op, scan->store, scan->account, &(struct vault_filter){.since_us = start},
		&(struct vault_visitor){visit_deleted, scan});
}
