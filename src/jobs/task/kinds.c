/* The table of all task kinds, with the steps of the repair and audit kinds; most other kinds have
 * their own files. A step handles one account or one page, and then moves the cursor, so a task can
 * resume after any step. A task over all accounts skips those whose home is another data centre. An
 * outage makes the runner retry the step. Any other failure of an account becomes a finding, so
 * that one damaged account does not hold up the rest. */

#include "jobs/task/task_private.h"

#include <assert.h>

#include "jobs/task/quota_warning_kind.h"
#include "jobs/task/restore_account_kind.h"
#include "jobs/task/erase_kind.h"
#include "jobs/task/erase_purged_kind.h"
#include "storage/commit/gone_back.h"
#include "storage/commit/homes.h"
#include "storage/engine/sites.h"
#include "mail/store/follow.h"
#include "mail/repair/repair.h"
#include "mail/gc/gc.h"
#include "storage/schema/directory.h"
#include "jobs/task/accept_loss_kind.h"
#include "jobs/task/archive_kind.h"
#include "jobs/task/backup_kind.h"
#include "jobs/task/expire_kind.h"
#include "jobs/task/gc_purged_kind.h"
#include "jobs/task/import_domain_kind.h"
#include "jobs/task/move_kind.h"
#include "jobs/task/reconcile_kind.h"
#include "jobs/task/vault_kinds.h"
#include "jobs/task/search_kinds.h"
#include "jobs/task/sieve_kind.h"
#include "jobs/task/undo_kind.h"
#include "jobs/task/upgrade_kind.h"
#include "jobs/task/encrypt_kind.h"
#include "jobs/task/move_content_kind.h"

/* ---- Reports ---- */

void task_add_finding(struct task_run *run, struct slice line)
{
	if (run->findings.len + line.len + 1 > TASK_FINDINGS_BYTES) {
		run->findings_left_out++;
		return;
	}
	buf_append(&run->findings, line);
	buf_append_char(&run->findings, '\n');
}

void task_set_cursor(struct task_run *run, struct slice cursor)
{
	run->cursor.len = 0;
	buf_append(&run->cursor, cursor);
}

int task_count_index(const struct task_kind *kind, const char *name)
{
	for (int i = 0; kind->counts[i]; i++)
		if (strcmp(kind->counts[i], name) == 0)
			return i;
	return -1;
}

/* ---- Repairing accounts ---- */

enum {
	REPAIRED_ACCOUNTS,
	REPAIRED_FAILED,
	REPAIRED_MAILBOXES,
	REPAIRED_CHECKED,
	REPAIRED_MISSING,
	REPAIRED_STALE,
	REPAIRED_ORPHANED,
	REPAIRED_FIXED,
	REPAIRED_MAPS_FIXED,
	REPAIRED_COUNTS_WRONG,
	REPAIRED_ROWS_LOST,
	REPAIRED_CONTENT_LOST,
	REPAIRED_BUSY,
	REPAIRED_LOG_HOLES,
	REPAIRED_LOG_DAMAGED,
	REPAIRED_SET_ASIDE,
	REPAIRED_COUNT
};
static_assert(REPAIRED_COUNT <= TASK_COUNTS_MAX, "a task has room for its counts");

static const char *const solved_counts[] = {"accounts", "failed", "mailboxes", "checked", "missing",
	"stale", "orphaned", "fixed", "maps_fixed", "counts_wrong", "rows_lost", "content_lost",
	"busy", "log_holes", "log_damaged", "set_aside", NULL};

struct error *task_next_stored_account(
	struct op *op, struct task_run *run, struct slice after, struct task_account *next)
{
	*next = (struct task_account){.key = after};
	do {
		struct slice *partitions;
		size_t count;
		TRY(engine_partitions(mail_store_engine(run->store), op, &account_table, next->key,
			1, &partitions, &count));
		next->found = count != 0;
		next->key = count ? partitions[0] : SLICE_NONE;
	} while (next->found && !account_of_partition(next->key, &next->account));
	return NULL;
}

/* Finds the account's home if that is another data centre, without sending a request there. A lost
 * home does not count, because reading the account takes it over. */
static struct error *find_other_home(
	struct op *op, struct engine *engine, struct account_id account, const char **ret_home)
{
	struct account_homes homes = {0};
	if (sites_are_several(engine->sites))
		TRY(homes_read(op, engine, account, READ_NORMAL, &homes));
	bool is_elsewhere = homes.live && homes.live->last.site != sites_local(engine->sites) &&
			    !sites_is_lost(engine->sites, homes.live->last.site);
	*ret_home = is_elsewhere ? sites_get(engine->sites, homes.live->last.site).name : NULL;
	return NULL;
}

