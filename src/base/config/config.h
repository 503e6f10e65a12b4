#pragma once

/* Loads the configuration file, a YAML mapping of sections and keys. Each key names a struct
 * setting, whose row is all that is needed to reject unknown keys and bad values and to supply
 * defaults. Not thread-safe. */

#include "base/setting.h"

struct config;

/* The config keeps pointers to the tables' rows, so those must stay valid until config_free(). */
struct config *config_new(const struct setting *const *tables, size_t table_count);
void config_free(struct config *config);

/* The file that is read if none is named and it exists. */
extern const char config_usual_path[];

/* Returns `named` if it is not NULL. Otherwise returns the usual path or HOLDFAST_DEFAULT_CONFIG,
 * whichever exists first, or NULL. */
const char *config_find(const char *named);

/* Reads the file and stores every setting: from the environment, the file or the default.
 * ERR_INVALID: the message begins with file:line or a variable, and no setting has changed. `path`
 * NULL: there is no file. */
MUST_CHECK struct error *config_load(struct op *op, struct config *config, const char *path);

/* Reads the file again and stores the reloadable settings. *ret_waiting lists the changed settings
 * that need a restart, in the arena, or is "". After an error nothing has changed. */
MUST_CHECK struct error *config_reload(
	struct op *op, struct config *config, const char **ret_waiting);

/* Undoes the changes of the last config_reload. */
void config_take_back(struct op *op, struct config *config);

/* The value in force, as text: what the file says, or the default. A boolean is "yes" or "no",
 * and a choice is spelled as in its row. */
const char *config_value(const struct config *config, const char *setting_name);

/* Whether the file or the environment names the setting. */
bool config_is_set(const struct config *config, const char *setting_name);

/* Returns ERR_INVALID with the setting's file and line, for checks that need more than the value
 * itself. */
MUST_CHECK struct error *config_fault(
	struct op *op, const struct config *config, const char *setting_name, const char *what);

/* Calls `visit` with each row, in the order of the groups. */
void config_each(const struct config *config,
	void (*visit)(void *context, const struct setting *row), void *context);

struct config_state {
	const struct setting *row;
	const char *value;
	const char *place; /* "FILE:LINE" or a variable; NULL: it is not set */
	bool is_from_environment;
	const char *pending; /* the file's current value if it differs from `value`; else NULL */
};

/* Visits every setting, even if the file cannot be read now; that error is returned afterwards.
 * Unlike the other functions, any thread may call it. */
MUST_CHECK struct error *config_each_state(struct op *op, struct config *config,
	void (*visit)(void *context, const struct config_state *state), void *context);
