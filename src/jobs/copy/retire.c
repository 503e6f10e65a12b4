#include "jobs/copy/retire.h"

#include "base/clock.h"
#include "jobs/copy/copy.h"
#include "storage/cluster/running.h"
#include "storage/engine/postgresql/postgresql.h"
#include "storage/schema/admin.h"
#include "storage/schema/backup.h"
#include "storage/schema/clone_state.h"

#define STOP_TIMEOUT_NS (300 * NS_PER_S)

static bool is_postgresql(const struct engine *engine)
{
	return strcmp(engine->ops->name, "postgresql") == 0;
}

/* Makes PostgreSQL refuse writes to the store. A few tables without mail stay writable, because the
 * commands that open, back up and revive a frozen store need them. */
static struct error *fence(struct op *op, struct engine *engine)
{
	size_t count, open_count = 0;
	const struct table *const *all = table_all(&count);
	const struct table *open[UINT8_MAX];
	for (size_t i = 0; i < count; i++)
		if (copy_leaves_table(all[i]) || all[i] == &task_table ||
			all[i] == &backup_state_table || all[i] == &standing_table)
			open[open_count++] = all[i];
	return postgresql_fence(op, engine, open, open_count);
}

static struct error *await_silence(struct op *op, struct engine *engine, struct uuid self)
{
	const uint64_t end_ns = clock_monotonic_ns() + STOP_TIMEOUT_NS;
	const struct node_info *node;
	do
		TRY(node_find_running(op, engine, self, NULL, NULL, &node));
	while (node && clock_monotonic_ns() < end_ns);
	return node ? op_fail(op, ERR_EXISTS, "the node " SLICE_FMT " is still running; stop it",
			      SLICE_ARG(node->name))
		    : NULL;
}

/* Fails unless every node has signed off. A node that is merely silent may be cut off, and would
 * accept mail again when its link returns. */
static struct error *require_signed_off(struct op *op, const struct store_freeze *freeze)
{
	struct buf names = buf_in(&op->arena);
	for (size_t i = 0; i < freeze->node_count; i++)
		if (!freeze->nodes[i].has_stopped && !uuid_equal(freeze->nodes[i].id, freeze->self))
			buf_printf(&names, "%s" SLICE_FMT, names.len ? ", " : "",
				SLICE_ARG(freeze->nodes[i].name));
	if (!names.len || freeze->are_nodes_stopped)
		return NULL;
	return op_fail(op, ERR_EXISTS,
		"these nodes have not signed off, and may only be cut off: " SLICE_FMT
		". Make sure that they are stopped, and repeat the command with --nodes-stopped",
		SLICE_ARG(buf_as_slice(&names)));
}

struct error *store_freeze(
	struct op *op, struct engine *engine, struct uuid id, struct store_freeze *inout_freeze)
{
	TRY(store_state_set(op, engine, &(struct store_state){STORE_FROZEN, id}));
	if (!engine->is_shared)
		return NULL;

	/* The fence comes after the wait, because a node that stops records its last deliveries. */
	TRY(await_silence(op, engine, inout_freeze->self));
	if (is_postgresql(engine))
		return fence(op, engine);

	inout_freeze->relies_on_nodes = true;
	TRY(node_list(op, engine, &inout_freeze->nodes, &inout_freeze->node_count));
	return require_signed_off(op, inout_freeze);
}

struct error *store_retire(struct op *op, struct engine *engine, const struct store_freeze *freeze,
	const struct store_state *state)
{
	struct node_info *nodes;
	size_t count = 0;
	if (freeze->relies_on_nodes)
		TRY(node_list(op, engine, &nodes, &count));

	for (size_t i = 0; i < count; i++) {
		if (!node_has_announced(&nodes[i], freeze->nodes, freeze->node_count))
			continue;
		/* The freeze gets a new id, so that a repeated command begins its copy again. */
		TRY(store_state_set(op, engine, &(struct store_state){STORE_FROZEN, uuid_v7()}));
		return op_fail(op, ERR_CONFLICT,
			"the node " SLICE_FMT " has run while the store was frozen; stop it, and "
			"repeat the command",
			SLICE_ARG(nodes[i].name));
	}
	return store_state_set(op, engine, state);
}

struct error *store_thaw(struct op *op, struct engine *engine)
{
	struct store_state state;
	TRY(store_state_get(op, engine, &state));
	if (state.stage != STORE_LIVE && is_postgresql(engine))
		TRY(postgresql_remove_fence(op, engine));
	return store_state_set(op, engine, &(struct store_state){STORE_LIVE});
}
