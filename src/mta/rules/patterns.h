#pragma once

/* The patterns of a rule, which use Sieve's matching, and their application to attachments. These
 * functions do no I/O. */

#include "base/op.h"
#include "format/sieve/match.h"
#include "format/sieve/message.h"

/* A value matches if any key does. */
struct patterns {
	struct {
		struct match_key *keys;
		size_t count;
	} by_type[MATCH_REGEX + 1];
	bool is_case_sensitive;
};

static inline struct match_spec pattern_spec(enum match_type type, bool is_case_sensitive)
{
	return (struct match_spec){.type = type,
		.comparator = is_case_sensitive ? COMPARATOR_OCTET : COMPARATOR_UNICODE_CASEMAP};
}

bool patterns_are_empty(const struct patterns *patterns);

/* ERR_LIMIT: the budget in *steps does not suffice. */
MUST_CHECK struct error *patterns_match(struct op *op, const struct patterns *patterns,
	struct slice value, uint64_t *steps, bool *ret_matches);

/* As view_parts. ERR_LIMIT: the parser's limits may hide some parts. */
MUST_CHECK struct error *all_parts(
	struct op *op, struct message_view *view, struct view_part **ret_parts, size_t *ret_count);

/* A part is an attachment if it has a file name, is marked as an attachment, or is neither text nor
 * a container. */
bool part_is_attachment(struct message_view *view, const struct view_part *part);

/* Tests every plausible reading of the part's name. *ret_name is the one that matches, or empty. */
MUST_CHECK struct error *patterns_match_file_name(struct op *op, const struct patterns *patterns,
	const struct message_view *view, const struct view_part *part, uint64_t *steps,
	struct slice *ret_name);

/* Returns "type/subtype". */
struct slice part_media_type(struct arena *arena, const struct mime_part *part);
