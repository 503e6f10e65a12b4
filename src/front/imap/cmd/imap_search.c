/* SEARCH resolves its message sets against the session's view, and leaves the matching to a query.
 * The query runs in steps, so that a long search gives up its thread and can report progress. The
 * matches are kept as UIDs, and become sequence numbers only when the response is written. Messages
 * that could not be searched do not fail the command; an untagged NO tells the client how many
 * there were. */

#include "front/imap/cmd/imap_search.h"

#include "format/imap/imap_string.h"
#include "front/imap/imap_limit.h"
#include "front/imap/imap_live.h"

/* Resolves the message sets in the tree to UIDs of the view. The parser bounds the recursion. */
static struct error *resolve_sets(struct op *op, struct imap_session *session,
	struct imap_args *args, struct search_node *node)
{
	if (node->kind == SEARCH_UID) {
		const struct imap_set_node *set = (const struct imap_set_node *)node;
		if (set->is_by_number && !set->sequence.is_saved && session->has_uidonly)
			return imap_bad(
				op, args, "[UIDREQUIRED] Use UIDs instead of sequence numbers");
		imap_view_existing_uids(
			&op->arena, session->view, &set->sequence, !set->is_by_number, &node->uids);
	}
	for (struct search_node *child = node->first; child; child = child->next)
		TRY(resolve_sets(op, session, args, child));
	return NULL;
}

struct summary {
	uint32_t min, max; /* UIDs or sequence numbers, as requested */
	uint64_t count;
	uint64_t modseq;        /* the highest among `uids` */
	struct uid_set uids;    /* the returned messages: all, or MIN, MAX and the page */
	struct uid_set numbers; /* all or the page, as UIDs or sequence numbers */
	struct buf scores;      /* the relevancy scores of `numbers`, as text (RFC 6203 4) */
};

static uint64_t modseq_of(const struct snapshot *now, uint32_t uid)
{
	uint32_t position;
	struct snapshot_message message;
	return snapshot_find(now, uid, &position, &message) ? message.modseq : 0;
}

bool imap_search_covers_all_matches(unsigned returns)
{
	const unsigned some = SEARCH_RETURN_MIN | SEARCH_RETURN_MAX | SEARCH_RETURN_PARTIAL;
	return !(returns & some) || (returns & (SEARCH_RETURN_ALL | SEARCH_RETURN_COUNT));
}

static void summarise(struct op *op, struct imap_session *session, const struct snapshot *now,
	const struct search_run *run, bool by_uid, struct summary *summary)
{
	const struct search_request *request = run->request;
	const struct uid_set *found = run->query.result;
	bool has_scores = request->returns & SEARCH_RETURN_RELEVANCY;
	struct uid_cursor cursor = {0};
	uint64_t count = uid_set_size(found), from = 0, to = count;
	bool all = imap_search_covers_all_matches(request->returns);
	uint32_t uid;
	if (request->page.is_wanted)
		query_page_bounds(&request->page, count, &from, &to);
	uid_set_init(&summary->numbers, &op->arena);
	uid_set_init(&summary->uids, &op->arena);
	summary->scores = buf_in(&op->arena);
	for (uint64_t i = 0; uid_cursor_next(found, &cursor, &uid); i++) {
		uint32_t number = by_uid ? uid : imap_view_sequence(session->view, uid);
		bool on_page = i >= from && i < to;
		if (i == 0)
			summary->min = number;
		summary->max = number;
		if (on_page)
			uid_set_add(&summary->numbers, number);
		if (on_page && has_scores)
			buf_printf(&summary->scores, "%s%u", summary->scores.len ? " " : "",
				query_score(&run->query, uid));
		if (!all && !(request->page.is_wanted && on_page) &&
			!((request->returns & SEARCH_RETURN_MIN) && i == 0) &&
			!((request->returns & SEARCH_RETURN_MAX) && i + 1 == count))
			continue;
		summary->modseq = MAX_OF(summary->modseq, modseq_of(now, uid));
		uid_set_add(&summary->uids, uid);
	}
	summary->count = count;
}