static struct error *find_subject(
	struct op *op, struct task_run *run, struct slice after, struct task_account *next)
{
	struct user_info user;
	*next = (struct task_account){.found = !after.len};
	if (!next->found)
		return NULL;
	TRY(user_get(op, run->accounts, task_subject_parse(run->task->subject).address, &user));
	next->account = user.account;
	next->key = arena_dup(&op->arena, ID_SLICE(user.account));
	return NULL;
}

struct error *task_next_account(
	struct op *op, struct task_run *run, struct slice after, struct task_account *ret_next)
{
	if (run->task->subject.len)
		TRY(find_subject(op, run, after, ret_next));
	else
		TRY(task_next_stored_account(op, run, after, ret_next));
	return ret_next->found ? task_locate_account(op, run, ret_next) : NULL;
}

struct error *task_locate_account(
	struct op *op, struct task_run *run, struct task_account *inout_account)
{
	struct account_status facts = {0};
	const char *home = NULL;
	struct error *err =
		find_other_home(op, mail_store_engine(run->store), inout_account->account, &home);
	/* A task for one account must run in that account's home. Kinds with an input are exempt,
	 * because they access the account as a client does. */
	if (home && run->task->subject.len && !run->kind->takes_input)
		return op_fail(op, ERR_INVALID,
			"the account's home is %s; run the command on a node there", home);
	if (!err && !home)
		err = account_status_get(op, run->store, inout_account->account, &facts);
	/* Damage is not an error here. The task's step will meet the same damage, report it, and go
	 * on to the next account. */
	struct commit *commit = mail_store_commit(run->store);
	if (err && (err->kind == ERR_CORRUPT ||
			   commit_has_gone_back(commit, inout_account->account))) {
		inout_account->is_here = true;
		inout_account->address = commit_name_account(op, commit, inout_account->account);
		return NULL;
	}
	/* ERR_NOT_FOUND means that the account was removed meanwhile. */
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	inout_account->is_here = !err && facts.is_here;
	inout_account->address = err ? SLICE_NONE : facts.address;
	return NULL;
}

static void count_repairs(struct task_run *run, const struct account_repair_report *report)
{
	uint64_t *counts = run->counts;
	counts[REPAIRED_MAILBOXES] += report->mailboxes;
	counts[REPAIRED_CHECKED] += report->rows.checked;
	counts[REPAIRED_MISSING] += report->rows.missing;
	counts[REPAIRED_STALE] += report->rows.stale;
	counts[REPAIRED_ORPHANED] += report->rows.orphaned;
	counts[REPAIRED_FIXED] += report->rows.fixed;
	counts[REPAIRED_MAPS_FIXED] += report->maps_fixed;
	counts[REPAIRED_COUNTS_WRONG] += report->counts_wrong;
	counts[REPAIRED_ROWS_LOST] += report->rows_lost;
	counts[REPAIRED_CONTENT_LOST] += report->content_lost;
	counts[REPAIRED_BUSY] += report->busy;
	counts[REPAIRED_LOG_HOLES] += report->log_holes;
	counts[REPAIRED_LOG_DAMAGED] += report->log_damaged;
	counts[REPAIRED_SET_ASIDE] += report->set_aside;
}

static bool has_solved(const struct account_repair_report *report)
{
	const struct repair_report *rows = &report->rows;
	return rows->missing || rows->stale || rows->orphaned || report->maps_fixed ||
	       report->counts_wrong || report->rows_lost || report->content_lost || report->busy ||
	       report->log_holes || report->log_damaged || report->set_aside;
}

static void report_repairs(struct op *op, struct task_run *run, const struct task_account *account,
	const struct account_repair_report *report)
{
	if (!has_solved(report))
		return;
	struct buf line = buf_in(&op->arena);
	buf_printf(&line, SLICE_FMT ":", SLICE_ARG(account->address));
	const struct {
		const char *name;
		uint64_t count;
	} told[] = {{"missing", report->rows.missing}, {"stale", report->rows.stale},
		{"orphaned", report->rows.orphaned}, {"fixed", report->rows.fixed},
		{"maps fixed", report->maps_fixed}, {"counts wrong", report->counts_wrong},
		{"rows lost", report->rows_lost}, {"content lost", report->content_lost},
		{"busy", report->busy}, {"log holes", report->log_holes},
		{"log damaged", report->log_damaged},
		{"set aside and not checked", report->set_aside}};
	for (size_t i = 0; i < ARRAY_SIZE(told); i++)
		if (told[i].count)
			buf_printf(
				&line, " %s %llu", told[i].name, (unsigned long long)told[i].count);
	task_add_finding(run, buf_as_slice(&line));
}

