/* Brings an account's index up to date: applies the log's removals, then indexes new messages page
 * by page. Rebuilds use the same code on the staging index. */

#include "search/indexer/search_private.h"

#include "base/clock.h"
#include "node/disk_room.h"
#include "base/log.h"
#include "base/metric.h"
#include "mail/store/follow.h"
#include "base/suspects.h"
#include "mail/store/content/parts.h"
#include "mail/store/content/read_ahead.h"

METRIC_COUNTER(documents, "index_documents_total", "Messages whose text was indexed");
METRIC_COUNTER(places, "index_places_total", "Message locations added to an index");
METRIC_COUNTER(removals, "index_removals_total", "Message locations removed from an index");
METRIC_COUNTER(rebuilds, "index_rebuilds_total",
	"Indexes rebuilt because they were unusable, or held purged mail or too many deleted "
	"documents");

/* The limits of one index transaction. */
#define PAGE_MESSAGES 100
#define PAGE_BYTES MIB(4)

/* Changes that do not affect the index still move the cursor this often, so that it does not fall
 * out of the retained log. */
#define CURSOR_LAG_US (3600 * US_PER_S)
/* The cursor is also moved once it lags by this many log rows, because each turn and each search
 * reads those rows again. */
#define CURSOR_LAG_ROWS 32

/* How often dead documents are counted, measured in the account's MODSEQ. */
#define LOOK_EVERY_US CURSOR_LAG_US

/* An index is rebuilt when at least this many documents, and a third of all, are dead. */
#define DEAD_MAX 1000

static bool is_listed(const struct mailbox_list *list, const struct index_coverage *covered)
{
	const struct mailbox_status *status = mailbox_list_find(list, covered->mailbox);
	return status && (status->uidvalidity == covered->uidvalidity || covered->uidnext == 0);
}

static bool is_gone_known(const struct index_state *state, const struct account_location *gone)
{
	const struct index_coverage *covered = index_find_coverage(state, gone->mailbox);
	return covered && gone->uid < covered->uidnext;
}

static bool cursor_lags(const struct index_state *state, const struct account_changes *news)
{
	return news->modseq - state->cursor >= CURSOR_LAG_US || news->log_rows >= CURSOR_LAG_ROWS;
}

/* Removes deleted mailboxes and expunged messages, and advances the cursor. New messages are not
 * added here, and remain uncovered. */
static struct error *follow_log(struct op *op, const struct catch_up *work,
	const struct account_changes *news, struct index_state *state)
{
	struct mailbox_id *forgotten =
		ARENA_ARRAY(&op->arena, struct mailbox_id, state->covered_count + 1);
	struct index_location *removed =
		ARENA_ARRAY(&op->arena, struct index_location, news->gone_count + 1);
	struct index_batch batch = {.forgotten = forgotten,
		.removed = removed,
		.expected_cursor = state->cursor,
		.expected_id = state->id,
		.cursor = news->modseq};
	for (size_t i = 0; i < state->covered_count; i++) {
		if (is_listed(&news->mailboxes, &state->covered[i]))
			continue;
		forgotten[batch.forgotten_count++] = state->covered[i].mailbox;
		state->covered[i] = (struct index_coverage){0};
	}
	for (size_t i = 0; i < news->gone_count; i++) {
		const struct account_location *gone = &news->gone[i];
		if (is_gone_known(state, gone))
			removed[batch.removed_count++] =
				(struct index_location){gone->mailbox, gone->uid};
	}
	bool means_nothing = !batch.forgotten_count && !batch.removed_count && state->cursor;
	if (means_nothing && !cursor_lags(state, news))
		return NULL;
	metric_add(&removals, (int64_t)batch.removed_count);
	TRY(index_apply(work->index, op, work->account, &batch));
	state->cursor = news->modseq;
	return NULL;
}

/* ---- New messages ---- */

struct page {
	struct mailbox_id mailbox;
	uint32_t uids[PAGE_MESSAGES];
	size_t listed;
	struct index_add adds[PAGE_MESSAGES];
	struct search_texts texts[PAGE_MESSAGES];
	struct suspect_guard guards[PAGE_MESSAGES]; /* held until the index has the texts */
	/* Ends the page, so that a crash suspect (base/suspects.h) is indexed alone. */
	bool is_closed;
	size_t count;
	size_t bytes;
};

