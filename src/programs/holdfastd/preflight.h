#pragma once

/* Finds, without changing anything, what would make the start fail on this host. Errors are
 * ERR_INVALID with file:line. */

#include "base/config/config.h"

/* Finds the faults that would otherwise get no message or an obscure one. Call it before
 * server_check(), both for --check and at the start. */
MUST_CHECK struct error *preflight_settings(struct op *op, const struct config *config);

/* Finds the faults that a start would discover by trying. Call it after server_check(), and only
 * for --check. */
MUST_CHECK struct error *preflight_host(struct op *op, const struct config *config);

/* A warning if another program has one of the ports and no server runs on the data directory;
 * otherwise NULL. It is no error, because that program may be the one about to be replaced. */
const char *preflight_busy_port(struct op *op, const struct config *config);

/* When run as root, returns a warning if the user of the setting `user` cannot use the
 * configuration file `path`, or another file that root can use. Otherwise it returns NULL. `path`
 * may be NULL. */
const char *preflight_as_user(struct op *op, const struct config *config, const char *path);
