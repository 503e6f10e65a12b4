#pragma once

/* One connection to a PostgreSQL server. One thread at a time. Deadlines are monotonic times. */

#include "base/buf.h"
#include "wire/postgresql/hosts.h"

#define PG_PARAMETERS_MAX 12

struct pg_link;

/* One statement, which is its own transaction. Parameters and cells are in binary format, and one
 * whose ptr is NULL is SQL's NULL. */
struct pg_request {
	const char *text;
	const struct slice *parameters;
	size_t parameter_count;
	bool is_script; /* several statements in one transaction, without parameters or rows */
	/* A constant that always goes with this text. A direct link then prepares the statement. */
	const char *name;

	/* Results. The cells are in the operation's arena, row by row. */
	struct slice *cells;
	size_t row_count;
	char sqlstate[6]; /* of the server's error, or empty */
};

/* Connects to the host, or fails with ERR_UNAVAILABLE. */
MUST_CHECK struct error *pg_connect(
	struct op *op, const struct pg_host *host, uint64_t until_ns, struct pg_link **ret_link);
void pg_close(struct pg_link *link);

/* Connects and disconnects. After an error, *ret_is_at_role_limit says that the server has accepted
 * the login, but the role's CONNECTION LIMIT is in use. */
MUST_CHECK struct error *pg_probe(
	struct op *op, const struct pg_host *host, uint64_t until_ns, bool *ret_is_at_role_limit);

/* Finds out whether the link has a server process of its own, and no pooler. If so, it makes the
 * server give up on a lock after `lock_timeout_ms`, and on a client that has vanished. */
MUST_CHECK struct error *pg_set_up_session(
	struct op *op, struct pg_link *link, uint64_t lock_timeout_ms, uint64_t until_ns);
bool pg_is_direct(const struct pg_link *link);

/* ERR_UNAVAILABLE: the server rolled the transaction back. ERR_UNCERTAIN: it may have committed,
 * or may still do so; close the link. A commit is uncertain too if a warning says, or may say, that
 * its wait for the standby was cancelled. Other warnings become a health finding. */
MUST_CHECK struct error *pg_run(
	struct op *op, struct pg_link *link, struct pg_request *request, uint64_t until_ns);

/* After ERR_UNCERTAIN: is the server still working on the statement? Does not wait. */
bool pg_is_running(struct pg_link *link);

/* Asks the server to cancel the statement, without waiting. The request can be lost or late, so
 * check with pg_is_running(), and send no further statement. */
void pg_cancel(const struct pg_link *link);

/* Has the server closed this idle connection, or begun to? */
bool pg_has_hung_up(const struct pg_link *link);

/* Returns the link's socket, for poll(). */
int pg_socket(const struct pg_link *link);

/* Does not wait. The payload is in the operation's arena; its ptr is NULL if none has arrived. */
MUST_CHECK struct error *pg_take_notification(
	struct op *op, struct pg_link *link, struct slice *ret_payload);

/* Waits for a notification, and discards it. The result is false if none has arrived by the
 * deadline. */
MUST_CHECK struct error *pg_await_notification(
	struct op *op, struct pg_link *link, uint64_t until_ns, bool *ret_has_arrived);

/* ---- The binary format ---- */

enum pg_type { PG_BYTEA = 17, PG_BIGINT = 20 };

struct slice pg_bigint(struct arena *arena, uint64_t number);
struct slice pg_boolean(bool value);

/* These functions read SQL's NULL as 0 or false. */
uint64_t pg_read_bigint(struct slice cell);
bool pg_read_boolean(struct slice cell);

/* Begins an array. Add exactly `count` items. */
struct buf pg_array(struct arena *arena, enum pg_type type, size_t count);
void pg_array_add(struct buf *array, struct slice item);
