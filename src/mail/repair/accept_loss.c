/* Rebuilds an account, recovers messages that have lost their folder, and resets lost documents. */

#include "mail/repair/accept_loss.h"

#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "mail/repair/internal.h"
#include "mail/store/documents/document_annotations.h"
#include "mail/store/folders/uidvalidity.h"
#include "storage/commit/gone_back.h"

#define PAGE 256
#define RECOVERED SLICE("Recovered")

/* ---- Messages without a folder ---- */

static struct error *make_folder(struct op *op, const struct rebuild *r)
{
	struct error *err = mailbox_create_subscribed(op, r->store, r->account, RECOVERED, NULL);
	return err && err->kind == ERR_EXISTS ? NULL : err;
}

/* Recovers a message without a folder by appending it as a new one, as a restore from the vault
 * does. */
static struct error *recover(struct op *op, struct rebuild *r, struct message_id id,
	const struct message_summary_columns *summary, uint64_t stored_us)
{
	uint8_t key[SHA256_SIZE] = {0};
	struct append_request request = {.account = r->account,
		.path = RECOVERED,
		.internal_date_us = stored_us,
		.once_key = slice_of(key, sizeof(key)),
		.smtp_envelope = summary->smtp_envelope,
		.ignores_quota = true};
	struct append_result result;
	struct engine_row gone;
	bool was_deleted;
	TRY(engine_get(r->store->engine, op, &message_table, ID_SLICE(id),
		key_kind_row(&op->arena, MESSAGE_DELETION), READ_NORMAL, &was_deleted, &gone));
	if (was_deleted)
		return NULL;
	struct error *err = read_content(op, r->store, id, (struct blob_id){summary->blob_id}, 0,
		UINT64_MAX, &request.content);
	/* A message whose content is lost too cannot be recovered. */
	if (err && (err->kind == ERR_NOT_FOUND || err->kind == ERR_CORRUPT))
		return NULL;
	TRY(err);
	sha256_of(ID_SLICE(id), key);
	if (!r->report->recovered)
		TRY(make_folder(op, r));
	TRY(mailbox_append(op, r->store, &request, &result));
	r->report->recovered += !result.was_done_before;
	return NULL;
}

static struct error *search_page(struct op *op, struct rebuild *r, uint64_t before_us,
	struct uuid *inout_last, size_t *ret_count)
{
	struct engine_read *reads = ARENA_ARRAY(&op->arena, struct engine_read, PAGE);
	struct slice *messages;
	TRY(engine_partitions(r->store->engine, op, &message_table,
		uuid_is_nil(*inout_last) ? SLICE_NONE : uuid_as_slice(inout_last), PAGE, &messages,
		ret_count));
	for (size_t i = 0; i < *ret_count; i++)
		reads[i] = (struct engine_read){
			&message_table, messages[i], key_kind_row(&op->arena, MESSAGE_SUMMARY)};
	TRY(engine_get_many(r->store->engine, op, reads, *ret_count, READ_NORMAL));
	for (size_t i = 0; i < *ret_count; i++) {
		struct message_summary_columns summary;
		if (!uuid_from_slice(messages[i], inout_last))
			return op_fail(op, ERR_CORRUPT, "a message has an id of %zu bytes",
				messages[i].len);
		if (!reads[i].found || reads[i].row.is_damaged ||
			reads[i].row.version >= before_us ||
			hash_map_find(&r->messages, messages[i]))
			continue;
		TRY(row_decode(op, &message_summary_row, reads[i].row.value, &summary));
		struct arena_mark mark = arena_mark(&op->arena);
		if (uuid_equal(summary.account_id, r->account.uuid))
			TRY(op_release(op, mark,
				recover(op, r, (struct message_id){*inout_last}, &summary,
					reads[i].row.version)));
	}
	return repair_keep_pace(op, r->pace, *ret_count);
}

/* Recovers the messages that have lost their folder. Only its summary names the account of such a
 * message, so this reads the summaries of all accounts. */
static struct error *recover_strays(struct op *op, struct rebuild *r, uint64_t before_us)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct uuid last = {0};
	size_t count;
	do
		TRY(op_release(op, mark, search_page(op, r, before_us, &last, &count)));
	while (count);
	if (r->report->recovered)
		ADD_FINDING(op, r->report,
			"%llu messages had lost their folder, and are now in Recovered",
			(unsigned long long)r->report->recovered);
	return NULL;
}

/* ---- The account ---- */

