#include "front/jmap/mail/email_search.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"

/* The index's answers are kept until the query ends. Once the operation has this much memory, the
 * candidates of further folders are all read at once instead. */
#define KEPT_BYTES_MAX MIB(16)

struct text_candidate {
	uint32_t uid;
	enum certainty has;
};

struct folder_search {
	const struct catalog_folder *folder;
	struct uid_set found;
	struct text_candidate *candidates; /* by UID */
	size_t candidate_count;
	struct query_run *run; /* NULL without candidates */
	/* The catalog's copies that left the folder before the search ended. The search may have
	 * missed them. */
	struct uid_set departed;
	struct folder_search *next_unchecked;
};

static struct search_node *new_node(struct arena *arena, enum search_kind kind)
{
	struct search_node *node = ARENA_NEW(arena, struct search_node);
	search_node_init(node, kind);
	return node;
}

static struct search_node *search_of(struct arena *arena, const struct email_text *text)
{
	struct search_node *all = new_node(arena, SEARCH_AND);
	for (size_t i = 0; i < text->term_count; i++) {
		struct search_node *any = new_node(arena, SEARCH_OR);
		for (struct slice rest = text->fields, field; slice_split(&rest, ' ', &field);) {
			const bool is_body = !text->is_header && AT(field, 0) == '.';
			struct search_node *node =
				new_node(arena, is_body ? SEARCH_BODY : SEARCH_HEADER);
			node->field = is_body ? SLICE_NONE : field;
			search_node_set_text(arena, node, text->terms[i], false);
			search_node_add(any, node);
		}
		search_node_add(all, any);
	}
	return all;
}

static bool never_ends_step(const struct query_pace *pace)
{
	return false;
}

static struct error *check_deadline(struct op *op, const struct query_pace *pace)
{
	return op_time_left_ns(op) ? NULL : op_fail(op, ERR_TIMEOUT, "the query took too long");
}

static const struct query_pace one_step = {never_ends_step, check_deadline};

struct query_scope email_query_scope(
	const struct jmap_call *call, const struct catalog_folder *folder)
{
	return (struct query_scope){
		call->service->store, call->service->search, call->account, folder->id};
}

/* *ret_snapshot is NULL if the folder no longer exists. */
static struct error *find_snapshot(const struct jmap_call *call,
	const struct catalog_folder *folder, struct snapshot **ret_snapshot)
{
	struct arena_mark mark = arena_mark(&call->op->arena);
	*ret_snapshot = NULL;
	struct error *err = mailbox_snapshot(
		call->op, call->service->store, call->account, folder->id, ret_snapshot);
	return op_release(call->op, mark, err && err->kind == ERR_NOT_FOUND ? NULL : err);
}

static bool has_left(const struct snapshot *now, uint32_t uid)
{
	return !now || !snapshot_find(now, uid, NULL, &(struct snapshot_message){0});
}

static void keep_candidates(
	struct arena *arena, struct query_run *run, struct folder_search *search)
{
	struct uid_cursor cursor = {0};
	search->run = run;
	search->found = run->certain;
	search->candidates =
		ARENA_ARRAY(arena, struct text_candidate, uid_set_size(&run->candidates));
	for (uint32_t uid; uid_cursor_next(&run->candidates, &cursor, &uid);)
		search->candidates[search->candidate_count++] =
			(struct text_candidate){uid, PERHAPS};
}

static struct error *search_folder(const struct jmap_call *call, const struct email_text *text,
	const struct snapshot *snapshot, struct folder_search *search)
{
	struct op *op = call->op;
	const bool has_room = arena_size(&op->arena) <
			      MIN_OF(KEPT_BYTES_MAX,
				      memory_ceiling_bytes ? memory_ceiling_bytes / 4 : UINT64_MAX);
	struct arena_mark mark = arena_mark(&op->arena);
	const struct query query = {
		email_query_scope(call, search->folder), search_of(&op->arena, text)};
	struct query_run *run = ARENA_NEW(&op->arena, struct query_run);
	query_begin(op, &query, snapshot, snapshot, run);
	if (has_room && !uid_set_is_empty(&run->candidates)) {
		keep_candidates(&op->arena, run, search);
		return NULL;
	}

	for (bool has_more = true; has_more;)
		TRY(query_step(op, run, snapshot, &one_step, &has_more));

	struct arena scratch = {0};
	struct uid_set found = {.arena = &scratch};
	uid_set_add_all(&found, run->result);
	arena_release(&op->arena, mark);
	uid_set_add_all(&search->found, &found);
	arena_done(&scratch);
	return NULL;
}

