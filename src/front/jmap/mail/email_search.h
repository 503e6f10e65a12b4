#pragma once

/* Decides the text conditions of one Email/query. The index is asked once for each condition and
 * folder. Its candidates are read only when the query reaches them, a page at a time. */

#include "base/hash_map.h"
#include "front/jmap/core/query.h"
#include "mail/catalog/catalog.h"
#include "search/query/match.h"
#include "search/query/run.h"

/* Each term must be in one of the fields. */
struct email_text {
	struct slice fields; /* separated by spaces; "." is the body, unless `is_header` */
	bool is_header;
	struct slice *terms;
	size_t term_count;
};

struct email_search {
	const struct jmap_call *call;
	const struct catalog *catalog;
	struct hash_map folders; /* struct folder_search, by condition and folder */
	/* The searches that email_search_check_moves() has not seen. */
	struct folder_search *unchecked;
	struct {
		struct folder_search *search;
		struct text_candidate *candidate;
		const struct catalog_message *message;
	} page[QUERY_PAGE_SIZE];
	size_t page_count;
};

/* If the result is PERHAPS, the copy has been added to the page, which must have room. Ask again
 * after email_search_read_page(). */
MUST_CHECK struct error *email_search_ask(struct email_search *all, const struct email_text *text,
	const struct catalog_copy *copy, enum certainty *ret_has);

MUST_CHECK struct error *email_search_read_page(struct email_search *all);

/* Call this after the last email_search_ask(). If mail has left a searched folder meanwhile, it may
 * have been missed, and *ret_has_moved says that the search must be repeated. */
MUST_CHECK struct error *email_search_check_moves(struct email_search *all, bool *ret_has_moved);

/* Makes the scope for the code in query/, which works on one folder at a time. */
struct query_scope email_query_scope(
	const struct jmap_call *call, const struct catalog_folder *folder);
