/* FETCH resolves its message set and sets \Seen once, and then writes the responses in steps. Rows
 * are read a page at a time, and memory is released after each message, so the content of a large
 * FETCH is never held at once. A step ends when the client lags or the step's time is used up, and
 * the next one continues on a new snapshot. Damaged and missing messages are skipped. Any error
 * about them comes at the end of the command, so that the client still gets the others. */

#include "front/imap/cmd/imap_fetch.h"

#include "users/access/messages.h"
#include "base/clock.h"
#include "front/imap/imap_limit.h"
#include "format/list_fields.h"
#include "mail/store/messages/details.h"

/* Rows are read this many at a time. The output limit is checked after each message. */
#define PAGE_SIZE 64
/* At most this many messages without a row are checked by check_rowless. */
#define ROWLESS_MAX 16

/* A step keeps its thread for this long after its first message, so that the cost of setting up the
 * step pays off. */
#define TURN_NS (50 * NS_PER_MS)

struct fetch {
	struct fetch_request request;
	struct uid_set uids;           /* the messages to return */
	struct uid_set seen;           /* the messages on which this command has set \Seen */
	struct uid_cursor cursor;      /* the position after the last finished message */
	uint32_t next;                 /* all lower UIDs are done */
	uint32_t page_end;             /* the last UID of the page that is being written */
	uint32_t read_ahead_to;        /* the last UID whose content was read ahead */
	bool misses_some;              /* a sequence number names an expunged message */
	bool has_unknown_encoding;     /* BINARY met an unknown transfer encoding */
	uint32_t rowless[ROWLESS_MAX]; /* UIDs for which no row was found */
	size_t rowless_count;
	/* The error of the first damaged message, and the number of such messages. */
	struct error *damage;
	size_t damaged_count;
	uint64_t turn_ends_ns; /* 0 until this step has written a message */
};

static void add_changed(const struct snapshot *now, const struct fetch_request *request,
	const struct uid_set *there, struct uid_set *uids)
{
	struct uid_cursor cursor = {0};
	uint32_t uid, position;
	struct snapshot_message message;
	while (uid_cursor_next(there, &cursor, &uid))
		if (snapshot_find(now, uid, &position, &message) &&
			message.modseq > snapshot_own_modseq(now, request->changed_since))
			uid_set_add(uids, uid);
}

/* Reduces the set to the PARTIAL range (RFC 9394 3.3). CHANGEDSINCE applies afterwards (3.4). */
static void keep_page(struct op *op, const struct query_page *page, struct uid_set *uids)
{
	struct uid_set kept;
	struct uid_cursor cursor = {0};
	uint64_t from, to;
	uint32_t uid;
	query_page_bounds(page, uid_set_size(uids), &from, &to);
	uid_set_init(&kept, &op->arena);
	for (uint64_t i = 0; i < to && uid_cursor_next(uids, &cursor, &uid); i++)
		if (i >= from)
			uid_set_add(&kept, uid);
	*uids = kept;
}

/* Removes the UIDs that the view still shows. Their expunge is reported when the view moves, and
 * must not be reported twice. */
static void leave_out_shown(struct arena *arena, const struct snapshot *shown,
	const struct uid_set *uids, struct uid_set *ret_rest)
{
	uid_set_init(ret_rest, arena);
	for (size_t i = 0; i < uids->count; i++) {
		uint64_t first = uids->ranges[i].first, last = uids->ranges[i].last;
		uint32_t position = snapshot_lower_bound(shown, uids->ranges[i].first);
		for (; position < snapshot_count(shown); position++) {
			uint32_t uid = snapshot_at(shown, position).uid;
			if (uid > last)
				break;
			if (uid > first)
				uid_set_add_range(ret_rest, (uint32_t)first, uid - 1);
			first = (uint64_t)uid + 1;
		}
		if (first <= last)
			uid_set_add_range(ret_rest, (uint32_t)first, (uint32_t)last);
	}
}

