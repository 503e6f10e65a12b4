/* Restores a run, and then renews the UIDVALIDITYs of each account and verifies it, through the
 * ordinary mail store. */

#include "jobs/backup/survey.h"
#include "programs/holdfastctl/storage/ctl_restore_run.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/sync.h"
#include "jobs/backup/losses.h"
#include "jobs/backup/saved_account.h"
#include "jobs/backup/scrub.h"
#include "jobs/backup/settings.h"
#include "programs/holdfastctl/ctl_progress.h"
#include "programs/holdfastctl/storage/ctl_offline.h"
#include "mail/repair/repair.h"
#include "mail/store/folders/uidvalidity.h"
#include "mail/store/follow.h"
#include "mta/queue/restore.h"
#include "storage/blob/blob_sealed.h"
#include "programs/holdfastctl/storage/ctl_retire.h"
#include "programs/holdfastctl/storage/ctl_review.h"
#include "programs/runtime/store_check.h"
#include "programs/runtime/storage_monitor.h"

#define USER_PAGE 1000
/* Older runs are searched for at most this many missing accounts, because each search reads whole
 * catalogs. */
#define SEARCHED_ACCOUNTS_MAX 100

struct job {
	const struct run_request *request;
	struct run_manifest manifest;
	struct restore_counts counts;
	struct run_read_options reading;
	bool is_newest, is_final;
	struct storage *storage;
	struct mutex lock; /* guards the members below */
	struct ctl_progress line;
	struct account_repair_report checked;
	uint64_t created, queued;
	json_t *review;
};

static void report_damage(const char *text)
{
	fprintf(stderr, "holdfastctl: %s\n", text);
}

static void show_progress(void *context, const struct restore_counts *counts)
{
	struct job *job = context;
	char unit[96];
	(void)snprintf(unit, sizeof(unit), "of %llu accounts, %llu MiB",
		(unsigned long long)job->manifest.run.totals.accounts,
		(unsigned long long)(counts->bytes / MIB(1)));
	AUTO_LOCK(&job->lock);
	ctl_progress_report(&job->line, counts->accounts, unit);
}

static struct error *begin(struct op *op, struct job *job)
{
	struct run_list runs;
	const struct run_manifest *manifest = &job->manifest;
	TRY(run_manifest_choose(op, job->request->store, job->request->run, &job->manifest));
	for (size_t i = 0; i < manifest->problem_count; i++)
		fprintf(stderr, "holdfastctl: run %u is incomplete: " SLICE_FMT "\n",
			manifest->run.number, SLICE_ARG(manifest->problems[i]));
	TRY(runs_list(op, job->request->store, &runs));
	const struct run_name *complete = runs_last_complete(runs);
	job->is_newest = runs.count && uuid_equal(runs.items[runs.count - 1].id, manifest->run.id);
	if (manifest->problem_count && complete)
		fprintf(stderr, "holdfastctl: run %u is the last one without problems\n",
			complete->number);
	job->reading = (struct run_read_options){.store = job->request->store,
		.manifest = manifest,
		.jobs = job->request->jobs,
		.report_damage = report_damage,
		.progress = show_progress,
		.context = job};
	TRY(blob_sealed_load_keys(op));
	return blob_sealed_open(op, &blob_sealed_config, NULL, &job->reading.content_keys);
}

static void put_count(json_t *result, const char *name, uint64_t count)
{
	json_object_set_new(result, name, json_integer((json_int_t)count));
}

static void put_counts(const struct job *job, json_t *result)
{
	put_count(result, "run", job->manifest.run.number);
	put_count(result, "begun_us", uuid_made_at_us(job->manifest.run.id));
	put_count(result, "accounts", job->counts.accounts);
	put_count(result, "messages", job->counts.messages);
	put_count(result, "bytes", job->counts.bytes);
	put_count(result, "problems", job->manifest.run.totals.problems);
	put_count(result, "damaged", job->counts.damaged);
	put_count(result, "damaged_copies", job->counts.damaged_copies);
	put_count(result, "undecryptable", job->counts.undecryptable);
}

/* Stores the verdict at the destination if the run is the newest. Returns the advice to print if
 * the run is damaged. */
static const char *leave_verdict(struct op *op, const struct job *job, bool is_damaged)
{
	static const char full[] =
		"on the server, holdfastctl backup run --full writes a new copy of everything";
	if (!job->is_newest)
		return "verify the newest run too, which may share its packs";
	if (!backup_is_writable())
		return full;
	struct error *err =
		run_verdict_put(op, job->request->store, &job->manifest.run, is_damaged);
	if (err)
		fprintf(stderr, "holdfastctl: the server will not learn of the result: %s\n",
			error_chain(&op->arena, err));
	return err ? full : "the next run copies that data again (holdfastctl backup run)";
}

