#pragma once

/* The filter of Email/query (RFC 8621 section 4.4.1). */

#include "base/hash_map.h"
#include "front/jmap/core/query.h"
#include "front/jmap/mail/email_search.h"
#include "front/jmap/mail/keywords.h"

struct email_filter {
	struct jmap_call *call;
	const struct catalog *catalog;
	struct jmap_filter *root;
	/* Every match is in this folder, which need not exist. */
	bool has_folder;
	const struct catalog_folder *folder;
	size_t condition_count, term_count;
	bool looks_at_threads;
	struct email_search search;
	struct hash_map thread_results; /* cached for long threads, by keyword and thread */
	struct error *err;              /* the error of the last match */
	bool is_undecided;              /* the last match was undecided */
};

/* The caller must call email_filter_done() even if it fails. */
MUST_CHECK struct error *email_filter_read(
	struct jmap_call *call, const struct catalog *catalog, struct email_filter *ret_filter);
void email_filter_done(struct email_filter *filter);

/* The message must be visible. The call may read the store, and sets filter->err if that fails.
 * After PERHAPS, call it again after email_search_read_page(). */
enum certainty email_filter_matches(
	struct email_filter *filter, const struct catalog_message *message);

/* Does every Email of the thread have the keyword or, with `is_some`, at least one Email? */
bool email_thread_has_keyword(struct email_filter *filter, const struct catalog_thread *thread,
	const struct jmap_keyword *keyword, bool is_some);
