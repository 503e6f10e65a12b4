#pragma once

/* The stored lists that rules consult: drop lists, allow lists and DLP patterns. A change takes
 * effect at once on this node, and within LIST_CACHE_S seconds on the others. Any thread. */

#include <stdatomic.h>

#include "mta/rules/patterns.h"
#include "storage/schema/rules.h"

#define LIST_CACHE_S 5
#define DROP_LIST_MAX 10000
#define DLP_PATTERNS_MAX 100

enum list_kind { LIST_DROP, LIST_ALLOW, LIST_DLP };

/* The owner of a list: a user's account, a normalised domain, or the server if both are unset. */
struct list_owner {
	struct account_id account;
	struct slice domain;
};

struct list_entry {
	struct slice name; /* a normalised address or domain, or the name of a pattern */
	struct rule_list_item row;
	struct patterns patterns; /* the expression of a DLP pattern */
};

/* A list is immutable. */
struct rule_list {
	struct list_entry *entries; /* sorted by name */
	size_t count;

	/* The following members are private. */
	atomic_uint references;
	struct arena arena;
	size_t bytes;
	uint64_t revision;
	_Atomic uint64_t expires_ns;
};

struct engine;
struct rule_lists;

struct rule_lists *rule_lists_new(struct engine *engine);
void rule_lists_free(struct rule_lists *lists);

/* rule_list_acquire() may answer from the cache, and rule_list_read() always reads the store. The
 * caller releases the result. */
MUST_CHECK struct error *rule_list_acquire(struct op *op, struct rule_lists *lists,
	enum list_kind kind, struct list_owner owner, const struct rule_list **ret_list);
MUST_CHECK struct error *rule_list_read(struct op *op, struct rule_lists *lists,
	enum list_kind kind, struct list_owner owner, const struct rule_list **ret_list);
void rule_list_release(const struct rule_list *shared);

/* Returns NULL if the entry is absent. */
const struct list_entry *rule_list_find(const struct rule_list *list, struct slice name);

/* Adds or replaces an entry. ERR_INVALID: a bad expression, or the list is full. */
MUST_CHECK struct error *rule_list_put(struct op *op, struct rule_lists *lists, enum list_kind kind,
	struct list_owner owner, struct slice name, struct rule_list_item item);

/* ERR_NOT_FOUND: there is no such entry. */
MUST_CHECK struct error *rule_list_remove(struct op *op, struct rule_lists *lists,
	enum list_kind kind, struct list_owner owner, struct slice name);

/* Empties every list of a user or a domain that is removed. */
MUST_CHECK struct error *rule_lists_purge(
	struct op *op, struct rule_lists *lists, struct list_owner owner);