/* Writes "VANISHED (EARLIER)" for the requested UIDs that were expunged. */
static struct error *write_vanished(struct op *op, struct imap_session *session,
	const struct fetch_request *request, struct snapshot *now)
{
	struct mailbox_changes changes;
	struct uid_set asked, gone, vanished;
	TRY(mailbox_changes_since(op, session->store, session->selected.owner, now,
		request->changed_since, &changes));
	uid_set_init(&asked, &op->arena);
	for (size_t i = 0; i < request->messages.count; i++) {
		struct uid_range range = request->messages.ranges[i];
		uint32_t first = range.first ? range.first : UINT32_MAX;
		uint32_t last = range.last ? range.last : UINT32_MAX;
		uid_set_add_range(&asked, MIN_OF(first, last), MAX_OF(first, last));
	}
	uid_set_intersect(&op->arena, &changes.vanished, &asked, &gone);
	leave_out_shown(&op->arena, session->view->shown, &gone, &vanished);
	if (uid_set_is_empty(&vanished))
		return NULL;
	buf_append(session->out, SLICE("* VANISHED (EARLIER) "));
	imap_write_uid_set(session, &vanished);
	buf_append(session->out, SLICE("\r\n"));
	return NULL;
}

static struct error *choose_messages(struct op *op, struct imap_session *session,
	struct imap_args *args, struct snapshot *now, struct fetch *fetch)
{
	struct uid_set named;
	const struct fetch_request *request = &fetch->request;
	TRY(imap_view_uids(op, args, session->view, &request->messages, args->is_uid, &named));
	if (request->page.is_wanted)
		TRY(imap_limit_check(op, args, query_page_size(&request->page), NULL));
	if (request->page.is_wanted)
		keep_page(op, &request->page, &named);
	uid_set_init(&fetch->uids, &op->arena);
	if (request->has_changed_since)
		add_changed(now, request, &named, &fetch->uids);
	else
		fetch->uids = named;
	if (!request->page.is_wanted)
		imap_limit_keep(op, args, &fetch->uids);
	if (request->wants_vanished)
		TRY(write_vanished(op, session, request, now));
	return NULL;
}

/* Sets \Seen for a fetch without PEEK, in one change for the whole command. */
static struct error *set_seen(struct op *op, struct imap_session *session,
	const struct snapshot *now, struct fetch *fetch)
{
	struct uid_cursor cursor = {0};
	uint32_t uid, position;
	struct snapshot_message message;
	struct uid_set unseen;
	uid_set_init(&unseen, &op->arena);
	while (uid_cursor_next(&fetch->uids, &cursor, &uid))
		if (snapshot_find(now, uid, &position, &message) && !(message.flags & FLAG_SEEN))
			uid_set_add(&unseen, uid);
	if (uid_set_is_empty(&unseen))
		return NULL;
	struct principal who = imap_principal(session);
	bool has_remote_homes = access_has_remote_homes(who), is_away = false;
	if (has_remote_homes)
		TRY(access_is_home_away(op, who, session->selected.owner, &is_away));
	if (is_away)
		return NULL;
	struct flag_change change = {.mode = FLAGS_ADD, .flags = FLAG_SEEN};
	struct flag_result result;
	struct error *err;
	{
		OP_MODE(op, allows_stale_read, false);
		err = access_change_flags(op, who, &session->selected, &unseen, &change, &result);
	}
	/* The flag was certainly not set. Return the message anyway, because it can be read. */
	if (err && err->kind == ERR_UNAVAILABLE)
		return NULL;
	/* With remote homes, these errors suggest that a cut between data centres has just begun.
	 * Return the message anyway. If the flag was set, a later update reports it. */
	if (err && has_remote_homes && (err->kind == ERR_TIMEOUT || err->kind == ERR_UNCERTAIN))
		return NULL;
	TRY(err);
	fetch->seen = result.changed;
	return NULL;
}

/* Does the command need the account's current state? It does not if it asks only for immutable data
 * of messages that are in the view. A `*`, or a number beyond the view, may match new messages. */
static bool needs_current_state(
	const struct imap_session *session, const struct fetch_request *request)
{
	const struct imap_sequence *messages = &request->messages;
	const struct snapshot *shown = session->view->shown;
	uint32_t count = snapshot_count(shown), last = count;
	if (request->by_uid && count)
		last = snapshot_at(shown, count - 1).uid;
	for (size_t i = 0; i < messages->count; i++) {
		struct uid_range range = messages->ranges[i];
		if (!range.first || !range.last || MAX_OF(range.first, range.last) > last)
			return true;
	}
	return messages->is_saved || request->wants_flags || request->wants_modseq ||
	       request->has_changed_since || request->sets_seen;
}

