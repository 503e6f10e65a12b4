/* Reads the date listing, and overlays the part of the log that is not applied to it yet. */

#include "mail/store/messages/by_date.h"

#include <stdlib.h>

#include "mail/model/projections.h"
#include "mail/store/internal.h"
#include "storage/engine/scans.h"

static struct error *decode_periods(
	struct op *op, const struct account_static *state, struct uid_set *ret_periods)
{
	struct reader reader = reader_of(state->date_periods);
	uid_set_init(ret_periods, &op->arena);
	if (state->date_periods.len && !uid_set_decode(&op->arena, &reader, ret_periods))
		return op_fail(
			op, ERR_CORRUPT, "the periods of the date listing cannot be decoded");
	return NULL;
}

struct error *plan_date_period(struct op *op, struct commit_plan *plan, uint64_t date_us)
{
	struct uid_set periods;
	struct buf encoded = buf_in(&op->arena);
	TRY(decode_periods(op, plan_state(plan), &periods));
	if (uid_set_contains(&periods, date_period(date_us)))
		return NULL;
	uid_set_add(&periods, date_period(date_us));
	uid_set_encode(&periods, &encoded);
	plan_state(plan)->date_periods = buf_as_slice(&encoded);
	return NULL;
}

/* A stored row, or a change from the log. */
struct version {
	struct slice key;
	struct slice value; /* empty: deleted or damaged */
	uint64_t modseq;    /* the MODSEQ of the log change; 0 for a stored row */
};

/* Reads up to query->limit stored rows, and merges the log into that range of keys. */
struct round {
	struct mail_store *store;
	struct account_id account;
	const struct date_query *query;
	struct slice after; /* empty: from the start */
	struct slice last;  /* where the range ends, inclusive; empty: at the end of the listing */
	uint64_t applied;
	struct uid_set periods;
	struct version *versions;
	size_t count;
	struct date_page *page;
};

static struct error *read_start(struct op *op, const struct head *head, void *context)
{
	struct round *r = context;
	r->applied = head_applied(head);
	r->page->is_complete &= head->state.data_version >= ACCOUNT_DATA_VERSION;
	return decode_periods(op, &head->state, &r->periods);
}

