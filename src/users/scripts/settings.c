/* Declares the settings in the section `sieve`. */

#include "users/scripts/settings.h"

#include "users/scripts/script_set.h"

struct sieve_config sieve_config = {
	.max_scripts = 20, .max_script_bytes = KIB(256), .quota_bytes = MIB(1), .max_redirects = 4};

/* clang-format off */
const struct setting sieve_settings[] = {
	{"sieve.before", SETTING_TEXT, &sieve_config.before, .default_value = "",
		.help = "A script, or a directory of *.sieve files, to run before each user's script. A reload reads the files again."},
	{"sieve.after", SETTING_TEXT, &sieve_config.after, .default_value = "",
		.help = "The same, to run after the user's script if the message is still kept."},
	{"sieve.global", SETTING_TEXT, &sieve_config.global, .default_value = "",
		.help = "A directory of *.sieve files for `include :global`."},
	{"sieve.max_scripts", SETTING_NUMBER, &sieve_config.max_scripts, .default_value = "20", .min = 1, .max = SCRIPTS_MAX, .reloadable = true,
		.help = "Maximum number of scripts per user."},
	{"sieve.max_script_size", SETTING_BYTES, &sieve_config.max_script_bytes, .default_value = "256 KiB", .min = KIB(1), .max = MIB(1), .reloadable = true,
		.help = "Maximum size of a user's script."},
	{"sieve.quota", SETTING_BYTES, &sieve_config.quota_bytes, .default_value = "1 MiB", .min = KIB(1), .max = MIB(8), .reloadable = true,
		.help = "Maximum total size of a user's scripts, unless the admin API has set another."},
	{"sieve.max_redirects", SETTING_NUMBER, &sieve_config.max_redirects, .default_value = "4", .min = 0, .max = 16, .reloadable = true,
		.help = "Maximum redirects, and maximum notifications, for one message. 0 forbids both."},
	{"sieve.create_folders", SETTING_BOOL, &sieve_config.creates_folders, .default_value = "no", .reloadable = true,
		.help = "Whether fileinto creates a missing folder without `:create`. Otherwise the message stays in INBOX."},
	{},
};
/* clang-format on */
