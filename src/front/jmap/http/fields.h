#pragma once

/* Parses and writes the values of HTTP headers. These functions do no I/O, and their results are in
 * the arena. */

#include "base/buf.h"

struct credentials {
	enum { CREDENTIALS_NONE, CREDENTIALS_BASIC, CREDENTIALS_BEARER, CREDENTIALS_TICKET } kind;
	struct slice name;   /* only Basic has a name */
	struct slice secret; /* the password or the token */
};

/* Parses an Authorization header. A malformed header gives no credentials. */
struct credentials parse_authorization(struct arena *arena, struct slice header);

/* A browser cannot set Authorization on a WebSocket, so it offers the subprotocol "bearer.TOKEN",
 * or "basic." and "name:password" in base64url. */
struct credentials parse_subprotocols(struct arena *arena, struct slice header);

/* Is the item in the comma-separated list? Case and a final slash are ignored. */
bool list_has(struct slice list, struct slice item);

/* Does an Accept-Encoding header name gzip with a weight above 0? */
bool accepts_gzip(struct slice header);

enum range_kind { RANGE_WHOLE, RANGE_PART, RANGE_UNSATISFIABLE };

/* Parses a Range header with one range (RFC 9110 14.1.2). Any other value asks for the whole
 * content. *ret_end is exclusive. */
enum range_kind parse_range(
	struct slice header, uint64_t size, uint64_t *ret_begin, uint64_t *ret_end);

/* The text if it is a media type that is safe in a header, or else application/octet-stream. */
const char *safe_media_type(struct arena *arena, struct slice text);

/* A Content-Disposition that saves the file under this name, without a directory. */
const char *attachment_disposition(struct arena *arena, struct slice name);

/* "https://host:port" of "https://host:port/path". */
struct slice url_origin(struct slice url);

struct slice without_final_slash(struct slice text);
