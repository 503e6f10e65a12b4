#pragma once

/* The sort order of Email/query (RFC 8621 section 4.4.2). */

#include "front/jmap/mail/email_filter.h"

struct email_sort {
	struct email_comparator {
		size_t property;
		bool is_ascending;
		struct jmap_keyword keyword;
	} items[JMAP_COMPARATORS_MAX];
	size_t count;
	bool is_by_date;   /* the order is the catalog's, or its reverse */
	bool is_ascending; /* applies if `is_by_date` is set */
	bool looks_at_threads;
};

/* Without a sort argument, the newest Email comes first. It also comes first among Emails that
 * compare equal. */
MUST_CHECK struct error *email_sort_read(struct jmap_call *call, struct email_sort *ret_sort);

/* The messages must be visible, and sorted with the newest first. */
MUST_CHECK struct error *email_sort_apply(const struct email_sort *sort,
	struct email_filter *filter, const struct catalog_message **messages, size_t count);
