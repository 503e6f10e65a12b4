/* Evaluates a search filter for one message, reading only what the conditions need.
 * query_certainty() uses only the snapshot and the index's results, and may leave the result open.
 * query_match() always decides, and reads the summary, the header or the content when a condition
 * first needs it. It also adds up the scores of FUZZY keys. */

#include "search/query/match.h"

#include <assert.h>

#include "base/clock.h"
#include "base/metric.h"
#include "format/date.h"
#include "format/imap/envelope.h"
#include "format/list_fields.h"
#include "search/query/texts.h"
#include "mail/store/content/parts.h"

METRIC_COUNTER(content_reads, "search_content_reads_total",
	"Reads of a message or its header for a search");

struct matcher {
	struct op *op;
	const struct query_scope *scope;
	struct search_message *message;
	struct query_texts *texts; /* NULL if the match reads no text of the message */
};

static struct error *matches(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches);

static struct error *read_header(struct matcher *matcher)
{
	struct search_message *message = matcher->message;
	if (message->has_header)
		return NULL;
	if (message->has_bytes)
		message->header = slice_range(message->bytes, 0, message->row->header_length);
	else
		TRY(message_content(matcher->op, matcher->scope->store, message->row, 0,
			message->row->header_length, &message->header));
	metric_add(&content_reads, !message->has_bytes);
	message->has_header = true;
	return NULL;
}

static struct error *read_bytes(struct matcher *matcher)
{
	struct search_message *message = matcher->message;
	if (message->has_bytes)
		return NULL;
	struct abridged texts;
	TRY(message_abridged(
		matcher->op, matcher->scope->store, message->row, PART_ATTACHED_TEXT, &texts));
	message->bytes = texts.bytes;
	metric_add(&content_reads, 1);
	message->has_bytes = true;
	return NULL;
}

static struct error *match_in(struct matcher *matcher, enum text_source source,
	const struct search_node *node, bool *ret_matches)
{
	const struct search_message *message = matcher->message;
	bool is_header = source == TEXTS_OF_FIELD || source == TEXTS_OF_HEADER;
	TRY(is_header ? read_header(matcher) : read_bytes(matcher));
	*ret_matches = query_texts_contain(&matcher->op->arena, matcher->texts, source,
		is_header ? message->header : message->bytes, node);
	return NULL;
}

/* Matches a header field. The summary contains the common fields, which saves reading the
 * content. */
static struct error *match_field(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches)
{
	const struct search_message *message = matcher->message;
	struct message_summary details;
	bool is_found = false;
	if (!message->has_header && !message->has_bytes && list_fields_include(node->field))
		TRY(message_details_find(
			matcher->op, matcher->scope->store, message->row, &is_found, &details));
	if (!is_found || !details.list_fields.len)
		return match_in(matcher, TEXTS_OF_FIELD, node, ret_matches);
	*ret_matches = query_texts_contain(
		&matcher->op->arena, matcher->texts, TEXTS_OF_FIELD, details.list_fields, node);
	return NULL;
}

static struct error *match_text(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches)
{
	/* Read the whole message now, so that the header needs no read of its own. */
	TRY(read_bytes(matcher));
	TRY(match_in(matcher, TEXTS_OF_HEADER, node, ret_matches));
	if (!*ret_matches)
		TRY(match_in(matcher, TEXTS_OF_BODY, node, ret_matches));
	return *ret_matches ? NULL : match_in(matcher, TEXTS_OF_PART_HEADERS, node, ret_matches);
}

/* Compares the date in the sender's time zone (RFC 9051 6.4.4). */
static struct error *match_sent(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches)
{
	struct search_message *message = matcher->message;
	struct date date;
	if (!message->has_summary)
		TRY(message_summary_get(matcher->op, matcher->scope->store, matcher->scope->account,
			message->row, &message->summary));
	message->has_summary = true;
	*ret_matches = false;
	if (!envelope_date(message->summary.envelope, &date))
		return NULL;
	int64_t day = date_local_day(date);
	*ret_matches = node->kind == SEARCH_SENTBEFORE ? day < node->day
		       : node->kind == SEARCH_SENTON   ? day == node->day
						       : day >= node->day;
	return NULL;
}

static bool has_keyword(const struct search_message *message, struct slice name)
{
	const struct keyword_names *names = snapshot_keyword_names(message->snapshot);
	const struct keyword_set *set = snapshot_keywords(message->snapshot, &message->at);
	int bit = keyword_names_find(names, name);
	return set && bit >= 0 && keyword_set_has(set, (unsigned)bit);
}

