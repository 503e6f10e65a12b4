#pragma once

/* Keeps the engine's connections to the primary (pool.c), follows a failover (terms.c), and watches
 * the other hosts (watch.c). Any thread. */

#include "base/clock.h"
#include "base/sync.h"
#include "storage/engine/postgresql/postgresql.h"

#define POSTGRESQL_FORMAT 1

struct connection {
	struct pg_link *link;
	/* The node's timeline when the connection was opened. If the node's timeline is now later,
	 * another server has become the primary. */
	uint64_t timeline;
	uint64_t since_ns; /* when the connection became idle or was abandoned */
	unsigned cancels;
};

#define ADOPT_OPTIONS                                                                          \
	"Add --take-over only if the original will never serve again, and --keep-uidvalidity " \
	"only if every node had stopped before the dump, as for a major upgrade"

struct pool {
	struct engine engine;
	const struct postgresql_options *options;
	struct postgresql_owner owner;
	struct watch *watch;
	_Atomic size_t host;    /* the host to try first, modulo the number of hosts */
	_Atomic size_t primary; /* the host that last accepted the node */
	_Atomic bool is_reachable;
	_Atomic bool is_outdated;
	_Atomic uint64_t xid; /* the latest transaction that was confirmed to this node */

	struct mutex term_lock; /* guards changes of the term and the fields that go with it */
	_Atomic uint64_t term, timeline;
	_Atomic uint64_t alone_term; /* the last term without a synchronous standby */
	struct postgresql_memory stored;
	bool is_open;

	struct mutex lock; /* guards the remaining fields */
	struct condition released, writer_left;
	/* Each connection is idle, in use, being opened, or abandoned while its statement runs. */
	struct connection *idle, *abandoned;
	size_t idle_count, used_count, opening_count, abandoned_count;
	size_t writer_count;
	uint64_t refused_ns; /* when a connection last could not be opened */
};

static inline struct pool *pool_of(struct engine *engine)
{
	return (struct pool *)engine;
}

static inline uint64_t deadline_of(const struct op *op, uint64_t timeout_ms)
{
	return clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), timeout_ms * NS_PER_MS);
}

/* ---- pool.c ---- */

/* The caller sets pool->engine. */
MUST_CHECK struct error *pool_open(struct op *op, const struct postgresql_options *options,
	struct postgresql_memory memory, struct postgresql_owner owner, struct pool **ret_pool);
void pool_close(struct pool *pool);

enum pool_effect {
	POOL_READ,
	/* A read that does not wait for a standby. Its statement is shared with POOL_CONFIRM, so it
	 * takes the mode parameter. */
	POOL_READ_UNCONFIRMED,
	POOL_CONFIRM, /* changes nothing, but waits for a synchronous standby */
	POOL_WRITE,   /* writes, and waits like POOL_CONFIRM; only this can end in ERR_UNCERTAIN */
};

struct pool_request {
	const char *text;
	/* The pool sets the first parameter to its term. Except for POOL_READ, it sets the second
	 * to the mode, which says whether commits must wait for a standby. */
	struct slice parameters[PG_PARAMETERS_MAX];
	size_t parameter_count;
	enum pool_effect effect;
	const char *name; /* as in struct pg_request */

	/* Results, as in struct pg_request. */
	struct slice *cells;
	size_t row_count;
};

MUST_CHECK struct error *pool_run(struct op *op, struct pool *pool, struct pool_request *request);

/* Opens a connection that the caller owns. Connecting also brings the node's term up to date. */
MUST_CHECK struct error *pool_connect(struct op *op, struct pool *pool, struct pg_link **ret_link);

/* Closes connections that have not been used for a while, so that other nodes can have them. */
void pool_shrink(struct pool *pool);

/* Classifies a failed request by its SQLSTATE. The result is ERR_INVALID if the operator has to
 * act, and ERR_NOT_FOUND if the schema needs an upgrade. */
struct error *postgresql_explain(struct op *op, struct error *err, const char *sqlstate);

/* ---- terms.c ---- */

/* Checks that the host is the latest primary that the node knows of, and enters its term. */
MUST_CHECK struct error *term_enter(
	struct op *op, struct pool *pool, size_t host, struct pg_link *link, uint64_t until_ns);

struct error *term_outdated(struct op *op);

/* Stores the node's struct postgresql_memory if it has changed. */
MUST_CHECK struct error *term_remember(struct op *op, struct pool *pool);

void term_note_xid(struct pool *pool, uint64_t xid);

/* ---- watch.c ---- */

struct watch *watch_start(struct pool *pool);
void watch_stop(struct watch *watch);
