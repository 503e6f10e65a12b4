/* Fetches the next batch of messages from the source, and passes each one on to be imported,
 * updated or compared. */

#include "jobs/migrate/imap/import_private.h"

struct batch {
	struct importing *importing;
	struct import_report *report;
	size_t done; /* how many of the batch's messages are finished */
};

static struct error *process_fetched(
	struct op *op, void *context, const struct source_message *messages, size_t count)
{
	struct batch *batch = context;
	struct importing *importing = batch->importing;
	struct import_report *report = batch->report;
	if (messages->fault) {
		/* A message that is gone from the other server is a failure only when an export is
		 * compared, because we still have the message. */
		const bool is_excused = messages->is_gone && !importing->config.is_export;
		if (!messages->is_gone)
			census_note_failure(op, importing, messages->uid);
		import_report_dated(op, importing, report,
			is_excused ? IMPORT_LEFT_OUT : IMPORT_FAILED, messages,
			messages->refusal ? messages->refusal : messages->fault);
	} else if (messages->original) {
		TRY(gmail_copy(op, importing, messages, report));
	} else if (!messages->has_content) {
		TRY(sync_flags(op, importing, messages, report));
	} else if (importing->config.only_compares) {
		TRY(compare_batch(op, importing, messages, count, report));
	} else {
		return import_batch(op, importing, messages, count, report, &batch->done);
	}
	batch->done += count;
	return NULL;
}

static struct error *find_original(struct op *op, void *context, struct source_message *message)
{
	return gmail_find_original(op, ((struct batch *)context)->importing, message);
}

struct error *fetch_batch(struct op *op, struct importing *importing, struct import_report *report,
	bool *ret_of_source)
{
	struct mailbox_work *work = &importing->work;
	if (work->reached_limit)
		return op_fail(op, ERR_LIMIT, "%s", work->reached_limit);

	const size_t count = MIN_OF(work->uid_count - work->next, BATCH_MESSAGES);
	struct batch batch = {importing, report};
	struct source_taker taker = {&work->known, process_fetched, &batch};
	if (gmail_shares_content(importing))
		taker.find_original = find_original;
	/* After an error the batch is repeated, and what was already copied is recognised. */
	struct error *err =
		source_fetch(op, &importing->source, work->uids + work->next, count, &taker);
	*ret_of_source = err && !taker.has_failed;
	/* A failed step counts nothing, and no step is repeated after a limit such as the quota. So
	 * this step succeeds with the messages that it has stored, and the next one fails. */
	if (err && err->kind == ERR_LIMIT && taker.has_failed && batch.done && batch.done < count)
		work->reached_limit =
			arena_printf(&work->arena, "%s", error_chain(&op->arena, err));
	else
		TRY(err);

	work->next += batch.done;
	report->counts[IMPORT_MESSAGES] += batch.done;
	/* The result is ignored, because the runner checks for cancellation after the step. */
	if (importing->config.pace)
		(void)importing->config.pace(importing->config.context, batch.done);
	return NULL;
}