/* An account whose stored state has gone back in time waits for the operator. Retrying it would
 * hold up the other accounts. */
static bool calls_for_retry(
	struct task_run *run, struct account_id account, const struct error *err)
{
	return error_is_outage(err) &&
	       !commit_has_gone_back(mail_store_commit(run->store), account);
}

struct error *task_account_failed(struct op *op, struct task_run *run,
	const struct task_account *account, struct error *err, uint64_t *failed)
{
	if (!err || err->kind == ERR_NOT_FOUND)
		return NULL;
	if (calls_for_retry(run, account->account, err))
		return err;
	++*failed;
	task_add_finding(run, slice_printf(&op->arena, SLICE_FMT ": %s",
				      SLICE_ARG(account->address), error_chain(&op->arena, err)));
	return NULL;
}

struct error *task_report_repairs(struct op *op, struct task_run *run,
	const struct task_account *account, const struct account_repair_report *report,
	struct error *err)
{
	if (err && calls_for_retry(run, account->account, err))
		return err;
	run->counts[REPAIRED_ACCOUNTS]++;
	count_repairs(run, report);
	report_repairs(op, run, account, report);
	return task_account_failed(op, run, account, err, &run->counts[REPAIRED_FAILED]);
}

static struct error *repair_account(
	struct op *op, struct task_run *run, const struct task_account *account)
{
	struct account_repair_report report = {0};
	struct repair_scope scope = {
		.parts = run->kind->parts, .pace = run->pace, .pace_context = run->pace_context};
	struct error *err =
		mail_store_repair_parts(op, run->store, account->account, &scope, &report);
	TRY(task_record_damage(op, run, account->account, scope.parts, &report, err));
	return task_report_repairs(op, run, account, &report, err);
}

struct error *task_visit_next_account(struct op *op, struct task_run *run,
	struct error *(*visit)(struct op *, struct task_run *, const struct task_account *),
	bool *ret_more)
{
	struct task_account next;
	TRY(task_next_account(op, run, buf_as_slice(&run->cursor), &next));
	*ret_more = next.found && !run->task->subject.len;
	if (next.found && next.is_here)
		TRY(visit(op, run, &next));
	if (next.found)
		task_set_cursor(run, next.key);
	return NULL;
}

static struct error *repair_step(struct op *op, struct task_run *run, bool *ret_more)
{
	return task_visit_next_account(op, run, repair_account, ret_more);
}

/* ---- Repairing the directory's listing ---- */

enum {
	LISTED_CHECKED,
	LISTED_MISSING,
	LISTED_STALE,
	LISTED_ORPHANED,
	LISTED_FIXED,
};

static const char *const listed_counts[] = {
	"checked", "missing", "stale", "orphaned", "fixed", NULL};

/* Each directory_kind takes two passes: one over its records, and one over the list of its names.
 * The cursor has this bit during the second pass. */
#define LISTED_NAMES 0x80

/* The cursor is a directory_kind, followed by the last name that was checked. */
static struct error *directory_step(struct op *op, struct task_run *run, bool *ret_more)
{
	struct repair_report report = {0};
	struct slice cursor = buf_as_slice(&run->cursor);
	uint8_t what = cursor.len ? (uint8_t)AT(cursor, 0) : DIRECTORY_DOMAIN;
	unsigned kind = what & ~LISTED_NAMES;
	struct slice last = arena_dup(&op->arena, slice_from(cursor, cursor.len > 0));
	struct buf next = buf_in(&op->arena);
	size_t count = 0;
	TRY((what & LISTED_NAMES ? accounts_remove_stale_names : accounts_repair_missing_names)(
		op, run->accounts, kind, last, &last, &count, &report));
	if (!count) {
		what = what & LISTED_NAMES ? (uint8_t)(kind + 1) : (uint8_t)(kind | LISTED_NAMES);
		last = SLICE_NONE;
	}
	if (what == DIRECTORY_ALIAS + 1)
		what = DIRECTORY_TENANT;
	*ret_more = what != DIRECTORY_TENANT + 1;
	run->counts[LISTED_CHECKED] += report.checked;
	run->counts[LISTED_MISSING] += report.missing;
	run->counts[LISTED_STALE] += report.stale;
	run->counts[LISTED_ORPHANED] += report.orphaned;
	run->counts[LISTED_FIXED] += report.fixed;
	buf_u8(&next, what);
	buf_append(&next, last);
	task_set_cursor(run, buf_as_slice(&next));
	/* The result is ignored, because the runner checks for cancellation after the step. */
	if (run->pace)
		(void)run->pace(run->pace_context, count);
	return NULL;
}

