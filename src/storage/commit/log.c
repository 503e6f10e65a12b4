/* Reads an account's log. The tail is in the head, and the trimmed rows are in the segments of
 * account_log, so a read joins both. Each row names the previous row's MODSEQ, which lets a reader
 * detect a gap. The log can be read whole, in pages, backwards, or by key. Inside a plan, the log
 * also includes the group's earlier changes, which are not committed yet. */

#include "storage/commit/commit_private.h"
#include "base/world.h"
#include "storage/commit/log_rows.h"

void log_copy_row(struct op *op, const struct log_row *row, struct log_row *ret_copy)
{
	*ret_copy = (struct log_row){.modseq = row->modseq, .row = row->row};
	ret_copy->row.once_key = arena_dup(&op->arena, row->row.once_key);
	ret_copy->row.entry = arena_dup(&op->arena, row->row.entry);
}

/* A request for the in-memory log rows above `after`, and its result. */
struct tail_request {
	uint64_t after;
	bool with_recent;            /* use the recent rows too, if they reach back to `after` */
	struct account_static state; /* the in-memory log begins after state.trimmed */
	struct log_source place;
	struct log_row *rows;
	size_t count;
	const struct commit *commit;
	struct account_id owner;
	bool needs_home;
	bool is_copy;
};

struct log_source log_source_of(
	const struct commit *commit, struct account_id owner, const struct head *head)
{
	return (struct log_source){generation_id(owner, head->epoch.generation),
		head->is_copy ? NULL : epoch_home(commit->engine, head->epoch)};
}

static struct tail_request tail_after(struct commit *commit, struct account_id id, uint64_t modseq)
{
	struct tail_request request = {.after = modseq, .commit = commit, .owner = id};
	if (sites_are_several(commit->engine->sites)) {
		struct commit_account *account = account_get(commit, id);
		request.owner = account->owner;
		account_put(commit, account);
	}
	return request;
}

/* Fills the request with rows that point into the head, leaving room for `more` rows after them. */
static void view_tail(
	struct op *op, const struct head *head, size_t more, struct tail_request *request)
{
	size_t from_recent = head->recent.count;
	size_t from = head_tail_after(head, request->after);
	request->state = head->state;
	request->place = log_source_of(request->commit, request->owner, head);
	request->is_copy = head->is_copy;
	if (request->with_recent && head_log_floor(head) <= request->after) {
		from_recent = head_recent_after(head, request->after);
		request->state.trimmed = head_log_floor(head);
	}
	request->rows = ARENA_ARRAY(&op->arena, struct log_row,
		head->recent.count - from_recent + head->tail_count - from + more + 1);
	request->count = 0;
	for (size_t i = from_recent; i < head->recent.count; i++)
		request->rows[request->count++] = head->recent.rows[i];
	for (size_t i = from; i < head->tail_count; i++)
		request->rows[request->count++] = head->tail[i];
}

static struct error *copy_tail(struct op *op, const struct head *head, void *context)
{
	struct tail_request *request = context;
	if (request->needs_home && head->is_copy)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	view_tail(op, head, 0, request);
	for (size_t i = 0; i < request->count; i++) {
		const struct log_row row = request->rows[i];
		log_copy_row(op, &row, &request->rows[i]);
	}
	return NULL;
}

static struct error *read_segment(struct op *op, struct commit *commit,
	const struct log_source *place, uint32_t segment, uint64_t from, uint64_t to, size_t most,
	struct engine_rows *ret_rows)
{
	struct arena *arena = &op->arena;
	ROUTE_VIA(op, place->via);
	return engine_scan_or_relaxed(commit->engine, op, &account_log_table,
		key_log_segment(arena, place->generation, segment), key_u64_row(arena, from + 1),
		key_u64_row(arena, to + 1), most, ret_rows);
}

