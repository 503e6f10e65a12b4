#include "front/pop3/pop3_private.h"

struct pop3_config pop3_config;
struct pop3_addresses pop3_addresses;

/* clang-format off */
const struct setting pop3_settings[] = {
	{"pop3.listen", SETTING_LIST, &pop3_addresses.pop3, .default_value = "",
		.help = "Addresses for POP3 with STLS, separated by commas, such as 0.0.0.0:110."},
	{"pop3.listen_tls", SETTING_LIST, &pop3_addresses.pop3_tls, .default_value = "",
		.help = "Addresses for POP3 with implicit TLS, such as 0.0.0.0:995."},
	{"pop3.max_line", SETTING_BYTES, &pop3_config.max_line, .default_value = "24 KiB", .min = 255, .max = POP3_LINE_MAX, .reloadable = true,
		.help = "Maximum length of a command line. An OAuth token of 16 KiB needs 22 KiB."},
	{"pop3.idle_timeout", SETTING_DURATION, &pop3_config.idle_timeout_ms, .default_value = "10 min", .min = 100, .max = 86400000, .reloadable = true,
		.help = "Idle timeout. Messages marked for deletion are kept when it expires."},
	{},
};
/* clang-format on */