/* ---- Content ---- */

enum {
	AUDITED_BLOBS,
	AUDITED_LIVE,
	AUDITED_WAITING,
	AUDITED_ORPHANED,
	AUDITED_LEFT,
	AUDITED_SUSPECT,
	AUDITED_REFUSED = AUDITED_SUSPECT /* tidy finds no suspects, and reuses their counter */
};

static const char *const audited_counts[] = {
	"blobs", "live", "waiting", "orphaned", "left", "suspect", NULL};
static const char *const tidied_counts[] = {
	"blobs", "live", "waiting", "orphaned", "left", "refused", NULL};

enum { AUDIT_REPORTS, AUDIT_COLLECTS, AUDIT_FORCES };

static void audit_kind_begin(struct task_run *run)
{
	bool leaves = run->kind->parts != AUDIT_REPORTS;
	run->own = audit_begin(run->store, leaves ? mail_settings.grace_ms * 1000 : 0);
	if (run->kind->parts == AUDIT_FORCES)
		audit_force(run->own);
}

static void audit_kind_end(struct task_run *run)
{
	audit_end(run->own);
}

static struct error *audit_step(struct op *op, struct task_run *run, bool *ret_more)
{
	/* The cursor is an id, followed by one more byte in the second pass. */
	struct slice cursor = buf_as_slice(&run->cursor);
	struct audit_position at = {.is_at_messages = cursor.len > sizeof(struct uuid)};
	uint64_t *counts = run->counts;
	struct audit_report report = {.blobs = counts[AUDITED_BLOBS],
		.live = counts[AUDITED_LIVE],
		.waiting = counts[AUDITED_WAITING],
		.orphaned = counts[AUDITED_ORPHANED],
		.left = counts[AUDITED_LEFT],
		.suspect = counts[AUDITED_SUSPECT]};
	size_t count;
	if (cursor.len && !uuid_from_slice(slice_range(cursor, 0, sizeof(at.last)), &at.last))
		return op_fail(op, ERR_CORRUPT, "invalid content cursor");
	TRY(audit_page(op, run->own, &at, &count, &report));
	*ret_more = count != 0;
	/* Orphans count only in the first pass, because the second pass of tidy meets them
	 * again. */
	uint64_t orphaned = at.is_at_messages ? 0 : report.orphaned - counts[AUDITED_ORPHANED];
	uint64_t suspect = report.suspect - counts[AUDITED_SUSPECT];
	counts[AUDITED_BLOBS] = report.blobs;
	counts[AUDITED_LIVE] = report.live;
	counts[AUDITED_WAITING] = report.waiting;
	counts[AUDITED_ORPHANED] = report.orphaned;
	counts[AUDITED_LEFT] = report.left;
	counts[AUDITED_SUSPECT] = report.suspect;
	counts[AUDITED_REFUSED] += report.refused != NULL;
	if (orphaned)
		task_add_finding(
			run, slice_printf(&op->arena, "%llu objects up to %s are orphaned",
				     (unsigned long long)orphaned, uuid_text(&op->arena, at.last)));
	if (suspect)
		task_add_finding(
			run, slice_printf(&op->arena, "%llu messages up to %s have no content",
				     (unsigned long long)suspect, uuid_text(&op->arena, at.last)));
	if (report.refused)
		task_add_finding(run,
			slice_printf(&op->arena, "no orphans were collected: %s", report.refused));
	task_set_cursor(run, uuid_as_slice(&at.last));
	if (at.is_at_messages)
		buf_append_char(&run->cursor, 'm');
	/* The result is ignored, because the runner checks for cancellation after the step. */
	if (run->pace)
		(void)run->pace(run->pace_context, count);
	return NULL;
}

