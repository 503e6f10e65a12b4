/* Email/query and Email/queryChanges (RFC 8621 sections 4.4 and 4.5). */

#include "front/jmap/mail/email_sort.h"
#include "front/jmap/mail/methods.h"
#include "front/jmap/mail/state.h"

/* If a folder has less than this share of the account's messages, its own messages are sorted,
 * instead of filtering all of the account's. */
#define SMALL_FOLDER_SHARE 32
#define QUERY_CHANGES_MAX 10000
#define DEADLINE_CHECK_INTERVAL 4096

struct email_query {
	struct jmap_call *call;
	struct catalog *catalog;
	struct email_filter filter;
	struct email_sort sort;
	bool collapses;
	struct buf found; /* pointers to messages */
	size_t wanted;    /* the query may stop when it has found this many */
	/* If this is not NULL, a query by date may also stop after this message's position. */
	const struct catalog_message *last;
};

static void query_done(struct email_query *q)
{
	email_filter_done(&q->filter);
	buf_done(&q->found);
	catalog_close(&q->catalog);
}

#define AUTO_QUERY __attribute__((cleanup(query_done))) struct email_query

static struct error *query_read(struct email_query *q)
{
	TRY(jmap_argument_bool(q->call, "collapseThreads", &q->collapses));
	TRY(email_sort_read(q->call, &q->sort));
	TRY(jmap_catalog_open(q->call, q->call->account, &q->catalog));
	return email_filter_read(q->call, q->catalog, &q->filter);
}

static size_t found_count(const struct email_query *q)
{
	return q->found.len / sizeof(void *);
}

/* Returns the messages that may match, the oldest first. A message may appear twice in a row. */
static const struct catalog_message *const *candidates(struct email_query *q, size_t *ret_count)
{
	const struct catalog_message *const *all = catalog_messages(q->catalog, ret_count);
	const struct catalog_folder *folder = q->filter.folder;
	const size_t copy_count = folder ? folder->copy_count : 0;
	if (!q->filter.has_folder || copy_count > *ret_count / SMALL_FOLDER_SHARE)
		return all;
	const struct catalog_message **few =
		arena_alloc(&q->call->op->arena, (copy_count + 1) * sizeof(void *));
	*ret_count = 0;
	for (size_t i = 0; i < copy_count; i++)
		if (catalog_copy_is_visible(folder->copies[i]))
			few[(*ret_count)++] = folder->copies[i]->message;
	qsort(few, *ret_count, sizeof(void *), catalog_compare_dates);
	return few;
}

/* Messages that match or may match, in the order of the results. */
struct page {
	const struct catalog_message *messages[QUERY_PAGE_SIZE];
	enum certainty matches[QUERY_PAGE_SIZE];
	size_t count;
	size_t rejected; /* the candidates that did not match, on all pages so far */
	bool collapses;
	uint64_t mark; /* marks the threads that have a result */
};

static bool is_collapsed(const struct page *page, const struct catalog_message *message)
{
	return page->collapses && message->thread->mark == page->mark;
}

/* Each round decides one more text condition for every undecided message. */
static struct error *finish_page(struct email_query *q, struct page *page)
{
	while (q->filter.search.page_count) {
		TRY(email_search_read_page(&q->filter.search));
		for (size_t i = 0; i < page->count; i++) {
			if (page->matches[i] == PERHAPS)
				page->matches[i] =
					email_filter_matches(&q->filter, page->messages[i]);
			TRY(q->filter.err);
		}
	}

	for (size_t i = 0; i < page->count; i++) {
		const struct catalog_message *message = page->messages[i];
		if (page->matches[i] != CERTAINLY || is_collapsed(page, message)) {
			page->rejected++;
			continue;
		}
		if (page->collapses)
			message->thread->mark = page->mark;
		buf_append(&q->found, slice_of(&message, sizeof(void *)));
	}
	page->count = 0;
	return NULL;
}

static bool is_after(const struct catalog_message *message, const struct catalog_message *other,
	bool is_ascending)
{
	const int order = catalog_compare_dates(&message, &other);
	return is_ascending ? order > 0 : order < 0;
}

static struct error *collect_once(
	struct email_query *q, bool is_ascending, bool collapses, size_t wanted)
{
	size_t count;
	const struct catalog_message *const *messages = candidates(q, &count), *previous = NULL;
	struct page page = {.collapses = collapses, .mark = catalog_new_mark(q->catalog)};
	for (size_t i = 0; i < count && found_count(q) < wanted; i++) {
		const struct catalog_message *message = messages[is_ascending ? i : count - 1 - i];
		if (q->last && is_after(message, q->last, is_ascending))
			break;
		if (message == previous || !catalog_visible(message->copies) ||
			is_collapsed(&page, message))
			continue;
		previous = message;
		const enum certainty matches = email_filter_matches(&q->filter, message);
		TRY(q->filter.err);
		if (i % DEADLINE_CHECK_INTERVAL == 0 && !op_time_left_ns(q->call->op))
			return op_fail(q->call->op, ERR_TIMEOUT, "the query took too long");
		if (matches == CERTAINLY_NOT)
			continue;

		/* The page size grows with the number of rejected candidates, so that the last
		 * results take few rounds. */
		const size_t size = MAX_OF(wanted - found_count(q), page.rejected);
		page.messages[page.count] = message;
		page.matches[page.count++] = matches;
		if (!q->filter.search.page_count || page.count >= MIN_OF(size, QUERY_PAGE_SIZE))
			TRY(finish_page(q, &page));
	}
	return finish_page(q, &page);
}

/* Repeats the search while messages have moved. The loop ends, because a folder is checked for
 * moves only once for each condition. */
