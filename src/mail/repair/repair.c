/* Repair compares derived data with its source. Message rows, locations and vault rows are verified
 * against the log, as far back as it is kept. For older messages, the message rows are
 * authoritative. The map and the counters are verified against the rows. */

#include "mail/store/internal.h"

#include "base/clock.h"
#include "base/log.h"
#include "mail/store/documents/document_annotations.h"
#include "mail/store/follow.h"
#include "mail/repair/log_share.h"
#include "mail/repair/internal.h"
#include "mail/repair/repair_dates.h"
#include "mail/store/messages/message_rows.h"
#include "mail/vault/vault.h"

/* The log is read once for each share of the rows (log_share.h). There are at most this many
 * shares; with more changes, each share grows instead. */
#define SHARES_MAX 32

/* A map takes one request, so for pacing this many of its messages count as one row. */
#define MESSAGES_PER_PACED_ROW 256

/* A margin for comparing a message id's time with a MODSEQ. The id is made before the commit, and
 * from a different clock. */
#define CLOCK_SKEW_US (3600 * US_PER_S)

/* Uses head_applied(), so that projections that this node has written count as applied, as they do
 * for its readers. */
static struct error *read_state(struct op *op, const struct head *head, void *context)
{
	struct account_static *state = context;
	*state = head->state;
	state->applied = head_applied(head);
	return NULL;
}

struct error *read_applied(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_applied)
{
	struct account_static state;
	TRY(commit_read(op, store->commit, account, read_state, &state));
	*ret_applied = state.applied;
	return NULL;
}

/* The context for deciding which rows the log still determines when it has a gap. */
struct gap_context {
	struct op *op;
	struct mail_store *store;
	struct account_id account;
	const struct repair_scope *scope;
	uint64_t gapless_from_modseq;
	struct known_mailbox {
		struct mailbox_id id;
		struct snapshot *snapshot; /* built from its map; NULL if that failed */
		struct known_mailbox *next;
	} * known;
};

static const struct snapshot *find_known_snapshot(
	struct gap_context *gap_context, struct mailbox_id mailbox)
{
	struct known_mailbox *known = gap_context->known;
	for (; known; known = known->next)
		if (ID_EQUAL(known->id, mailbox))
			return known->snapshot;
	known = ARENA_NEW(&gap_context->op->arena, struct known_mailbox);
	known->id = mailbox;
	known->next = gap_context->known;
	gap_context->known = known;
	/* Without a snapshot, the mailbox's messages are uncertain and are skipped. That is not an
	 * error. */
	if (snapshot_of_map(gap_context->op, gap_context->store, gap_context->account, mailbox,
		    &known->snapshot))
		known->snapshot = NULL;
	return known->snapshot;
}

static void forget_known(struct gap_context *gap_context)
{
	for (struct known_mailbox *known = gap_context->known; known; known = known->next)
		snapshot_unref(known->snapshot);
}

/* Does the log determine this row despite the gap? It does if the row was created after the gap.
 * For older message rows and locations, a deletion is final. A row that exists is certain if the
 * map has the message and, for a message row, shows no change after the log's last one. */
static bool is_certain(void *context, const struct made_row *row)
{
	struct gap_context *gap_context = context;
	struct mailbox_id mailbox;
	struct snapshot_message message;
	uint32_t position;
	bool is_place = row->table == &message_table;
	bool is_row = row->table == &mailbox_message_table;
	if (row->begun >= gap_context->gapless_from_modseq)
		return true;
	if (!is_place && !is_row)
		return false;
	if (!row->exists)
		return true;
	struct reader key = reader_of(slice_from(row->key, 1));
	struct slice id = is_place ? reader_bytes(&key, sizeof(mailbox.uuid.bytes))
				   : slice_range(row->partition, 0, sizeof(mailbox.uuid.bytes));
	uint32_t uid = reader_u32(&key);
	if (!reader_is_complete(&key) || !uuid_from_slice(id, &mailbox.uuid))
		return false;
	const struct snapshot *known = find_known_snapshot(gap_context, mailbox);
	return known && snapshot_find(known, uid, &position, &message) &&
	       (is_place || message.modseq == row->version);
}

