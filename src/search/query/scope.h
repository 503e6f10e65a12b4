#pragma once

/* What a query needs from its caller: the mailbox to read, and when to pause. */

#include "search/indexer/search.h"

/* The caller has opened the mailbox for reading (access/access.h). */
struct query_scope {
	struct mail_store *store;
	struct search *search; /* NULL: there is no index, and the messages are read */
	struct account_id account;
	struct mailbox_id mailbox;
	const struct uid_set *recent; /* what SEARCH_RECENT matches; NULL: nothing */
	bool hides_threads;           /* SEARCH_THREADID matches nothing */
};

/* A long query runs in steps. Both functions are called between messages. */
struct query_pace {
	bool (*ends_step)(const struct query_pace *pace);
	/* An error cancels the query. */
	struct error *(*check)(struct op *op, const struct query_pace *pace);
};
