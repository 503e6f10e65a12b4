#pragma once

/* The settings of all parts as one configuration, which both programs read. */

#include "base/config/config.h"

struct config *server_config_new(void);
