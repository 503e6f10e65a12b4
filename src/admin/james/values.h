#pragma once

/* Converts names, times, limits and vault queries between James's forms and ours. Pure. Inputs are
 * bounded by the size of an admin request. */

#include <jansson.h>

#include "base/json_text.h"
#include "base/op.h"
#include "format/james_names.h"
#include "users/directory/quota/quota_policy.h"

/* The limit that stands for James's -1. */
#define JAMES_UNLIMITED QUOTA_UNLIMITED

struct slice james_text(const json_t *object, const char *name);
bool james_text_is(const json_t *object, const char *name, const char *text);
uint64_t james_integer(const json_t *object, const char *name);

/* Null for an empty string. */
json_t *james_text_or_null(const json_t *object, const char *name);

json_t *james_sorted_keys(struct arena *arena, json_t *object);

/* The addresses in the text of an address field. */
json_t *james_addresses(struct slice field);

/* RFC 3339; null for 0. */
json_t *james_time_json(uint64_t us);
MUST_CHECK struct error *james_parse_time(struct op *op, struct slice text, uint64_t *ret_us);

/* A quota limit. James's null is our 0. A size may be a string with a unit. */
json_t *james_limit_json(uint64_t limit);
MUST_CHECK struct error *james_parse_limit(
	struct op *op, const json_t *value, bool is_size, uint64_t *ret_limit);

/* As the query parameters of the vault's /v1 routes; SLICE_NONE where there is no condition. */
struct james_vault_query {
	struct slice since_us, until_us, terms;
};

MUST_CHECK struct error *james_parse_vault_query(
	struct op *op, const json_t *query, struct james_vault_query *ret_query);
