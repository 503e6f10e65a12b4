#include "net/session/session_settings.h"

#include "base/clock.h"
#include "net/session/session_private.h"

struct session_config session_config;
static uint64_t unused_threads;

/* clang-format off */
const struct setting session_settings[] = {
	{"lanes.quick", SETTING_NUMBER, &session_config.lane_threads[LANE_QUICK], .default_value = "2", .min = 1, .max = 256,
		.help = "Maximum threads for commands that do not access a store."},
	{"lanes.store", SETTING_NUMBER, &session_config.lane_threads[LANE_STORE], .default_value = "0", .max = 1024,
		.help = "Maximum threads for short store reads and writes. 0 means 32, or 256 in a cluster."},
	{"lanes.bulk", SETTING_NUMBER, &session_config.lane_threads[LANE_BULK], .default_value = "0", .max = 1024,
		.help = "Maximum threads for long responses such as FETCH and RETR. 0 means 16, or 64 in a cluster."},
	{"lanes.deliver", SETTING_NUMBER, &session_config.lane_threads[LANE_DELIVER], .default_value = "0", .max = 1024,
		.help = "Maximum threads for incoming mail. 0 means 64, or 128 in a cluster."},
	{"lanes.login", SETTING_NUMBER, &session_config.lane_threads[LANE_LOGIN], .default_value = "0", .max = 1024,
		.help = "Maximum threads for logins, apart from password hashing. 0 means 16, or 64 in a cluster."},
	{"lanes.auth", SETTING_NUMBER, &session_config.lane_threads[LANE_AUTH], .default_value = "2", .min = 1, .max = 256,
		.help = "Maximum threads for password hashing."},
	{"lanes.background", SETTING_NUMBER, &unused_threads, .default_value = "4", .min = 1, .max = 256,
		.help = "Has no effect, and can be left out."},
	{"session.spool_directory", SETTING_TEXT, &session_config.spool_directory, .default_value = "",
		.help = "Directory for spooling message bodies larger than 64 KiB in unnamed files. Empty uses the data directory."},
	{"session.pipeline_commands", SETTING_NUMBER, &session_config.pipeline_commands, .default_value = "64", .min = 1, .max = 100000, .reloadable = true,
		.help = "Maximum queued commands per client. At the limit, the server stops reading from it."},
	{"session.pipeline_bytes", SETTING_BYTES, &session_config.pipeline_bytes, .default_value = "1 MiB", .min = 1024, .max = 1073741824, .reloadable = true,
		.help = "Maximum size of a client's queued commands, in memory or spooled. At the limit, the server stops reading from it."},
	{"session.output_high", SETTING_BYTES, &session_config.output_high_bytes, .default_value = "256 KiB", .min = 1024, .max = 1073741824, .reloadable = true,
		.help = "Maximum unsent output per client. At the limit, the response and later commands pause until the client has read half of it."},
	{"session.commands_per_second", SETTING_NUMBER, &session_config.commands_per_second, .default_value = "2000", .min = 1, .max = 1000000, .reloadable = true,
		.help = "Maximum commands per second per client. At the limit, the server stops reading from it until the next second."},
	{"session.command_deadline", SETTING_DURATION, &session_config.command_deadline_ms, .default_value = "60 s", .min = 100, .max = 3600000, .reloadable = true,
		.help = "Command timeout."},
	{"session.shutdown_grace", SETTING_DURATION, &session_config.shutdown_grace_ms, .default_value = "10 s", .max = 600000, .reloadable = true,
		.help = "Time that running commands get to finish at shutdown, and that HTTP clients get to read their responses."},
	{"session.connections_per_account", SETTING_NUMBER, &session_config.connections_per_account, .default_value = "100", .min = 1, .max = 100000, .reloadable = true,
		.help = "Maximum concurrent logged-in connections per account."},
	{"auth.failure_delay", SETTING_DURATION, &session_config.auth_delay_ms, .default_value = "250 ms", .max = 60000, .reloadable = true,
		.help = "Delay of the response to a failed login. It doubles with each further failure from the same client."},
	{"auth.failure_delay_max", SETTING_DURATION, &session_config.auth_delay_max_ms, .default_value = "15 s", .max = 600000, .reloadable = true,
		.help = "Maximum delay of the response to a failed login."},
	{"auth.max_failures", SETTING_NUMBER, &session_config.auth_failures, .default_value = "6", .min = 1, .max = 1000, .reloadable = true,
		.help = "Maximum failed logins before a connection is closed."},
	{},
};
/* clang-format on */

uint64_t session_shutdown_deadline_ns(void)
{
	return clock_monotonic_ns() + session_config.shutdown_grace_ms * NS_PER_MS;
}