static struct error *read_guarded(struct op *op, struct mail_store *store,
	const struct index *index, const struct message *message, struct suspect_guard *guard,
	struct search_texts *ret_texts, const char **ret_lost)
{
	struct abridged content;
	*guard = (struct suspect_guard){SUSPECT_INDEX, message->id.uuid};
	*ret_lost = NULL;
	if (!suspect_await(guard)) {
		*ret_lost = "set aside, because the server crashed three times while indexing it";
		log_error(op, "step-set-aside", FIELD_TEXT("step", "index"),
			FIELD_ID("id", op, message->id.uuid));
		return NULL;
	}
	/* An index with attachments needs their bodies too, because their sizes decide whether they
	 * are marked as pending. */
	struct error *err = message_abridged(
		op, store, message, index->has_attached ? PART_FILE : PART_ATTACHED_TEXT, &content);
	if (err && err->kind == ERR_CORRUPT) {
		*ret_lost = error_chain(&op->arena, err);
		if (!suspect_refusal(err))
			log_warn(op, "index-content-lost",
				FIELD_ID("message", op, message->id.uuid), FIELD_ERROR(op, err));
		return NULL;
	}
	TRY(err);
	search_texts_make(&op->arena, content.bytes, message->header_length,
		search_config.text_bytes, ret_texts);
	if (index->has_attached &&
		attachments_are_there(&op->arena, content.bytes, attachment_rules()))
		ret_texts->attached_state = INDEX_ATTACHED_PENDING;
	return NULL;
}

unsigned texts_ahead_mode(const struct index *index)
{
	return AHEAD_FOR_JOB | (index->has_attached ? AHEAD_SMALL_MESSAGES : AHEAD_STARTS);
}

struct error *read_texts(struct op *op, struct mail_store *store, const struct index *index,
	const struct message *message, struct search_texts *ret_texts, const char **ret_lost)
{
	struct suspect_guard guard;
	struct error *err = read_guarded(op, store, index, message, &guard, ret_texts, ret_lost);
	suspect_leave(&guard);
	return err;
}

/* A message whose content is permanently unreadable is added as unknown. Every search then tries to
 * read it, and encounters the damage itself. */
static struct error *add_texts(struct op *op, const struct catch_up *work,
	const struct message *message, struct page *page)
{
	const char *lost;
	struct index_add *add = &page->adds[page->count];
	struct search_texts *texts = &page->texts[page->count];
	TRY(read_guarded(
		op, work->store, work->index, message, &page->guards[page->count], texts, &lost));
	if (lost) {
		const struct search_subject subject = {work->account, page->mailbox, message->uid};
		return report_left_out(op, work->keeper, &subject, 1, lost);
	}
	if (work->owes)
		*work->owes |= texts->attached_state != INDEX_ATTACHED_WHOLE;
	add->message = message->id;
	add->texts = texts;
	page->bytes += message->size;
	metric_add(&documents, 1);
	return NULL;
}

/* Lists one page of UIDs, from `uid` on. */
static void list_uids(const struct snapshot *snapshot, uint32_t uid, struct page *page)
{
	uint32_t position = snapshot_lower_bound(snapshot, uid);
	while (page->listed < PAGE_MESSAGES && position < snapshot_count(snapshot))
		page->uids[page->listed++] = snapshot_at(snapshot, position++).uid;
}

struct rows {
	struct message *items;
	size_t count;
	size_t at;
	bool *has; /* per row: the index already has a document for it */
};

static struct error *read_rows(
	struct op *op, const struct catch_up *work, const struct page *page, struct rows *rows)
{
	struct uid_set uids;
	uid_set_init(&uids, &op->arena);
	for (size_t i = 0; i < page->listed; i++)
		uid_set_add(&uids, page->uids[i]);
	TRY(mailbox_messages(
		op, work->store, work->account, page->mailbox, &uids, &rows->items, &rows->count));
	struct message_id *ids = ARENA_ARRAY(&op->arena, struct message_id, rows->count + 1);
	for (size_t i = 0; i < rows->count; i++)
		ids[i] = rows->items[i].id;
	rows->has = ARENA_ARRAY(&op->arena, bool, rows->count + 1);
	return index_has(work->index, op, work->account, ids, rows->count, rows->has);
}

/* A message that is in the snapshot but has no row was just expunged, or its row is lost and may be
 * repaired. It is added as unknown. */