/* Decodes a segment's rows. A damaged row is left out and listed in `damaged`. */
static struct error *decode_segment(
	struct op *op, const struct engine_rows *rows, struct log_walk *ret_segment)
{
	*ret_segment =
		(struct log_walk){.rows = ARENA_ARRAY(&op->arena, struct log_row, rows->count + 1),
			.damaged = ARENA_ARRAY(&op->arena, uint64_t, rows->count + 1)};
	for (size_t i = 0; i < rows->count; i++) {
		struct log_row *row = &ret_segment->rows[ret_segment->count];
		struct reader reader = reader_of(slice_from(rows->rows[i].key, 1));
		*row = (struct log_row){.modseq = reader_u64(&reader)};
		struct error *err =
			row_decode(op, &account_log_row, rows->rows[i].value, &row->row);
		if (err && err->kind != ERR_CORRUPT)
			return err;
		if (err)
			ret_segment->damaged[ret_segment->damaged_count++] = row->modseq;
		else
			ret_segment->count++;
	}
	return NULL;
}

struct error *log_read_segment(struct op *op, struct commit *commit, const struct log_source *place,
	uint32_t segment, uint64_t from, uint64_t to, struct log_walk *ret_walk)
{
	struct engine_rows found;
	TRY(read_segment(op, commit, place, segment, from, to, SIZE_MAX, &found));
	return decode_segment(op, &found, ret_walk);
}

/* Merges an older segment's rows into the walk, skipping duplicates: a row that was copied before
 * the next segment began is in both. *inout_room is the free space before the walk's first row,
 * which avoids copying a long log once per segment. */
static void put_before(
	struct op *op, const struct log_walk *older, struct log_walk *walk, size_t *inout_room)
{
	if (*inout_room < older->count) {
		size_t room = walk->count + older->count;
		struct log_row *rows = ARENA_ARRAY(&op->arena, struct log_row, room + walk->count);
		if (walk->count)
			memcpy(rows + room, walk->rows, walk->count * sizeof(struct log_row));
		walk->rows = rows + room;
		*inout_room = room;
	}
	for (size_t i = older->count; i-- > 0;) {
		const struct log_row *row = &older->rows[i];
		size_t at = 0;
		while (at < walk->count && walk->rows[at].modseq < row->modseq)
			at++;
		if (at < walk->count && walk->rows[at].modseq == row->modseq)
			continue;
		memmove(walk->rows - 1, walk->rows, at * sizeof(struct log_row));
		walk->rows--;
		walk->rows[at] = *row;
		walk->count++;
		--*inout_room;
	}
}

static bool has_row(const struct log_walk *walk, uint64_t modseq)
{
	for (size_t i = 0; i < walk->count; i++)
		if (walk->rows[i].modseq == modseq)
			return true;
	return false;
}

static bool is_listed_damaged(const struct log_walk *walk, uint64_t modseq)
{
	for (size_t i = 0; i < walk->damaged_count; i++)
		if (walk->damaged[i] == modseq)
			return true;
	return false;
}

/* Merges a segment's damaged MODSEQs into the walk's, except those for which another segment had an
 * intact row. */
static void merge_damaged(struct op *op, const struct log_walk *segment, struct log_walk *walk)
{
	uint64_t *damaged =
		ARENA_ARRAY(&op->arena, uint64_t, walk->damaged_count + segment->damaged_count + 1);
	struct log_walk all = *walk;
	all.damaged = damaged;
	all.damaged_count = 0;
	for (size_t i = 0; i < walk->damaged_count; i++)
		if (!has_row(walk, walk->damaged[i]))
			damaged[all.damaged_count++] = walk->damaged[i];
	for (size_t i = 0; i < segment->damaged_count; i++)
		if (!has_row(walk, segment->damaged[i]) &&
			!is_listed_damaged(&all, segment->damaged[i]))
			damaged[all.damaged_count++] = segment->damaged[i];
	*walk = all;
}