static struct error *find_later(
	struct op *op, void *context, uint64_t newest, struct row_changes *out)
{
	const struct gap_context *gap_context = context;
	op_require_fresh_reads(op);
	return derive_since(op, gap_context->store, gap_context->account, newest, out);
}

static struct error *go_on(struct op *op, void *context, size_t rows)
{
	const struct gap_context *gap_context = context;
	return repair_keep_pace(op, gap_context->scope, rows);
}

struct repairing {
	struct mail_store *store;
	struct account_id account;
	struct log_selection only;
	struct account_repair_report *report;
	uint64_t complete_from; /* result: the log is complete from here on; 0: from the start */
};

static struct error *verify_share(struct op *op, const struct repairing *r,
	const struct log_share *share, const struct repair_bounds *reach, struct buf *unmarked,
	struct repair_report *report)
{
	struct gap_context gap_context = {.op = op,
		.store = r->store,
		.account = r->account,
		.scope = r->only.scope,
		.gapless_from_modseq = share->gapless_from_modseq};
	const struct vault_bounds of_vault = {share->gapless_from_modseq, reach->applied,
		reach->version, &share->marks, r->only.scope, unmarked};
	struct repair_bounds bounds = *reach;
	bounds.is_certain = share->gapless_from_modseq ? is_certain : NULL;
	bounds.find_later = find_later;
	bounds.go_on = go_on;
	bounds.context = &gap_context;
	struct error *err = projection_repair(op, r->store->engine, &share->rows, &bounds, report);
	forget_known(&gap_context);
	if (err || !share->others.count)
		return err;
	TRY(repair_vault(op, r->store, r->account, &share->others, &of_vault, report));
	return repair_idempotency_keys(op, r->store->engine, &share->others, &bounds, report);
}

/* The first pass over the log also determines how many shares are needed. */
static struct error *read_share(
	struct op *op, struct repairing *r, uint64_t newest, struct log_share *ret_share)
{
	TRY(log_share_read(op, r->store, r->account, &r->only, newest, ret_share, r->report));
	if (!ret_share->is_too_large) {
		r->only.shares = MAX_OF(r->only.shares, 1U);
		return NULL;
	}
	size_t shares = (ret_share->change_count - 1) / log_share_capacity(&r->only) + 1;
	r->only.shares = (uint32_t)MIN_OF(shares, (size_t)SHARES_MAX);
	log_share_done(ret_share);
	return log_share_read(op, r->store, r->account, &r->only, newest, ret_share, r->report);
}

static struct error *verify_against_log(
	struct op *op, struct repairing *r, uint64_t version, struct repair_report *report)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct account_static state;
	struct log_share share;
	TRY(commit_read(op, r->store->commit, r->account, read_state, &state));
	const struct repair_bounds reach = {.applied = state.applied,
		.newest = version ? version : state.modseq,
		.version = version};
	struct error *err = read_share(op, r, reach.newest, &share);
	if (!err)
		err = verify_share(op, r, &share, &reach, NULL, report);
	if (share.gapless_from_modseq || !share.has_beginning)
		r->complete_from =
			MAX_OF(share.gapless_from_modseq, share.first ? share.first : state.modseq);
	log_share_done(&share);
	return op_release(op, mark, err);
}

static bool has_findings(const struct repair_report *report)
{
	return report->missing || report->stale || report->orphaned;
}

static struct error *repair_share(struct op *op, struct repairing *r)
{
	struct repair_report found = {0};
	uint64_t version;
	TRY(verify_against_log(op, r, 0, &found));
	if (!has_findings(&found)) {
		r->report->rows.checked += found.checked;
		return NULL;
	}
	TRY(step_modseq(op, r->store, r->account, &version));
	return verify_against_log(op, r, version, &r->report->rows);
}

static struct error *repair(struct op *op, struct repairing *r)
{
	do
		TRY(repair_share(op, r));
	while (++r->only.share < r->only.shares);
	return NULL;
}