static struct error *rebuild_mail(struct op *op, struct rebuild *r)
{
	uint64_t begun_us = clock_realtime_us();
	struct repair_scope scope = *r->pace;
	struct account_repair_report solved = {0};
	struct renewal renewal;
	/* On Cassandra, the head may have reverted to an older state. It then agrees with its own
	 * counts, although later messages are stored, and this node may never have seen those
	 * messages. */
	const bool may_go_back = r->store->engine->sites != NULL;
	r->may_have_strays = may_go_back;
	TRY(rebuild_head(op, r));
	op_require_fresh_reads(op);
	TRY(uidvalidity_renew(op, r->store, r->account, &renewal));
	if (renewal.outcome != RENEWAL_DONE)
		return op_fail(op, ERR_CORRUPT, "the rebuilt account cannot be renewed");
	ADD_FINDING(op, r->report, "every folder has a new UIDVALIDITY");
	/* The maps are repaired first, because the rows are then verified against them. */
	scope.parts = REPAIR_MAPS;
	TRY(mail_store_repair_parts(op, r->store, r->account, &scope, &solved));
	scope.parts = REPAIR_ROWS | REPAIR_MAPS | REPAIR_COUNTS | REPAIR_LOCATIONS | REPAIR_STRAYS |
		      REPAIR_CONTENT;
	TRY(mail_store_repair_parts(op, r->store, r->account, &scope, &solved));
	r->report->without_content = solved.content_lost;
	if (r->may_have_strays)
		TRY(recover_strays(op, r, begun_us));

	/* Lost commits leave no trace of the UIDs that they assigned, so those may have been
	 * reused. */
	if (!may_go_back)
		return NULL;
	ADD_FINDING(op, r->report, "UIDs may have been reused, so POP3 clients get new UIDLs");
	return uidvalidity_renew_uidls(op, r->store, r->account);
}

static struct error *reset_documents(struct op *op, struct rebuild *r)
{
	struct document_ref *lost;
	size_t count;
	TRY(documents_find_lost(op, r->store, r->account, &lost, &count));
	for (size_t i = 0; i < count; i++) {
		struct document_guard guard = {lost[i].name, lost[i].version};
		TRY(document_replace(op, r->store, r->account, &guard, SLICE_NONE));
		ADD_FINDING(op, r->report,
			"the document \"" SLICE_FMT "\" was lost, and is now empty",
			SLICE_ARG(lost[i].name));
	}
	r->report->documents_reset = count;
	return NULL;
}

/* Has the account lost only documents, and no mail? Its head then needs no rebuild, and its clients
 * need not download their mail again. */
static struct error *has_lost_only_documents(struct op *op, struct rebuild *r, bool *ret_has)
{
	struct repair_scope scope = *r->pace;
	struct account_repair_report solved = {0};
	struct document_ref *lost;
	size_t count = 0;
	scope.parts = REPAIR_ROWS | REPAIR_MAPS | REPAIR_COUNTS;
	struct error *err = documents_find_lost(op, r->store, r->account, &lost, &count);
	if (!err && count)
		err = mail_store_repair_parts(op, r->store, r->account, &scope, &solved);
	*ret_has = !err && count && !solved.counts_wrong && !solved.rows_lost;
	const bool is_lost = err && (err->kind == ERR_CORRUPT ||
					    commit_has_gone_back(r->store->commit, r->account));
	return is_lost ? NULL : err;
}

static struct error *accept_loss(struct op *op, struct rebuild *r)
{
	struct loss_report *report = r->report;
	bool is_mail_sound;
	TRY(has_lost_only_documents(op, r, &is_mail_sound));
	if (!is_mail_sound)
		TRY(rebuild_mail(op, r));
	TRY(reset_documents(op, r));
	report->without_content -= MIN_OF(report->without_content, report->documents_reset);
	if (report->without_content)
		ADD_FINDING(op, report,
			"%llu messages have no content; content-lost in the log names them; "
			"health reports them until they are restored, or deleted and purged",
			(unsigned long long)report->without_content);
	log_warn(op, "loss-accepted", FIELD_ID("account", op, r->account.uuid),
		FIELD_U64("missing", report->missing), FIELD_U64("recovered", report->recovered),
		FIELD_U64("documents", report->documents_reset));
	return NULL;
}

struct error *account_accept_loss(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *pace, struct loss_report *ret_report)
{
	struct rebuild rebuild = {store, account, pace, ret_report};
	*ret_report = (struct loss_report){0};
	OP_MODE(op, reads_all_replicas, true);
	struct error *err = accept_loss(op, &rebuild);
	hash_map_done(&rebuild.messages);
	return err;
}
