/* Declares the settings whose values are in mta/envelope/safeguards.h. */

#include "mta/envelope/safeguards.h"

struct safeguards safeguards = {.returned_bytes_max = MIB(10)};

/* clang-format off */
const struct setting safeguard_settings[] = {
	{"outbound.withhold_junk", SETTING_BOOL, &safeguards.withholds_junk, .default_value = "yes", .reloadable = true,
		.help = "Do not forward junk to other domains, nor mail that fails DMARC for a local domain or its subdomains. It stays in the user's Junk folder, or in the quarantine if the address has no mailbox."},
	{"outbound.max_returned_size", SETTING_BYTES, &safeguards.returned_bytes_max, .default_value = "100 KiB", .min = KIB(1), .max = MIB(100), .reloadable = true,
		.help = "Maximum size of the message that a report returns, even with RET=FULL. Of a larger one, only the header is returned."},
	{},
};
/* clang-format on */