static struct error *add_message(struct op *op, const struct catch_up *work, struct rows *rows,
	uint32_t uid, struct page *page)
{
	struct index_add *add = &page->adds[page->count];
	while (rows->at < rows->count && rows->items[rows->at].uid < uid)
		rows->at++;
	bool is_there = rows->at < rows->count && rows->items[rows->at].uid == uid;
	page->is_closed = is_there && !rows->has[rows->at] &&
			  suspect_crashes(SUSPECT_INDEX, rows->items[rows->at].id.uuid);
	if (page->is_closed && page->count)
		return NULL;
	*add = (struct index_add){.place = {page->mailbox, uid}};
	if (is_there && rows->has[rows->at])
		add->message = rows->items[rows->at].id;
	else if (is_there)
		TRY(add_texts(op, work, &rows->items[rows->at], page));
	page->count++;
	return NULL;
}

/* Indexes one page of messages from *uidnext on, and advances the coverage and *uidnext. */
static struct error *add_page(struct op *op, const struct catch_up *work,
	const struct snapshot *snapshot, struct page *page, uint32_t *uidnext)
{
	struct rows rows = {0};
	struct index_coverage covered = {snapshot_mailbox(snapshot), snapshot_uidvalidity(snapshot),
		snapshot_uidnext(snapshot)};
	const struct error *full =
		work->index->ops->is_shared ? NULL : disk_require_room(op, NULL, 0);
	if (full)
		return op_fail(op, ERR_UNAVAILABLE, "%s", full->message);
	page->mailbox = covered.mailbox;
	list_uids(snapshot, *uidnext, page);
	TRY(read_rows(op, work, page, &rows));
	READ_AHEAD(ahead, work->store, texts_ahead_mode(work->index));
	for (size_t i = 0, bytes = 0; i < rows.count && bytes < PAGE_BYTES; i++)
		if (!rows.has[i]) {
			read_ahead_add(&ahead, &rows.items[i], 1);
			bytes += rows.items[i].size;
		}
	while (page->count < page->listed && page->bytes < PAGE_BYTES && !page->is_closed)
		TRY(add_message(op, work, &rows, page->uids[page->count], page));
	if (page->count == PAGE_MESSAGES || page->count < page->listed)
		covered.uidnext = page->uids[page->count - 1] + 1;
	const struct adding adding = {.index = work->index,
		.account = work->account,
		.keeper = work->keeper,
		.adds = page->adds,
		.count = page->count};
	const struct index_batch batch = {.covered = &covered,
		.covered_count = 1,
		.expected_cursor = work->cursor,
		.expected_id = work->id};
	TRY(apply_or_leave_out(op, &adding, &batch));
	metric_add(&places, (int64_t)page->count);
	*uidnext = covered.uidnext;
	return NULL;
}

/* Checks whether the remaining messages were saved after came_before_us. Without this limit, a
 * mailbox that gets mail faster than a rebuild reads it would starve the others. */
static struct error *is_rest_late(struct op *op, const struct catch_up *work,
	const struct snapshot *snapshot, uint32_t uid, bool *ret_is)
{
	struct uid_set next = {.arena = &op->arena};
	struct message *rows;
	size_t count;
	uint32_t position = snapshot_lower_bound(snapshot, uid);
	*ret_is = false;
	if (!work->came_before_us || position == snapshot_count(snapshot))
		return NULL;
	uid_set_add(&next, snapshot_at(snapshot, position).uid);
	TRY(mailbox_messages(
		op, work->store, work->account, snapshot_mailbox(snapshot), &next, &rows, &count));
	*ret_is = count && rows[0].save_date_us > work->came_before_us;
	return NULL;
}

/* A turn indexes at least one page. The time limit sets *ret_more only if a page is left. Otherwise
 * a slow rebuild could chase new mail forever. */
static struct error *cover_snapshot(struct op *op, struct catch_up *work,
	const struct snapshot *snapshot, uint32_t uidnext, bool *ret_more)
{
	while (uidnext < snapshot_uidnext(snapshot) && !*ret_more) {
		bool is_late;
		TRY(is_rest_late(op, work, snapshot, uidnext, &is_late));
		*ret_more = work->is_time_up && !is_late;
		if (*ret_more || is_late)
			break;
		struct arena_mark mark = arena_mark(&op->arena);
		uint32_t before = uidnext;
		struct page *page = ARENA_NEW(&op->arena, struct page);
		struct error *err = add_page(op, work, snapshot, page, &uidnext);
		for (size_t i = 0; i < page->listed; i++)
			suspect_leave(&page->guards[i]);
		TRY(err);
		arena_release(&op->arena, mark);
		size_t messages = MIN_OF(uidnext - before, PAGE_MESSAGES);
		*ret_more = work->pace && !work->pace(work->pace_context, messages);
		work->is_time_up = clock_monotonic_ns() >= work->until_ns;
	}
	return NULL;
}

