#include "storage/bus/rabbitmq/rabbitmq.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/host.h"
#include "base/secret_file.h"

#define PORT 5672
#define TLS_PORT 5671
#define NAME_BYTES_MAX 64

static struct {
	const char *hosts;
	const char *user;
	const char *password_file;
	const char *vhost;
	const char *prefix;
	bool tls;
	const char *tls_ca, *tls_certificate, *tls_key;
	uint64_t waiting;
	uint64_t prefetch;
	uint64_t timeout_ms;
	uint64_t heartbeat_ms;
	uint64_t reconnect_max_ms;
} config;

/* clang-format off */
const struct setting rabbitmq_settings[] = {
	{"bus.hosts", SETTING_LIST, &config.hosts, .default_value = "",
		.help = "RabbitMQ nodes, separated by commas. The default port is 5672, or 5671 with TLS."},
	{"bus.user", SETTING_TEXT, &config.user, .default_value = "guest",
		.help = "RabbitMQ user name."},
	{"bus.password_file", SETTING_SECRET_FILE, &config.password_file, .default_value = "",
		.help = "File whose first line is the password. Empty uses guest, which RabbitMQ accepts only from localhost."},
	{"bus.vhost", SETTING_TEXT, &config.vhost, .default_value = "/",
		.help = "RabbitMQ virtual host."},
	{"bus.prefix", SETTING_TEXT, &config.prefix, .default_value = "holdfast",
		.help = "Prefix of exchange and queue names. It must be the same on all nodes and unique to this installation."},
	{"bus.tls", SETTING_BOOL, &config.tls, .default_value = "no",
		.help = "Connect with TLS. The broker's certificate must match the name or address in bus.hosts."},
	{"bus.tls_ca", SETTING_CERTIFICATE_FILE, &config.tls_ca, .default_value = "",
		.help = "CA certificates for verifying the broker. Empty uses the system's."},
	{"bus.tls_certificate", SETTING_CERTIFICATE_FILE, &config.tls_certificate, .default_value = "",
		.help = "Client certificate to present to the broker, if any."},
	{"bus.tls_key", SETTING_KEY_FILE, &config.tls_key, .default_value = "",
		.help = "Private key of the client certificate."},
	{"bus.waiting", SETTING_NUMBER, &config.waiting, .default_value = "10000", .min = 16, .max = 10000000,
		.help = "Maximum accounts with a notification waiting to be published. Further notifications are dropped, and polling finds those changes."},
	{"bus.prefetch", SETTING_NUMBER, &config.prefetch, .default_value = "1000", .min = 1, .max = 10000,
		.help = "Maximum unacknowledged notifications per work queue on this node."},
	{"bus.timeout", SETTING_DURATION, &config.timeout_ms, .default_value = "5 s", .min = 100, .max = 60000,
		.help = "Timeout for connecting to RabbitMQ and for each response."},
	{"bus.heartbeat", SETTING_DURATION, &config.heartbeat_ms, .default_value = "10 s", .min = 1000, .max = 600000,
		.help = "Heartbeat interval (whole seconds). A connection that is silent for twice this long is closed."},
	{"bus.reconnect_max", SETTING_DURATION, &config.reconnect_max_ms, .default_value = "10 s", .min = 100, .max = 600000,
		.help = "Maximum delay between connection attempts. The first delay is 100 ms."},
	{},
};
/* clang-format on */

bool rabbitmq_is_configured(void)
{
	return config.hosts != NULL;
}

/* Parses "name", "name:port", "[address]" or "[address]:port". */
static struct error *read_host(struct op *op, struct slice text, struct rabbitmq_host *ret_host)
{
	uint16_t port = config.tls ? TLS_PORT : PORT;
	struct slice rest = text;
	const struct slice name = host_take(&rest);
	if (!name.len || !host_parse_optional_port(rest, &port))
		return op_fail(op, ERR_INVALID, "\"" SLICE_FMT "\" is not host or host:port",
			SLICE_ARG(text));
	*ret_host = (struct rabbitmq_host){arena_cstr(&op->arena, name), port};
	return NULL;
}

static struct error *read_hosts(struct op *op, struct rabbitmq_options *options)
{
	struct slice rest = slice_from_cstr(config.hosts);
	struct slice part;
	struct rabbitmq_host *hosts = ARENA_ARRAY(&op->arena, struct rabbitmq_host, rest.len + 1);
	while (rest.ptr && slice_split(&rest, ',', &part)) {
		part = slice_trim(part);
		if (part.len)
			TRY(read_host(op, part, &hosts[options->host_count++]));
	}
	options->hosts = hosts;
	return options->host_count ? NULL : op_fail(op, ERR_INVALID, "must list at least one host");
}

static bool is_prefix(const char *text)
{
	size_t len = text ? strlen(text) : 0;
	return len > 0 && len <= NAME_BYTES_MAX &&
	       strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.") ==
		       len;
}

struct error *rabbitmq_read_settings(
	struct op *op, struct rabbitmq_options *ret_options, const char **ret_setting)
{
	struct rabbitmq_options options = {.user = config.user,
		.password = "guest",
		.password_file = config.password_file,
		.vhost = config.vhost,
		.prefix = config.prefix,
		.tls = config.tls,
		.tls_ca = config.tls_ca,
		.tls_certificate = config.tls_certificate,
		.tls_key = config.tls_key,
		.waiting = config.waiting,
		.prefetch = config.prefetch,
		.timeout_ms = config.timeout_ms,
		.heartbeat_ms = config.heartbeat_ms,
		.reconnect_max_ms = config.reconnect_max_ms,
		.closing_ms = RABBITMQ_CLOSING_MS};
	*ret_setting = "bus.hosts";
	TRY(read_hosts(op, &options));
	*ret_setting = "bus.user";
	if (!config.user)
		return op_fail(op, ERR_INVALID, "is required");
	*ret_setting = "bus.vhost";
	if (!config.vhost)
		return op_fail(op, ERR_INVALID, "is required");
	*ret_setting = "bus.prefix";
	if (!is_prefix(config.prefix))
		return op_fail(op, ERR_INVALID, "must be at most %d letters, digits, _, - or .",
			NAME_BYTES_MAX);
	*ret_setting = "bus.tls_key";
	if (!config.tls_certificate != !config.tls_key)
		return op_fail(op, ERR_INVALID, "must be set together with bus.tls_certificate");
	*ret_setting = "bus.password_file";
	if (config.password_file)
		TRY(secret_file_read(op, config.password_file, &options.password));
	*ret_options = options;
	return NULL;
}