struct error *log_read_trimmed(struct op *op, struct commit *commit, const struct log_source *place,
	const struct account_static *state, uint64_t from, struct log_walk *ret_walk)
{
	size_t room = 0;
	*ret_walk = (struct log_walk){0};
	/* Backwards through the segments, until one reaches back to `from`. */
	for (uint32_t segment = state->segment;; segment--) {
		struct engine_rows found;
		struct log_walk older;
		TRY(read_segment(
			op, commit, place, segment, from, state->trimmed, SIZE_MAX, &found));
		TRY(decode_segment(op, &found, &older));
		put_before(op, &older, ret_walk, &room);
		if (older.damaged_count || ret_walk->damaged_count)
			merge_damaged(op, &older, ret_walk);
		bool reaches_back = older.count && older.rows[0].row.previous <= from;
		/* A segment with no row above `from` ends the walk, unless it is the current one,
		 * which may be empty. */
		if (!segment || reaches_back || (!found.count && segment != state->segment))
			return NULL;
	}
}

bool log_is_unbroken(const struct log_row *rows, size_t count)
{
	for (size_t i = 1; i < count; i++)
		if (rows[i].row.previous != rows[i - 1].modseq)
			return false;
	return true;
}

/* An incomplete log of a head copy is an outage rather than damage, because only the home is sure
 * to have rows that were trimmed before they were applied. */
static struct error *check_copy(struct op *op, const struct tail_request *tail, bool is_complete)
{
	if (!is_complete && tail->is_copy && tail->state.trimmed > tail->state.applied)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	return NULL;
}

/* Adds the rows of the tail to those that were trimmed, and says whether the chain is whole. */
static struct error *append_tail(
	struct op *op, const struct tail_request *tail, struct log_walk *inout_walk)
{
	const struct log_walk old = *inout_walk;
	struct log_walk walk = old;
	walk.rows = ARENA_ARRAY(&op->arena, struct log_row, old.count + tail->count + 1);
	walk.count = old.count + tail->count;
	if (old.count)
		memcpy(walk.rows, old.rows, old.count * sizeof(struct log_row));
	if (tail->count)
		memcpy(walk.rows + old.count, tail->rows, tail->count * sizeof(struct log_row));
	walk.is_complete = walk.count ? walk.rows[0].row.previous <= tail->after
				      : tail->after >= tail->state.modseq;
	walk.is_complete &= log_is_unbroken(walk.rows, walk.count);
	TRY(check_copy(op, tail, walk.is_complete));
	*inout_walk = walk;
	return NULL;
}

static struct error *join(struct op *op, struct commit *commit, const struct tail_request *tail,
	struct log_walk *ret_walk)
{
	*ret_walk = (struct log_walk){0};
	if (tail->state.trimmed > tail->after)
		TRY(log_read_trimmed(
			op, commit, &tail->place, &tail->state, tail->after, ret_walk));
	return append_tail(op, tail, ret_walk);
}

struct error *commit_log_walk(struct op *op, struct commit *commit, struct account_id account,
	uint64_t modseq, struct log_walk *ret_walk)
{
	struct tail_request tail = tail_after(commit, account, modseq);
	TRY(commit_read(op, commit, account, copy_tail, &tail));
	return join(op, commit, &tail, ret_walk);
}

struct paging {
	struct commit *commit;
	const struct log_source *place;
	const struct account_static *state;
	const struct log_taker *taker;
	uint32_t segment;
	uint64_t after;
	size_t rows; /* the number of rows to read for the next page */
};

struct error *log_find_segment(struct op *op, struct commit *commit, const struct log_source *place,
	const struct account_static *state, uint64_t after, uint32_t *ret_segment)
{
	struct arena_mark mark = arena_mark(&op->arena);
	for (*ret_segment = state->segment; *ret_segment; --*ret_segment) {
		struct engine_rows found;
		TRY(read_segment(
			op, commit, place, *ret_segment - 1, after, state->trimmed, 1, &found));
		arena_release(&op->arena, mark);
		if (!found.count)
			break;
	}
	return NULL;
}

