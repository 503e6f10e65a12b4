/* libpq runs in non-blocking mode, and this file waits in poll(), so that connecting and every
 * statement have a deadline. The main concern is whether a failed statement may have committed.
 * Only an error that the server itself reports, in a class that implies a rollback, counts as
 * certain; a timeout or a lost connection does not. Behind a pooler, a link has no server session
 * of its own, so it prepares no statements and changes no settings. */

#include "wire/postgresql/link.h"

#include <assert.h>
#include <errno.h>
#include <libpq-fe.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/ca_file.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/host.h"
#include "base/log.h"
#include "base/secret_file.h"
#include "base/sync.h"

#define PREPARED_MAX 8
#define REPORT_EVERY_NS (60 * NS_PER_S)
#define FINDING_LASTS_NS (600 * NS_PER_S)

HEALTH_SIGNAL(warns, HEALTH_STORAGE, 1,
	"PostgreSQL has sent a warning in the last ten minutes; see its log");

static _Atomic uint64_t warned_ns; /* when one was last reported; 0: there is no finding */

struct pg_link {
	PGconn *native;
	const char *name;
	char warning[200]; /* of the current request; empty: none */
	bool is_direct;
	const char *prepared[PREPARED_MAX];
	size_t prepared_count;
};

static const char *field_of(const PGresult *result, int code)
{
	const char *value = PQresultErrorField(result, code);
	return value ? value : "";
}

static void report_warning(const struct pg_link *link, const char *message)
{
	const uint64_t now_ns = clock_monotonic_ns();
	uint64_t last_ns = warned_ns;
	if ((last_ns && now_ns < last_ns + REPORT_EVERY_NS) ||
		!atomic_compare_exchange_strong(&warned_ns, &last_ns, now_ns))
		return;
	AUTO_OP(op, "database warning");
	const char *text = arena_printf(&op.arena, "%s: %s", link->name, message);
	log_warn(&op, "postgresql-warning", FIELD_TEXT("what", text));
	health_raise(&warns, text);
}

static void forget_old_warning(void)
{
	uint64_t last_ns = warned_ns;
	if (last_ns && clock_monotonic_ns() > last_ns + FINDING_LASTS_NS &&
		atomic_compare_exchange_strong(&warned_ns, &last_ns, 0))
		health_clear(&warns);
}

/* The server reports a cancelled wait for its standby as a warning from SyncRepWaitForLSN. The text
 * depends on lc_messages, and the SQLSTATE is not specific. A proxy may drop the source, and then
 * any warning may be that one. */
static void take_notice(void *context, const PGresult *notice)
{
	struct pg_link *link = context;
	const char *source = field_of(notice, PG_DIAG_SOURCE_FUNCTION);
	const char *message = field_of(notice, PG_DIAG_MESSAGE_PRIMARY);
	if (strcmp(field_of(notice, PG_DIAG_SEVERITY_NONLOCALIZED), "WARNING") != 0)
		return;
	if (!*source || slice_starts_with(slice_from_cstr(source), SLICE("SyncRep")))
		snprintf(link->warning, sizeof(link->warning), "warning: %s", message);
	else
		report_warning(link, message);
}

/* Makes an error from the first line of libpq's message. The further lines have only advice. */
static struct error *fail(
	struct op *op, const struct pg_link *link, enum error_kind kind, const char *message)
{
	return op_fail(op, kind, "PostgreSQL at %s: %.*s", link->name, (int)strcspn(message, "\n"),
		message);
}

/* Waits for the events on the link's socket. Returns false if the deadline passes first. */
static bool wait_for(const struct pg_link *link, short events, uint64_t until_ns)
{
	struct pollfd fd = {.fd = PQsocket(link->native), .events = events};
	int ready;
	do {
		uint64_t now_ns = clock_monotonic_ns();
		uint64_t left_ms = now_ns < until_ns ? (until_ns - now_ns) / NS_PER_MS + 1 : 0;
		ready = poll(&fd, 1, (int)MIN_OF(left_ms, (uint64_t)INT32_MAX));
	} while (ready < 0 && errno == EINTR);
	return ready > 0;
}

/* The server must send its first byte by `answer_ns`. */
static struct error *finish_connecting(
	struct op *op, struct pg_link *link, uint64_t answer_ns, uint64_t until_ns)
{
	PostgresPollingStatusType status = PQstatus(link->native) == CONNECTION_BAD
						   ? PGRES_POLLING_FAILED
						   : PGRES_POLLING_WRITING;
	while (status != PGRES_POLLING_OK && status != PGRES_POLLING_FAILED) {
		if (!wait_for(link, status == PGRES_POLLING_READING ? POLLIN : POLLOUT, answer_ns))
			return fail(op, link, ERR_UNAVAILABLE, "connecting timed out");
		if (status == PGRES_POLLING_READING)
			answer_ns = until_ns;
		status = PQconnectPoll(link->native);
	}
	if (status == PGRES_POLLING_FAILED || PQsetnonblocking(link->native, 1) != 0)
		return fail(op, link, ERR_UNAVAILABLE, PQerrorMessage(link->native));
	return NULL;
}

