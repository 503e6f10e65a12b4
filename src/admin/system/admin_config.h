#pragma once

/* The route that shows this node's settings. */

#include "base/config/config.h"

/* Call it before the admin API starts. It borrows the configuration. */
void admin_config_use(struct config *config);
