#pragma once

/* The route that shows this node's settings. */

#include "base/config/config.h"

/* Call this function before the admin API starts. It borrows the configuration. */
void admin_config_use(struct config *config);