/* The password and the CAs are read for each connection, so that they can be rotated. */
static struct error *values_of(struct op *op, const struct pg_host *host, const char ***ret_values)
{
	size_t count = 0;
	while (host->keywords[count])
		count++;
	*ret_values = ARENA_ARRAY(&op->arena, const char *, count + 1);
	memcpy(*ret_values, host->values, (count + 1) * sizeof(*host->values));
	for (size_t i = 0; i < count; i++)
		if (strcmp(host->keywords[i], "sslrootcert") == 0)
			(*ret_values)[i] = ca_file_current(host->values[i]);

	struct error *err = host->password_file ? secret_file_read(op, host->password_file,
							  &(*ret_values)[count - 1])
						: NULL;
	return error_reclassify(err, ERR_UNAVAILABLE);
}

struct opening {
	const struct pg_host *host;
	uint64_t until_ns;
	bool is_probe;
	const char **values;

	/* Results. */
	struct pg_link *link;
	bool is_at_role_limit;
};

/* A refused connection has no result with fields, so only the verbose message has the SQLSTATE and
 * the server's function. Neither depends on lc_messages. */
static bool says_role_limit(const char *message)
{
	return strstr(message, " 53300: ") && strstr(message, "InitializeSessionUserId");
}

/* Each address gets an equal share of the time that is left. */
static struct error *open_address(struct op *op, void *context, const char *address, size_t left)
{
	struct opening *opening = context;
	const uint64_t now_ns = MIN_OF(clock_monotonic_ns(), opening->until_ns);
	struct pg_link *link = HEAP_NEW(struct pg_link);
	link->name = opening->host->name;
	opening->values[PG_ADDRESS_INDEX] = address;
	link->native = PQconnectStartParams(opening->host->keywords, opening->values, 0);
	PQsetNoticeReceiver(link->native, take_notice, link);
	if (opening->is_probe)
		PQsetErrorVerbosity(link->native, PQERRORS_VERBOSE);

	struct error *err = finish_connecting(
		op, link, now_ns + (opening->until_ns - now_ns) / left, opening->until_ns);
	if (err) {
		opening->is_at_role_limit |= says_role_limit(PQerrorMessage(link->native));
		pg_close(link);
	}
	opening->link = err ? NULL : link;
	return err;
}

static struct error *open_host(struct op *op, struct opening *opening)
{
	TRY(values_of(op, opening->host, &opening->values));
	return host_try_each(op, opening->host->lookup, open_address, opening);
}

struct error *pg_connect(
	struct op *op, const struct pg_host *host, uint64_t until_ns, struct pg_link **ret_link)
{
	struct opening opening = {host, until_ns};
	struct error *err = open_host(op, &opening);
	*ret_link = opening.link;
	return err;
}

struct error *pg_probe(
	struct op *op, const struct pg_host *host, uint64_t until_ns, bool *ret_is_at_role_limit)
{
	struct opening opening = {host, until_ns, .is_probe = true};
	struct error *err = open_host(op, &opening);
	pg_close(opening.link);
	*ret_is_at_role_limit = opening.is_at_role_limit;
	return err;
}

void pg_close(struct pg_link *link)
{
	if (link)
		PQfinish(link->native);
	free(link);
}

static bool is_prepared(const struct pg_link *link, const struct pg_request *request)
{
	for (size_t i = 0; i < link->prepared_count; i++)
		if (link->prepared[i] == request->name)
			return true;
	return false;
}

static bool send_request(struct pg_link *link, const struct pg_request *request)
{
	const char *values[PG_PARAMETERS_MAX];
	int lengths[PG_PARAMETERS_MAX], formats[PG_PARAMETERS_MAX];
	assert(request->parameter_count <= PG_PARAMETERS_MAX);
	if (request->is_script)
		return PQsendQuery(link->native, request->text);
	for (size_t i = 0; i < request->parameter_count; i++) {
		values[i] = request->parameters[i].ptr;
		lengths[i] = (int)request->parameters[i].len;
		formats[i] = 1;
	}
	if (is_prepared(link, request))
		return PQsendQueryPrepared(link->native, request->name,
			(int)request->parameter_count, values, lengths, formats, 1);
	return PQsendQueryParams(link->native, request->text, (int)request->parameter_count, NULL,
		values, lengths, formats, 1);
}