static struct error *collect(
	struct email_query *q, bool is_ascending, bool collapses, size_t wanted)
{
	for (bool has_moved = true; has_moved;) {
		q->found.len = 0;
		TRY(collect_once(q, is_ascending, collapses, wanted));
		TRY(email_search_check_moves(&q->filter.search, &has_moved));
	}
	return NULL;
}

static void collapse(struct email_query *q)
{
	const struct catalog_message **messages = (void *)q->found.ptr;
	const uint64_t mark = catalog_new_mark(q->catalog);
	size_t kept = 0;
	for (size_t i = 0; i < found_count(q); i++)
		if (messages[i]->thread->mark != mark) {
			messages[i]->thread->mark = mark;
			messages[kept++] = messages[i];
		}
	q->found.len = kept * sizeof(void *);
}

static const char *id_at(const struct jmap_results *results, size_t index, struct jmap_id *space)
{
	const struct catalog_message *const *messages = results->items;
	*space = jmap_id_of(JMAP_EMAIL, messages[index]->id.uuid);
	return space->text;
}

/* The total of a query for one whole folder is known from the folder's counts. */
static bool has_known_total(const struct email_query *q)
{
	return q->filter.folder && q->filter.condition_count == 1;
}

static struct error *query_run(struct email_query *q, struct jmap_results *ret_results)
{
	if (q->sort.is_by_date) {
		TRY(collect(q, q->sort.is_ascending, q->collapses, q->wanted));
	} else {
		TRY(collect(q, false, false, SIZE_MAX));
		TRY(email_sort_apply(&q->sort, &q->filter, (void *)q->found.ptr, found_count(q)));
		if (q->collapses)
			collapse(q);
	}
	*ret_results = (struct jmap_results){.count = found_count(q),
		.id_at = id_at,
		.items = q->found.ptr,
		.total = found_count(q),
		.state = jmap_state_text(&q->call->op->arena, catalog_state(q->catalog)),
		.can_calculate_changes = true};
	if (has_known_total(q))
		ret_results->total = q->collapses ? q->filter.folder->counts.threads
						  : q->filter.folder->counts.messages;
	return NULL;
}

struct error *jmap_email_query(struct jmap_call *call)
{
	AUTO_QUERY q = {.call = call, .wanted = SIZE_MAX};
	struct jmap_window window;
	struct jmap_results results;
	TRY(jmap_window_read(call, &window));
	TRY(query_read(&q));
	if (!window.anchor && window.position >= 0 && (!window.wants_total || has_known_total(&q)))
		q.wanted = (size_t)window.position + window.limit;
	TRY(query_run(&q, &results));
	jmap_put(call->result, "collapseThreads", json_boolean(q.collapses));
	return jmap_query_reply(call, &window, &results);
}

static int compare_to_change(const void *id, const void *change)
{
	return uuid_compare(*(const struct uuid *)id, ((const struct change *)change)->id);
}

/* An Email can enter or leave the results because another one of its thread has changed. */
static void add_thread_members(const struct email_query *q, const struct catalog_changes *found,
	struct jmap_changes *changes)
{
	for (size_t i = 0; i < found->affected_threads.count; i++) {
		const struct catalog_thread *thread =
			catalog_thread(q->catalog, found->affected_threads.items[i].id);
		for (const struct catalog_message *message = thread ? thread->messages : NULL;
			message; message = message->next)
			if (catalog_visible(message->copies) &&
				!bsearch(&message->id, found->messages.items, found->messages.count,
					sizeof(struct change), compare_to_change))
				jmap_add(changes->updated,
					jmap_id_json(JMAP_EMAIL, message->id.uuid));
	}
}

/* The response gives the positions of changed Emails only, so the results after the last of them
 * need not be found. */
static void stop_after_changes(struct email_query *q, const struct jmap_changes *changes)
{
	const json_t *const lists[] = {changes->created, changes->updated};
	for (size_t k = 0; k < ARRAY_SIZE(lists); k++)
		for (size_t i = 0; i < json_array_size(lists[k]); i++) {
			struct message_id id;
			const struct catalog_message *message =
				jmap_id_parse(json_string_value(json_array_get(lists[k], i)),
					JMAP_EMAIL, &id.uuid)
					? catalog_message(q->catalog, id)
					: NULL;
			if (message &&
				(!q->last || is_after(message, q->last, q->sort.is_ascending)))
				q->last = message;
		}
	if (!q->last)
		q->wanted = 0;
}

struct error *jmap_email_query_changes(struct jmap_call *call)
{
	AUTO_QUERY q = {.call = call, .wanted = SIZE_MAX};
	struct jmap_changes changes;
	struct jmap_delta delta;
	struct jmap_results results;
	TRY(jmap_query_changes_begin(call, &changes));
	TRY(query_read(&q));
	TRY(jmap_delta_find_whole(
		call, q.catalog, catalog_state(q.catalog), changes.old_state, &delta));
	if (delta.found.messages.count > QUERY_CHANGES_MAX)
		return jmap_fail(call, "cannotCalculateChanges", "Too many Emails have changed");
	jmap_changes_add(&changes, JMAP_EMAIL, delta.found.messages);
	if (q.collapses || q.filter.looks_at_threads || q.sort.looks_at_threads)
		add_thread_members(&q, &delta.found, &changes);
	bool wants_total = false;
	TRY(jmap_argument_bool(call, "calculateTotal", &wants_total));
	if (q.sort.is_by_date && (!wants_total || has_known_total(&q)))
		stop_after_changes(&q, &changes);
	TRY(query_run(&q, &results));
	jmap_put(call->result, "collapseThreads", json_boolean(q.collapses));
	return jmap_query_changes_reply(call, &changes, &results);
}
