/* Declares the settings in the section `sieve`. */

#include "users/scripts/settings.h"

#include "users/scripts/script_set.h"

struct sieve_config sieve_config = {
	.max_scripts = 20, .max_script_bytes = KIB(256), .quota_bytes = MIB(1), .max_redirects = 4};

const struct setting sieve_settings[] = {
	{
		.name = "sieve.before",
		.type = SETTING_TEXT,
		.target = &sieve_config.before,
		.default_value = "",
		.help = "A script, or a directory of *.sieve files, to run before each user's "
			"script. A reload reads the files again.",
	},
	{
		.name = "sieve.after",
		.type = SETTING_TEXT,
		.target = &sieve_config.after,
		.default_value = "",
		.help = "The same, to run after the user's script if the message is still kept.",
	},
	{
		.name = "sieve.global",
		.type = SETTING_TEXT,
		.target = &sieve_config.global,
		.default_value = "",
		.help = "A directory of *.sieve files for `include :global`.",
	},
	{
		.name = "sieve.max_scripts",
		.type = SETTING_NUMBER,
		.target = &sieve_config.max_scripts,
		.default_value = "20",
		.min = 1,
		.max = SCRIPTS_MAX,
		.reloadable = true,
		.help = "Maximum number of scripts per user.",
	},
	{
		.name = "sieve.max_script_size",
		.type = SETTING_BYTES,
		.target = &sieve_config.max_script_bytes,
		.default_value = "256 KiB",
		.min = KIB(1),
		.max = MIB(1),
		.reloadable = true,
		.help = "Maximum size of a user's script.",
	},
	{
		.name = "sieve.quota",
		.type = SETTING_BYTES,
		.target = &sieve_config.quota_bytes,
		.default_value = "1 MiB",
		.min = KIB(1),
		.max = MIB(8),
		.reloadable = true,
		.help = "Maximum total size of a user's scripts, unless the admin API has set "
			"another.",
	},
	{
		.name = "sieve.max_redirects",
		.type = SETTING_NUMBER,
		.target = &sieve_config.max_redirects,
		.default_value = "4",
		.min = 0,
		.max = 16,
		.reloadable = true,
		.help = "Maximum redirects, and maximum notifications, for one message. 0 forbids "
			"both.",
	},
	{
		.name = "sieve.create_folders",
		.type = SETTING_BOOL,
		.target = &sieve_config.creates_folders,
		.default_value = "no",
		.reloadable = true,
		.help = "Whether fileinto creates a missing folder without `:create`. Otherwise "
			"the message stays in INBOX.",
	},
};
const size_t sieve_setting_count = ARRAY_SIZE(sieve_settings);
