#pragma once

/* Creates the server's components and connects them. There is one server per process. */

#include "base/config/config.h"

struct server;

/* Runs the checks that involve several settings or the file system. Files are opened with the
 * rights that the server will have, because it reads some of them again on a reload. Without
 * `is_starting`, the current user need not be the one who will start the server. ERR_INVALID names
 * the file and line. */
MUST_CHECK struct error *server_check(struct op *op, const struct config *config, bool is_starting);

/* Binds the listeners, drops privileges, opens the stores and starts serving. `fail` is called at
 * most once, from any thread, if the server must stop. */
MUST_CHECK struct error *server_start(struct op *op, const struct config *config,
	void (*fail)(const char *reason), struct server **ret_server);

/* Applies reloaded settings. */
MUST_CHECK struct error *server_reload(struct op *op, struct server *server);

/* Ends a reload, and reads the changed files again. `waiting` lists the settings that need a
 * restart, or is NULL after a failed reload, which health reports. Returns that list plus the
 * settings whose files need a restart. */
const char *server_reloaded(struct op *op, struct server *server, const char *waiting);

/* Loads the certificates if their files have changed. */
void server_renew_certificates(struct server *server);

void server_stop(struct server *server);
