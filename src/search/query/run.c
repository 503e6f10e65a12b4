/* Finds the messages of a mailbox that match a filter. query_begin() asks the index for each text
 * in the filter, and selects the candidates from the results and the snapshot alone. query_step()
 * then reads the undecided candidates page by page, and lets match.c decide each. Messages that the
 * index does not cover stay candidates, so a lagging index makes an exact search slower but not
 * wrong. */

#include "search/query/run.h"

#include "base/clock.h"
#include "base/log.h"
#include "format/text/charset.h"
#include "mail/store/content/read_ahead.h"
#include "search/query/match.h"
#include "mail/store/messages/details.h"
#include "mail/store/store.h"

#define SCORE_HIGHEST 100

/* The index is always queried for this many of a filter's texts, and for further ones until the
 * time limit below. The remaining texts are searched for in the messages themselves. */
#define NARROWED_TEXTS_ALWAYS 32
#define NARROWING_NS (2 * NS_PER_S)
/* Reading one message costs about as much as scanning the signatures of this many messages once for
 * each field. */
#define MESSAGES_PER_READ 200

/* Returns the text to look up. An empty HEADER key tests for the field, so its name is the
 * needle. */
static struct slice needle_of(struct op *op, const struct search_node *node)
{
	if (node->kind != SEARCH_HEADER || node->text.len)
		return node->text;
	for (size_t i = 0; i < node->field.len; i++) {
		char c = AT(node->field, i);
		if (!ascii_is_alpha(c) && !ascii_is_digit(c) && c != '-')
			return SLICE_NONE;
	}
	return utf8_fold(&op->arena, node->field);
}

/* BODY and TEXT may match more than the literal string (RFC 9051 6.4.4). In attachments, we match
 * words. */
static void ask_for_attached(
	struct op *op, const struct query_scope *scope, struct search_node *node)
{
	struct search_words *words = ARENA_NEW(&op->arena, struct search_words);
	if (node->kind == SEARCH_HEADER || !search_attached_field(scope->search, node->words))
		return;
	search_words_ask(&op->arena, node->text, words);
	if (words->count)
		node->attached = words;
}

static void narrow_one(struct op *op, const struct query_scope *scope, const struct snapshot *now,
	struct search_node *node, const struct search_narrowing *known)
{
	struct account_id account = scope->account;
	unsigned fields = search_node_fields(node);
	if (node->words)
		search_rank(op, scope->search, account, now,
			node->attached ? fields | INDEX_ATTACHED_FIELD : fields, node->words, false,
			&node->ranking);
	else if (node->attached)
		search_rank(op, scope->search, account, now, INDEX_ATTACHED_FIELD, node->attached,
			true, &node->ranking);
	if (known)
		node->narrowing = *known;
	else if (!node->words)
		search_narrow(op, scope->search, account, now, fields, needle_of(op, node),
			&node->narrowing);
}

struct narrowing {
	size_t asked;
	uint64_t until_ns;
	uint64_t owed; /* messages with pending attachments */
	bool sees_attached;
};

static bool may_ask(const struct narrowing *narrowing)
{
	return narrowing->asked < NARROWED_TEXTS_ALWAYS ||
	       clock_monotonic_ns() < narrowing->until_ns;
}

/* If the node is an OR whose keys all look for the same exact text, returns the union of their
 * fields; otherwise 0. */
static unsigned fields_of_one_text(const struct search_node *node)
{
	unsigned fields = 0;
	if (node->kind != SEARCH_OR || !node->first || !node->first->next)
		return 0;
	for (const struct search_node *key = node->first; key; key = key->next) {
		bool is_text = key->kind == SEARCH_HEADER || key->kind == SEARCH_BODY;
		if (!is_text || key->words || !key->text.len ||
			!slice_equal(key->text, node->first->text))
			return 0;
		fields |= search_node_fields(key);
	}
	return fields;
}

