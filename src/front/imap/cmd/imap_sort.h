#pragma once

/* Arguments of SORT and THREAD (RFC 5256, RFC 5957, RFC 5267, RFC 6203). Private to front/imap. */

#include "front/imap/cmd/imap_search.h"
#include "search/query/order.h"

struct sort_request {
	struct search_request search; /* selects the messages */
	struct sort_order order;
};

MUST_CHECK struct error *imap_sort_parse(
	struct op *op, struct imap_args *args, struct sort_request *ret_request);
MUST_CHECK struct error *imap_thread_parse(
	struct op *op, struct imap_args *args, struct sort_request *ret_request);
