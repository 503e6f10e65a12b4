#pragma once

/* Lists the settings with their secrets hidden, so that an operator can share the output. */

#include <jansson.h>

#include "base/config/config.h"

/* The response of GET /v1/config. */
json_t *config_listing(struct op *op, struct config *config);

/* Hides the passwords and tokens in URLs and connection strings. Where the syntax is ambiguous, it
 * hides too much rather than too little. */
struct slice config_hide_secrets(struct arena *arena, struct slice value);

/* Says whether the text is only hosts with optional ports, separated by commas. */
bool config_is_host_list(struct arena *arena, struct slice list);