/* Fills gaps in the page, up to `last`, from the next segment. */
static struct error *fill_page(
	struct op *op, const struct paging *p, uint64_t last, struct log_walk *page)
{
	const struct log_walk older = *page;
	struct engine_rows found;
	size_t room = 0;
	bool is_whole = !page->damaged_count && page->rows[0].row.previous <= p->after &&
			log_is_unbroken(page->rows, page->count);
	if (is_whole || p->segment == p->state->segment)
		return NULL;
	TRY(read_segment(
		op, p->commit, p->place, p->segment + 1, p->after, last, SIZE_MAX, &found));
	TRY(decode_segment(op, &found, page));
	put_before(op, &older, page, &room);
	merge_damaged(op, &older, page);
	return NULL;
}

/* A log row may describe one flag or a thousand messages, so the number of rows in a page is
 * adapted to the size of the previous page. */
#define PAGE_ROWS_FIRST BATCH_LIMIT(8)
#define PAGE_BYTES BATCH_LIMIT(MIB(1))

static size_t rows_after(const struct paging *p, const struct log_walk *page)
{
	size_t bytes = 0;
	for (size_t i = 0; i < page->count; i++)
		bytes += page->rows[i].row.entry.len;
	return bytes > PAGE_BYTES ? PAGE_ROWS_FIRST : MIN_OF(p->rows * 2, p->taker->page_rows);
}

static struct error *deliver_page(struct op *op, struct paging *p)
{
	struct engine_rows found;
	struct log_walk page;
	TRY(read_segment(op, p->commit, p->place, p->segment, p->after, p->state->trimmed,
		MIN_OF(p->rows, p->taker->page_rows), &found));
	if (!found.count) {
		p->segment++;
		return NULL;
	}
	struct reader key = reader_of(slice_from(found.rows[found.count - 1].key, 1));
	uint64_t last = reader_u64(&key);
	if (last <= p->after)
		return op_fail(op, ERR_CORRUPT, "a log row has an invalid key");
	TRY(decode_segment(op, &found, &page));
	TRY(fill_page(op, p, last, &page));
	p->after = last;
	p->rows = rows_after(p, &page);
	return p->taker->take(op, p->taker->context, &page);
}

static struct error *keep_page(struct op *op, void *context, const struct log_walk *page)
{
	*(struct log_walk *)context = *page;
	return NULL;
}

struct error *log_read_page(struct op *op, struct commit *commit, const struct log_source *place,
	const struct account_static *state, uint64_t after, size_t most, struct log_walk *ret_walk)
{
	const struct log_taker keeper = {most, keep_page, ret_walk};
	struct paging p = {commit, place, state, &keeper, 0, after, most};
	*ret_walk = (struct log_walk){0};
	TRY(log_find_segment(op, commit, place, state, after, &p.segment));
	while (p.after == after && p.segment <= state->segment)
		TRY(deliver_page(op, &p));
	ret_walk->is_complete = ret_walk->count && ret_walk->rows[0].row.previous <= after &&
				log_is_unbroken(ret_walk->rows, ret_walk->count);
	return NULL;
}

static struct error *deliver_pages(struct op *op, struct commit *commit, struct account_id account,
	struct tail_request *tail, const struct log_taker *taker, const bool *is_done)
{
	TRY(commit_read(op, commit, account, copy_tail, tail));
	struct paging p = {
		commit, &tail->place, &tail->state, taker, 0, tail->after, PAGE_ROWS_FIRST};
	struct arena_mark mark = arena_mark(&op->arena);
	if (p.after < tail->state.trimmed)
		TRY(log_find_segment(op, commit, p.place, p.state, p.after, &p.segment));
	while (p.after < tail->state.trimmed && p.segment <= tail->state.segment && !*is_done)
		TRY(op_release(op, mark, deliver_page(op, &p)));
	const struct log_walk page = {.rows = tail->rows, .count = tail->count};
	return op_release(op, mark, taker->take(op, taker->context, &page));
}