/* "* SEARCH 2 84 882 (MODSEQ 917162500)" */
static void write_search(struct imap_session *session, const struct search_request *request,
	const struct summary *summary)
{
	struct uid_cursor cursor = {0};
	uint32_t number;
	buf_append(session->out, SLICE("* SEARCH"));
	while (uid_cursor_next(&summary->numbers, &cursor, &number)) {
		buf_append_char(session->out, ' ');
		buf_decimal(session->out, number);
	}
	if (request->uses_modseq && summary->count)
		buf_printf(session->out, " (MODSEQ %llu)", (unsigned long long)summary->modseq);
	buf_append(session->out, SLICE("\r\n"));
}

/* " PARTIAL (-1:-100 5,7)" (RFC 9394 3.1) */
static void write_page(
	struct buf *out, const struct search_request *request, const struct uid_set *numbers)
{
	buf_append(out, SLICE(" PARTIAL ("));
	imap_page_print(&request->page, out);
	buf_append_char(out, ' ');
	if (uid_set_is_empty(numbers))
		buf_append(out, SLICE("NIL"));
	else
		uid_set_print(numbers, out);
	buf_append_char(out, ')');
}

/* "* ESEARCH (TAG "A282") MIN 2 COUNT 3" (RFC 4731) */
static void write_esearch(struct imap_session *session, const struct imap_args *args,
	const struct search_request *request, const struct summary *summary)
{
	struct buf *out = session->out;
	unsigned returns = request->returns;
	bool any = summary->count > 0;
	buf_append(out, SLICE("* ESEARCH (TAG "));
	imap_print_string(out, args->tag);
	buf_append(out, args->is_uid ? SLICE(") UID") : SLICE(")"));
	if ((returns & SEARCH_RETURN_MIN) && any)
		buf_printf(out, " MIN %u", summary->min);
	if ((returns & SEARCH_RETURN_MAX) && any)
		buf_printf(out, " MAX %u", summary->max);
	if ((returns & SEARCH_RETURN_COUNT))
		buf_printf(out, " COUNT %llu", (unsigned long long)summary->count);
	if ((returns & SEARCH_RETURN_ALL) && any) {
		buf_append(out, SLICE(" ALL "));
		uid_set_print(&summary->numbers, out);
	}
	if (returns & SEARCH_RETURN_PARTIAL)
		write_page(out, request, &summary->numbers);
	if (summary->scores.len)
		buf_printf(out, " RELEVANCY (" SLICE_FMT ")",
			SLICE_ARG(buf_as_slice(&summary->scores)));
	if (request->uses_modseq && summary->modseq)
		buf_printf(out, " MODSEQ %llu", (unsigned long long)summary->modseq);
	buf_append(out, SLICE("\r\n"));
}

static void write_result(struct op *op, struct imap_session *session, const struct imap_args *args,
	const struct search_run *run, const struct snapshot *now)
{
	struct summary summary = {0};
	const struct search_request *request = run->request;
	summarise(op, session, now, run, args->is_uid, &summary);
	if (request->returns & SEARCH_RETURN_SAVE)
		imap_view_save(session->view, &summary.uids);
	/* SAVE alone has no ESEARCH response (RFC 5182 2.1). */
	if ((request->returns & ~(SEARCH_RETURN_UPDATE | SEARCH_RETURN_CONTEXT)) ==
		SEARCH_RETURN_SAVE)
		return;
	if (request->is_extended || session->has_rev2)
		write_esearch(session, args, request, &summary);
	else
		write_search(session, request, &summary);
}

struct query_scope imap_query_scope(const struct imap_session *session)
{
	return (struct query_scope){.store = session->store,
		.search = session->search,
		.account = session->selected.owner,
		.mailbox = session->selected.id,
		.recent = &session->view->recent,
		.hides_threads = !principal_owns(imap_principal(session), session->selected.owner)};
}

