#pragma once

#include "base/op.h"
#include "storage/schema/table.h"

/* Creates the schema that the loaded settings name. If it exists, no privilege is needed. */
MUST_CHECK struct error *schema_create_or_join(struct op *op);

/* Like schema_create_or_join(), for the target of a copy. */
MUST_CHECK struct error *schema_create_for_copy(struct op *op);

/* Truncates tables in Cassandra. It uses a connection of its own, because truncating takes longer
 * than a node's request timeout. */
MUST_CHECK struct error *schema_truncate(
	struct op *op, const struct table *const *tables, size_t count);

struct engine;
struct postgresql_options;

/* Opens the rows without a data directory, and so without the struct postgresql_memory that a node
 * keeps there. */
MUST_CHECK struct error *schema_open_postgresql(
	struct op *op, const struct postgresql_options *options, struct engine **ret_engine);