struct error *commit_log_each(struct op *op, struct commit *commit, struct account_id account,
	uint64_t modseq, const struct log_taker *taker)
{
	struct tail_request tail = tail_after(commit, account, modseq);
	tail.needs_home = taker->needs_home;
	return deliver_pages(op, commit, account, &tail, taker, &(bool){false});
}

#define VISIT_ROWS_MAX BATCH_LIMIT(256)

static struct error *visit_page(struct op *op, void *context, const struct log_walk *page)
{
	struct log_visit *visit = context;
	struct arena_mark mark = arena_mark(&op->arena);
	visit->has_damage |= page->damaged_count != 0;
	for (size_t i = 0; i < page->count && !visit->is_done; i++) {
		const struct log_row *row = &page->rows[i];
		if (!visit->count++)
			visit->first_previous = row->row.previous;
		visit->is_complete &= visit->count == 1 ? row->row.previous <= visit->last
							: row->row.previous == visit->last;
		visit->last = row->modseq;
		TRY(op_release(op, mark, visit->take(op, visit, row)));
	}
	return NULL;
}

static struct error *visit_all(struct op *op, struct commit *commit, struct account_id account,
	uint64_t modseq, struct log_visit *visit)
{
	const struct log_taker taker = {VISIT_ROWS_MAX, visit_page, visit};
	struct tail_request tail = tail_after(commit, account, modseq);
	TRY(deliver_pages(op, commit, account, &tail, &taker, &visit->is_done));
	visit->is_complete &= visit->count || modseq >= tail.state.modseq;
	return check_copy(op, &tail, visit->is_complete);
}

struct error *commit_log_visit(struct op *op, struct commit *commit, struct account_id account,
	uint64_t modseq, struct log_visit *visit)
{
	struct op scratch = *op;
	arena_init(&scratch.arena);
	scratch.overlapped = NULL;
	*visit = (struct log_visit){
		visit->take, visit->context, .last = modseq, .is_complete = true};
	struct error *err = op_error_copy(op, visit_all(&scratch, commit, account, modseq, visit));
	op->has_to_wait |= scratch.has_to_wait;
	op_done(&scratch);
	return err;
}

struct rewinding {
	struct tail_request tail; /* its rows are in descending order */
	struct log_rewind *rewind;
	size_t most;
};

/* Adds the row to the result if it is the next one in the chain of `previous` links. */
static void take_previous(struct op *op, struct rewinding *r, const struct log_row *row)
{
	if (r->tail.count == r->most || row->modseq != r->rewind->next)
		return;
	log_copy_row(op, row, &r->tail.rows[r->tail.count++]);
	r->rewind->next = row->row.previous;
}

static struct error *rewind_tail(struct op *op, const struct head *head, void *context)
{
	struct rewinding *r = context;
	r->tail.state = head->state;
	r->tail.place = log_source_of(r->tail.commit, r->tail.owner, head);
	for (size_t i = head_tail_after(head, r->rewind->next); i-- > 0;)
		take_previous(op, r, &head->tail[i]);
	return NULL;
}

/* Reads log rows backwards from one segment. Sets *ret_is_passed if the segment begins after the
 * wanted row. */
static struct error *rewind_segment(struct op *op, struct rewinding *r, bool *ret_is_passed)
{
	const struct tail_request *tail = &r->tail;
	struct arena *arena = &op->arena;
	struct engine_rows found;
	struct log_walk page;
	ROUTE_VIA(op, tail->place.via);
	TRY(engine_scan(tail->commit->engine, op, &account_log_table,
		key_log_segment(arena, tail->place.generation,
			tail->state.segment - r->rewind->segments_done),
		key_u64_row(arena, 0), key_u64_row(arena, r->rewind->next + 1), r->most, true,
		READ_NORMAL, &found));
	TRY(decode_segment(op, &found, &page));
	for (size_t i = 0; i < page.count; i++)
		take_previous(op, r, &page.rows[i]);
	*ret_is_passed = !found.count;
	return NULL;
}

