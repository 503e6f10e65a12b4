#pragma once

/* A filter: a tree of conditions on a message. The caller builds it in an arena and must limit its
 * depth, because it is evaluated recursively. */

#include "search/indexer/search.h"

enum search_kind {
	SEARCH_ALL,
	SEARCH_AND, /* of its children */
	SEARCH_OR,
	SEARCH_NOT,
	SEARCH_UID,
	SEARCH_FLAG,   /* the flag is set */
	SEARCH_NOFLAG, /* the flag is not set */
	SEARCH_KEYWORD,
	SEARCH_NOKEYWORD,
	SEARCH_RECENT,
	SEARCH_NEW,
	SEARCH_OLD,
	SEARCH_MODSEQ,
	SEARCH_BEFORE,
	SEARCH_ON,
	SEARCH_SINCE,
	SEARCH_OLDER,
	SEARCH_YOUNGER,
	SEARCH_SAVEDBEFORE,
	SEARCH_SAVEDON,
	SEARCH_SAVEDSINCE,
	SEARCH_SENTBEFORE,
	SEARCH_SENTON,
	SEARCH_SENTSINCE,
	SEARCH_LARGER,
	SEARCH_SMALLER,
	SEARCH_EMAILID,
	SEARCH_THREADID,
	SEARCH_HEADER,
	SEARCH_BODY,
	SEARCH_TEXT,
};

/* What must be read to evaluate a key. */
enum search_cost {
	SEARCH_COSTS_NOTHING, /* the snapshot */
	SEARCH_COSTS_ROW,
	SEARCH_COSTS_SUMMARY,
	SEARCH_COSTS_CONTENT,
};

struct search_node {
	enum search_kind kind;
	enum search_cost cost;            /* the highest of the children's */
	struct search_node *first, *next; /* children, cheap ones first */
	uint16_t flag;
	struct slice field; /* header field */
	struct slice text;  /* keyword, ID or search text: UTF-8, folded */
	uint64_t number;
	int64_t day;
	uint64_t instant_us; /* OLDER, YOUNGER: the search's start minus the interval */
	struct uid_set uids; /* SEARCH_UID */
	struct search_narrowing narrowing;   /* the index's result for a text key */
	const struct search_words *words;    /* the words of a FUZZY key, or NULL */
	const struct search_words *attached; /* the words to find in attachments, or NULL */
	struct search_ranking ranking;       /* the index's result for `words` or `attached` */
};

void search_node_init(struct search_node *node, enum search_kind kind);

/* Adds a finished child. Cheap children come first, so that costly ones are rarely evaluated. */
void search_node_add(struct search_node *parent, struct search_node *child);

/* Adds all children of a finished node instead of the node, in linear time. */
void search_node_merge(struct search_node *parent, const struct search_node *other);

/* Sets the UTF-8 text of a SEARCH_HEADER, SEARCH_BODY or SEARCH_TEXT node, after its `field`. */
void search_node_set_text(
	struct arena *arena, struct search_node *node, struct slice text, bool is_fuzzy);

/* What a text node looks at: bits 1 << enum text_field. */
unsigned search_node_fields(const struct search_node *node);

/* Makes SEARCH_OLDER and SEARCH_YOUNGER count from now. */
void search_node_set_instants(struct search_node *node);
