#pragma once

/* holdfastctl's client for the admin API, over the server's local socket. */

#include <jansson.h>

#include "base/buf.h"
#include "base/op.h"

struct ctl_reply {
	long status;
	struct slice text;
	json_t *json; /* owned by the caller; NULL if the response is not JSON */
};

/* Sends one request. `path` is already percent-encoded, and `body` may be NULL. ERR_UNAVAILABLE: no
 * server responds on the socket. */
MUST_CHECK struct error *ctl_request(struct op *op, const char *socket_path, const char *method,
	const char *path, json_t *body, struct ctl_reply *ret_reply);

/* Maps an error to an exit code: 64 for usage, 66 for a missing file, 69 if no server responds, and
 * otherwise 1. */
int ctl_exit_code(const struct error *err);

/* Like ctl_request, but prints any error and returns its exit code, or 0. The caller must always
 * release the reply. */
int ctl_ask(struct op *op, const char *socket_path, const char *method, const char *path,
	json_t *body, struct ctl_reply *ret_reply);

/* Requests the pages after the cursor `after` (NULL: from the start), and calls `visit` for each.
 * Only one page is in memory at a time. `path` ends in '?' or '&'. An interrupted listing is an
 * error. */
typedef struct error *(*ctl_page_visitor)(struct op *op, json_t *page, void *context);
MUST_CHECK struct error *ctl_each_page(struct op *op, const char *socket_path, const char *method,
	const char *path, const char *after, ctl_page_visitor visit, void *context);

/* Appends "name=value&", percent-encoded, unless `value` is NULL. */
void ctl_add_argument(struct buf *path, struct arena *arena, const char *name, const char *value);

/* Returns the server's error message, or NULL if the request succeeded. */
const char *ctl_fault(const struct ctl_reply *reply);

/* Percent-encodes everything but the unreserved characters of RFC 3986. */
const char *ctl_encode(struct arena *arena, const char *text);