static struct error *await_result(struct op *op, struct pg_link *link, uint64_t until_ns)
{
	for (;;) {
		int unsent = PQflush(link->native);
		if (!unsent && !PQisBusy(link->native))
			return NULL;
		if (unsent >= 0 && !wait_for(link, unsent ? POLLIN | POLLOUT : POLLIN, until_ns))
			return fail(op, link, ERR_UNCERTAIN, "no response in time");
		if (unsent < 0 || !PQconsumeInput(link->native))
			return fail(op, link, ERR_UNCERTAIN, PQerrorMessage(link->native));
	}
}

static void copy_cells(struct op *op, const PGresult *result, struct pg_request *request)
{
	const int rows = PQntuples(result), columns = PQnfields(result);
	struct slice *cell = ARENA_ARRAY(&op->arena, struct slice, (size_t)rows * columns + 1);
	request->cells = cell;
	request->row_count = (size_t)rows;
	for (int row = 0; row < rows; row++)
		for (int column = 0; column < columns; column++, cell++) {
			const struct slice bytes = slice_of(PQgetvalue(result, row, column),
				(size_t)PQgetlength(result, row, column));
			*cell = PQgetisnull(result, row, column) ? SLICE_NONE
				: bytes.len                      ? arena_dup(&op->arena, bytes)
								 : SLICE("");
		}
}

/* A pooler that has lost its server reports that as an error of class 08 or 57P. */
static bool has_rolled_back(const PGresult *result, const char *sqlstate)
{
	return strcmp(field_of(result, PG_DIAG_SEVERITY_NONLOCALIZED), "ERROR") == 0 && *sqlstate &&
	       strncmp(sqlstate, "08", 2) != 0 && strncmp(sqlstate, "57P", 3) != 0 &&
	       strncmp(sqlstate, "XX", 2) != 0 && strcmp(sqlstate, "40003") != 0;
}

static struct error *take_result(
	struct op *op, struct pg_link *link, const PGresult *result, struct pg_request *request)
{
	if (PQresultStatus(result) == PGRES_TUPLES_OK)
		copy_cells(op, result, request);
	if (PQresultStatus(result) == PGRES_TUPLES_OK || PQresultStatus(result) == PGRES_COMMAND_OK)
		return NULL;
	const char *message = field_of(result, PG_DIAG_MESSAGE_PRIMARY);
	snprintf(request->sqlstate, sizeof(request->sqlstate), "%s",
		field_of(result, PG_DIAG_SQLSTATE));
	return fail(op, link,
		has_rolled_back(result, request->sqlstate) ? ERR_UNAVAILABLE : ERR_UNCERTAIN,
		*message ? message : PQresultErrorMessage(result));
}

/* The rows arrive before the commit. Only the end of all results confirms it. */
static struct error *take_results(struct op *op, struct pg_link *link, struct pg_request *request,
	bool is_sent, uint64_t until_ns)
{
	struct error *err = NULL;
	request->row_count = 0;
	request->sqlstate[0] = link->warning[0] = '\0';
	forget_old_warning();
	if (!is_sent)
		return fail(op, link, ERR_UNCERTAIN, PQerrorMessage(link->native));
	for (;;) {
		TRY(await_result(op, link, until_ns));
		PGresult *result = PQgetResult(link->native);
		if (!result)
			break;
		err = take_result(op, link, result, request);
		PQclear(result);
		if (err && err->kind == ERR_UNCERTAIN)
			return err;
		if (err)
			request->row_count = 0;
	}
	if (PQtransactionStatus(link->native) != PQTRANS_IDLE)
		return fail(op, link, ERR_UNCERTAIN, "the transaction did not end");
	return !err && link->warning[0] ? fail(op, link, ERR_UNCERTAIN, link->warning) : err;
}

struct error *pg_run(
	struct op *op, struct pg_link *link, struct pg_request *request, uint64_t until_ns)
{
	if (request->name && link->is_direct && link->prepared_count < PREPARED_MAX &&
		!is_prepared(link, request)) {
		TRY(take_results(op, link, request,
			PQsendPrepare(link->native, request->name, request->text, 0, NULL),
			until_ns));
		link->prepared[link->prepared_count++] = request->name;
	}
	return take_results(op, link, request, send_request(link, request), until_ns);
}

/* A pooler invents the process id that it tells its client. Its server connections are shared, so
 * they get no settings. A client that vanishes in a transaction holds its locks until the server
 * closes the connection, which these settings bring down from hours to 15 s. */