/* Asks the index for the texts in the tree. `known` is a result that covers this key, or NULL. */
static void narrow(struct op *op, const struct query_scope *scope, const struct snapshot *now,
	struct search_node *node, const struct search_narrowing *known, struct narrowing *narrowing)
{
	/* An OR of one text in several fields can be served by one query for all of them. Its
	 * result does not show which field has the text, so every candidate must be read. That is
	 * cheaper than a query for each field if the candidates are few, or if the index is
	 * remote. */
	const unsigned fields = fields_of_one_text(node);
	struct search_narrowing of_all;
	if (fields && may_ask(narrowing)) {
		search_narrow(
			op, scope->search, scope->account, now, fields, node->first->text, &of_all);
		uid_set_init(&of_all.sure, &op->arena);
		if (search_is_shared(scope->search) ||
			uid_set_size(&of_all.maybe) * MESSAGES_PER_READ <= snapshot_count(now))
			known = &of_all;
	}
	if (node->cost == SEARCH_COSTS_CONTENT && !node->first) {
		ask_for_attached(op, scope, node);
		narrowing->sees_attached |= node->attached != NULL;
		if (may_ask(narrowing))
			narrow_one(op, scope, now, node, known);
		narrowing->asked++;
		narrowing->owed = MAX_OF(narrowing->owed, node->ranking.owed);
	}
	for (struct search_node *child = node->first; child; child = child->next)
		narrow(op, scope, now, child, known, narrowing);
}

/* Returns true if every top-level UID key includes this UID. */
static bool is_named(const struct search_node *root, uint32_t uid)
{
	for (const struct search_node *key = root->first; key; key = key->next)
		if (key->kind == SEARCH_UID && !uid_set_contains(&key->uids, uid))
			return false;
	return true;
}

/* Returns the first position to search. A message limit counts the messages examined, from the
 * highest UID down, whether or not they match (RFC 9738 3.1). */
static uint32_t first_searched(const struct snapshot *shown, struct query_run *run)
{
	const struct search_node *root = run->query.filter;
	uint64_t searched = 0;
	uint32_t first = 0;
	for (uint32_t i = run->query.limit ? snapshot_count(shown) : 0; i-- > 0;) {
		if (!is_named(root, snapshot_at(shown, i).uid))
			continue;
		if (searched++ == run->query.limit) {
			run->limited_to = snapshot_at(shown, first).uid;
			return first;
		}
		first = i;
	}
	return 0;
}

/* Skips ahead from `uid` past the UIDs that a top-level key excludes, by its UID set or its index
 * result. Returns 0 if none is left. */
static uint32_t next_wanted(const struct search_node *root, uint32_t uid)
{
	for (const struct search_node *key = root->first; key && uid; key = key->next) {
		bool is_text = key->cost == SEARCH_COSTS_CONTENT && !key->first && !key->words &&
			       !key->attached;
		if (key->kind == SEARCH_UID) {
			uid = uid_set_from(&key->uids, uid);
		} else if (is_text && uid < key->narrowing.below) {
			uid = uid_set_from(&key->narrowing.maybe, uid);
			uid = uid ? MIN_OF(uid, key->narrowing.below) : key->narrowing.below;
		}
	}
	return uid;
}

/* Finds the messages that may match, using only the snapshot and the index. It skips over the
 * messages that the index has ruled out. */
static void find_candidates(struct op *op, const struct snapshot *shown, const struct snapshot *now,
	struct query_run *run)
{
	const struct query_scope *scope = &run->query.scope;
	const struct search_node *root = run->query.filter;
	struct uid_set *ret_uids = &run->candidates;
	uint32_t at = first_searched(shown, run);
	bool skips_certain = root->cost > SEARCH_COSTS_NOTHING && !run->query.keeps_scores;
	uid_set_init(ret_uids, &op->arena);
	uid_set_init(&run->certain, &op->arena);
	while (at < snapshot_count(shown)) {
		struct search_message message = {.snapshot = now};
		uint32_t uid = snapshot_at(shown, at).uid;
		uint32_t wanted = next_wanted(root, uid);
		enum certainty certainty =
			wanted == uid && snapshot_find(now, uid, NULL, &message.at)
				? query_certainty(scope, root, &message)
				: CERTAINLY_NOT;
		if (certainty != CERTAINLY_NOT)
			uid_set_add(
				certainty == CERTAINLY && skips_certain ? &run->certain : ret_uids,
				uid);
		if (!wanted)
			return;
		at = wanted == uid ? at + 1 : snapshot_lower_bound(shown, wanted);
	}
}