struct error *imap_search_begin(struct op *op, struct imap_session *session, struct imap_args *args,
	struct search_request *request, struct search_run *ret_run)
{
	struct snapshot *now;
	const struct query query = {.scope = imap_query_scope(session),
		.filter = request->root,
		.limit = imap_message_limit,
		.keeps_scores = request->has_fuzzy};
	*ret_run = (struct search_run){.request = request};
	imap_progress_begin(&ret_run->progress);
	TRY(resolve_sets(op, session, args, request->root));
	if (request->uses_modseq)
		imap_enable_condstore(session);
	TRY(imap_selected_snapshot(op, session, &now));
	query_begin(op, &query, session->view->shown, now, &ret_run->query);
	snapshot_unref(now);
	args->limited_to = ret_run->query.limited_to;
	return NULL;
}

struct error *imap_search_run(struct op *op, struct imap_session *session,
	const struct snapshot *now, struct search_run *run, bool *ret_more)
{
	const struct imap_pace pace = imap_pace_begin(session, &run->progress);
	TRY(query_step(op, &run->query, now, &pace.pace, ret_more));
	if (!*ret_more && run->query.unread)
		buf_printf(session->out,
			"* NO [UNAVAILABLE] The attachments of %llu messages have not been indexed "
			"yet\r\n",
			(unsigned long long)run->query.unread);
	if (!*ret_more && run->query.lost)
		buf_printf(session->out,
			"* NO [CORRUPTION] %llu messages cannot be read, and were not searched\r\n",
			(unsigned long long)run->query.lost);
	return NULL;
}

void imap_search_failed(struct op *op, struct imap_session *session, const struct imap_args *args,
	const struct search_request *request)
{
	struct uid_set none;
	if (args->is_bad || !(request->returns & SEARCH_RETURN_SAVE))
		return;
	uid_set_init(&none, &op->arena);
	imap_view_save(session->view, &none);
}

struct search {
	struct search_request request;
	struct search_run run;
};

static struct error *begin(
	struct op *op, struct imap_session *session, struct imap_args *args, struct search *search)
{
	TRY(imap_search_parse(op, args, &search->request));
	/* The tag of an updating search must be unique (RFC 5267 4.3). */
	if ((search->request.returns & SEARCH_RETURN_UPDATE) && imap_live_has(session, args->tag))
		return imap_bad(op, args, "The tag is in use by an updating search");
	/* CHARSET is not allowed after UTF8=ACCEPT (RFC 9755 3). */
	if (session->has_utf8 && search->request.has_charset)
		return imap_bad(op, args, "CHARSET is not allowed with UTF8=ACCEPT");
	return imap_search_begin(op, session, args, &search->request, &search->run);
}

static void end(struct op *op, struct imap_session *session, const struct imap_args *args,
	const struct search *search, const struct snapshot *now)
{
	write_result(op, session, args, &search->run, now);
	if (search->request.returns & SEARCH_RETURN_UPDATE)
		imap_live_begin(session, args, &search->run);
}

static struct error *step(
	struct op *op, struct imap_session *session, struct imap_args *args, struct search *search)
{
	struct snapshot *now;
	TRY(imap_selected_snapshot(op, session, &now));
	struct error *err = imap_search_run(op, session, now, &search->run, &args->wants_more);
	if (!err && !args->wants_more)
		end(op, session, args, search, now);
	if (!err && args->wants_more)
		imap_progress_report(session, args, &search->run.progress, search->run.query.read,
			uid_set_size(&search->run.query.candidates));
	snapshot_unref(now);
	return err;
}

/* SEARCH (RFC 9051 6.4.4) */
IMAP_HANDLER(imap_search)
{
	struct search *search = args->cursor;
	struct error *err = NULL;
	if (!search) {
		search = ARENA_NEW(&op->arena, struct search);
		err = begin(op, session, args, search);
	}
	args->cursor = search;
	if (!err)
		err = step(op, session, args, search);
	if (err)
		imap_search_failed(op, session, args, &search->request);
	return err;
}
