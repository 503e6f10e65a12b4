#include "mail/repair/log_share.h"

#include <xxhash.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/metric.h"
#include "base/world.h"
#include "mail/repair/internal.h"
#include "mail/model/projections.h"
#include "storage/schema/listing.h"

METRIC_COUNTER(holes, "log_holes_total", "Gaps found in account logs");

#define PAGE BATCH_LIMIT(512)
/* A page of the log takes one request, so for pacing this many of its rows count as one read. */
#define LOG_ROWS_PER_PACED_READ 16
/* A check of the vault gets this fraction of the limit on changes in memory, because several
 * requests may run one at once. */
#define VAULT_SHARE_DIVISOR 4

struct reading {
	struct account_id account;
	const struct log_selection *only;
	uint64_t newest;
	uint64_t last; /* MODSEQ of the previous row */
	struct log_share *share;
	struct account_repair_report *report;
};

size_t log_share_capacity(const struct log_selection *only)
{
	const size_t divisor = only->is_vault ? VAULT_SHARE_DIVISOR : 1;
	return (mail_settings.compared_changes + divisor - 1) / divisor;
}

static bool is_gone(const struct row_change *change)
{
	return change->table == &message_table && AT(change->key, 0) == MESSAGE_DELETION;
}

static bool is_selected(const struct log_selection *only, const struct row_change *change)
{
	/* Location removals are included, because a stale location would hide its message from the
	 * vault. */
	if (only->is_vault)
		return is_gone(change) ||
		       (change->table == &message_table && change->kind == ROW_DELETE);
	if (uuid_is_nil(only->mailbox.uuid))
		return change->table == &mailbox_message_table || change->table == &message_table ||
		       change->table == &shared_to_table || change->table == &idempotency_table ||
		       change->table == &thread_key_table;
	struct reader key = reader_of(slice_from(change->key, 1));
	bool is_place = change->table == &message_table && AT(change->key, 0) == MESSAGE_LOCATION;
	if (!is_place && change->table != &mailbox_message_table)
		return false;
	struct slice mailbox =
		is_place ? reader_bytes(&key, sizeof(struct uuid)) : change->partition;
	return slice_starts_with(mailbox, ID_SLICE(only->mailbox)) &&
	       uid_set_contains(only->uids, reader_u32(&key));
}

static bool is_in_share(const struct log_selection *only, const struct row_change *change)
{
	uint64_t seed = XXH64(change->partition.ptr, change->partition.len, 0);
	return !only->shares ||
	       XXH64(change->key.ptr, change->key.len, seed) % only->shares == only->share;
}

static void keep_changes(struct op *op, const struct reading *r, const struct row_changes *all)
{
	struct log_share *share = r->share;
	bool is_kept = false;
	for (size_t i = 0; i < all->count; i++) {
		const struct row_change *change = &all->items[i];
		/* A vault row directly follows its deletion record, and belongs to the same
		 * share. */
		bool is_vault = change->table == &vault_table;
		if (!is_vault)
			is_kept = is_selected(r->only, change) && is_in_share(r->only, change);
		share->change_count += is_kept;
		share->is_too_large = !r->only->shares && !r->only->take_full &&
				      share->change_count > log_share_capacity(r->only);
		if (!is_kept || share->is_too_large)
			continue;
		bool is_other = is_vault || is_gone(change) || change->table == &idempotency_table;
		keep_derived(is_other ? &share->others : &share->rows, change);
		if (is_vault)
			vault_expect_marks(op, &share->marks, &share->arena, change);
	}
}

static void follow_chain(struct op *op, struct reading *r, const struct log_row *row)
{
	uint64_t before = r->last;
	r->last = row->modseq;
	if (!before) {
		r->share->first = row->modseq;
		r->share->has_beginning = !row->row.previous;
	}
	if (!before || row->row.previous == before)
		return;
	r->share->gapless_from_modseq = row->modseq;
	/* The oldest rows may expire while the log is read, and such a gap is not damage. */
	bool has_expired =
		row->row.previous + account_log_table.ttl_s * US_PER_S <= clock_realtime_us();
	if (r->only->shares || has_expired)
		return;
	r->report->log_holes++;
	metric_add(&holes, 1);
	log_error(op, "log-hole", FIELD_ID("account", op, r->account.uuid),
		FIELD_U64("after", before), FIELD_U64("before", row->modseq));
}

/* Only removals concern the vault, and decoding an entry is cheaper than deriving its rows. */
static bool may_be_selected(struct op *op, const struct log_selection *only, struct slice entry)
{
	if (!only->is_vault || !entry.len)
		return true;

	struct log_reader reader = log_entry_read(op, entry);
	for (struct log_item item; log_reader_next(&reader, &item);)
		if (item.kind == LOG_EXPUNGE)
			return true;
	return reader.err != NULL;
}

static void begin_changes(struct log_share *share)
{
	share->change_count = 0;
	arena_init(&share->arena);
	row_changes_init(&share->rows, &share->arena);
	row_changes_init(&share->others, &share->arena);
	hash_map_init(&share->marks);
}

static void free_changes(struct log_share *share)
{
	hash_map_done(&share->marks);
	arena_done(&share->arena);
}

static struct error *flush_if_full(struct op *op, const struct reading *r)
{
	if (!r->only->take_full || r->share->change_count < log_share_capacity(r->only))
		return NULL;
	TRY(r->only->take_full(op, r->only->context, r->share));
	free_changes(r->share);
	begin_changes(r->share);
	r->share->was_full = true;
	return NULL;
}

static struct error *take_row(struct op *op, struct reading *r, const struct log_row *row)
{
	struct row_changes all;
	row_changes_init(&all, &op->arena);
	follow_chain(op, r, row);
	vault_record_mark(&r->share->marks, row);
	if (r->share->was_full)
		vault_add_key(&r->share->later_keys, row->row.once_key);
	if (row->modseq <= r->newest && may_be_selected(op, r->only, row->row.entry))
		TRY(derive_projections(op, r->account, row, &all));
	keep_changes(op, r, &all);
	return flush_if_full(op, r);
}

static struct error *take_page(struct op *op, void *context, const struct log_walk *page)
{
	struct reading *r = context;
	struct arena_mark mark = arena_mark(&op->arena);
	for (size_t i = 0; i < page->count; i++)
		TRY(op_release(op, mark, take_row(op, r, &page->rows[i])));
	for (size_t i = 0; i < page->damaged_count && !r->only->shares; i++) {
		r->report->log_damaged++;
		log_error(op, "log-row-damaged", FIELD_ID("account", op, r->account.uuid),
			FIELD_U64("modseq", page->damaged[i]));
	}
	return repair_keep_pace(op, r->only->scope, page->count / LOG_ROWS_PER_PACED_READ);
}

struct error *log_share_read(struct op *op, struct mail_store *store, struct account_id account,
	const struct log_selection *only, uint64_t newest, struct log_share *ret_share,
	struct account_repair_report *inout_report)
{
	struct reading r = {.account = account,
		.only = only,
		.newest = newest,
		.share = ret_share,
		.report = inout_report};
	const struct log_taker taker = {
		MIN_OF(mail_settings.compared_changes, PAGE), take_page, &r, .needs_home = true};
	*ret_share = (struct log_share){.later_keys = buf_heap()};
	begin_changes(ret_share);
	return commit_log_each(op, store->commit, account, only->after, &taker);
}

void log_share_done(struct log_share *share)
{
	free_changes(share);
	buf_done(&share->later_keys);
}