/* ---- The table ---- */

#define REPAIRS(repair_parts) \
	.takes_account = true, .counts = solved_counts, .parts = (repair_parts), .step = repair_step
#define AUDITS(names, what)                                                                \
	.counts = (names), .parts = (what), .begin = audit_kind_begin, .step = audit_step, \
	.end = audit_kind_end
#define INDEXES(mode)                                                              \
	.takes_account = true, .takes_mailbox = true, .counts = task_index_counts, \
	.parts = (mode), .step = task_index_step, .cancelled = task_index_cancelled

#define IMPORTS(names, what)                                                            \
	.takes_account = true, .takes_input = true, .counts = (names), .parts = (what), \
	.step = task_import_step, .end = task_import_end

#define PHASES(names, list)                                                                   \
	.takes_account = true, .counts = (names), .phases = (list), .step = task_phases_step, \
	.end = task_phases_end

static const char *const check_counts[] = {"accounts", "failed", "checked", "missing", "stale",
	"orphaned", "unreadable", "counts_wrong", "rows_lost", "content_lost", "suspect", "busy",
	"set_aside", NULL};
static const char *const repair_counts[] = {"accounts", "failed", "checked", "missing", "stale",
	"orphaned", "unreadable", "fixed", "maps_fixed", "counts_wrong", "rows_lost", "busy",
	"log_holes", "log_damaged", "lost", NULL};

static const struct task_phase check_phases[] = {
	{"recount"}, {"content"}, {"index-audit", .needs_index = true}, {"audit"}, {0}};
static const struct task_phase repair_phases[] = {
	{"solve"}, {"summaries"}, {"reindex-stale", .needs_index = true}, {"directory"}, {0}};