/* In a shared index, locations are written before their coverage. The mailbox is registered first,
 * or the locations of a failed page could outlive it. */
static struct error *announce_mailbox(
	struct op *op, const struct catch_up *work, const struct mailbox_status *mailbox)
{
	const struct index_coverage nothing = {mailbox->id, mailbox->uidvalidity, 1};
	const struct index_batch batch = {.covered = &nothing,
		.covered_count = 1,
		.expected_cursor = work->cursor,
		.expected_id = work->id};
	return index_apply(work->index, op, work->account, &batch);
}

/* The snapshot is at least as new as the cursor. So it lacks everything expunged before the cursor,
 * and the log will report later expunges. */
static struct error *cover_mailbox(struct op *op, struct catch_up *work,
	const struct mailbox_status *mailbox, const struct index_coverage *covered, bool *ret_more)
{
	struct snapshot *snapshot;
	uint32_t uidnext = covered ? MAX_OF(covered->uidnext, 1U) : 1;
	if (uidnext >= mailbox->uidnext)
		return NULL;
	if (!covered && work->index->ops->is_shared)
		TRY(announce_mailbox(op, work, mailbox));
	struct error *err =
		mailbox_snapshot(op, work->store, work->account, mailbox->id, &snapshot);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	if (!snapshot_is_deleted(snapshot))
		err = cover_snapshot(op, work, snapshot, uidnext, ret_more);
	snapshot_unref(snapshot);
	return err;
}

static struct error *discard_index(
	struct op *op, const struct catch_up *work, const char *why, bool *ret_more)
{
	log_info(op, "index-rebuilt", FIELD_ID("account", op, work->account.uuid),
		FIELD_TEXT("because", why));
	metric_add(&rebuilds, 1);
	*ret_more = true;
	return index_drop(work->index, op, work->account);
}

static struct error *look_for_dead(struct op *op, struct catch_up *work)
{
	struct index_size size;
	TRY(index_measure(work->index, op, work->account, &size));
	work->needs_rebuild = size.dead >= DEAD_MAX && size.dead * 3 >= size.documents;
	return NULL;
}

/* Accounts that never had mail get no index. Even an empty index uses space, and most accounts may
 * be empty. */
static bool has_had_messages(const struct account_changes *news)
{
	for (size_t i = 0; i < news->mailboxes.count; i++)
		if (news->mailboxes.items[i].uidnext > 1)
			return true;
	return false;
}

/* Returns the size below which an account gets no index. That is 0 for a shared index, which has no
 * cost per account, and if attachments are indexed, because only an index can search them. */
static uint64_t small_bytes(const struct index *index)
{
	return index->ops->is_shared || index->has_attached ? 0 : search_config.small_bytes;
}

static bool is_small(const struct index *index, const struct account_changes *news)
{
	uint64_t bytes = 0;
	for (size_t i = 0; i < news->mailboxes.count; i++)
		bytes += news->mailboxes.items[i].bytes;
	return bytes < small_bytes(index);
}

struct error *catch_up_is_spared(struct op *op, struct mail_store *store, struct index *index,
	struct account_id account, bool *ret_is_spared)
{
	struct account_status facts = {0};
	struct index_state state;
	*ret_is_spared = false;
	if (!small_bytes(index))
		return NULL;
	TRY(account_status_get(op, store, account, &facts));
	if (facts.used_bytes >= small_bytes(index))
		return NULL;
	TRY(index_get_state(index, op, account, &state));
	*ret_is_spared = !state.cursor;
	return NULL;
}

static bool is_due(const struct index_state *state, const struct account_changes *news)
{
	if (!state->cursor)
		return has_had_messages(news);
	bool is_due = !news->is_complete || cursor_lags(state, news);
	for (size_t i = 0; i < state->covered_count && !is_due; i++)
		is_due = !is_listed(&news->mailboxes, &state->covered[i]);
	for (size_t i = 0; i < news->gone_count && !is_due; i++)
		is_due = is_gone_known(state, &news->gone[i]);
	for (size_t i = 0; i < news->mailboxes.count && !is_due; i++) {
		const struct mailbox_status *mailbox = &news->mailboxes.items[i];
		const struct index_coverage *covered = index_find_coverage(state, mailbox->id);
		is_due = mailbox->uidnext > (covered ? MAX_OF(covered->uidnext, 1U) : 1);
	}
	return is_due;
}

