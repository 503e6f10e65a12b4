#pragma once

/* Converts the value of an argument or option to what the admin API takes. */

#include "programs/holdfastctl/ctl_command.h"

/* `type` is a placeholder of a command's syntax, such as "TIME"; an unknown placeholder means plain
 * text. `unit_ms` comes from the command's row. */
MUST_CHECK struct error *ctl_value_parse(
	struct op *op, const char *type, const char *text, uint64_t unit_ms, json_t **ret_value);
