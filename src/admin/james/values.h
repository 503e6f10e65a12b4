#pragma once

/* Converts names, times, limits and vault queries between James's forms and ours. Pure. Inputs are
 * bounded by the size of an admin request. */

#include <jansson.h>

#include "base/json_text.h"
#include "base/op.h"
#include "format/james_names.h"
#include "users/directory/quota/quota_policy.h"

/* James's -1 corresponds to this limit. */
#define JAMES_UNLIMITED QUOTA_UNLIMITED

struct slice james_text(const json_t *object, const char *name);
bool james_text_is(const json_t *object, const char *name, const char *text);
uint64_t james_integer(const json_t *object, const char *name);

/* Returns JSON null for an empty string. */
json_t *james_text_or_null(const json_t *object, const char *name);

json_t *james_sorted_keys(struct arena *arena, json_t *object);

/* Returns the addresses in the text of a header field such as To. */
json_t *james_addresses(struct slice field);

/* Returns the time in RFC 3339 form, or JSON null for 0. */
json_t *james_time_json(uint64_t us);
MUST_CHECK struct error *james_parse_time(struct op *op, struct slice text, uint64_t *ret_us);

/* These functions convert a quota limit. James's null is Holdfast's 0. A size may be a string with
 * a unit. */
json_t *james_limit_json(uint64_t limit);
MUST_CHECK struct error *james_parse_limit(
	struct op *op, const json_t *value, bool is_size, uint64_t *ret_limit);

/* A vault query, as the query parameters of the vault's /v1 routes. A field without a condition is
 * SLICE_NONE. */
struct james_vault_query {
	struct slice since_us, until_us, terms;
};

MUST_CHECK struct error *james_parse_vault_query(
	struct op *op, const json_t *query, struct james_vault_query *ret_query);
