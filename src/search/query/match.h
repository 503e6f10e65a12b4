#pragma once

/* Evaluates a filter for one message. */

#include "search/query/filter.h"
#include "search/query/scope.h"

/* One message, loaded only as far as the keys require. */
struct search_message {
	const struct snapshot *snapshot;
	struct snapshot_message at;
	const struct message *row; /* NULL if only snapshot keys are evaluated */
	bool has_summary, has_header, has_bytes;
	bool has_unread; /* it has unindexed attachments that might match */
	struct message_summary summary;
	struct slice header, bytes;
	unsigned score_sum, score_count; /* of the FUZZY keys that matched */
};

/* Evaluates the filter. The caller supplies the row; the summary and content are read on demand. */
MUST_CHECK struct error *query_match(struct op *op, const struct query_scope *scope,
	const struct search_node *root, struct search_message *message, bool *ret_matches);

enum certainty { CERTAINLY_NOT, PERHAPS, CERTAINLY };

/* Whether the message matches, by what the snapshot and the index say; its row need not be read. */
enum certainty query_certainty(const struct query_scope *scope, const struct search_node *root,
	const struct search_message *message);
