#include "front/imap/cmd/imap_sort.h"

#include "format/imap/imap_string.h"
#include "front/imap/imap_limit.h"
#include "front/imap/imap_thread_print.h"
#include "search/query/sort.h"

/* The command's state across steps, in the operation's arena. */
struct sort_command {
	struct sort_request request;
	struct search_run run;
	bool has_found; /* the search has ended */
	struct sorting sorted;
};

/* ---- SORT ---- */

static uint64_t highest_modseq(
	const struct snapshot *now, const struct sort_item *items, size_t count)
{
	uint64_t modseq = 0;
	for (size_t i = 0; i < count; i++) {
		uint32_t position;
		struct snapshot_message message;
		if (snapshot_find(now, items[i].uid, &position, &message))
			modseq = MAX_OF(modseq, message.modseq);
	}
	return modseq;
}

/* Writes the numbers in sorted order, such as "5,3:4,1". Only ascending runs become ranges. */
static void write_ordered(struct buf *out, const struct sort_command *sorting)
{
	for (size_t i = 0; i < sorting->sorted.count;) {
		size_t end = i + 1;
		while (end < sorting->sorted.count &&
			sorting->sorted.items[end].number ==
				sorting->sorted.items[end - 1].number + 1)
			end++;
		if (i)
			buf_append_char(out, ',');
		buf_decimal(out, sorting->sorted.items[i].number);
		if (end - i > 1) {
			buf_append_char(out, ':');
			buf_decimal(out, sorting->sorted.items[end - 1].number);
		}
		i = end;
	}
}

/* Writes the RELEVANCY scores in sort order (RFC 6203 6). */
static void write_scores(struct buf *out, const struct sort_command *sorting)
{
	buf_append(out, SLICE(" RELEVANCY ("));
	for (size_t i = 0; i < sorting->sorted.count; i++)
		buf_printf(out, "%s%u", i ? " " : "", sorting->sorted.items[i].score);
	buf_append_char(out, ')');
}

/* RFC 5267 3: MIN and MAX are the first and the last message in the sort order. */
static void write_extended(struct imap_session *session, const struct imap_args *args,
	const struct sort_command *sorting, uint64_t modseq)
{
	struct buf *out = session->out;
	unsigned returns = sorting->request.search.returns;
	size_t count = sorting->sorted.count;
	buf_append(out, SLICE("* ESEARCH (TAG "));
	imap_print_string(out, args->tag);
	buf_append(out, args->is_uid ? SLICE(") UID") : SLICE(")"));
	if ((returns & SEARCH_RETURN_MIN) && count)
		buf_printf(out, " MIN %u", sorting->sorted.items[0].number);
	if ((returns & SEARCH_RETURN_MAX) && count)
		buf_printf(out, " MAX %u", sorting->sorted.items[count - 1].number);
	if (returns & SEARCH_RETURN_COUNT)
		buf_printf(out, " COUNT %zu", count);
	if ((returns & SEARCH_RETURN_ALL) && count) {
		buf_append(out, SLICE(" ALL "));
		write_ordered(out, sorting);
	}
	if ((returns & SEARCH_RETURN_RELEVANCY) && count)
		write_scores(out, sorting);
	if (sorting->request.search.uses_modseq && count)
		buf_printf(out, " MODSEQ %llu", (unsigned long long)modseq);
	buf_append(out, SLICE("\r\n"));
}

/* If only MIN or MAX is requested, keeps just those messages and returns true. */
static bool keep_ends(struct sort_command *sorting)
{
	unsigned returns = sorting->request.search.returns;
	bool wants_min = returns & SEARCH_RETURN_MIN;
	bool wants_max = returns & SEARCH_RETURN_MAX;
	if (!sorting->sorted.count || imap_search_covers_all_matches(returns))
		return false;
	const struct sort_item first = sorting->sorted.items[0];
	const struct sort_item last = sorting->sorted.items[sorting->sorted.count - 1];
	sorting->sorted.count = 0;
	if (wants_min)
		sorting->sorted.items[sorting->sorted.count++] = first;
	if (wants_max)
		sorting->sorted.items[sorting->sorted.count++] = last;
	return true;
}

static void save(struct op *op, struct imap_session *session, const struct sort_command *sorting,
	bool has_ends_alone)
{
	struct uid_set ends;
	if (!has_ends_alone) {
		imap_view_save(session->view, sorting->run.query.result);
		return;
	}
	uid_set_init(&ends, &op->arena);
	for (size_t i = 0; i < sorting->sorted.count; i++)
		uid_set_add(&ends, sorting->sorted.items[i].uid);
	imap_view_save(session->view, &ends);
}