static struct error *begin(struct op *op, struct imap_session *session, struct imap_args *args,
	struct fetch **ret_fetch)
{
	struct fetch *fetch = ARENA_NEW(&op->arena, struct fetch);
	struct snapshot *now;
	TRY(imap_fetch_parse(op, args, &fetch->request));
	if (fetch->request.wants_vanished && !session->has_qresync)
		return imap_bad(op, args, "Enable QRESYNC first");
	if (fetch->request.has_changed_since || fetch->request.wants_modseq)
		imap_enable_condstore(session);
	op->accepts_cached_head = !needs_current_state(session, &fetch->request);
	TRY(imap_selected_snapshot(op, session, &now));
	struct error *err = choose_messages(op, session, args, now, fetch);
	if (!err && fetch->request.sets_seen &&
		(access_settable_flags(&session->selected) & FLAG_SEEN))
		err = set_seen(op, session, now, fetch);
	snapshot_unref(now);
	if (err)
		return err;
	*ret_fetch = fetch;
	return NULL;
}

/* A step that has paused within a page continues with only the rest of that page, whose rows are
 * cached. Adding even one further row would read all rows again. */
static void take_page(struct op *op, struct fetch *fetch, struct uid_set *ret_page)
{
	struct uid_cursor cursor = fetch->cursor;
	const uint32_t end = fetch->next && fetch->next <= fetch->page_end ? fetch->page_end : 0;
	uint32_t uid;
	uid_set_init(ret_page, &op->arena);
	for (size_t count = 0; count < PAGE_SIZE && uid_cursor_next(&fetch->uids, &cursor, &uid);
		count++) {
		uid_set_add(ret_page, uid);
		fetch->page_end = uid;
		if (uid == end)
			break;
	}
}

static const struct message *find_row(const struct message *rows, size_t count, uint32_t uid)
{
	for (size_t i = 0; i < count; i++)
		if (rows[i].uid == uid)
			return &rows[i];
	return NULL;
}

static struct error *write_one(struct op *op, struct imap_session *session,
	const struct snapshot *now, struct fetch *fetch, const struct message *row, uint32_t uid)
{
	struct fetch_message message = {.snapshot = now,
		.row = row,
		.may_leave_backlog = true,
		.sequence = imap_view_sequence(session->view, uid),
		.seen_changed = uid_set_contains(&fetch->seen, uid)};
	uint32_t position;
	/* An expunged message exists for this client until its expunge is reported (RFC 2180
	 * 4.1.1). */
	if (!snapshot_find(now, uid, &position, &message.at)) {
		message.snapshot = session->view->shown;
		snapshot_find(message.snapshot, uid, &position, &message.at);
	}
	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err = NULL;
	bool is_there = message.sequence && (row || fetch->request.need == FETCH_NEEDS_SNAPSHOT);
	if (is_there)
		err = imap_fetch_write(op, session, &fetch->request, &message);
	fetch->has_unknown_encoding = message.has_unknown_encoding;
	/* The content of an expunged message may have been collected. */
	if (!is_there || (err && err->kind == ERR_NOT_FOUND && row && row->is_expunged)) {
		/* Either the message was expunged too long ago for the log to have it, or its row
		 * is lost. */
		if (!row && fetch->rowless_count < ROWLESS_MAX)
			fetch->rowless[fetch->rowless_count++] = uid;
		fetch->misses_some = fetch->misses_some || !fetch->request.by_uid;
		return NULL;
	}
	/* A damaged message must not keep the client from the ones after it. */
	if (err && err->kind == ERR_CORRUPT) {
		err = op_release(op, mark, err);
		fetch->damage = fetch->damage ? fetch->damage : err;
		fetch->damaged_count++;
		return NULL;
	}
	TRY(err);
	arena_release(&op->arena, mark);
	return NULL;
}