struct error *repair_by_log(struct op *op, struct mail_store *store, struct account_id account,
	const struct repair_scope *scope, struct account_repair_report *inout_report)
{
	struct repairing all = {store, account, {.scope = scope}, inout_report, 0};
	return repair(op, &all);
}

struct error *repair_messages_by_log(struct op *op, struct mail_store *store,
	struct account_id account, struct mailbox_id mailbox, const struct uid_set *uids,
	struct account_repair_report *inout_report)
{
	struct repairing some = {
		store, account, {.mailbox = mailbox, .uids = uids}, inout_report, 0};
	return repair(op, &some);
}

struct screening {
	struct repairing vault;
	struct repair_bounds reach;
	struct repair_report found;
	struct buf unmarked;
};

static struct error *screen_share(struct op *op, void *context, const struct log_share *share)
{
	struct screening *s = context;
	return verify_share(op, &s->vault, share, &s->reach, &s->unmarked, &s->found);
}

/* Verifies the vault in one pass over the log, however long that is. This finds every fault that a
 * repair would. But it sees each deletion without the later ones, so only a full repair can decide
 * what to write. */
static struct error *screen_vault(struct op *op, const struct repairing *vault, bool *ret_is_sound)
{
	struct arena_mark mark = arena_mark(&op->arena);
	struct account_static state;
	TRY(commit_read(op, vault->store->commit, vault->account, read_state, &state));
	struct screening s = {.vault = *vault,
		.reach = {.applied = state.applied, .newest = state.modseq},
		.unmarked = buf_heap()};
	s.vault.only.take_full = screen_share;
	s.vault.only.context = &s;

	struct log_share last;
	struct error *err = read_share(op, &s.vault, state.modseq, &last);
	if (!err)
		err = verify_share(op, vault, &last, &s.reach, NULL, &s.found);
	*ret_is_sound =
		!has_findings(&s.found) && !vault_keys_overlap(&s.unmarked, &last.later_keys);

	log_share_done(&last);
	buf_done(&s.unmarked);
	return op_release(op, mark, err);
}

struct error *repair_vault_by_log(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t from, struct account_repair_report *inout_report)
{
	uint64_t oldest = vault_verified_from();
	struct repairing vault = {store, account,
		{.is_vault = true, .after = from > oldest ? from - 1 : oldest}, inout_report, 0};
	bool is_sound = false;
	TRY(screen_vault(op, &vault, &is_sound));
	return is_sound ? NULL : repair(op, &vault);
}

struct error *repair_keep_pace(struct op *op, const struct repair_scope *scope, size_t rows)
{
	if (!scope || !scope->pace || scope->pace(scope->pace_context, rows))
		return NULL;
	return op_fail(op, ERR_CANCELLED, "the repair was stopped");
}

static struct error *verify_documents(struct op *op, struct mail_store *store,
	struct account_id account, struct account_repair_report *report)
{
	struct document_ref *lost;
	size_t count;
	TRY(documents_find_lost(op, store, account, &lost, &count));
	for (size_t i = 0; i < count; i++)
		log_error(op, "document-lost", FIELD_ID("account", op, account.uuid),
			FIELD_SLICE("document", lost[i].name),
			FIELD_ID("blob", op, lost[i].version.uuid));
	report->content_lost += count;
	return NULL;
}

static struct error *verify_deleted(
	struct op *op, void *context, const struct vault_message *message)
{
	const struct repairing *r = context;
	OP_MODE(op, bypasses_cache, true);
	struct message_rows rows;
	struct slice bytes;
	TRY(repair_keep_pace(op, r->only.scope, 1));
	r->report->deleted_read++;
	struct error *err =
		read_whole_content(op, r->store, message->id, message->blob, message->size, &bytes);
	if (!vault_content_is_lost(message, err))
		return err && err->kind == ERR_NOT_FOUND ? NULL : err;

	/* The message may have been purged since it was listed. */
	TRY(message_rows_now(op, r->store, r->account, message->id, &rows));
	if (!rows.has_gone || rows.gone.state != GONE_KEPT)
		return NULL;