static struct error *scan_period(struct op *op, struct round *r, uint32_t period)
{
	struct engine_rows rows;
	struct buf from = buf_in(&op->arena);
	bool is_ascending = r->query->is_ascending;
	if (is_ascending && r->after.len) {
		buf_append(&from, r->after);
		buf_u8(&from, 0);
	}
	TRY(engine_scan(r->store->engine, op, &message_date_table,
		key_date_period(&op->arena, r->account, period), buf_as_slice(&from),
		is_ascending ? SLICE_NONE : r->after, r->query->limit - r->count, !is_ascending,
		READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++)
		r->versions[r->count++] = (struct version){rows.rows[i].key, rows.rows[i].value, 0};
	if (r->count == r->query->limit)
		r->last = r->versions[r->count - 1].key;
	return NULL;
}

static struct error *read_stored(struct op *op, struct round *r)
{
	int step = r->query->is_ascending ? 1 : -1;
	uint32_t highest = date_period(UINT64_MAX);
	uint32_t period = step > 0 ? 1 : highest;
	struct reader after = reader_of(slice_from(r->after, 1));
	if (r->after.len)
		period = date_period(reader_u64(&after));
	r->versions = ARENA_ARRAY(&op->arena, struct version, r->query->limit);
	r->count = 0;
	r->last = SLICE_NONE;
	for (; period && period <= highest && !r->last.len; period += (uint32_t)step)
		if (uid_set_contains(&r->periods, period))
			TRY(scan_period(op, r, period));
	return NULL;
}

static bool is_in_range(const struct round *r, struct slice key)
{
	int sign = r->query->is_ascending ? 1 : -1;
	return (!r->after.len || sign * slice_compare(key, r->after) > 0) &&
	       (!r->last.len || sign * slice_compare(key, r->last) <= 0);
}

static struct error *add_unapplied(struct op *op, struct round *r)
{
	struct row_changes changes;
	struct log_row *rows;
	size_t count;
	bool is_complete;
	/* The log must be at least as new as the rows. */
	op_require_fresh_reads(op);
	TRY(commit_log_since(
		op, r->store->commit, r->account, r->applied, &rows, &count, &is_complete));
	if (!is_complete)
		return op_fail(op, ERR_CORRUPT, "the log has a gap after the last applied entry");
	row_changes_init(&changes, &op->arena);
	for (size_t i = 0; i < count; i++)
		TRY(derive_projections(op, r->account, &rows[i], &changes));
	r->versions = arena_grow(&op->arena, r->versions, r->query->limit * sizeof(struct version),
		(r->query->limit + changes.count) * sizeof(struct version));
	for (size_t i = 0; i < changes.count; i++) {
		const struct row_change *change = &changes.items[i];
		if (change->table == &message_date_table && is_in_range(r, change->key))
			r->versions[r->count++] =
				(struct version){change->key, change->value, change->modseq};
	}
	return NULL;
}

/* Sorts by key. Among the versions of one key, the winner comes first: the latest, and a deletion
 * before a put. */
static int compare_versions(const void *left, const void *right, void *context)
{
	const struct version *a = left, *b = right;
	const struct round *r = context;
	int order = slice_compare(a->key, b->key);
	if (order)
		return r->query->is_ascending ? order : -order;
	if (a->modseq != b->modseq)
		return a->modseq > b->modseq ? -1 : 1;
	return (a->value.len != 0) - (b->value.len != 0);
}

/* The rows of a deleted folder stay until its messages are expunged in the background. */
static struct error *take_live(struct op *op, const struct head *head, void *context)
{
	struct round *r = context;
	for (size_t i = 0; i < r->count && r->page->count < r->query->limit; i++) {
		const struct version *version = &r->versions[i];
		struct dated_message *item = &r->page->items[r->page->count];
		struct thread_pointer row;
		if (i && slice_equal(version->key, r->versions[i - 1].key))
			continue;
		/* A damaged row is skipped like a missing one, until the repair task rewrites it.
		 */
		if (!version->value.len || !key_date_read(version->key, &item->key))
			continue;
		const struct head_mailbox *mailbox = head_mailbox(head, item->key.mailbox);
		if (!mailbox || mailbox->row.deleted_modseq)
			continue;
		TRY(row_decode(op, &thread_pointer_row, version->value, &row));
		item->thread_id = row.thread_id;
		r->page->count++;
	}
	return NULL;
}

struct error *messages_by_date(struct op *op, struct mail_store *store, struct account_id account,
	const struct date_query *query, struct date_page *ret_page)
{
	struct round r = {.store = store, .account = account, .query = query, .page = ret_page};
	*ret_page = (struct date_page){
		.items = ARENA_ARRAY(&op->arena, struct dated_message, query->limit),
		.is_complete = true};
	if (query->after)
		r.last = key_date(&op->arena, query->after);
	do {
		r.after = r.last;
		TRY(commit_read(op, store->commit, account, read_start, &r));
		TRY(read_stored(op, &r));
		TRY(add_unapplied(op, &r));
		qsort_r(r.versions, r.count, sizeof(*r.versions), compare_versions, &r);
		TRY(commit_read_cached(op, store->commit, account, take_live, &r));
	} while (r.last.len && ret_page->count < query->limit);
	return NULL;
}

static struct engine_range range_of_dates(struct arena *arena, const struct round *r,
	uint64_t first_us, uint64_t last_us, size_t limit)
{
	return (struct engine_range){&message_date_table,
		key_date_period(arena, r->account, date_period(first_us)),
		key_date(arena, &(struct date_key){first_us}),
		key_date(arena, &(struct date_key){last_us + 1}), limit, .backwards = true};
}

#define CLOSE_ROWS_MAX 200

/* Gives the round the last `limit` stored rows of each date, and perhaps rows of dates in between.
 * One scan is enough if the dates are so close that it finds fewer than CLOSE_ROWS_MAX. */
static struct error *read_dates(
	struct op *op, struct round *r, const uint64_t *dates_us, size_t count, size_t limit)
{
	struct arena *arena = &op->arena;
	struct engine_range *ranges = ARENA_ARRAY(arena, struct engine_range, count + 1);
	uint64_t first_us = UINT64_MAX, last_us = 0;
	for (size_t i = 0; i < count; i++) {
		first_us = MIN_OF(first_us, dates_us[i]);
		last_us = MAX_OF(last_us, dates_us[i]);
	}
	const bool are_close = count > 1 && date_period(first_us) == date_period(last_us);
	if (are_close) {
		ranges[0] = range_of_dates(arena, r, first_us, last_us, CLOSE_ROWS_MAX);
		TRY(engine_scan_many(r->store->engine, op, ranges, 1));
	}
	if (are_close && ranges[0].rows.count < CLOSE_ROWS_MAX) {
		count = 1;
	} else {
		for (size_t i = 0; i < count; i++)
			ranges[i] = range_of_dates(arena, r, dates_us[i], dates_us[i], limit);
		TRY(engine_scan_many(r->store->engine, op, ranges, count));
	}

	size_t total = 0;
	for (size_t i = 0; i < count; i++)
		total += ranges[i].rows.count;
	r->versions = ARENA_ARRAY(arena, struct version, total + 1);
	for (size_t i = 0; i < count; i++)
		for (size_t k = 0; k < ranges[i].rows.count; k++)
			r->versions[r->count++] = (struct version){
				ranges[i].rows.rows[k].key, ranges[i].rows.rows[k].value};
	return NULL;
}

static bool has_date(const uint64_t *dates_us, size_t count, uint64_t date_us)
{
	for (size_t i = 0; i < count; i++)
		if (dates_us[i] == date_us)
			return true;
	return false;
}

struct error *messages_at_dates(struct op *op, struct mail_store *store, struct account_id account,
	const uint64_t *dates_us, size_t count, size_t limit, struct date_page *ret_page)
{
	struct date_query all = {0};
	struct date_page page = {.is_complete = true};
	struct round r = {.store = store, .account = account, .query = &all, .page = &page};
	uint64_t *distinct = ARENA_ARRAY(&op->arena, uint64_t, count + 1);
	size_t distinct_count = 0;
	for (size_t i = 0; i < count; i++)
		if (!has_date(distinct, distinct_count, dates_us[i]))
			distinct[distinct_count++] = dates_us[i];

	TRY(commit_read(op, store->commit, account, read_start, &r));
	TRY(read_dates(op, &r, distinct, distinct_count, limit));
	all.limit = r.count + 1;
	TRY(add_unapplied(op, &r));
	all.limit = r.count + 1;
	page.items = ARENA_ARRAY(&op->arena, struct dated_message, all.limit);
	qsort_r(r.versions, r.count, sizeof(*r.versions), compare_versions, &r);
	TRY(commit_read_cached(op, store->commit, account, take_live, &r));

	/* The scans and the log may have added messages of other dates. */
	*ret_page = (struct date_page){page.items, 0, page.is_complete};
	for (size_t i = 0; i < page.count; i++)
		if (has_date(distinct, distinct_count, page.items[i].key.date_us))
			ret_page->items[ret_page->count++] = page.items[i];
	return NULL;
}
