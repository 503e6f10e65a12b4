#pragma once

/* The common parts of Foo/query, Foo/queryChanges and Foo/changes (RFC 8620 sections 5.2, 5.5 and
 * 5.6). */

#include "front/jmap/core/call.h"

/* ---- Filters and sorting ---- */

enum jmap_operator { JMAP_AND, JMAP_OR, JMAP_NOT, JMAP_CONDITION };

/* A FilterCondition with several properties becomes an AND with one leaf for each property. */
struct jmap_filter {
	enum jmap_operator kind;
	struct jmap_filter *first, *next; /* the operands */
	const char *property;             /* for a JMAP_CONDITION */
	json_t *value;
	void *compiled; /* for the data type's own use */
};

/* Checks one leaf. It fails with unsupportedFilter or invalidArguments. */
typedef struct error *(*jmap_condition_reader)(
	struct jmap_call *call, void *context, struct jmap_filter *leaf);

/* Reads the argument "filter". Without one, the result is an empty AND. */
MUST_CHECK struct error *jmap_filter_read(struct jmap_call *call, jmap_condition_reader read,
	void *context, struct jmap_filter **ret_filter);

bool jmap_filter_matches(const struct jmap_filter *filter,
	bool (*matches)(const struct jmap_filter *leaf, const void *object), const void *object);

#define JMAP_COMPARATORS_MAX 16
#define JMAP_COLLATIONS "i;unicode-casemap"

struct jmap_comparator {
	const char *property;
	const char *collation;
	bool is_ascending;
	json_t *object; /* the whole Comparator */
};

struct jmap_sort {
	struct jmap_comparator items[JMAP_COMPARATORS_MAX];
	size_t count;
};

/* Reads the argument "sort". `properties` lists the supported properties, separated by spaces. */
MUST_CHECK struct error *jmap_sort_read(
	struct jmap_call *call, const char *properties, struct jmap_sort *ret_sort);

/* Does `text` contain `wanted`, ignoring case? */
bool jmap_text_contains(struct arena *arena, struct slice text, struct slice wanted);

/* Sorts an array of objects by their strings, numbers and booleans, and then by id. */
void jmap_sort_objects(struct jmap_call *call, const struct jmap_sort *sort, json_t *objects);

/* ---- Paging ---- */

struct jmap_window {
	int64_t position;
	const char *anchor; /* NULL: none */
	int64_t anchor_offset;
	uint64_t limit;
	bool is_limit_reduced;
	bool wants_total;
};

MUST_CHECK struct error *jmap_window_read(struct jmap_call *call, struct jmap_window *ret_window);

/* The results of a query in their order, or enough of the first ones to fill the window. */
struct jmap_results {
	size_t count;
	const char *(*id_at)(
		const struct jmap_results *results, size_t index, struct jmap_id *space);
	const void *items;
	uint64_t total;
	const char *state;
	bool can_calculate_changes;
};

/* Makes results from an array of objects that have an "id". */
struct jmap_results jmap_results_of(const json_t *objects, const char *state);

MUST_CHECK struct error *jmap_query_reply(struct jmap_call *call, const struct jmap_window *window,
	const struct jmap_results *results);

/* ---- Changes ---- */

/* Each array holds ids. The request owns them. */
struct jmap_changes {
	const char *old_state, *new_state;
	uint64_t max; /* UINT64_MAX in Foo/queryChanges if the client sets none */
	bool has_more;
	json_t *created, *updated, *destroyed;
};

/* Reads sinceState and maxChanges, and begins with empty arrays. */
MUST_CHECK struct error *jmap_changes_begin(
	struct jmap_call *call, struct jmap_changes *ret_changes);
void jmap_changes_reply(struct jmap_call *call, const struct jmap_changes *changes);

/* Like jmap_changes_begin(), but reads sinceQueryState. */
MUST_CHECK struct error *jmap_query_changes_begin(
	struct jmap_call *call, struct jmap_changes *ret_changes);

/* `changes` must lead to results->state. Its `updated` must have every object that may have entered
 * or left the results, or moved within them. `results` must be complete. */
MUST_CHECK struct error *jmap_query_changes_reply(struct jmap_call *call,
	const struct jmap_changes *changes, const struct jmap_results *results);