/* The results for a page of candidates. */
struct matched {
	uint32_t uids[QUERY_PAGE_SIZE];
	unsigned scores[QUERY_PAGE_SIZE]; /* 0: it does not match */
	size_t count;
	uint32_t last; /* the last UID examined */
};

static struct error *match_one(struct op *op, const struct query_pace *pace,
	const struct snapshot *now, struct query_run *run, const struct message *row,
	unsigned *ret_score)
{
	struct search_message message = {.snapshot = now, .at.uid = row->uid, .row = row};
	uint32_t position;
	bool is_found = false;
	*ret_score = 0;
	if (now && !snapshot_find(now, row->uid, &position, &message.at))
		return NULL;
	struct arena_mark mark = arena_mark(&op->arena);
	struct error *err =
		query_match(op, &run->query.scope, run->query.filter, &message, &is_found);
	if (err && err->kind == ERR_NOT_FOUND && row->is_expunged)
		return op_release(op, mark, NULL);
	/* A damaged message does not fail the search. It is counted, so that the client can be
	 * warned. */
	if (err && err->kind == ERR_CORRUPT) {
		if (!run->lost++)
			log_error(op, "search-message-damaged",
				FIELD_ID("account", op, run->query.scope.account.uuid),
				FIELD_U64("uid", row->uid), FIELD_ERROR(op, err));
		err = NULL;
		is_found = false;
	}
	TRY(err);
	arena_release(&op->arena, mark);
	run->unread += message.has_unread;
	if (is_found)
		*ret_score = message.score_count ? message.score_sum / message.score_count
						 : SCORE_HIGHEST;
	return pace->check(op, pace);
}

/* A step may end within the page, because large messages take long. */
static struct error *match_rows(struct op *op, const struct query_pace *pace,
	const struct snapshot *now, struct query_run *const *runs, const struct message *rows,
	size_t count, struct matched *matched)
{
	/* If one message's content is needed, that of the next ones probably is too. */
	READ_AHEAD(ahead, runs[0]->query.scope.store, AHEAD_STARTS);
	read_ahead_add(&ahead, rows, count);
	for (size_t i = 0; i < count; i++) {
		TRY(match_one(op, pace, now, runs[i], &rows[i], &matched->scores[i]));
		matched->uids[i] = rows[i].uid;
		matched->count = i + 1;
		if (i + 1 < count && pace->ends_step(pace)) {
			matched->last = rows[i].uid;
			return NULL;
		}
	}
	return NULL;
}

static struct error *match_page(struct op *op, const struct query_pace *pace,
	const struct snapshot *now, struct query_run *run, const struct uid_set *page,
	struct matched *matched)
{
	struct query_run *runs[QUERY_PAGE_SIZE];
	struct message *rows;
	size_t count;
	TRY(mailbox_known_messages(
		op, run->query.scope.store, run->query.scope.account, now, page, &rows, &count));
	for (size_t i = 0; i < QUERY_PAGE_SIZE; i++)
		runs[i] = run;
	return match_rows(op, pace, now, runs, rows, count, matched);
}

struct error *query_verify(struct op *op, const struct query_pace *pace,
	struct query_run *const *runs, const struct message *rows, size_t count, bool *ret_matches)
{
	struct mail_store *store = runs[0]->query.scope.store;
	struct matched matched = {0};
	/* Read the summaries ahead, because the common header fields are matched against them. */
	if (mail_store_engine(store)->is_shared)
		TRY(summaries_read_ahead(op, store, rows, count));

