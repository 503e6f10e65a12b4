#pragma once

/* Settings that earlier releases accepted. A configuration may still name one, but only with the
 * value that describes what the server does. */

#include "base/config/config_file.h"

struct removed_setting;

/* Returns NULL if `name` is not a removed setting. */
const struct removed_setting *removed_setting_find(struct slice name);

/* ERR_INVALID: the value asks for another behaviour. The message names the setting and says what to
 * do. */
MUST_CHECK struct error *removed_setting_check(
	struct op *op, const struct removed_setting *removed, const struct config_value *value);
