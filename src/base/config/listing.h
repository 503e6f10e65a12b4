#pragma once

/* The settings as an operator may see and pass on, without their secrets. */

#include <jansson.h>

#include "base/config/config.h"

/* The response of GET /v1/config. */
json_t *config_listing(struct op *op, struct config *config);

/* Hides what URLs and connection strings may hold of passwords and tokens. In doubt, it hides more.
 */
struct slice config_hide_secrets(struct arena *arena, struct slice value);

/* Says whether the text is only hosts with optional ports, separated by commas. */
bool config_is_host_list(struct arena *arena, struct slice list);