	TRY(match_rows(op, pace, NULL, runs, rows, count, &matched));
	for (size_t i = 0; i < count; i++)
		ret_matches[i] = matched.scores[i] > 0;
	return NULL;
}

static void take_page(
	struct op *op, const struct query_run *run, struct uid_set *ret_page, uint32_t *ret_last)
{
	struct uid_cursor cursor = run->cursor;
	uid_set_init(ret_page, &op->arena);
	for (size_t count = 0;
		count < QUERY_PAGE_SIZE && uid_cursor_next(&run->candidates, &cursor, ret_last);
		count++)
		uid_set_add(ret_page, *ret_last);
}

/* Matches the next page of candidates. Sets *ret_more to false if none was left. */
static struct error *match_next_page(struct op *op, const struct query_pace *pace,
	const struct snapshot *now, struct query_run *run, bool *ret_more)
{
	struct matched matched = {0};
	struct arena_mark mark = arena_mark(&op->arena);
	struct uid_set page;
	take_page(op, run, &page, &matched.last);
	*ret_more = !uid_set_is_empty(&page);
	if (!*ret_more)
		return NULL;
	TRY(match_page(op, pace, now, run, &page, &matched));
	arena_release(&op->arena, mark);
	for (uint32_t uid = 0;
		uid != matched.last && uid_cursor_next(&run->candidates, &run->cursor, &uid);)
		run->read++;
	for (size_t i = 0; i < matched.count; i++) {
		const struct index_hit hit = {matched.uids[i], (uint8_t)matched.scores[i]};
		if (!hit.score)
			continue;
		uid_set_add(&run->found, hit.uid);
		if (run->query.keeps_scores)
			buf_append(&run->scores, slice_of(&hit, sizeof(hit)));
	}
	return NULL;
}

unsigned query_score(const struct query_run *run, uint32_t uid)
{
	size_t from = 0, to = run->scores.len / sizeof(struct index_hit);
	while (from < to) {
		struct index_hit hit;
		size_t middle = from + (to - from) / 2;
		LOAD(&hit, run->scores, middle * sizeof(hit));
		if (hit.uid == uid)
			return hit.score;
		if (hit.uid < uid)
			from = middle + 1;
		else
			to = middle;
	}
	return SCORE_HIGHEST;
}

/* Matches as many pages as fit into one step. Sets *ret_more if another step is needed. */
static struct error *match_candidates(struct op *op, const struct query_pace *pace,
	const struct snapshot *now, struct query_run *run, bool *ret_more)
{

	do {
		TRY(match_next_page(op, pace, now, run, ret_more));
	} while (*ret_more && !pace->ends_step(pace));
	if (!*ret_more)
		uid_set_add_all(&run->found, &run->certain);
	return NULL;
}

void query_begin(struct op *op, const struct query *query, const struct snapshot *shown,
	const struct snapshot *now, struct query_run *ret_run)
{
	struct narrowing narrowing = {.until_ns = clock_monotonic_ns() + NARROWING_NS};
	*ret_run = (struct query_run){.query = *query,
		.uidvalidity = snapshot_uidvalidity(now),
		.scores = buf_in(&op->arena)};
	search_node_set_instants(query->filter);
	narrow(op, &query->scope, now, query->filter, NULL, &narrowing);
	ret_run->sees_attached = narrowing.sees_attached;
	ret_run->unread = narrowing.owed;
	find_candidates(op, shown, now, ret_run);
	uid_set_init(&ret_run->found, &op->arena);
}

struct error *query_step(struct op *op, struct query_run *run, const struct snapshot *now,
	const struct query_pace *pace, bool *ret_more)
{
	bool reads = run->query.filter->cost > SEARCH_COSTS_NOTHING;
	*ret_more = false;
	run->result = reads ? &run->found : &run->candidates;
	return reads ? match_candidates(op, pace, now, run, ret_more) : NULL;
}
