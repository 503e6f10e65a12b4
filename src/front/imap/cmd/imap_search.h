#pragma once

/* The arguments of SEARCH (RFC 9051 6.4.4), and the steps it shares with SORT and THREAD. Included
 * only inside front/imap. */

#include "front/imap/parse/imap_parser.h"
#include "front/imap/imap_private.h"
#include "front/imap/imap_view.h"
#include "mail/store/mailbox.h"
#include "search/query/run.h"

#define SEARCH_NODES_MAX 4000

/* The parser allocates every SEARCH_UID node as this struct. imap_search_begin() resolves the
 * set. */
struct imap_set_node {
	struct search_node node;
	struct imap_sequence sequence;
	bool is_by_number; /* sequence numbers, not UIDs */
};

enum search_return {
	SEARCH_RETURN_MIN = 1 << 0,
	SEARCH_RETURN_MAX = 1 << 1,
	SEARCH_RETURN_ALL = 1 << 2,
	SEARCH_RETURN_COUNT = 1 << 3,
	SEARCH_RETURN_SAVE = 1 << 4,
	SEARCH_RETURN_PARTIAL = 1 << 5,
	SEARCH_RETURN_UPDATE = 1 << 6,
	SEARCH_RETURN_CONTEXT = 1 << 7, /* only a hint */
	SEARCH_RETURN_RELEVANCY = 1 << 8,
};

struct search_request {
	struct search_node *root; /* SEARCH_AND */
	bool is_extended;         /* the command has RETURN */
	unsigned returns;
	struct query_page page; /* the range of PARTIAL */
	bool uses_modseq;
	bool has_fuzzy;      /* some key has FUZZY */
	unsigned fuzzy_keys; /* FUZZY keys enclosing the one being parsed */
	bool has_charset;    /* the command has CHARSET */
	struct slice charset;
	struct slice keys;  /* the keys' original text */
	struct slice items; /* with UPDATE: the FETCH items for new matches (RFC 5465 7) */
	size_t node_count;
};

MUST_CHECK struct error *imap_search_parse(
	struct op *op, struct imap_args *args, struct search_request *ret_request);

/* Parsers of SEARCH's parts, for SORT and THREAD. The caller has consumed the word "RETURN" or
 * "CHARSET", and each of those parsers consumes the trailing space. */
MUST_CHECK struct error *imap_search_take_returns(
	struct op *op, struct imap_args *args, struct search_request *request);
MUST_CHECK struct error *imap_search_take_charset(
	struct op *op, struct imap_args *args, struct search_request *request);
MUST_CHECK struct error *imap_search_parse_keys(
	struct op *op, struct imap_args *args, struct search_request *request);

/* ---- imap_search.c ---- */

/* Do SAVE and MODSEQ refer to all matches? With only MIN, MAX and PARTIAL they refer to the
 * messages that those return (RFC 5182 2.1, RFC 7162 3.1.10, RFC 9394 3.2). */
bool imap_search_covers_all_matches(unsigned returns);

struct imap_session;

/* A search in progress. It lives in the operation's arena across steps. */
struct search_run {
	const struct search_request *request;
	struct query_run query;
	struct imap_progress progress;
};

/* The selected mailbox, as query/ needs it. */
struct query_scope imap_query_scope(const struct imap_session *session);

/* Borrows the parsed request. */
MUST_CHECK struct error *imap_search_begin(struct op *op, struct imap_session *session,
	struct imap_args *args, struct search_request *request, struct search_run *ret_run);

/* Searches for one step. If *ret_more is set, call this again. */
MUST_CHECK struct error *imap_search_run(struct op *op, struct imap_session *session,
	const struct snapshot *now, struct search_run *run, bool *ret_more);

/* RFC 5182 2.1: a failed search with SAVE empties the saved result. */
void imap_search_failed(struct op *op, struct imap_session *session, const struct imap_args *args,
	const struct search_request *request);
