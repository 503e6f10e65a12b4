#pragma once

/* The body of an ERROR response (section 9), and what each code means to a caller. Pure. */

#include "wire/cql/cql_wire.h"

struct cql_server_error {
	struct slice message;    /* borrows */
	struct slice unprepared; /* the unknown statement's ID; UNPREPARED only */
};

/* Decodes the server's fields into *failure, and leaves the client's fields unchanged. Returns
 * false if the body is truncated. The fields read so far are then set, and a missing code or
 * message gives CQL_PROTOCOL_ERROR. */
bool cql_error_decode(struct reader *body, uint8_t version, struct cql_failure *failure,
	struct cql_server_error *ret_error);

/* Returns a name such as "write timeout", never NULL. */
const char *cql_error_name(enum cql_error_code code);

/* Maps a failure to an error kind of cql_execute(). A client timeout or a lost connection is
 * ERR_UNAVAILABLE if nothing was sent. */
enum error_kind cql_error_kind(const struct cql_failure *failure);

/* May an idempotent request be sent to another host after this answer? */
bool cql_error_is_of_host(enum cql_error_code code);
