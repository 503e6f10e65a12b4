/* The settings of rspamd and the milters, and their checks. */

#include "base/secret_file.h"
#include "mta/scan/internal.h"

#define TIMEOUT_MAX_MS 240000

struct scan_config scan_config = {.rspamd = {.name = SLICE_INIT("rspamd")}};

static const char *const failures[] = {"defer", "accept", "reject", "quarantine", NULL};
static const char *const clients[] = {"all", "untrusted", "trusted", NULL};

/* clang-format off */
const struct setting scan_settings[] = {
	{"rspamd.url", SETTING_TEXT, &scan_config.url, .default_value = "",
		.help = "URL of rspamd's normal worker, such as http://127.0.0.1:11333. Empty disables rspamd."},
	{"rspamd.clients", SETTING_CHOICE, &scan_config.rspamd.clients, .default_value = "all", .choices = clients,
		.help = "Whose mail rspamd scans. Trusted clients are authenticated or in outbound.networks."},
	{"rspamd.timeout", SETTING_DURATION, &scan_config.rspamd.timeout_ms, .default_value = "30 s", .min = 10, .max = TIMEOUT_MAX_MS,
		.help = "Total timeout of one request."},
	{"rspamd.on_failure", SETTING_CHOICE, &scan_config.rspamd.on_failure, .default_value = "defer", .choices = failures,
		.help = "What happens to mail while rspamd is down or slow."},
	{"rspamd.max_message", SETTING_BYTES, &scan_config.max_message, .default_value = "50 MiB", .min = 1, .max = UINT64_MAX,
		.help = "rspamd's own max_message. Larger mail is not scanned. It is refused with 552, unless rspamd.on_failure is accept or quarantine."},
	{"rspamd.virus_symbols", SETTING_LIST, &scan_config.virus_symbols, .default_value = "",
		.help = "Symbols of rspamd's antivirus module, such as CLAM_VIRUS. They give the result of Sieve's virustest."},
	{"rspamd.report_blocked_resolver", SETTING_BOOL, &scan_config.reports_blocked_resolver, .default_value = "yes",
		.help = "Report in health that a blocklist refuses the queries of rspamd's DNS resolver."},
	{"rspamd.learn_url", SETTING_TEXT, &scan_config.learn_url, .default_value = "",
		.help = "URL of rspamd's controller, such as http://127.0.0.1:11334. If set, rspamd learns from mail that users move into or out of Junk."},
	{"rspamd.password_file", SETTING_SECRET_FILE, &scan_config.password_file, .default_value = "",
		.help = "File with the controller's enable_password."},
	{"rspamd.ca_file", SETTING_CERTIFICATE_FILE, &scan_config.ca_file, .default_value = "",
		.help = "CA certificates for verifying an https URL. Empty uses the system's."},
	{"milter.servers", SETTING_LIST, &scan_config.milters, .default_value = "",
		.help = "Milters in the order of their use, each as HOST:PORT or unix:PATH. Options such as timeout=10s, on_failure=accept or clients=trusted may follow the address."},
	{"milter.clients", SETTING_CHOICE, &scan_config.milter.clients, .default_value = "all", .choices = clients,
		.help = "Whose mail a milter sees. Trusted clients are authenticated or in outbound.networks."},
	{"milter.timeout", SETTING_DURATION, &scan_config.milter.timeout_ms, .default_value = "30 s", .min = 10, .max = TIMEOUT_MAX_MS,
		.help = "Timeout for connecting and for each reply. A progress report restarts it."},
	{"milter.on_failure", SETTING_CHOICE, &scan_config.milter.on_failure, .default_value = "defer", .choices = failures,
		.help = "What happens to mail while a milter is down or slow."},
	{},
};
/* clang-format on */

static struct error *parse_option(struct op *op, struct slice word, struct filter *milter)
{
	const struct setting options[] = {{"timeout", SETTING_DURATION, &milter->timeout_ms,
						  .min = 10, .max = TIMEOUT_MAX_MS},
		{"on_failure", SETTING_CHOICE, &milter->on_failure, .choices = failures},
		{"clients", SETTING_CHOICE, &milter->clients, .choices = clients}};
	size_t equals = slice_find_char(word, '=');
	for (size_t i = 0; i < ARRAY_SIZE(options) && equals < word.len; i++)
		if (slice_equal(slice_range(word, 0, equals), slice_from_cstr(options[i].name)))
			return setting_store(op, &options[i], slice_from(word, equals + 1));
	return op_fail(op, ERR_INVALID,
		"unknown option \"" SLICE_FMT "\"; use timeout=, on_failure= or clients=",
		SLICE_ARG(word));
}

static struct error *parse_milter(
	struct op *op, struct arena *arena, struct slice entry, struct filter *ret_milter)
{
	struct slice word = SLICE_NONE;
	*ret_milter = scan_config.milter;
	if (!slice_split(&entry, ' ', &word) ||
		!milter_address_parse(arena, word, &ret_milter->address))
		return op_fail(op, ERR_INVALID,
			"\"" SLICE_FMT "\" must be HOST:PORT, or unix: and an absolute path of up "
			"to 107 bytes",
			SLICE_ARG(word));
	ret_milter->name = slice_printf(arena, "milter " SLICE_FMT, SLICE_ARG(word));
	while (slice_split(&entry, ' ', &word))
		if (word.len)
			TRY(parse_option(op, word, ret_milter));
	return NULL;
}

struct error *milters_parse(struct op *op, struct arena *arena,
	struct filter ret_milters[static MILTERS_MAX], size_t *ret_count)
{
	struct slice rest = slice_from_cstr(scan_config.milters), entry;
	*ret_count = 0;
	while (slice_split(&rest, ',', &entry)) {
		if (!slice_trim(entry).len)
			continue;
		if (*ret_count == MILTERS_MAX)
			return op_fail(
				op, ERR_INVALID, "at most %d milters are allowed", MILTERS_MAX);
		TRY(parse_milter(op, arena, slice_trim(entry), &ret_milters[(*ret_count)++]));
	}
	return NULL;
}

static struct error *check_url(struct op *op, const char *url)
{
	if (!url || http_is_origin(slice_from_cstr(url)))
		return NULL;
	return op_fail(
		op, ERR_INVALID, "must be http://HOST:PORT or https://HOST:PORT, without a path");
}

struct error *scan_check(struct op *op, const char **ret_setting)
{
	struct filter milters[MILTERS_MAX];
	size_t count;
	const char *password;
	*ret_setting = "rspamd.url";
	TRY(check_url(op, scan_config.url));
	*ret_setting = "rspamd.learn_url";
	TRY(check_url(op, scan_config.learn_url));
	*ret_setting = "rspamd.password_file";
	if (scan_config.password_file)
		TRY(secret_file_read(op, scan_config.password_file, &password));
	*ret_setting = "milter.servers";
	return milters_parse(op, &op->arena, milters, &count);
}