static struct error *run_turn(struct op *op, struct catch_up *work, bool *ret_more)
{
	struct index_state state;
	struct account_changes news;
	TRY(index_prepare(work->index, op));
	TRY(index_get_state(work->index, op, work->account, &state));
	uint64_t since = state.cursor;
	struct error *err = account_changes_since(op, work->store, work->account, since, &news);
	/* Only the account of a removed user has no folders. */
	if (err ? err->kind == ERR_NOT_FOUND : since && news.is_complete && !news.mailboxes.count)
		return index_drop(work->index, op, work->account);
	TRY(err);
	if (!news.is_complete)
		return discard_index(
			op, work, "the log does not continue from the index cursor", ret_more);
	/* A local index file keeps the words of deleted documents, so a purge requires a rebuild.
	 * The cursor stays before the purge, so that a restart does not forget the rebuild. */
	work->needs_rebuild = news.has_purge && !work->index->ops->is_shared;
	if (work->needs_rebuild)
		return work->is_staging ? discard_index(op, work, "mail was purged", ret_more)
					: NULL;
	work->is_needless = !since && (!has_had_messages(&news) ||
					      (work->spares_small && is_small(work->index, &news)));
	if (work->is_needless)
		return NULL;
	work->was_due = is_due(&state, &news);
	/* Check for alterations only if the turn will write, because only a write could hide
	 * them. */
	if (work->was_due)
		TRY(verify_altered(op, work));
	TRY(follow_log(op, work, &news, &state));
	work->cursor = state.cursor;
	work->id = state.id;
	for (size_t i = 0; i < news.mailboxes.count && !*ret_more; i++)
		TRY(cover_mailbox(op, work, &news.mailboxes.items[i],
			index_find_coverage(&state, news.mailboxes.items[i].id), ret_more));
	bool looks = news.modseq / LOOK_EVERY_US != since / LOOK_EVERY_US;
	return looks && !*ret_more ? look_for_dead(op, work) : NULL;
}

struct error *catch_up_run(struct op *op, struct catch_up *work, bool *ret_more)
{
	*ret_more = work->needs_rebuild = work->is_needless = work->is_time_up = false;
	struct error *err = run_turn(op, work, ret_more);
	/* The index changed during the turn, for example because it was discarded. Run another
	 * turn. */
	bool is_behind = err && err->kind == ERR_CONFLICT;
	*ret_more |= is_behind;
	return is_behind ? NULL : err;
}

struct error *catch_up_is_due(struct op *op, struct mail_store *store, struct index *index,
	struct account_id account, bool *ret_is_due)
{
	struct index_state state;
	struct account_changes news;
	TRY(index_prepare(index, op));
	TRY(index_get_state(index, op, account, &state));
	struct error *err = account_changes_since(op, store, account, state.cursor, &news);
	bool is_deleted = err && err->kind == ERR_NOT_FOUND;
	bool is_spared = !err && !state.cursor && is_small(index, &news);
	*ret_is_due = is_deleted ? state.cursor != 0 : !err && !is_spared && is_due(&state, &news);
	return is_deleted ? NULL : err;
}

/* ---- Rebuilding in the staging index ---- */

struct error *rebuild_begin(struct op *op, const struct catch_up *work)
{
	log_info(op, "index-rebuilt", FIELD_ID("account", op, work->account.uuid),
		FIELD_TEXT("because",
			work->needs_rebuild ? "it holds purged mail, or too many deleted documents"
					    : "a rebuild was requested"));
	metric_add(&rebuilds, 1);
	return index_drop(index_beside(work->index), op, work->account);
}

struct error *rebuild_run(struct op *op, const struct catch_up *work, bool *ret_more)
{
	struct catch_up beside = *work;
	beside.index = index_beside(work->index);
	beside.spares_small = false;
	beside.is_staging = true;
	TRY(catch_up_run(op, &beside, ret_more));
	if (*ret_more || beside.is_needless)
		return NULL;
	struct error *err = index_swap(work->index, op, work->account);
	/* The live index changed during the swap, so try again. */
	*ret_more = err && err->kind == ERR_CONFLICT;
	/* Another thread or node has done the swap, or the account was deleted. */
	bool is_settled = err && err->kind == ERR_NOT_FOUND;
	return *ret_more || is_settled ? NULL : err;
}
