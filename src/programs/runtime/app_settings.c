#include "programs/runtime/app_settings.h"

#include "base/clock.h"
#include "base/log.h"

struct app_config app_config;

static const char *const log_levels[] = {"debug", "info", "warning", "error", NULL};
enum log_format { LOG_FORMAT_TEXT, LOG_FORMAT_JSON };
static const char *const log_formats[] = {"text", "json", NULL};
static const char *const node_roles[] = {
	[ROLE_BOTH] = "both", [ROLE_FRONT] = "front", [ROLE_WORKER] = "worker", NULL};

/* clang-format off */
const struct setting app_settings[] = {
	{"user", SETTING_TEXT, &app_config.user, .default_value = "",
		.help = "User to switch to after binding ports. Required when started as root."},
	{"data", SETTING_TEXT, &app_config.data, .default_value = "/var/lib/holdfast",
		.help = "Data directory for mail, accounts and the control socket."},
	{"store_exists", SETTING_BOOL, &app_config.store_exists, .default_value = "no",
		.help = "The store has been set up, so the server refuses to start if it is missing or empty, as with an unmounted volume. holdfastctl init sets it."},
	{"domains", SETTING_LIST, &app_config.domains, .default_value = "", .reloadable = true,
		.help = "Domains to create if they do not exist, separated by commas. None is ever removed by this setting."},
	{"core_dumps", SETTING_BOOL, &app_config.dumps_core, .default_value = "no",
		.help = "Let the system write a core dump after a crash. A dump contains keys, passwords and mail."},
	{"log.level", SETTING_CHOICE, &app_config.log_level, .default_value = "info", .choices = log_levels, .reloadable = true,
		.help = "Minimum level of logged events."},
	{"log.format", SETTING_CHOICE, &app_config.log_format, .default_value = "text", .choices = log_formats, .reloadable = true,
		.help = "Log format. Both formats write one line per event."},
	{"tests.clock_ahead", SETTING_DURATION, &app_config.clock_ahead_ms, .default_value = "0 ms", .max = 31536000000, .reloadable = true,
		.help = "For tests: the clock is ahead of the host's by this."},
	{"tests.clock_behind", SETTING_DURATION, &app_config.clock_behind_ms, .default_value = "0 ms", .max = 3600000, .reloadable = true,
		.help = "For tests: the clock is behind the host's by this."},
	{"tests.token_period", SETTING_DURATION, &app_config.token_period_ms, .default_value = "5 min", .min = 20, .max = 3600000, .reloadable = true,
		.help = "For tests: how often the token in the bucket advances."},
	{"tests.feature_level", SETTING_NUMBER, &app_config.feature_level, .default_value = "0", .max = 1000,
		.help = "For tests: the feature level that the node claims to support."},
	{},
};
/* clang-format on */

/* clang-format off */
const struct setting node_settings[] = {
	{"node.refuse_when_cut_off", SETTING_BOOL, &app_config.refuses_when_cut_off, .default_value = "yes",
		.help = "In a cluster: refuse connections for IMAP, POP3, JMAP, ManageSieve and submission while the node cannot read its database, so that mail programs try another address."},
	{"node.role", SETTING_CHOICE, &app_config.role, .default_value = "both", .choices = node_roles,
		.help = "In a cluster: front serves the protocols and sends its own queue, worker does the shared background work and opens only the admin listeners, and both does all of it."},
	{"node.poll_interval", SETTING_DURATION, &app_config.poll_ms, .default_value = "1 s", .min = 50, .max = 60000, .reloadable = true,
		.help = "Polling interval for accounts with IDLE sessions while the event bus is unavailable."},
	{"bus.poll_interval", SETTING_DURATION, &app_config.bus_poll_ms, .default_value = "0", .max = 3600000, .reloadable = true,
		.help = "Polling interval while the event bus works. It catches lost notifications. 0 means 5 min, or 15 s with several data centres and while another node lacks the bus."},
	{},
};
/* clang-format on */

void app_apply_settings(void)
{
	clock_set_skew_us((int64_t)(app_config.clock_ahead_ms - app_config.clock_behind_ms) * 1000);
	log_set_level((enum log_level)app_config.log_level);
	log_set_json(app_config.log_format == LOG_FORMAT_JSON);
}