struct error *commit_log_back(struct op *op, struct commit *commit, struct account_id account,
	struct log_rewind *rewind, size_t most, struct log_row **ret_rows, size_t *ret_count)
{
	struct rewinding r = {tail_after(commit, account, 0), rewind, most};
	bool is_passed = true;
	*ret_rows = r.tail.rows = ARENA_ARRAY(&op->arena, struct log_row, most);
	TRY(commit_read(op, commit, account, rewind_tail, &r));
	/* The segment being filled may be empty. Two empty ones in a row mean an expired log. */
	for (int tried = 0; tried < 2 && is_passed && !r.tail.count && rewind->next &&
			    rewind->segments_done <= r.tail.state.segment;
		tried++) {
		TRY(rewind_segment(op, &r, &is_passed));
		rewind->segments_done += is_passed;
	}
	*ret_count = r.tail.count;
	return NULL;
}

static void unpack_walk(const struct log_walk *walk, struct log_row **ret_rows, size_t *ret_count,
	bool *ret_complete)
{
	*ret_rows = walk->rows;
	*ret_count = walk->count;
	*ret_complete = walk->is_complete;
}

struct error *commit_log_since(struct op *op, struct commit *commit, struct account_id account,
	uint64_t modseq, struct log_row **ret_rows, size_t *ret_count, bool *ret_complete)
{
	struct log_walk walk;
	TRY(commit_log_walk(op, commit, account, modseq, &walk));
	unpack_walk(&walk, ret_rows, ret_count, ret_complete);
	return NULL;
}

struct error *commit_log_cached_since(struct op *op, struct commit *commit,
	struct account_id account, uint64_t modseq, struct log_row **ret_rows, size_t *ret_count,
	bool *ret_complete)
{
	struct tail_request tail = tail_after(commit, account, modseq);
	struct log_walk walk;
	tail.with_recent = true;
	TRY(commit_read_cached(op, commit, account, copy_tail, &tail));
	TRY(join(op, commit, &tail, &walk));
	unpack_walk(&walk, ret_rows, ret_count, ret_complete);
	return NULL;
}

struct unapplied_request {
	struct tail_request tail;
	struct unapplied *log;
	struct error *(*also)(struct op *op, const struct head *head, void *context);
	void *context;
};

static struct error *copy_unapplied(struct op *op, const struct head *head, void *context)
{
	struct unapplied_request *request = context;
	struct unapplied *log = request->log;
	*log = (struct unapplied){
		.epoch = head->epoch, .state = head->state, .applied = head_applied(head)};
	request->tail.after = log->applied;
	TRY(request->also(op, head, request->context));
	return copy_tail(op, head, &request->tail);
}

struct error *log_read_unapplied(struct op *op, struct commit *commit,
	struct commit_account *account,
	struct error *(*also)(struct op *op, const struct head *head, void *context), void *context,
	struct unapplied *ret_log)
{
	struct unapplied_request request = {
		{.with_recent = true, .commit = commit, .owner = account->owner}, ret_log, also,
		context};
	struct log_walk walk = {0};
	TRY(commit_read_cached(op, commit, account->id, copy_unapplied, &request));
	size_t most = account->page_rows;
	const struct tail_request *tail = &request.tail;
	if (tail->state.trimmed > tail->after) {
		TRY(log_read_page(op, commit, &tail->place, &tail->state, tail->after,
			most ? most : commit_settings.tail_entries, &walk));
		ret_log->has_more =
			walk.is_complete && walk.rows[walk.count - 1].modseq < tail->state.trimmed;
	}
	if (!ret_log->has_more)
		TRY(append_tail(op, tail, &walk));
	if (!walk.is_complete)
		return op_fail(op, ERR_CORRUPT, "the log has a gap after the last applied entry");
	if (most && walk.count > most) {
		walk.count = most;
		ret_log->has_more = true;
	}
	ret_log->place = request.tail.place;
	ret_log->rows = walk.rows;
	ret_log->count = walk.count;
	return NULL;
}

