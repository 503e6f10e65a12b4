/* The settings of mta/envelope/safeguards.h. */

#include "mta/envelope/safeguards.h"

struct safeguards safeguards = {.returned_bytes_max = MIB(10)};

/* clang-format off */
const struct setting safeguard_settings[] = {
	{"outbound.withhold_junk", SETTING_BOOL, &safeguards.withholds_junk, .default_value = "no", .reloadable = true,
		.help = "Do not forward junk to other domains, nor mail that fails DMARC for a local domain or its subdomains. It stays in the user's Junk folder, or in the quarantine if the address has no mailbox.", .level_default[2] = "yes"},
	{"outbound.limit_backscatter", SETTING_BOOL, &safeguards.limits_backscatter, .default_value = "no", .reloadable = true,
		.help = "Send no success reports to unauthenticated clients and nothing to a sender whom SPF and DKIM show to be forged, pass no NOTIFY to a group's members, and accept only bounces for SRS addresses.", .level_default[2] = "yes"},
	{"outbound.max_returned_size", SETTING_BYTES, &safeguards.returned_bytes_max, .default_value = "10 MiB", .min = KIB(1), .max = MIB(100), .reloadable = true,
		.help = "Maximum size of the message that a report returns, even with RET=FULL. Of a larger one, only the header is returned.", .level_default[2] = "100 KiB"},
};
const size_t safeguard_setting_count = ARRAY_SIZE(safeguard_settings);
/* clang-format on */