const struct task_kind task_kinds[] = {
	{.name = "check",
		.help = "Verifies counts, content and the search index, and reports the damage.",
		PHASES(check_counts, check_phases)},
	{.name = "repair",
		.help = "Verifies and repairs rows, maps, summaries, the search index and the "
			"lists of names.",
		PHASES(repair_counts, repair_phases)},
	{.name = "accept-loss",
		.help = "Rebuilds one account from what still exists, and gives up the rest "
			"(holdfastctl repair ADDRESS --accept-loss).",
		.takes_account = true,
		.counts = task_accept_loss_counts,
		.step = task_accept_loss_step},
	{.name = "encrypt",
		.help = "Encrypts everything with the first key of content.key_file, makes a full "
			"backup, and releases the other keys.",
		.has_own_thread = true,
		.has_options = true,
		.counts = task_encrypt_counts,
		.step = task_encrypt_step},
	{.name = "move-content",
		.help = "Copies the content of content.fallback_store to content.store, and "
			"verifies it.",
		.counts = task_move_content_counts,
		.step = task_move_content_step},
	{.name = "empty-fallback",
		.help = "Does the same as move-content, and removes the verified content from the "
			"fallback.",
		.counts = task_move_content_counts,
		.parts = MOVE_CONTENT_REMOVES,
		.step = task_move_content_step},
	{.name = "gc",
		.help = "Finds orphaned content, which is then removed after content.grace.",
		AUDITS(tidied_counts, AUDIT_COLLECTS)},
	{.name = "gc-only-copy",
		.help = "Removes purged mail without waiting for the bucket's token. Every other "
			"copy of the store must be stopped.",
		.counts = task_gc_purged_counts,
		.step = task_gc_purged_step},
	{.name = "scrub",
		.help = "The periodic repair, paced by content.watch_rate and search.watch_rate.",
		.takes_account = true,
		.counts = repair_counts,
		.phases = task_scrub_phases,
		.step = task_scrub_step},
	{.name = SCRUB_PART_KIND,
		.help = "Scrubs a share of a cluster's accounts. It starts by itself.",
		.takes_account = true,
		.takes_input = true,
		.counts = repair_counts,
		.phases = task_scrub_part_phases,
		.step = task_scrub_part_step,
		.end = task_scrub_part_end},
	{.name = "solve",
		.help = "Verifies and repairs message rows, locations, maps and counts.",
		REPAIRS(REPAIR_ROWS | REPAIR_MAPS | REPAIR_COUNTS | REPAIR_LOCATIONS |
			REPAIR_STRAYS)},
	{.name = "solve-rows",
		.help = "Verifies and repairs message rows and locations against the log.",
		REPAIRS(REPAIR_ROWS)},
	{.name = "solve-maps",
		.help = "Verifies and repairs mailbox maps against the message rows.",
		REPAIRS(REPAIR_MAPS)},
	{.name = "recount",
		.help = "Verifies mailbox counts against the message rows. It changes nothing; any "
			"finding is a bug.",
		REPAIRS(REPAIR_COUNTS)},
	{.name = "directory",
		.help = "Verifies and repairs the listings of domains, users and aliases.",
		.counts = listed_counts,
		.step = directory_step},
	{.name = "content",
		.help = "Reads every message and reports lost content. It changes nothing.",
		REPAIRS(REPAIR_CONTENT)},
	{.name = "audit",
		.help = "Counts referenced and orphaned content. It changes nothing.",
		AUDITS(audited_counts, AUDIT_REPORTS)},
	{.name = "tidy",
		.help = "Like audit, and schedules orphans older than content.grace for removal.",
		AUDITS(tidied_counts, AUDIT_COLLECTS)},
	{.name = "tidy-force",
		.help = "Like tidy, but also when much content looks orphaned or an adopted object "
			"store is not verified.",
		AUDITS(tidied_counts, AUDIT_FORCES)},
	{.name = "summaries",
		.help = "Rebuilds missing or outdated message summaries from the content.",
		.takes_account = true,
		.counts = task_fill_counts,
		.step = task_fill_step},
	{.name = "upgrade",
		.help = "Gives mail from an earlier version its thread ids, date listing and new "
			"summaries. It starts by itself.",
		.takes_account = true,
		.counts = task_upgrade_counts,
		.step = task_upgrade_step},
	{.name = "reconcile",
		.help = "Takes over, merges and moves accounts as the states of the data centres "
			"require, and writes their copies. It starts by itself.",
		.counts = task_reconcile_counts,
		.step = task_reconcile_step},
	{.name = "sieve",
		.help = "Applies a Sieve script to a folder. Start it with holdfastctl sieve "
			"apply.",
		.takes_account = true,
		.takes_mailbox = true,
		.takes_input = true,
		.counts = task_sieve_counts,
		.step = task_sieve_step,
		.end = task_sieve_end},
	{.name = "archive",
		.help = "Writes a user's mail to a ZIP file. James's route for exporting starts "
			"it.",
		.takes_account = true,
		.takes_input = true,
		.counts = task_archive_counts,
		.step = task_archive_step,
		.end = task_archive_end,
		.cancelled = task_archive_cancelled,
		.runs_here = task_archive_runs_here},
	{.name = "expire",
		.help = "Deletes old mail from a folder. Start it with holdfastctl folder expire.",
		.takes_account = true,
		.takes_input = true,
		.counts = task_expire_counts,
		.step = task_expire_step},
	{.name = "retention",
		.help = "Deletes old mail by the rules of holdfastctl retention. It starts by "
			"itself.",
		.takes_account = true,
		.counts = task_expire_counts,
		.step = task_retention_step},
	{.name = "quota-warnings",
		.help = "Warns the users whom a changed domain or default quota has put near their "
			"limit. It starts by itself.",
		.has_options = true,
		.counts = task_quota_warning_counts,
		.step = task_quota_warning_step},
	{.name = "erase",
		.help = "Erases journal entries and the keys of empty threads after 60 days, and "
			"what removed users left behind. "
			"It starts by itself.",
		.counts = task_erase_counts,
		.step = task_erase_step},
	{.name = "erase-purged",
		.help = "Erases the entries of purged mail from the mail log. It starts by "
			"itself.",
		.counts = task_erase_purged_counts,
		.step = task_erase_purged_step},
	{.name = "undo",
		.help = "Takes back changes of an account. Start it with holdfastctl undo.",
		.takes_account = true,
		.takes_input = true,
		.counts = undo_count_names,
		.step = task_undo_step},
	{.name = "mail-search",
		.help = "Searches across mailboxes. Start it with holdfastctl mail search.",
		.takes_account = true,
		.takes_input = true,
		.counts = task_search_counts,
		.step = task_search_step},
	{.name = "mail-recall",
		.help = "Recalls the hits of a search. Start it with holdfastctl mail recall.",
		.takes_account = true,
		.takes_input = true,
		.counts = task_recall_counts,
		.step = task_recall_step,
		.end = task_recall_end},
	{.name = "mail-put-back",
		.help = "Reverses a recall. Start it with holdfastctl mail put-back.",
		.takes_account = true,
		.takes_input = true,
		.counts = task_put_back_counts,
		.step = task_put_back_step},
	{.name = "vault-restore",
		.help = "Restores deleted mail. Start it with holdfastctl vault restore --all.",
		.takes_account = true,
		.takes_input = true,
		.counts = task_restore_counts,
		.step = task_restore_step,
		.end = task_vault_end},
	{.name = "vault-purge",
		.help = "Purges deleted mail. Start it with holdfastctl vault purge --all.",
		.takes_account = true,
		.takes_input = true,
		.counts = task_purge_counts,
		.step = task_purge_step,
		.end = task_vault_end},
	{.name = "backup",
		.help = "Writes a run of the backup to its destination, and prunes old runs.",
		.has_options = true,
		.is_backup = true,
		.counts = task_backup_counts,
		.step = task_backup_step,
		.cancelled = task_backup_cancelled,
		.end = task_backup_end},
	{.name = "backup-part",
		.help = "Copies a share of the accounts for a backup. It starts by itself.",
		.takes_account = true,
		.takes_input = true,
		.is_backup = true,
		.counts = task_backup_counts,
		.step = task_backup_part_step,
		.end = task_backup_end},
	{.name = "restore-account",
		.help = "Restores a user's mail from the backup (holdfastctl restore-account).",
		.takes_account = true,
		.takes_input = true,
		.counts = task_restore_account_counts,
		.runs_here = task_restore_account_runs_here,
		.step = task_restore_account_step,
		.end = task_restore_account_end},
	{.name = "usage",
		.help = "Recomputes the figures for holdfastctl usage, after an upgrade or after "
			"it was disabled.",
		.takes_account = true,
		.counts = task_usage_counts,
		.step = task_usage_step},
	{.name = "index-audit",
		.help = "Verifies the search index against every message. It changes nothing.",
		INDEXES(VERIFY_REPORTS)},
	{.name = "reindex-stale",
		.help = "Like index-audit, and reindexes the messages that differ.",
		INDEXES(VERIFY_REPAIRS)},
	{.name = "reindex-failed",
		.help = "Reindexes the messages that could not be read during indexing.",
		INDEXES(VERIFY_RETRIES)},
	{.name = "reindex",
		.help = "Reindexes every message. Searches use the old index until an account is "
			"finished.",
		INDEXES(VERIFY_RENEWS)},
	{.name = "move",
		.help = "Marks or moves users of the old server (holdfastctl move).",
		.takes_account = true,
		.takes_input = true,
		.counts = task_move_counts,
		.step = task_move_step},
	{.name = "move-follow",
		.help = "Fetches the mail that has reached the old server for moved users.",
		.takes_account = true,
		.counts = task_move_counts,
		.step = task_move_step},
	{.name = "import",
		.help = "Imports mail from another IMAP server (holdfastctl import imap).",
		IMPORTS(task_import_counts, IMPORT_TAKES)},
	{.name = "import-sync",
		.help = "The same as import (holdfastctl import imap --sync).",
		IMPORTS(task_sync_counts, IMPORT_SYNCS)},
	{.name = "import-compare",
		.help = "Compares another IMAP server's mail with what was imported. It changes "
			"nothing.",
		IMPORTS(task_compare_counts, IMPORT_COMPARES)},
	{.name = IMPORT_DOMAIN_KIND,
		.help = "Imports the users of a domain from another IMAP service (holdfastctl "
			"import domain).",
		.takes_account = true,
		.takes_input = true,
		.has_own_thread = true,
		.counts = task_import_domain_counts,
		.step = task_import_domain_step,
		.end = task_import_domain_end,
		.runs_here = task_import_domain_runs_here},
	{.name = "export",
		.help = "Exports an account's mail to another IMAP server (holdfastctl export "
			"imap).",
		IMPORTS(task_export_counts, IMPORT_GOES_OUT)},
	{.name = "export-compare",
		.help = "Compares an account's mail with its copy on another IMAP server. It "
			"changes nothing.",
		IMPORTS(task_compare_counts, IMPORT_GOES_OUT | IMPORT_COMPARES)},
};
const size_t task_kind_count = ARRAY_SIZE(task_kinds);

const struct task_kind *task_kind_find(struct slice name)
{
	for (size_t i = 0; i < task_kind_count; i++)
		if (slice_equal(name, slice_from_cstr(task_kinds[i].name)))
			return &task_kinds[i];
	return NULL;
}