static bool match_id(char prefix, struct uuid uuid, struct slice text)
{
	char id[UUID_TEXT_LENGTH + 2] = {prefix};
	uuid_format(&uuid, id + 1);
	return slice_equal(slice_from_cstr(id), text);
}

static int64_t day_of(uint64_t us)
{
	return (int64_t)(us / US_PER_S / DATE_DAY_SECONDS);
}

/* Keys that need no more than the snapshot and the row. */
static bool match_simple(const struct matcher *matcher, const struct search_node *node)
{
	const struct search_message *message = matcher->message;
	const struct message *row = message->row;
	const struct uid_set *recent = matcher->scope->recent;
	bool is_recent = recent && uid_set_contains(recent, message->at.uid);
	int64_t day = row ? day_of(row->internal_date_us) : 0;
	int64_t saved_day = row ? day_of(row->save_date_us) : 0;
	switch ((int)node->kind) {
	case SEARCH_ALL:
		return true;
	case SEARCH_UID:
		return uid_set_contains(&node->uids, message->at.uid);
	case SEARCH_FLAG:
		return message->at.flags & node->flag;
	case SEARCH_NOFLAG:
		return !(message->at.flags & node->flag);
	case SEARCH_KEYWORD:
		return has_keyword(message, node->text);
	case SEARCH_NOKEYWORD:
		return !has_keyword(message, node->text);
	case SEARCH_RECENT:
		return is_recent;
	case SEARCH_NEW:
		return is_recent && !(message->at.flags & FLAG_SEEN);
	case SEARCH_OLD:
		return !is_recent;
	case SEARCH_MODSEQ:
		return message->at.modseq >= snapshot_own_modseq(message->snapshot, node->number);
	case SEARCH_BEFORE:
		return day < node->day;
	case SEARCH_ON:
		return day == node->day;
	case SEARCH_SINCE:
		return day >= node->day;
	case SEARCH_OLDER:
		assert(row);
		return row->internal_date_us <= node->instant_us;
	case SEARCH_YOUNGER:
		assert(row);
		return row->internal_date_us >= node->instant_us;
	case SEARCH_SAVEDBEFORE:
		return saved_day < node->day;
	case SEARCH_SAVEDON:
		return saved_day == node->day;
	case SEARCH_SAVEDSINCE:
		return saved_day >= node->day;
	case SEARCH_LARGER:
		assert(row);
		return row->size > node->number;
	case SEARCH_SMALLER:
		assert(row);
		return row->size < node->number;
	case SEARCH_EMAILID:
		assert(row);
		return match_id('M', row->id.uuid, node->text);
	case SEARCH_THREADID:
		assert(row);
		return !matcher->scope->hides_threads && !uuid_is_nil(row->thread_id) &&
		       match_id('T', row->thread_id, node->text);
	default:
		return false;
	}
}

static struct error *match_children(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches)
{
	bool is_or = node->kind == SEARCH_OR;
	*ret_matches = !is_or;
	for (const struct search_node *child = node->first; child; child = child->next) {
		TRY(matches(matcher, child, ret_matches));
		if (*ret_matches == is_or)
			return NULL;
	}
	return NULL;
}

/* The index does not cover this message, so its attachments were not searched. Records that, so
 * that the client can be warned. */
static struct error *note_unread(struct matcher *matcher)
{
	struct search_message *message = matcher->message;
	TRY(read_bytes(matcher));
	message->has_unread |= search_may_have_pending_attachments(
		matcher->op, matcher->scope->search, message->bytes);
	return NULL;
}

/* Uses the index's score if it has one. Otherwise scores the content with the same words as the
 * index (RFC 6203 3). */
static struct error *match_fuzzy(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches)
{
	unsigned score;
	struct search_message *message = matcher->message;
	if (!search_ranking_score(&node->ranking, message->at.uid, &score)) {
		TRY(read_bytes(matcher));
		score = search_score_message(matcher->op, message->bytes,
			message->row->header_length, search_node_fields(node), node->words);
		if (!score && node->attached)
			TRY(note_unread(matcher));
	}
	*ret_matches = score > 0;
	message->score_sum += score;
	message->score_count += *ret_matches;
	return NULL;
}

/* Matches inside a NOT do not contribute to the score. */
static struct error *match_not(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches)
{
	struct search_message *message = matcher->message;
	unsigned sum = message->score_sum, count = message->score_count;
	TRY(matches(matcher, node->first, ret_matches));
	*ret_matches = !*ret_matches;
	message->score_sum = sum;
	message->score_count = count;
	return NULL;
}