static struct tail_request planned_tail(struct op *op, struct commit_plan *plan, uint64_t modseq)
{
	struct tail_request tail = {.after = modseq,
		.with_recent = true,
		.commit = plan->commit,
		.owner = plan->account->owner};
	view_tail(op, plan->head, plan->log_count, &tail);
	tail.state.modseq = plan->state.modseq;
	for (size_t i = 0; i < plan->log_count; i++)
		if (plan->logs[i].modseq > modseq)
			tail.rows[tail.count++] = plan->logs[i];
	return tail;
}

struct error *plan_log_since(struct op *op, struct commit_plan *plan, uint64_t modseq,
	struct log_row **ret_rows, size_t *ret_count, bool *ret_complete)
{
	const struct tail_request tail = planned_tail(op, plan, modseq);
	struct log_walk walk;
	TRY(join(op, plan->commit, &tail, &walk));
	unpack_walk(&walk, ret_rows, ret_count, ret_complete);
	return NULL;
}

/* ---- By key ---- */

static struct error *join_by_keys(struct op *op, struct commit *commit,
	struct commit_account *account, const struct tail_request *tail, log_key_lister list_keys,
	const struct slice *keys, size_t key_count, struct log_walk *ret_walk)
{
	const struct trimmed_log log = {tail->place, tail->state, tail->after};
	*ret_walk = (struct log_walk){.rows = tail->rows, .count = tail->count};
	if (tail->state.trimmed <= tail->after)
		return NULL;
	if (tail->is_copy)
		return op_fail(op, ERR_UNAVAILABLE, "the account's home does not answer");
	TRY(log_index_find(op, commit, account, &log, list_keys, keys, key_count, ret_walk));
	return append_tail(op, tail, ret_walk);
}

struct error *plan_log_with_keys(struct op *op, struct commit_plan *plan, uint64_t modseq,
	log_key_lister list_keys, const struct slice *keys, size_t key_count,
	struct log_row **ret_rows, size_t *ret_count)
{
	const struct tail_request tail = planned_tail(op, plan, modseq);
	struct log_walk walk;
	TRY(join_by_keys(
		op, plan->commit, plan->account, &tail, list_keys, keys, key_count, &walk));
	*ret_rows = walk.rows;
	*ret_count = walk.count;
	return NULL;
}

static struct error *list_once_key(struct op *op, const struct log_row *row, struct buf *keys)
{
	if (row->row.once_key.len)
		buf_slice(keys, row->row.once_key);
	return NULL;
}

static struct error *find_once(struct op *op, struct commit *commit, struct commit_account *account,
	const struct tail_request *tail, struct slice key, const struct log_row **ret_row)
{
	struct log_walk walk;
	*ret_row = NULL;
	TRY(join_by_keys(op, commit, account, tail, list_once_key, &key, 1, &walk));
	for (size_t i = walk.count; i-- > 0 && !*ret_row;)
		if (slice_equal(walk.rows[i].row.once_key, key))
			*ret_row = &walk.rows[i];
	return NULL;
}

struct error *plan_find_idempotency_key(struct op *op, struct commit_plan *plan,
	struct slice once_key, uint64_t modseq, const struct log_row **ret_row)
{
	const struct tail_request tail = planned_tail(op, plan, modseq);
	return find_once(op, plan->commit, plan->account, &tail, once_key, ret_row);
}

struct error *commit_find_idempotency_key(struct op *op, struct commit *commit,
	struct account_id id, struct slice once_key, uint64_t modseq,
	const struct log_row **ret_row)
{
	struct tail_request tail = tail_after(commit, id, modseq);
	tail.with_recent = true;
	TRY(commit_read_cached(op, commit, id, copy_tail, &tail));
	struct commit_account *account = account_get(commit, id);
	struct error *err = find_once(op, commit, account, &tail, once_key, ret_row);
	account_put(commit, account);
	return err;
}