struct error *ctl_verify_run(struct op *op, const struct run_request *request, json_t *result)
{
	struct job job = {.request = request, .lock = MUTEX_INIT};
	TRY(begin(op, &job));
	struct error *err = backup_verify_run(op, &job.reading, &job.counts);
	blob_store_close(job.reading.content_keys);
	ctl_progress_end(&job.line);
	TRY(err);
	put_counts(&job, result);
	const bool is_damaged = job.counts.damaged || job.counts.damaged_copies;
	const char *advice = leave_verdict(op, &job, is_damaged);
	if (is_damaged)
		return op_fail(
			op, ERR_CORRUPT, "run %u is damaged; %s", job.manifest.run.number, advice);
	if (job.counts.undecryptable)
		return op_fail(op, ERR_CORRUPT,
			"the mail of run %u requires another content.key_file",
			job.manifest.run.number);
	return job.manifest.run.totals.problems
		       ? op_fail(op, ERR_CORRUPT, "run %u is incomplete", job.manifest.run.number)
		       : NULL;
}

static struct error *finish_account(
	struct op *op, void *context, struct account_id account, bool has_keys)
{
	struct job *job = context;
	const struct repair_scope scope = {
		.parts = REPAIR_COUNTS | (has_keys ? REPAIR_CONTENT : 0)};
	struct account_repair_report report = {0};
	struct renewal renewal = {.outcome = RENEWAL_DONE};
	op_require_fresh_reads(op);
	if (!job->request->keeps_uidvalidity)
		TRY(uidvalidity_renew(op, job->storage->mails, account, &renewal));
	else if (!job->is_final)
		TRY(uidvalidity_skip_uids(op, job->storage->mails, account));
	if (renewal.outcome != RENEWAL_DONE)
		return op_fail(op, ERR_CORRUPT, "its UIDVALIDITY cannot be renewed");
	TRY(mail_store_repair_parts(op, job->storage->mails, account, &scope, &report));
	AUTO_LOCK(&job->lock);
	job->checked.content_lost += report.content_lost;
	job->checked.rows_lost += report.rows_lost;
	job->checked.counts_wrong += report.counts_wrong;
	return NULL;
}

/* Completes the removal of a user who was removed during the backup run. The run then has the
 * user's record, but an account without INBOX. */
static struct error *finish_removal(struct op *op, struct job *job, const struct user_info *user)
{
	struct accounts *accounts = job->storage->accounts;
	struct user_references references;
	struct mailbox_status inbox;
	struct error *err =
		mailbox_find(op, job->storage->mails, user->account, SLICE("INBOX"), &inbox);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	fprintf(stderr,
		"holdfastctl: " SLICE_FMT
		" was removed during the run, and stays removed; restore-account with an earlier "
		"--run brings the mail back\n",
		SLICE_ARG(user->address));
	TRY(user_leave(op, accounts, user->address, user->account));
	TRY(user_remove_references(op, accounts, user->address, user->account, &references));
	return user_delete(op, accounts, user->address, user->account);
}

/* Reports which older run has the mail of a user whose account is missing from this run. If the run
 * has an entry for the account, its losses have been reported already. */
static struct error *name_older_run(struct op *op, struct job *job, const struct user_info *user)
{
	struct backup_entry entry;
	struct error *err = run_find_account(
		op, job->request->store, &job->manifest, user->account.uuid, SLICE_NONE, &entry);
	if (entry.index_length || (err && !backup_error_is_damage(err)))
		return err;
	return backup_report_losses(op, &job->reading,
		&(struct backup_entry){user->account.uuid, user->address}, &(struct hash_map){0});
}

static struct error *ensure_account(struct op *op, struct job *job, const struct user_info *user)
{
	uint64_t modseq;
	TRY(account_stored_modseq(op, job->storage->mails, user->account, &modseq));
	if (modseq)
		return finish_removal(op, job, user);
	fprintf(stderr, "holdfastctl: " SLICE_FMT " was not restored, and gets an empty account\n",
		SLICE_ARG(user->address));
	if (job->created++ < SEARCHED_ACCOUNTS_MAX)
		TRY(name_older_run(op, job, user));
	return mail_store_make_account(op, job->storage->mails, user->account, user->address);
}

/* Gives each restored user who lacks an account an empty one, so that the user can log in and get
 * mail. */
static struct error *ensure_accounts(struct op *op, struct job *job)
{
	struct list_part part = {.limit = USER_PAGE, .has_more = !job->storage->maildrops};
	while (part.has_more) {
		AUTO_OP(page, "restore");
		struct user_info *users;
		size_t count;
		part.has_more = false; /* user_list() does not clear it for an empty list */
		struct error *err = user_list(&page, job->storage->accounts, &part, &users, &count);
		for (size_t i = 0; !err && i < count; i++)
			err = ensure_account(&page, job, &users[i]);
		TRY(op_error_copy(op, err));
		part.after = arena_dup(&op->arena, part.last);
	}
	return NULL;
}

