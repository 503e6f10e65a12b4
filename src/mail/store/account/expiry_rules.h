#pragma once

/* The rules by which the task `retention` expires mail. A scope is a partition key of
 * schema/retention.h, and a folder is a path or a special use. */

#include "storage/engine/engine.h"

struct folder_expiry {
	struct slice folder;
	uint64_t age_s; /* 0: never */
};

struct expiry_rules {
	struct folder_expiry *items; /* ascending by folder */
	size_t count;
};

/* ERR_CORRUPT: a rule is damaged. It is not skipped, because it might have been an exemption. */
MUST_CHECK struct error *expiry_rules_get(
	struct op *op, struct engine *engine, struct slice scope, struct expiry_rules *ret_rules);

/* ERR_LIMIT: the scope has too many rules. */
MUST_CHECK struct error *expiry_rule_set(
	struct op *op, struct engine *engine, struct slice scope, struct folder_expiry rule);

/* If the folder is empty, this removes all rules of the scope. The scope's legal hold stays. */
MUST_CHECK struct error *expiry_rules_remove(
	struct op *op, struct engine *engine, struct slice scope, struct slice folder);

/* The result is false only if no scope has a rule. */
MUST_CHECK struct error *expiry_rules_may_exist(
	struct op *op, struct engine *engine, bool *ret_may);
