/* Reads an account's log and status for its followers: see follow.h. */

#include "mail/store/follow.h"

#include "base/world.h"
#include "mail/store/internal.h"
#include "mail/model/projections.h"
#include "storage/commit/sweep.h"
#include "storage/engine/sites.h"
#include "storage/commit/log_rows.h"
#include "storage/schema/homes.h"

/* The limit on retries when a commit falls between reading the log and reading the head. */
#define ATTEMPTS 8
/* Limits on one page of the log. */
#define LOG_PAGE BATCH_LIMIT(1000)
#define LOG_PAGE_BYTES MIB(4)

static struct error *read_modseq(struct op *op, const struct head *head, void *context)
{
	*(uint64_t *)context = head->state.modseq;
	return NULL;
}

/* Visits the log after `since`. The visit is incomplete unless the log continues from exactly that
 * MODSEQ. */
static struct error *log_from(struct op *op, struct mail_store *store, struct account_id account,
	uint64_t since, struct log_visit *visit)
{
	for (int attempt = 0; attempt < ATTEMPTS; attempt++) {
		uint64_t now;
		TRY(commit_log_visit(op, store->commit, account, since, visit));
		visit->is_complete &= !visit->count || visit->first_previous == since;
		if (visit->count)
			return NULL;
		TRY(commit_read(op, store->commit, account, read_modseq, &now));
		visit->is_complete &= now == since;
		if (now <= since)
			return NULL;
	}
	return op_fail(op, ERR_UNAVAILABLE, "the account changes too quickly to read its log");
}

struct locations {
	struct op *op;
	bool has_purge;
	struct account_location *items;
	size_t count;
};

static void add_locations(struct locations *locations, const struct log_item *item)
{
	for (size_t i = 0; i < item->expunged_count; i++)
		*ARENA_PUSH(&locations->op->arena, locations->items, locations->count) =
			(struct account_location){item->mailbox, item->expunged[i].uid};
}

static struct error *collect_gone(struct op *op, struct log_visit *visit, const struct log_row *row)
{
	struct locations *locations = visit->context;
	struct log_item item;
	visit->is_done = !visit->is_complete;
	/* An empty commit with an idempotency key always logs a purge or a restore from the
	 * vault. */
	locations->has_purge |= !row->row.entry.len && row->row.once_key.len;
	if (!row->row.entry.len || visit->is_done)
		return NULL;
	struct log_reader log = log_entry_read(op, row->row.entry);
	while (log_reader_next(&log, &item))
		if (item.kind == LOG_EXPUNGE)
			add_locations(locations, &item);
	return log.err;
}

struct error *account_changes_since(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t since, struct account_changes *ret_news)
{
	struct locations locations = {.op = op};
	struct log_visit visit = {collect_gone, &locations};
	*ret_news = (struct account_changes){.modseq = since, .is_complete = true};
	if (!since) {
		TRY(commit_read(op, store->commit, account, read_modseq, &ret_news->modseq));
		return mailbox_list(op, store, account, &ret_news->mailboxes);
	}
	TRY(log_from(op, store, account, since, &visit));
	ret_news->is_complete = visit.is_complete;
	if (!ret_news->is_complete)
		return NULL;
	ret_news->modseq = visit.last;
	ret_news->log_rows = visit.count;
	ret_news->has_purge = locations.has_purge;
	ret_news->gone = locations.items;
	ret_news->gone_count = locations.count;
	return mailbox_list(op, store, account, &ret_news->mailboxes);
}

struct modseq_query {
	uint64_t modseq;
	bool is_known; /* the head alone answers the question */
	bool is_in_history;
};

static struct error *find_in_head(struct op *op, const struct head *head, void *context)
{
	struct modseq_query *modseq_query = context;
	size_t after = head_tail_after(head, modseq_query->modseq);
	modseq_query->is_in_history = modseq_query->modseq == head->state.modseq;
	if (!modseq_query->is_in_history && after < head->tail_count)
		modseq_query->is_in_history =
			head->tail[after].row.previous == modseq_query->modseq;
	modseq_query->is_known = modseq_query->is_in_history || after > 0 ||
				 modseq_query->modseq > head->state.modseq;
	return NULL;
}

static struct error *take_first(struct op *op, struct log_visit *visit, const struct log_row *row)
{
	visit->is_done = true;
	return NULL;
}

struct error *account_history_has_modseq(struct op *op, struct mail_store *store,
	struct account_id account, uint64_t modseq, bool *ret_has)
{
	struct log_visit visit = {take_first};
	struct modseq_query modseq_query = {.modseq = modseq};
	TRY(commit_read(op, store->commit, account, find_in_head, &modseq_query));
	if (!modseq_query.is_known)
		TRY(log_from(op, store, account, modseq, &visit));
	*ret_has = modseq_query.is_known ? modseq_query.is_in_history : visit.is_complete;
	return NULL;
}

/* ---- Log pages ---- */

