#pragma once

/* The bodies of requests (section 4.1). Pure; each appends to `out`. */

#include "wire/cql/cql_wire.h"

/* The IDs under which a host has prepared a statement. */
struct cql_statement_id {
	struct slice id;
	struct slice result_id; /* v5: ID of the cached result metadata */
};

void cql_put_startup(struct buf *out, bool compression);

/* SASL PLAIN (RFC 4616) as the token of an AUTH_RESPONSE. */
void cql_put_plain_token(struct buf *out, const char *user, const char *password);

/* Subscribes to topology, status and schema events. */
void cql_put_register(struct buf *out);

void cql_put_prepare(struct buf *out, uint8_t version, const char *text);

/* Encodes an internal query: no values, no paging, consistency level ONE. */
void cql_put_plain_query(struct buf *out, uint8_t version, const char *text);

/* Encodes a QUERY, EXECUTE or BATCH, and returns its opcode. `ids` has one entry per statement,
 * which is ignored for plain text. `skip_columns` asks the server to omit the result metadata. */
enum cql_opcode cql_put_request(struct buf *out, uint8_t version, const struct cql_request *request,
	const struct cql_statement_id *ids, bool skip_columns);