/* Matches the message's own text, without reading it if the index has decided the result. */
static struct error *match_own(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches)
{
	*ret_matches = false;
	if (search_is_left_out(&node->narrowing, matcher->message->at.uid))
		return NULL;
	*ret_matches = uid_set_contains(&node->narrowing.sure, matcher->message->at.uid);
	if (*ret_matches)
		return NULL;
	/* With an empty text, a HEADER key only tests that the field exists, and a BODY or TEXT key
	 * always matches. */
	if (node->kind == SEARCH_HEADER)
		return match_field(matcher, node, ret_matches);
	*ret_matches = !node->text.len;
	if (*ret_matches)
		return NULL;
	return node->kind == SEARCH_BODY ? match_in(matcher, TEXTS_OF_BODY, node, ret_matches)
					 : match_text(matcher, node, ret_matches);
}

static struct error *match_words(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches)
{
	unsigned score = 0;
	if (node->words)
		return match_fuzzy(matcher, node, ret_matches);
	bool is_known = !node->attached ||
			search_ranking_score(&node->ranking, matcher->message->at.uid, &score);
	*ret_matches = score > 0;
	if (!score)
		TRY(match_own(matcher, node, ret_matches));
	return is_known || *ret_matches ? NULL : note_unread(matcher);
}

/* The recursion is bounded, because the parser limits the filter's depth. */
static struct error *matches(
	struct matcher *matcher, const struct search_node *node, bool *ret_matches)
{
	switch ((int)node->kind) {
	case SEARCH_AND:
	case SEARCH_OR:
		return match_children(matcher, node, ret_matches);
	case SEARCH_NOT:
		return match_not(matcher, node, ret_matches);
	case SEARCH_SENTBEFORE:
	case SEARCH_SENTON:
	case SEARCH_SENTSINCE:
		return match_sent(matcher, node, ret_matches);
	case SEARCH_HEADER:
	case SEARCH_BODY:
	case SEARCH_TEXT:
		return match_words(matcher, node, ret_matches);
	default:
		*ret_matches = match_simple(matcher, node);
		return NULL;
	}
}

struct error *query_match(struct op *op, const struct query_scope *scope,
	const struct search_node *root, struct search_message *message, bool *ret_matches)
{
	struct query_texts texts = {0};
	struct matcher matcher = {op, scope, message, &texts};
	return matches(&matcher, root, ret_matches);
}

/* ---- Evaluation from the snapshot and the index alone ---- */

static enum certainty certainty(const struct matcher *matcher, const struct search_node *node);

static enum certainty certainty_of_children(
	const struct matcher *matcher, const struct search_node *node)
{
	bool is_or = node->kind == SEARCH_OR;
	enum certainty all = is_or ? CERTAINLY_NOT : CERTAINLY;
	for (const struct search_node *child = node->first; child; child = child->next) {
		enum certainty one = certainty(matcher, child);
		all = is_or ? MAX_OF(all, one) : MIN_OF(all, one);
	}
	return all;
}

static enum certainty certainty_of_words(
	const struct matcher *matcher, const struct search_node *node)
{
	unsigned score = 0;
	uint32_t uid = matcher->message->at.uid;
	if (uid_set_contains(&node->narrowing.sure, uid))
		return CERTAINLY;
	bool is_ranked = node->words || node->attached;
	if (is_ranked && !search_ranking_score(&node->ranking, uid, &score))
		return PERHAPS;
	if (score)
		return CERTAINLY;
	bool is_not = node->words || search_is_left_out(&node->narrowing, uid);
	return is_not ? CERTAINLY_NOT : PERHAPS;
}

/* The recursion is bounded, because the parser limits the filter's depth. */
static enum certainty certainty(const struct matcher *matcher, const struct search_node *node)
{
	switch ((int)node->kind) {
	case SEARCH_AND:
	case SEARCH_OR:
		return certainty_of_children(matcher, node);
	case SEARCH_NOT:
		return CERTAINLY - certainty(matcher, node->first);
	case SEARCH_HEADER:
	case SEARCH_BODY:
	case SEARCH_TEXT:
		return certainty_of_words(matcher, node);
	default:
		if (node->cost > SEARCH_COSTS_NOTHING)
			return PERHAPS;
		return match_simple(matcher, node) ? CERTAINLY : CERTAINLY_NOT;
	}
}

enum certainty query_certainty(const struct query_scope *scope, const struct search_node *root,
	const struct search_message *message)
{
	/* Casting away const is safe, because certainty() does not change the message. */
	struct matcher matcher = {NULL, scope, (struct search_message *)(uintptr_t)message, NULL};
	return certainty(&matcher, root);
}