struct facts_request {
	const struct engine *engine;
	struct account_status *facts;
};

static struct error *copy_facts(struct op *op, const struct head *head, void *context)
{
	struct facts_request *request = context;
	const struct account_static *state = &head->state;
	*request->facts = (struct account_status){.modseq = state->modseq,
		.address = arena_dup(&op->arena, state->address),
		.used_bytes = state->used_bytes,
		.used_count = state->used_count,
		.is_here = commit_is_at_home(request->engine, head),
		.is_read_only = head->is_copy,
		.home = sites_get(request->engine->sites, head->epoch.site).name};
	return NULL;
}

struct error *account_status_get(struct op *op, struct mail_store *store, struct account_id account,
	struct account_status *ret_facts)
{
	struct facts_request request = {store->engine, ret_facts};
	return commit_read(op, store->commit, account, copy_facts, &request);
}

struct error *account_stored_modseq(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *ret_modseq)
{
	return commit_stored_modseq(op, store->commit, account, ret_modseq);
}

struct part_reading {
	struct arena *arena;
	struct account_log_part *part;
	size_t bytes;
};

/* A struct account_log_part ends before a gap in the log, so that the next one begins at the
 * gap. */
static struct error *add_to_part(struct op *op, struct log_visit *visit, const struct log_row *row)
{
	struct part_reading *r = visit->context;
	struct account_log_part *part = r->part;
	part->has_more = visit->is_done =
		part->count == LOG_PAGE || r->bytes >= LOG_PAGE_BYTES ||
		(part->count && row->row.previous != part->rows[part->count - 1].modseq);
	if (part->has_more)
		return NULL;
	struct log_row *copy = ARENA_PUSH(r->arena, part->rows, part->count);
	*copy = (struct log_row){.modseq = row->modseq, .row = row->row};
	copy->row.once_key = arena_dup(r->arena, row->row.once_key);
	copy->row.entry = arena_dup(r->arena, row->row.entry);
	r->bytes += row->row.entry.len;
	return NULL;
}

struct error *account_log_since(struct op *op, struct mail_store *store, struct account_id account,
	uint64_t since, bool is_point, struct account_log_part *ret_part)
{
	struct account_log_part *part = ret_part;
	struct part_reading reading = {&op->arena, part};
	struct log_visit visit = {add_to_part, &reading};
	*part = (struct account_log_part){0};
	TRY(account_status_get(op, store, account, &part->facts));
	TRY(is_point ? log_from(op, store, account, since, &visit)
		     : commit_log_visit(op, store->commit, account, since, &visit));
	const bool begins_later = part->count && visit.first_previous > since;
	part->is_complete = !part->count ? visit.is_complete
			    : is_point   ? visit.first_previous == since
					 : !begins_later;
	if (part->is_complete || begins_later || !is_point)
		return NULL;
	*part = (struct account_log_part){.facts = part->facts};
	reading.bytes = 0;
	return commit_log_visit(op, store->commit, account, 0, &visit);
}

/* ---- Dirty markers ---- */

struct error *mail_store_dirty_accounts(struct op *op, struct mail_store *store,
	struct account_id **ret_accounts, size_t *ret_count)
{
	return commit_list_dirty(op, store->commit, ret_accounts, ret_count);
}

struct error *mail_store_all_accounts(struct op *op, struct mail_store *store,
	struct account_id **ret_accounts, size_t *ret_count)
{
	enum { PAGE = 1000 };
	struct account_id *accounts = NULL, account;
	struct slice after = SLICE_NONE, *keys;
	size_t found = 0, count;
	do {
		TRY(engine_partitions(
			store->engine, op, &account_table, after, PAGE, &keys, &count));
		for (size_t i = 0; i < count; i++) {
			after = keys[i];
			if (account_of_partition(after, &account))
				*ARENA_PUSH(&op->arena, accounts, found) = account;
		}
	} while (count);
	*ret_accounts = accounts;
	*ret_count = found;
	return NULL;
}

struct error *mail_store_unsettled(struct op *op, struct mail_store *store,
	struct account_id **ret_accounts, size_t *ret_count)
{
	*ret_accounts = NULL;
	*ret_count = 0;
	return store->engine->is_shared
		       ? NULL
		       : mail_store_dirty_accounts(op, store, ret_accounts, ret_count);
}

void mail_store_follow(struct mail_store *store,
	bool (*is_behind)(void *context, struct account_id account), void *context)
{
	commit_follow(store->commit, is_behind, context);
}

struct error *derive_since(struct op *op, struct mail_store *store, struct account_id account,
	uint64_t modseq, struct row_changes *out)
{
	struct log_row *rows;
	size_t count;
	bool is_complete;
	TRY(commit_log_since(op, store->commit, account, modseq, &rows, &count, &is_complete));
	for (size_t i = 0; i < count; i++)
		TRY(derive_projections(op, account, &rows[i], out));
	return NULL;
}
