/* Builds filter trees. */

#include "search/query/filter.h"

#include "base/clock.h"
#include "format/text/charset.h"

static enum search_cost cost_of(enum search_kind kind)
{
	switch ((int)kind) {
	case SEARCH_BEFORE:
	case SEARCH_ON:
	case SEARCH_SINCE:
	case SEARCH_OLDER:
	case SEARCH_YOUNGER:
	case SEARCH_SAVEDBEFORE:
	case SEARCH_SAVEDON:
	case SEARCH_SAVEDSINCE:
	case SEARCH_LARGER:
	case SEARCH_SMALLER:
	case SEARCH_EMAILID:
	case SEARCH_THREADID:
		return SEARCH_COSTS_ROW;
	case SEARCH_SENTBEFORE:
	case SEARCH_SENTON:
	case SEARCH_SENTSINCE:
		return SEARCH_COSTS_SUMMARY;
	case SEARCH_HEADER:
	case SEARCH_BODY:
	case SEARCH_TEXT:
		return SEARCH_COSTS_CONTENT;
	default:
		return SEARCH_COSTS_NOTHING;
	}
}

void search_node_init(struct search_node *node, enum search_kind kind)
{
	*node = (struct search_node){.kind = kind, .cost = cost_of(kind)};
}

void search_node_add(struct search_node *parent, struct search_node *child)
{
	struct search_node **at = &parent->first;
	while (*at && (*at)->cost <= child->cost)
		at = &(*at)->next;
	child->next = *at;
	*at = child;
	parent->cost = MAX_OF(parent->cost, child->cost);
}

void search_node_merge(struct search_node *parent, const struct search_node *other)
{
	struct search_node **at = &parent->first;
	for (struct search_node *child = other->first, *next; child; child = next) {
		while (*at && (*at)->cost <= child->cost)
			at = &(*at)->next;
		next = child->next;
		child->next = *at;
		*at = child;
	}
	parent->cost = MAX_OF(parent->cost, other->cost);
}

unsigned search_node_fields(const struct search_node *node)
{
	if (node->kind == SEARCH_HEADER)
		return 1U << text_field_of(node->field);
	return node->kind == SEARCH_BODY ? 1U << TEXT_BODY : INDEX_ALL_FIELDS;
}

/* Sets the words of a FUZZY key. Fields without words, and texts that contain none, are matched
 * exactly instead (RFC 6203 5). */
static void take_words(struct arena *arena, struct search_node *node)
{
	struct search_words *words = ARENA_NEW(arena, struct search_words);
	search_words_ask(arena, node->text, words);
	if (words->count && (search_node_fields(node) & SEARCH_WORDS_FIELDS))
		node->words = words;
}

void search_node_set_text(
	struct arena *arena, struct search_node *node, struct slice text, bool is_fuzzy)
{
	node->text = utf8_fold(arena, text);
	if (is_fuzzy)
		take_words(arena, node);
}

/* The recursion is bounded, because the parser limits the filter's depth. */
static void set_instants(struct search_node *node, uint64_t now_us)
{
	uint64_t interval_us = node->number * US_PER_S;
	if (node->kind == SEARCH_OLDER || node->kind == SEARCH_YOUNGER)
		node->instant_us = now_us > interval_us ? now_us - interval_us : 0;
	for (struct search_node *child = node->first; child; child = child->next)
		set_instants(child, now_us);
}

void search_node_set_instants(struct search_node *node)
{
	set_instants(node, clock_realtime_us());
}
