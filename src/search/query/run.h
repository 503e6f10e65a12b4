#pragma once

/* Runs a filter over one mailbox, in steps. */

#include "mail/model/uid_cursor.h"
#include "search/query/filter.h"
#include "search/query/scope.h"

#define QUERY_PAGE_SIZE 200

struct query {
	struct query_scope scope;
	struct search_node *filter; /* SEARCH_AND; the run stores the index's answers in it */
	uint64_t limit;             /* examine only this many messages, the newest; 0: all */
	bool keeps_scores;          /* for query_score */
};

/* Lives in the operation's arena from step to step. */
struct query_run {
	uint32_t uidvalidity;
	struct query query;
	struct uid_set candidates; /* may match, judging by the snapshot and the index */
	struct uid_cursor cursor;  /* the position after the candidates that have been read */
	struct uid_set found;
	struct uid_set certain; /* match without being read; they join `found` at the end */
	struct buf scores;      /* struct index_hit, ascending */
	uint64_t read;          /* the candidates that have been read */
	uint64_t unread; /* messages whose attachments are not indexed yet and were not searched */
	uint64_t lost;   /* messages that could not be read */
	uint32_t limited_to;          /* the lowest UID examined if the limit applied, else 0 */
	bool sees_attached;           /* some condition looks at attachments */
	const struct uid_set *result; /* complete after the last step */
};

/* Examines the messages of `shown` with the flags they have in `now`; both may be one snapshot. */
void query_begin(struct op *op, const struct query *query, const struct snapshot *shown,
	const struct snapshot *now, struct query_run *ret_run);

/* Continues until the pace ends the step. *ret_more: call again. */
MUST_CHECK struct error *query_step(struct op *op, struct query_run *run,
	const struct snapshot *now, const struct query_pace *pace, bool *ret_more);

/* An alternative to query_step(), which evaluates 1 to QUERY_PAGE_SIZE candidates that the caller
 * chooses: rows[i] against the filter of runs[i]. The filters must have only text keys, and `pace`
 * must not end the step. Missing content counts as damage, unless the row says that the message is
 * expunged. */
MUST_CHECK struct error *query_verify(struct op *op, const struct query_pace *pace,
	struct query_run *const *runs, const struct message *rows, size_t count, bool *ret_matches);

/* Relevance from 1 to 100 (RFC 6203 4). An exact match scores 100. */
unsigned query_score(const struct query_run *run, uint32_t uid);