static struct error *get_search(struct email_search *all, const struct email_text *text,
	const struct catalog_folder *folder, struct folder_search **ret_search)
{
	struct arena *arena = &all->call->op->arena;
	const void *key[] = {text, folder};
	*ret_search = hash_map_find(&all->folders, slice_of(key, sizeof(key)));
	if (*ret_search)
		return NULL;

	struct folder_search *search = ARENA_NEW(arena, struct folder_search);
	*search = (struct folder_search){folder, .found.arena = arena, .departed.arena = arena,
		.next_unchecked = all->unchecked};
	*ret_search = all->unchecked = search;
	hash_map_put(&all->folders, slice_of(key, sizeof(key)), search);

	struct snapshot *snapshot;
	TRY(find_snapshot(all->call, folder, &snapshot));
	struct error *err = snapshot ? search_folder(all->call, text, snapshot, search) : NULL;
	snapshot_unref(snapshot);
	/* The folder was removed meanwhile, so all its copies will count as departed. */
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

/* Matches the text against the message's content. The content outlives the message's last copy, so
 * it can be read even if the message has been moved or expunged. */
static struct error *match_content(const struct jmap_call *call, const struct email_text *text,
	const struct catalog_copy *copy, bool *ret_matches)
{
	const struct query_scope scope = email_query_scope(call, copy->folder);
	struct message row = catalog_row(copy->message);
	struct search_message message = {.at.uid = copy->uid, .row = &row};
	row.is_expunged = true;
	TRY(check_deadline(call->op, NULL));
	struct error *err = query_match(
		call->op, &scope, search_of(&call->op->arena, text), &message, ret_matches);
	*ret_matches &= !err;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static int compare_to_candidate(const void *uid, const void *candidate)
{
	const uint32_t a = *(const uint32_t *)uid,
		       b = ((const struct text_candidate *)candidate)->uid;
	return (a > b) - (a < b);
}

struct error *email_search_ask(struct email_search *all, const struct email_text *text,
	const struct catalog_copy *copy, enum certainty *ret_has)
{
	struct op *op = all->call->op;
	struct folder_search *search;
	TRY(get_search(all, text, copy->folder, &search));
	struct text_candidate *candidate =
		search->run ? bsearch(&copy->uid, search->candidates, search->candidate_count,
				      sizeof(*candidate), compare_to_candidate)
			    : NULL;
	if (candidate && candidate->has == PERHAPS) {
		assert(all->page_count < ARRAY_SIZE(all->page));
		all->page[all->page_count++] =
			(typeof(*all->page)){search, candidate, copy->message};
		*ret_has = PERHAPS;
		return NULL;
	}

	bool has = candidate ? candidate->has == CERTAINLY
			     : uid_set_contains(&search->found, copy->uid);
	if (!has && uid_set_contains(&search->departed, copy->uid)) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(op_release(op, mark, match_content(all->call, text, copy, &has)));
	}
	*ret_has = has ? CERTAINLY : CERTAINLY_NOT;
	return NULL;
}

struct error *email_search_read_page(struct email_search *all)
{
	struct op *op = all->call->op;
	struct arena_mark mark = arena_mark(&op->arena);
	struct message *rows = ARENA_ARRAY(&op->arena, struct message, all->page_count);
	struct query_run *runs[QUERY_PAGE_SIZE];
	for (size_t i = 0; i < all->page_count; i++) {
		struct snapshot *now;
		TRY(find_snapshot(all->call, all->page[i].search->folder, &now));
		runs[i] = all->page[i].search->run;
		rows[i] = catalog_row(all->page[i].message);
		rows[i].uid = all->page[i].candidate->uid;
		rows[i].is_expunged = has_left(now, rows[i].uid);
		snapshot_unref(now);
	}

	bool matches[QUERY_PAGE_SIZE];
	TRY(query_verify(op, &one_step, runs, rows, all->page_count, matches));
	for (size_t i = 0; i < all->page_count; i++)
		all->page[i].candidate->has = matches[i] ? CERTAINLY : CERTAINLY_NOT;
	all->page_count = 0;
	arena_release(&op->arena, mark);
	return NULL;
}

struct error *email_search_check_moves(struct email_search *all, bool *ret_has_moved)
{
	*ret_has_moved = false;
	if (all->unchecked)
		op_require_fresh_reads(all->call->op);

	for (; all->unchecked; all->unchecked = all->unchecked->next_unchecked) {
		struct folder_search *search = all->unchecked;
		struct snapshot *now;
		TRY(find_snapshot(all->call, search->folder, &now));
		const bool is_newer =
			!now || snapshot_is_deleted(now) ||
			snapshot_highest_modseq(now) > catalog_account_modseq(all->catalog);
		for (size_t i = 0; is_newer && i < search->folder->copy_count; i++) {
			const struct catalog_copy *copy = search->folder->copies[i];
			if (catalog_copy_is_visible(copy) && has_left(now, copy->uid))
				uid_set_add(&search->departed, copy->uid);
		}
		snapshot_unref(now);
		*ret_has_moved |= !uid_set_is_empty(&search->departed);
	}
	return NULL;
}