	r->report->content_lost++;
	log_error(op, "content-lost", FIELD_ID("message", op, message->id.uuid),
		FIELD_ERROR(op, err));
	return NULL;
}

static struct error *verify_vault_content(struct op *op, struct repairing *r)
{
	const struct vault_visitor visitor = {verify_deleted, r, .skips_repair = true};
	return vault_each(op, r->store, r->account, &(struct vault_filter){0}, &visitor);
}

struct error *mail_store_repair_parts(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *scope,
	struct account_repair_report *inout_report)
{
	struct mailbox_list list;
	struct repairing all = {store, account, {.scope = scope}, inout_report, 0};
	if (scope->parts & REPAIR_ROWS) {
		/* Rows of changes that are not applied yet cannot be verified, and another node may
		 * take half a minute to record that it has applied them. */
		if (!scope->leaves_pending)
			TRY(commit_apply_now(op, store->commit, account));
		TRY(repair(op, &all));
		uint64_t checked = inout_report->rows.checked;
		TRY(repair_grants(op, store, account, inout_report));
		TRY(repair_keep_pace(op, scope, inout_report->rows.checked - checked));
	}
	if (!(scope->parts & ~(unsigned)REPAIR_ROWS))
		return NULL;
	if (scope->parts & REPAIR_CONTENT)
		TRY(verify_documents(op, store, account, inout_report));
	TRY(mailbox_list(op, store, account, &list));
	for (size_t i = 0; i < list.count; i++) {
		struct error *err =
			repair_mailbox(op, store, account, list.items[i].path, scope, inout_report);
		if (!err && all.complete_from && scope->parts & REPAIR_LOCATIONS)
			err = repair_locations(op, store, account, &list.items[i],
				all.complete_from + CLOCK_SKEW_US, scope, &inout_report->rows);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	if (scope->parts & REPAIR_CONTENT)
		TRY(verify_vault_content(op, &all));
	return scope->parts & REPAIR_LOCATIONS
		       ? repair_dates(op, store, account, scope, &inout_report->rows)
		       : NULL;
}

static struct error *scrub(struct op *op, struct mail_store *store, struct account_id account,
	struct repair_scope scope, struct account_repair_report *repaired,
	struct fill_report *filled)
{
	scope.parts |= REPAIR_ROWS | REPAIR_MAPS | REPAIR_LOCATIONS;
	if (!store->engine->is_shared)
		scope.parts |= REPAIR_STRAYS;
	scope.keeps_old = scope.leaves_pending = true;
	TRY(mail_store_repair_parts(op, store, account, &scope, repaired));
	return mail_store_fill_summaries(op, store, account, &scope, filled);
}

struct error *mail_store_scrub(struct op *op, struct mail_store *store, struct account_id account,
	const struct repair_scope *pace, struct account_repair_report *inout_repaired,
	struct fill_report *inout_filled)
{
	const struct repair_scope scope = {.pace = pace->pace, .pace_context = pace->pace_context};
	return scrub(op, store, account, scope, inout_repaired, inout_filled);
}

struct error *mail_store_scrub_maps(struct op *op, struct mail_store *store,
	struct account_id account, const struct repair_scope *pace,
	struct account_repair_report *inout_repaired, struct fill_report *inout_filled)
{
	const struct repair_scope scope = {
		.parts = REPAIR_COUNTS, .pace = pace->pace, .pace_context = pace->pace_context};
	struct mailbox_list list;
	bool fits = true;
	TRY(mailbox_list(op, store, account, &list));
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < list.count && fits; i++) {
		const struct mailbox_status *mailbox = &list.items[i];
		TRY(op_release(op, mark, map_matches_counts(op, store, account, mailbox, &fits)));
		TRY(repair_keep_pace(op, &scope, 1 + mailbox->messages / MESSAGES_PER_PACED_ROW));
	}
	return fits ? NULL : scrub(op, store, account, scope, inout_repaired, inout_filled);
}