struct error *pg_set_up_session(
	struct op *op, struct pg_link *link, uint64_t lock_timeout_ms, uint64_t until_ns)
{
	const struct slice parameters[] = {
		pg_bigint(&op->arena, (uint32_t)PQbackendPID(link->native)),
		pg_bigint(&op->arena, lock_timeout_ms)};
	struct pg_request request = {"SELECT set_config(name, value::text, false) FROM (VALUES"
				     "  ('lock_timeout', $2::bigint), ('tcp_user_timeout', 15000),"
				     "  ('tcp_keepalives_idle', 6), ('tcp_keepalives_interval', 3),"
				     "  ('tcp_keepalives_count', 3)) wanted (name, value) "
				     "WHERE pg_backend_pid() = $1::bigint",
		parameters, ARRAY_SIZE(parameters)};
	TRY(pg_run(op, link, &request, until_ns));
	link->is_direct = request.row_count > 0;
	return NULL;
}

bool pg_is_direct(const struct pg_link *link)
{
	return link->is_direct;
}

/* A statement that is not sent in full has not begun, and ends with the connection. */
bool pg_is_running(struct pg_link *link)
{
	if (PQflush(link->native) != 0 || !PQconsumeInput(link->native))
		return false;
	while (!PQisBusy(link->native)) {
		PGresult *result = PQgetResult(link->native);
		if (!result)
			return false;
		PQclear(result);
	}
	return true;
}

/* Sends a cancel request, on a thread of its own. A failure is ignored, because the caller repeats
 * the request for as long as the statement runs. */
static void *send_cancel(void *cancel)
{
	char reason[256];
	(void)PQcancel(cancel, reason, sizeof(reason));
	PQfreeCancel(cancel);
	return NULL;
}

/* Before version 17, libpq can only cancel by a call that blocks while the server is frozen. */
void pg_cancel(const struct pg_link *link)
{
	pthread_t thread;
	PGcancel *cancel = PQgetCancel(link->native);
	if (cancel && thread_try_start(&thread, "pg-cancel", send_cancel, cancel))
		pthread_detach(thread);
	else
		PQfreeCancel(cancel);
}

bool pg_has_hung_up(const struct pg_link *link)
{
	return wait_for(link, POLLIN, 0);
}

int pg_socket(const struct pg_link *link)
{
	return PQsocket(link->native);
}

struct error *pg_take_notification(struct op *op, struct pg_link *link, struct slice *ret_payload)
{
	PGnotify *notification = PQnotifies(link->native);
	if (!notification && !PQconsumeInput(link->native))
		return fail(op, link, ERR_UNAVAILABLE, PQerrorMessage(link->native));
	if (!notification)
		notification = PQnotifies(link->native);
	*ret_payload =
		notification ? slice_printf(&op->arena, "%s", notification->extra) : SLICE_NONE;
	PQfreemem(notification);
	return NULL;
}

struct error *pg_await_notification(
	struct op *op, struct pg_link *link, uint64_t until_ns, bool *ret_has_arrived)
{
	struct slice payload = SLICE_NONE;
	do
		TRY(pg_take_notification(op, link, &payload));
	while (!payload.ptr && wait_for(link, POLLIN, until_ns));
	*ret_has_arrived = payload.ptr != NULL;
	return NULL;
}

/* ---- The binary format ---- */

struct slice pg_bigint(struct arena *arena, uint64_t number)
{
	char *bytes = arena_alloc(arena, sizeof(number));
	for (size_t i = sizeof(number); i-- > 0; number >>= 8)
		bytes[i] = (char)number;
	return slice_of(bytes, sizeof(number));
}

struct slice pg_boolean(bool value)
{
	return value ? SLICE("\1") : SLICE("\0");
}

uint64_t pg_read_bigint(struct slice cell)
{
	struct reader reader = reader_of(cell);
	return reader_u64(&reader);
}

bool pg_read_boolean(struct slice cell)
{
	return slice_equal(cell, pg_boolean(true));
}

struct buf pg_array(struct arena *arena, enum pg_type type, size_t count)
{
	/* An array's header has the number of dimensions, whether there may be NULLs, the items'
	 * type, the length and the first index. */
	const uint32_t header[] = {1, 1, type, (uint32_t)count, 1};
	struct buf array = buf_in(arena);
	for (size_t i = 0; i < ARRAY_SIZE(header); i++)
		buf_u32(&array, header[i]);
	return array;
}

void pg_array_add(struct buf *array, struct slice item)
{
	buf_u32(array, item.ptr ? (uint32_t)item.len : UINT32_MAX);
	buf_append(array, item);
}
