/* The start-up handshake (section 4.1.1): OPTIONS, STARTUP, authentication, then the steps for the
 * connection's role. Requests go one at a time on stream 0. This code runs on the reactor thread,
 * which holds connection->lock. */

#include "base/secret_file.h"
#include "wire/cql/cql_connection_private.h"
#include "wire/cql/cql_error.h"
#include "wire/cql/cql_identity.h"
#include "wire/cql/cql_message.h"
#include "wire/cql/cql_result.h"
#include "wire/cql/cql_segment.h"

/* Limits a server that keeps sending challenges. */
#define AUTH_ROUNDS_MAX 4

/* The login timeout is long because a host hashes every password, which is slow when all its
 * clients reconnect at once. A client that timed out and retried would only add another hash, and
 * the host might never catch up. */
#define LOGIN_MS 30000

enum start_step {
	START_OPTIONS,
	START_STARTUP,
	START_AUTH,
	START_REGISTER,
	START_IDENTITY,
	START_KEYSPACE
};

static void ask(struct cql_connection *connection, enum start_step step, struct buf *frame,
	enum cql_opcode opcode)
{
	connection->start_step = step;
	cql_connection_send_own(connection, frame, opcode);
}

static struct buf new_frame(void)
{
	struct buf frame = buf_heap();
	cql_frame_begin(&frame);
	return frame;
}

void cql_start_begin(struct cql_connection *connection)
{
	struct buf frame = new_frame();
	ask(connection, START_OPTIONS, &frame, CQL_OP_OPTIONS);
}

bool cql_start_may_need_tls(const struct cql_connection *connection)
{
	return !connection->ssl && connection->phase == CQL_PHASE_STARTING &&
	       connection->start_step == START_OPTIONS;
}

/* Returns true if the SUPPORTED response, a [string multimap], lists lz4 under COMPRESSION. */
static bool offers_lz4(struct slice body)
{
	struct reader in = reader_of(body);
	uint16_t options = reader_u16(&in);
	bool found = false;
	for (uint16_t i = 0; i < options && !in.failed; i++) {
		bool is_compression = slice_equal(cql_get_string(&in), SLICE("COMPRESSION"));
		uint16_t values = reader_u16(&in);
		for (uint16_t j = 0; j < values && !in.failed; j++)
			found |= slice_equal(cql_get_string(&in), SLICE("lz4")) && is_compression;
	}
	return found && !in.failed;
}

static void send_startup(struct cql_connection *connection, struct slice options)
{
	/* Do not compress a v4 control connection: deliver() ignores compressed events. */
	bool wanted =
		connection->config.version >= 5 || connection->config.role != CQL_ROLE_CONTROL;
	connection->compression =
		wanted && connection->config.link->compression && offers_lz4(options);
	struct buf frame = new_frame();
	cql_put_startup(&frame, connection->compression);
	ask(connection, START_STARTUP, &frame, CQL_OP_STARTUP);
}

static void send_token(struct cql_connection *connection)
{
	const struct cql_link *link = connection->config.link;
	if (!link->user || !link->password) {
		cql_connection_break(connection, CQL_CLOSING_REFUSED,
			"the host requires authentication; set cassandra.user and "
			"cassandra.password_file");
		return;
	}
	if (++connection->auth_rounds > AUTH_ROUNDS_MAX) {
		cql_connection_break(connection, CQL_CLOSING_REFUSED,
			"the host sent too many authentication challenges");
		return;
	}
	struct buf frame = new_frame();
	AUTO_OP(op, "cql start");
	cql_put_plain_token(&frame, link->user,
		secret_file_last(&op.arena, link->password_file, link->password));
	ask(connection, START_AUTH, &frame, CQL_OP_AUTH_RESPONSE);
	connection->logs_in = true;
	cql_connection_set_timer(connection, LOGIN_MS);
}

/* Appends a name as a quoted CQL identifier, followed by a NUL. */
static void put_quoted(struct buf *out, const char *name)
{
	buf_append_char(out, '"');
	for (; *name; name++) {
		if (*name == '"')
			buf_append_char(out, '"');
		buf_append_char(out, *name);
	}
	buf_append_char(out, '"');
	buf_append_char(out, '\0');
}

static void send_keyspace(struct cql_connection *connection)
{
	struct buf text = buf_heap();
	buf_append(&text, SLICE("USE "));
	put_quoted(&text, connection->keyspace);
	struct buf frame = new_frame();
	cql_put_plain_query(&frame, connection->config.version, text.ptr);
	buf_done(&text);
	ask(connection, START_KEYSPACE, &frame, CQL_OP_QUERY);
}

static void become_ready(struct cql_connection *connection)
{
	connection->phase = CQL_PHASE_READY;
	connection->received = true;
}

static void after_checks(struct cql_connection *connection)
{
	if (connection->keyspace)
		send_keyspace(connection);
	else
		become_ready(connection);
}