/* Reads a page's rows, including those of expunged messages that the view still shows. */
static struct error *read_rows(struct op *op, struct imap_session *session,
	const struct snapshot *now, const struct uid_set *page, struct message **ret_rows,
	size_t *ret_count)
{
	struct uid_set there, gone;
	struct message *expunged;
	size_t count;
	uid_set_split(&op->arena, page, now, &there, &gone);
	TRY(mailbox_known_messages(
		op, session->store, session->selected.owner, now, &there, ret_rows, ret_count));
	if (*ret_count == uid_set_size(page))
		return NULL;
	/* The rows are newer than the snapshot, so more messages may have been expunged since. */
	struct uid_cursor cursor = {0};
	for (uint32_t uid; uid_cursor_next(&there, &cursor, &uid);)
		if (!find_row(*ret_rows, *ret_count, uid))
			uid_set_add(&gone, uid);
	TRY(mailbox_expunged_messages(op, session->store, session->selected.owner,
		session->selected.id, snapshot_highest_modseq(session->view->shown), &gone,
		&expunged, &count));
	*ret_rows = arena_grow(&op->arena, *ret_rows, *ret_count * sizeof(struct message),
		(*ret_count + count + 1) * sizeof(struct message));
	for (size_t i = 0; i < count; i++)
		(*ret_rows)[(*ret_count)++] = expunged[i];
	return NULL;
}

/* Must each message's content be read? Previews and the list fields come from the summary
 * instead. */
static bool reads_each(const struct fetch_request *request)
{
	for (size_t i = 0; i < request->item_count; i++) {
		const struct fetch_item *item = &request->items[i];
		if (item->kind >= FETCH_SECTION && item->kind < FETCH_PREVIEW &&
			!list_fields_cover(&item->section))
			return true;
	}
	return false;
}

static bool reads_summaries(const struct fetch_request *request)
{
	for (size_t i = 0; i < request->item_count; i++) {
		const struct fetch_item *item = &request->items[i];
		bool is_section = item->kind >= FETCH_SECTION && item->kind < FETCH_PREVIEW;
		if (is_section ? list_fields_cover(&item->section) : item->kind >= FETCH_ENVELOPE)
			return true;
	}
	return false;
}

/* Chooses what to read ahead. The start of a large message usually has its header and its first
 * part, but reading the start is wasted if the whole message is needed. */
static unsigned ahead_mode(const struct fetch_request *request)
{
	unsigned mode = AHEAD_SMALL_MESSAGES;
	for (size_t i = 0; i < request->item_count; i++) {
		const struct fetch_item *item = &request->items[i];
		const struct section *section = &item->section;
		if (item->kind < FETCH_SECTION || item->kind >= FETCH_PREVIEW)
			continue;
		if (section->part_count)
			mode |= section->parts[0] == 1 ? AHEAD_STARTS : 0;
		else if (section->text == SECTION_HEADER || section_picks_fields(section) ||
			 (item->has_partial && (uint64_t)item->offset + item->length <= KIB(32)))
			mode |= AHEAD_STARTS;
		else
			return AHEAD_SMALL_MESSAGES;
	}
	return mode;
}

/* Plans the read-ahead. Content that an earlier step has read ahead is left out, even if the cache
 * has evicted it. */
static void plan_reads(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct fetch *fetch, const struct message *rows, size_t count,
	struct read_ahead *ahead)
{
	if (count == 1 && uid_set_size(&fetch->uids) == 1) {
		reading_run_follow(op, session->store, &session->fetched, session->selected.owner,
			now, rows->uid, ahead->mode);
		for (size_t i = 0; i < fetch->request.item_count; i++) {
			const struct fetch_item *item = &fetch->request.items[i];
			if (item->has_partial)
				reading_run_note_piece(
					&session->fetched, ahead, rows, item->offset, item->length);
		}
	}
	for (size_t i = 0; i < count; i++)
		if (rows[i].uid > fetch->read_ahead_to)
			read_ahead_add(ahead, &rows[i], 1);
}

/* A step ends between messages if the client is slow, or if other commands wait for a thread. */
static bool must_pause(struct imap_session *session, struct fetch *fetch)
{
	const uint64_t now_ns = clock_monotonic_ns();
	if (!fetch->turn_ends_ns)
		fetch->turn_ends_ns = now_ns + TURN_NS;
	return session->backlog || session_output_is_full(session->session) ||
	       (now_ns > fetch->turn_ends_ns && lane_has_waiting_tasks(LANE_BULK));
}