static bool has_losses(const struct job *job)
{
	return job->counts.damaged || job->manifest.run.totals.problems || job->created ||
	       job->checked.content_lost || job->checked.rows_lost || job->checked.counts_wrong;
}

static struct error *empty_store(struct op *op, void *context)
{
	struct job *job = context;
	return offline_empty(op, job->storage, job->manifest.run.number);
}

/* Records the content store and the keys that the restored store needs. If unreadable mail suggests
 * wrong settings, the record is cleared instead, and the first start derives it from the mail. */
static struct error *record_needs(struct op *op, struct job *job)
{
	storage_monitor_stop(job->storage->monitor);
	job->storage->monitor = NULL;
	return job->counts.undecryptable || (job->checked.content_lost && !job->counts.damaged &&
						    !job->manifest.run.totals.problems)
		       ? store_needs_forget(op, job->storage->engine)
		       : store_check_accept(op, job->storage);
}

static struct error *restore_into(struct op *op, struct job *job, struct offline *offline)
{
	struct run_read_options *reading = &job->reading;
	const char *setting;
	struct error *err = storage_check(op, &setting);
	if (err)
		return op_wrap(op, err, "%s", setting);
	TRY(offline_open_storage(op, offline, NULL));
	job->storage = &offline->storage;
	const struct restore_target target = {.mails = job->storage->mails,
		.stored = job->storage->content.stored,
		.empty = empty_store,
		.finish_account = finish_account};
	TRY(backup_restore_run(op, reading, &target, &job->counts));
	RESTORE_WITH_RETRIES(reading, ensure_accounts(op, job));
	RESTORE_WITH_RETRIES(reading, queue_adopt_restored(op, job->storage->engine, &job->queued));
	/* After losses, the run is not recorded as this store's origin. Older runs may have the
	 * lost mail, so a take-over must neither prune them nor build on this run. */
	if (has_losses(job))
		RESTORE_WITH_RETRIES(reading,
			backup_record_restored(op, job->storage->engine, (struct uuid){0}));
	RESTORE_WITH_RETRIES(reading, ctl_list_access(op, job->storage->engine, job->review));
	RESTORE_WITH_RETRIES(reading, record_needs(op, job));
	offline_wait_for_next_second();
	RESTORE_WITH_RETRIES(reading, backup_restore_end(op, job->storage->engine));
	return NULL;
}

static struct error *make_directory(struct op *op, const char *path)
{
	struct data_directory data;
	TRY(data_directory_open(op, path, &data));
	data_directory_close(&data);
	return NULL;
}

static struct error *open_and_restore(struct op *op, struct job *job)
{
	const struct run_request *request = job->request;
	struct offline offline;
	if (request->keeps_uidvalidity)
		TRY(ctl_run_is_final(op, request->store, &job->manifest.run, &job->is_final));
	if (request->keeps_uidvalidity && !job->is_final)
		report_damage("warning: this run is not from `holdfastctl backup final`. Mail that "
			      "came after it is missing, and with --keep-uidvalidity clients will "
			      "delete their copies of it. Its UIDs are skipped");
	TRY(make_directory(op, request->directory));
	struct error *err = offline_open(op, request->config_path, request->directory, &offline);
	if (!err)
		err = restore_into(op, job, &offline);
	ctl_progress_end(&job->line);
	struct error *closing = offline_close(op, &offline);
	if (err && error_is_outage(err))
		return op_wrap(op, err, "the restore is incomplete; run it again to continue");
	return err ? err : closing;
}

struct error *ctl_restore_run(struct op *op, const struct run_request *request, json_t *result)
{
	json_auto_t *review = json_array();
	struct job job = {.request = request, .lock = MUTEX_INIT, .review = review};
	TRY(begin(op, &job));
	if (job.manifest.run.foreign_runs.len && !request->run)
		report_damage("the backup also has runs of an earlier installation, which may have "
			      "other mail; see holdfastctl backup list");
	struct error *err = open_and_restore(op, &job);
	blob_store_close(job.reading.content_keys);
	TRY(err);
	put_counts(&job, result);
	put_count(result, "queued_mail", job.queued);
	put_count(result, "accounts_failed", job.created);
	put_count(result, "content_lost", job.checked.content_lost);
	put_count(result, "rows_lost", job.checked.rows_lost);
	put_count(result, "counts_wrong", job.checked.counts_wrong);
	/* A run from `backup final` needs no review of access, because nothing can have been
	 * revoked after it. */
	if (!job.is_final)
		json_object_set(result, REVIEW_FIELD, review);
	if (job.counts.undecryptable)
		return op_fail(op, ERR_CORRUPT,
			"run %u was restored, but its mail requires another content.key_file; "
			"correct that before starting the server",
			job.manifest.run.number);
	if (has_losses(&job))
		return op_fail(op, ERR_CORRUPT, "run %u was restored, but not all of its data",
			job.manifest.run.number);
	return NULL;
}