static void write_sort(struct op *op, struct imap_session *session, const struct imap_args *args,
	const struct snapshot *now, struct sort_command *sorting)
{
	struct buf *out = session->out;
	unsigned returns = sorting->request.search.returns;
	bool has_ends_alone = keep_ends(sorting);
	if (returns & SEARCH_RETURN_SAVE)
		save(op, session, sorting, has_ends_alone);
	/* RFC 5182 2.1: SAVE alone has no response. */
	if (returns == SEARCH_RETURN_SAVE)
		return;
	uint64_t modseq =
		sorting->request.search.uses_modseq
			? highest_modseq(now, sorting->sorted.items, sorting->sorted.count)
			: 0;
	if (sorting->request.search.is_extended) {
		write_extended(session, args, sorting, modseq);
		return;
	}
	buf_append(out, SLICE("* SORT"));
	for (size_t i = 0; i < sorting->sorted.count; i++) {
		buf_append_char(out, ' ');
		buf_decimal(out, sorting->sorted.items[i].number);
	}
	if (sorting->request.search.uses_modseq && sorting->sorted.count)
		buf_printf(out, " (MODSEQ %llu)", (unsigned long long)modseq);
	buf_append(out, SLICE("\r\n"));
}

/* ---- THREAD ---- */

static void write_thread(struct imap_session *session, const struct sort_command *sorting)
{
	struct buf *out = session->out;
	buf_append(out, sorting->sorted.count ? SLICE("* THREAD ") : SLICE("* THREAD"));
	imap_thread_print(sorting->sorted.threads, out);
	buf_append(out, SLICE("\r\n"));
}

/* ---- The commands ---- */

static struct error *take_items(struct op *op, struct imap_session *session,
	const struct imap_args *args, struct sort_command *sorting, bool *ret_more)
{
	const struct imap_pace pace = imap_pace_begin(session, &sorting->run.progress);
	sorting->sorted.numbering = args->is_uid ? NULL : session->view->shown;
	return sorting_step(op, &sorting->sorted, &pace.pace, ret_more);
}

static struct error *step(struct op *op, struct imap_session *session, struct imap_args *args,
	struct sort_command *sorting)
{
	struct snapshot *now;
	struct error *err = NULL;
	TRY(imap_selected_snapshot(op, session, &now));
	if (!sorting->has_found) {
		err = imap_search_run(op, session, now, &sorting->run, &args->wants_more);
		sorting->has_found = !err && !args->wants_more;
	}
	if (!err && sorting->has_found)
		err = take_items(op, session, args, sorting, &args->wants_more);
	if (!err && !args->wants_more && sorting->request.order.is_thread)
		write_thread(session, sorting);
	else if (!err && !args->wants_more)
		write_sort(op, session, args, now, sorting);
	/* The total work of searching and reading sort keys is unknown, so report no count. */
	if (!err && args->wants_more)
		imap_progress_report(session, args, &sorting->run.progress, 0, 0);
	snapshot_unref(now);
	return err;
}

typedef struct error *(*sort_parser)(
	struct op *op, struct imap_args *args, struct sort_request *ret_request);

static struct error *begin(struct op *op, struct imap_session *session, struct imap_args *args,
	sort_parser parse, struct sort_command *sorting)
{
	TRY(parse(op, args, &sorting->request));
	TRY(imap_search_begin(op, session, args, &sorting->request.search, &sorting->run));
	sorting->sorted =
		(struct sorting){.order = &sorting->request.order, .run = &sorting->run.query};
	/* RFC 9738 3.3: a partial sort would be useless, so refuse. */
	return args->limited_to ? imap_limit_refuse(op, args, imap_message_limit, 0) : NULL;
}

static struct error *go_on(
	struct op *op, struct imap_session *session, struct imap_args *args, sort_parser parse)
{
	struct sort_command *sorting = args->cursor;
	struct error *err = NULL;
	if (!sorting) {
		sorting = ARENA_NEW(&op->arena, struct sort_command);
		err = begin(op, session, args, parse, sorting);
	}
	args->cursor = sorting;
	if (!err)
		err = step(op, session, args, sorting);
	if (err)
		imap_search_failed(op, session, args, &sorting->request.search);
	return err;
}

/* SORT (RFC 5256 3) */
IMAP_HANDLER(imap_sort)
{
	return go_on(op, session, args, imap_sort_parse);
}

/* THREAD (RFC 5256 3) */
IMAP_HANDLER(imap_thread)
{
	return go_on(op, session, args, imap_thread_parse);
}