/* Writes the responses for one page. *ret_more: more pages follow. */
static struct error *write_page(struct op *op, struct imap_session *session,
	const struct snapshot *now, struct fetch *fetch, bool *ret_more)
{
	struct uid_set page;
	struct message *rows = NULL;
	size_t row_count = 0;
	take_page(op, fetch, &page);
	*ret_more = false;
	if (uid_set_is_empty(&page))
		return NULL;
	if (fetch->request.need > FETCH_NEEDS_SNAPSHOT)
		TRY(read_rows(op, session, now, &page, &rows, &row_count));
	if (reads_summaries(&fetch->request))
		TRY(summaries_read_ahead(op, session->store, rows, row_count));
	READ_AHEAD(ahead, session->store, ahead_mode(&fetch->request));
	if (reads_each(&fetch->request))
		plan_reads(op, session, now, fetch, rows, row_count, &ahead);
	struct uid_cursor cursor = {0};
	uint32_t uid;
	*ret_more = true;
	while (uid_cursor_next(&page, &cursor, &uid)) {
		const struct message *row = find_row(rows, row_count, uid);
		TRY(write_one(op, session, now, fetch, row, uid));
		fetch->read_ahead_to = MAX_OF(fetch->read_ahead_to, ahead.last_uid);
		uid_cursor_next(&fetch->uids, &fetch->cursor, &uid);
		fetch->next = uid + 1;
		if (must_pause(session, fetch))
			return NULL;
	}
	return NULL;
}

/* Returns the messages whose flags this step has reported, as of its snapshot. */
static void reported_in_step(
	struct op *op, const struct fetch *fetch, uint32_t from, struct uid_set *ret_findings)
{
	struct uid_set step;
	uid_set_init(&step, &op->arena);
	if (fetch->next > from)
		uid_set_add_range(&step, MAX_OF(from, 1), fetch->next - 1);
	uid_set_intersect(&op->arena, fetch->request.wants_flags ? &fetch->uids : &fetch->seen,
		&step, ret_findings);
}

static struct error *write_pages(
	struct op *op, struct imap_session *session, struct imap_args *args, struct fetch *fetch)
{
	struct snapshot *now;
	struct uid_set told;
	TRY(imap_selected_snapshot(op, session, &now));
	struct error *err = NULL;
	bool more = true;
	uint32_t from = fetch->next;
	uint64_t until_ns = clock_monotonic_ns() + IMAP_STEP_NS;
	fetch->turn_ends_ns = 0;
	if (fetch->request.wants_flags || !uid_set_is_empty(&fetch->seen))
		imap_announce_keywords(session, now);
	while (!err && more && !args->wants_more) {
		struct arena_mark mark = arena_mark(&op->arena);
		err = write_page(op, session, now, fetch, &more);
		if (!err)
			fetch->damage = op_release(op, mark, fetch->damage);
		args->wants_more =
			more && (must_pause(session, fetch) || clock_monotonic_ns() > until_ns);
	}
	reported_in_step(op, fetch, from, &told);
	imap_sync_to(op, session, now, args->is_uid, &told);
	return err;
}

/* Checks the UIDs for which FETCH found no row. If such a UID is still in the current snapshot, it
 * was not expunged and its row is lost. That is ERR_CORRUPT, so that the client is not told
 * EXPUNGEISSUED. */
static struct error *check_rowless(
	struct op *op, struct imap_session *session, const struct fetch *fetch)
{
	struct snapshot *now;
	size_t damaged = 0;
	if (!fetch->rowless_count)
		return NULL;
	TRY(imap_selected_snapshot(op, session, &now));
	for (size_t i = 0; i < fetch->rowless_count; i++) {
		uint32_t position;
		struct snapshot_message message;
		damaged += snapshot_find(now, fetch->rowless[i], &position, &message);
	}
	snapshot_unref(now);
	if (!damaged)
		return NULL;
	return op_fail(op, ERR_CORRUPT, "rows of %zu messages or more are lost", damaged);
}

/* FETCH (RFC 9051 6.4.5, RFC 7162 3.1.4 and 3.2.6, RFC 3516) */
IMAP_HANDLER(imap_fetch)
{
	struct fetch *fetch = args->cursor;
	if (!fetch)
		TRY(begin(op, session, args, &fetch));
	args->cursor = fetch;
	struct error *err = write_pages(op, session, args, fetch);
	if (err && fetch->has_unknown_encoding)
		args->no_code = SLICE("UNKNOWN-CTE");
	TRY(err);
	if (args->wants_more)
		return NULL;
	if (fetch->damage)
		return op_wrap(op, fetch->damage, "damaged messages: %zu", fetch->damaged_count);
	TRY(check_rowless(op, session, fetch));
	if (!fetch->misses_some)
		return NULL;
	args->no_code = SLICE("EXPUNGEISSUED");
	return op_fail(op, ERR_NOT_FOUND, "Some of the messages no longer exist");
}
