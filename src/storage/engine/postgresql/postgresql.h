#pragma once

/* The row engine over PostgreSQL, and the operator's commands for its schema. Any thread.
 *
 * A term is the time for which one server is the primary. Every request names the term that the
 * node knows, and a server in another term refuses it. */

#include "base/setting.h"
#include "storage/engine/engine.h"
#include "wire/postgresql/link.h"

enum postgresql_replication {
	POSTGRESQL_ASYNCHRONOUS,
	POSTGRESQL_SYNCHRONOUS, /* every commit waits for the standby that would be promoted */
	/* Like POSTGRESQL_SYNCHRONOUS, but a manager such as Patroni may let the primary continue
	 * without a standby, and then promotes none. */
	POSTGRESQL_MANAGED,
};

struct postgresql_options {
	struct pg_hosts hosts;
	enum postgresql_replication replication;
	uint64_t connections, connect_timeout_ms, request_timeout_ms;
};

extern const struct setting postgresql_settings[];
/* The operator has set postgresql.replication, and so knows what a promotion may lose. */
extern _Atomic bool postgresql_mode_is_chosen;

/* Reads the settings into the operation's arena. After ERR_INVALID, *ret_setting names the invalid
 * one. */
MUST_CHECK struct error *postgresql_read_settings(
	struct op *op, struct postgresql_options *ret_options, const char **ret_setting);

/* What a node keeps across restarts. */
struct postgresql_memory {
	uint64_t term;        /* 0: the node has not connected yet */
	bool was_synchronous; /* replication was synchronous or managed */
	uint64_t timeline;
	uint64_t xid; /* a recent commit's transaction id; a database that lacks it was restored */
};

struct postgresql_owner {
	/* Stores `memory` durably. The engine uses a new term only after this call has
	 * succeeded. */
	struct error *(*remember)(struct op *op, void *context, struct postgresql_memory memory);
	/* Called when a failover may have lost commits that the node has cached. The engine refuses
	 * every further request, and the process must restart. It is called only once. */
	void (*must_restart)(void *context, const char *reason);
	void *context;
};

/* Opens the engine. It asks every host, and uses the one with the latest term. The options are
 * borrowed until the engine is closed. ERR_UNAVAILABLE: no host is usable now. ERR_INVALID: the
 * operator has to act. ERR_NOT_FOUND: the schema needs POSTGRESQL_UPGRADE or POSTGRESQL_CREATE. */
MUST_CHECK struct error *postgresql_engine_open(struct op *op,
	const struct postgresql_options *options, struct postgresql_memory memory,
	struct postgresql_owner owner, struct engine **ret_engine);

/* False from a failed attempt to connect until the next request that succeeds. */
bool postgresql_is_reachable(struct engine *engine);

/* Logs in to the primary on a new connection. */
MUST_CHECK struct error *postgresql_probe(struct op *op, struct engine *engine);

/* What a node must do before it serves. */
enum postgresql_recovery_step {
	POSTGRESQL_RENEW,      /* commits may have been lost, so UIDVALIDITY must be renewed */
	POSTGRESQL_HOLD_QUEUE, /* the queue was restored, so its mail may have been sent */
};

MUST_CHECK struct error *postgresql_recovery_step_is_due(
	struct op *op, struct engine *engine, enum postgresql_recovery_step step, bool *ret_is_due);
MUST_CHECK struct error *postgresql_end_recovery_step(
	struct op *op, struct engine *engine, enum postgresql_recovery_step step);

/* Fails if a write would be refused, or would not be confirmed. */
MUST_CHECK struct error *postgresql_check_durability(struct op *op, struct engine *engine);

/* Returns a health finding if the primary runs alone, or a standby has been missing or lagging for
 * `patience_ns`. Otherwise returns NULL. */
const char *postgresql_find_standby_fault(
	struct arena *arena, struct engine *engine, uint64_t patience_ns);

/* Opens a connection for the caller, which receives what any node passes to postgresql_notify(), as
 * hexadecimal text. *ret_hears is false if a transaction pooler prevents that, so that the
 * connection can only send. */
MUST_CHECK struct error *postgresql_listen(
	struct op *op, struct engine *engine, struct pg_link **ret_link, bool *ret_hears);

/* Sends a notification of at most 3,999 bytes. After an error, the caller must close the link. */
MUST_CHECK struct error *postgresql_notify(
	struct op *op, struct engine *engine, struct pg_link *link, struct slice payload);

/* ---- The operator's commands ---- */

enum postgresql_command {
	POSTGRESQL_CHECK,
	POSTGRESQL_CREATE,
	POSTGRESQL_UPGRADE,    /* also accepts the timeline that pg_upgrade has reset */
	POSTGRESQL_ADOPT,      /* accepts a restored database, and requests both recovery steps */
	POSTGRESQL_ADOPT_COPY, /* accepts a copy of the database that has lost nothing */
	POSTGRESQL_SWITCHOVER, /* pauses writes, so that a promotion provably loses nothing */
	/* Creates the schema, and discards an earlier release's unfinished import. */
	POSTGRESQL_BEGIN_IMPORT,
};

/* Runs the command on the primary with the highest timeline, and checks the schema. ERR_NOT_FOUND:
 * a part of the schema is missing. */
MUST_CHECK struct error *postgresql_schema_run(
	struct op *op, const struct postgresql_options *options, enum postgresql_command command);

/* Removes all rows and tombstones of the table. No node may be running. */
MUST_CHECK struct error *postgresql_truncate(
	struct op *op, struct engine *engine, const struct table *table);

/* Makes the database refuse every node's writes to all but the `open` tables. It waits for the
 * writes under way. Both calls can be repeated. */
MUST_CHECK struct error *postgresql_fence(
	struct op *op, struct engine *engine, const struct table *const *open, size_t count);
MUST_CHECK struct error *postgresql_remove_fence(struct op *op, struct engine *engine);
