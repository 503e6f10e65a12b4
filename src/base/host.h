#pragma once

/* Parses HOST:PORT, and tries each address of a host. Any thread. */

#include "base/op.h"

struct host_port {
	struct slice host; /* without its brackets; it may be empty */
	uint16_t port;
	bool has_brackets;
};

/* Parses HOST:PORT or [HOST]:PORT. The port follows the last colon, and is 0 to 65535. The caller
 * checks the host. */
bool host_port_parse(struct slice text, struct host_port *ret_parts);

/* For a text whose port is optional: takes [HOST], or what precedes the first colon, off *rest. It
 * returns the host without brackets. An unclosed bracket runs to the end. */
struct slice host_take(struct slice *rest);

/* Parses what host_take() has left: either nothing, which leaves *port as it is, or a colon and a
 * port from 1 to 65535. */
bool host_parse_optional_port(struct slice rest, uint16_t *port);

/* Connects to a numeric address, or to the name itself if `address` is NULL. `left` counts this
 * address and the untried ones. */
typedef struct error *(*host_attempt)(
	struct op *op, void *context, const char *address, size_t left);

/* Tries each address, for libraries that give up when the first one is silent. It begins with the
 * address that worked last. A name without several addresses, such as a path, gets one attempt with
 * NULL. The error has the reason of each address. */
MUST_CHECK struct error *host_try_each(
	struct op *op, const char *name, host_attempt attempt, void *context);
