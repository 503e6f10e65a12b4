#include "format/mime.h"

#include "base/setting.h"

struct mime_limits mime_limits = {.depth = MIME_DEPTH_MAX, .parts = MIME_PARTS_MAX};

/* clang-format off */
const struct setting mime_settings[] = {
	{"mime.max_depth", SETTING_NUMBER, &mime_limits.depth, .default_value = "100", .min = 2, .max = MIME_DEPTH_MAX,
		.help = "Maximum MIME nesting depth. Deeper content is treated as one opaque part."},
	{"mime.max_parts", SETTING_NUMBER, &mime_limits.parts, .default_value = "10000", .min = 1, .max = MIME_PARTS_MAX,
		.help = "Maximum MIME parts listed per message. Further parts are stored but not listed."},
	{},
};
/* clang-format on */