static struct error *open_body(struct op *op, const struct cql_connection *connection,
	const struct cql_frame *frame, struct reader *ret_body)
{
	struct slice plain = frame->body;
	struct cql_prelude prelude;
	if (frame->flags & CQL_FRAME_COMPRESSED && !connection->segmented)
		TRY(cql_frame_decompress(op, frame->body, &plain));
	*ret_body = reader_of(plain);
	return cql_frame_prelude(op, frame->flags, ret_body, &prelude);
}

static void check_identity(struct cql_connection *connection, const struct cql_frame *frame)
{
	AUTO_OP(op, "cql start");
	struct reader body;
	struct cql_decoded rows = {0};
	struct uuid host;
	struct error *err = open_body(&op, connection, frame, &body);
	err = err ? err : cql_result_decode(&op, &body, frame->version, NULL, &rows);
	if (err || rows.row_count != 1 || !rows.metadata.column_count ||
		!cql_to_uuid(rows.values[0], &host))
		cql_connection_break(connection, CQL_CLOSING_LOST, "no host ID in system.local: %s",
			err ? err->message : "the row is missing");
	else if (!cql_identity_has(connection->config.link->identity, host))
		cql_connection_break(connection, CQL_CLOSING_FOREIGN,
			"host ID %s is not a known member of this node's Cassandra cluster",
			uuid_text(&op.arena, host));
	else
		after_checks(connection);
}

/* The control connection's identity is checked when the members are read over it. */
static void after_login(struct cql_connection *connection)
{
	struct buf frame = new_frame();
	if (connection->config.role != CQL_ROLE_CONTROL) {
		cql_put_plain_query(&frame, connection->config.version,
			"SELECT host_id FROM system.local WHERE key = 'local'");
		ask(connection, START_IDENTITY, &frame, CQL_OP_QUERY);
		return;
	}
	cql_put_register(&frame);
	ask(connection, START_REGISTER, &frame, CQL_OP_REGISTER);
}

static void fail_with_error(struct cql_connection *connection, const struct cql_frame *frame)
{
	AUTO_OP(op, "cql start");
	struct reader body;
	if (open_body(&op, connection, frame, &body))
		body = reader_of(SLICE_NONE);
	struct cql_failure failure = {0};
	struct cql_server_error error = {0};
	cql_error_decode(&body, frame->version, &failure, &error);
	bool version =
		failure.code == CQL_PROTOCOL_ERROR && connection->start_step <= START_STARTUP;
	enum error_kind kind = cql_error_kind(&failure);
	bool passing = failure.code != CQL_BAD_CREDENTIALS &&
		       (kind == ERR_UNAVAILABLE || kind == ERR_TIMEOUT);
	cql_connection_break(connection,
		version   ? CQL_CLOSING_VERSION
		: passing ? CQL_CLOSING_LOST
			  : CQL_CLOSING_REFUSED,
		"%s: " SLICE_FMT, cql_error_name(failure.code), SLICE_ARG(error.message));
}

/* Returns true if the opcode is a valid response in this step. */
static bool is_expected(enum start_step step, uint8_t opcode)
{
	switch (step) {
	case START_OPTIONS:
		return opcode == CQL_OP_SUPPORTED;
	case START_STARTUP:
		return opcode == CQL_OP_READY || opcode == CQL_OP_AUTHENTICATE;
	case START_AUTH:
		return opcode == CQL_OP_AUTH_SUCCESS || opcode == CQL_OP_AUTH_CHALLENGE;
	case START_REGISTER:
		return opcode == CQL_OP_READY;
	case START_IDENTITY:
	case START_KEYSPACE:
		return opcode == CQL_OP_RESULT;
	}
	return false;
}

static void take_step(struct cql_connection *connection, const struct cql_frame *frame)
{
	switch ((enum start_step)connection->start_step) {
	case START_OPTIONS:
		send_startup(connection, frame->body);
		break;
	case START_STARTUP:
		/* From here on, v5 uses segments in both directions. */
		connection->segmented = connection->config.version >= 5;
		if (frame->opcode == CQL_OP_AUTHENTICATE)
			send_token(connection);
		else
			after_login(connection);
		break;
	case START_AUTH:
		connection->logs_in = false;
		cql_connection_set_timer(connection, connection->config.link->connect_timeout_ms);
		if (frame->opcode == CQL_OP_AUTH_CHALLENGE)
			send_token(connection);
		else
			after_login(connection);
		break;
	case START_REGISTER:
		after_checks(connection);
		break;
	case START_IDENTITY:
		check_identity(connection, frame);
		break;
	case START_KEYSPACE:
		become_ready(connection);
		break;
	}
}

void cql_start_answer(struct cql_connection *connection, const struct cql_frame *frame)
{
	if (frame->opcode == CQL_OP_ERROR)
		fail_with_error(connection, frame);
	else if (frame->version != connection->config.version)
		cql_connection_break(connection, CQL_CLOSING_VERSION,
			"the host responds with protocol version %u", frame->version);
	else if (frame->stream != 0 || !is_expected(connection->start_step, frame->opcode))
		cql_connection_break(connection, CQL_CLOSING_LOST,
			"unexpected response (opcode %u) during start-up", frame->opcode);
	else
		take_step(connection, frame);
}
