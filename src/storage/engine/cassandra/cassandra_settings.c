#include "storage/engine/cassandra/cassandra_private.h"

#include "base/buf.h"
#include "base/secret_file.h"

/* Bounds on the reconnection backoff, and so on the time to notice that a host is back. */
#define RECONNECT_MIN_MS 20
#define RECONNECT_MAX_MS 2000

static struct {
	const char *contact_points;
	const char *keyspace;
	const char *replication;
	const char *user;
	const char *password_file;
	const char *tls_ca, *tls_certificate, *tls_key;
	const char *address_map;
	bool tls;
	bool tls_verify_host;
	bool compression;
	bool remote_datacenters;
	uint64_t port;
	uint64_t protocol;
	uint64_t connections;
	uint64_t requests;
	uint64_t connect_timeout_ms;
	uint64_t request_timeout_ms;
	uint64_t heartbeat_ms;
	uint64_t speculative_delay_ms;
} config;

/* clang-format off */
const struct setting cassandra_settings[] = {
	{"cassandra.contact_points", SETTING_LIST, &config.contact_points, .default_value = "127.0.0.1",
		.help = "Contact points, separated by commas. Add :port to override cassandra.port."},
	{"cassandra.port", SETTING_NUMBER, &config.port, .default_value = "9042", .min = 1, .max = 65535,
		.help = "Port of Cassandra's native protocol."},
	{"cassandra.keyspace", SETTING_TEXT, &config.keyspace, .default_value = "holdfast",
		.help = "Keyspace that holds the tables."},
	{"cassandra.replication", SETTING_LIST, &config.replication, .default_value = "dc1=3",
		.help = "Replication factor per data centre, for a new keyspace and for `holdfastctl schema upgrade`."},
	{"cassandra.user", SETTING_TEXT, &config.user, .default_value = "",
		.help = "Cassandra user name. Empty disables authentication."},
	{"cassandra.password_file", SETTING_SECRET_FILE, &config.password_file, .default_value = "",
		.help = "File whose first line is the password."},
	{"cassandra.tls", SETTING_BOOL, &config.tls, .default_value = "no",
		.help = "Connect with TLS."},
	{"cassandra.tls_ca", SETTING_CERTIFICATE_FILE, &config.tls_ca, .default_value = "",
		.help = "CA certificates for verifying the hosts. Empty uses the system's."},
	{"cassandra.tls_certificate", SETTING_CERTIFICATE_FILE, &config.tls_certificate, .default_value = "",
		.help = "Client certificate to present to the hosts, if any."},
	{"cassandra.tls_key", SETTING_KEY_FILE, &config.tls_key, .default_value = "",
		.help = "Private key of the client certificate."},
	{"cassandra.tls_verify_host", SETTING_BOOL, &config.tls_verify_host, .default_value = "yes",
		.help = "Require each host's certificate to match the address it is reached at."},
	{"cassandra.protocol", SETTING_NUMBER, &config.protocol, .default_value = "5", .min = 4, .max = 5,
		.help = "Highest version of the native protocol to offer."},
	{"cassandra.compression", SETTING_BOOL, &config.compression, .default_value = "no",
		.help = "Compress traffic with LZ4. This helps when the network is slower than the CPU."},
	{"cassandra.remote_data_centers", SETTING_BOOL, &config.remote_datacenters, .default_value = "no",
		.help = "Use hosts in other data centres when no local host is available. It applies only to non-local consistency levels."},
	{"cassandra.address_map", SETTING_LIST, &config.address_map, .default_value = "",
		.help = "Address translations for hosts behind NAT: host=address:port, separated by commas."},
	{"cassandra.connections", SETTING_NUMBER, &config.connections, .default_value = "2", .min = 1, .max = 64,
		.help = "Connections per host."},
	{"cassandra.requests", SETTING_NUMBER, &config.requests, .default_value = "2048", .min = 1, .max = 16384,
		.help = "Maximum requests in flight per host. Further requests fail immediately."},
	{"cassandra.connect_timeout", SETTING_DURATION, &config.connect_timeout_ms, .default_value = "2 s", .min = 50, .max = 60000,
		.help = "Connection timeout."},
	{"cassandra.request_timeout", SETTING_DURATION, &config.request_timeout_ms, .default_value = "1 s", .min = 50, .max = 600000,
		.help = "Timeout of each request attempt, regardless of the operation's deadline."},
	{"cassandra.heartbeat", SETTING_DURATION, &config.heartbeat_ms, .default_value = "10 s", .min = 100, .max = 600000,
		.help = "Heartbeat interval on idle connections."},
	{"cassandra.speculative_delay", SETTING_DURATION, &config.speculative_delay_ms, .default_value = "0 ms", .max = 60000,
		.help = "Delay before a read or an idempotent write is also sent to a second host (speculative execution). 0 disables it."},
	{},
};
/* clang-format on */

/* Splits a comma-separated list into C strings, without the spaces around them. */
static const char **split(struct op *op, const char *text, size_t *ret_count)
{
	struct slice rest = slice_from_cstr(text);
	const char **parts = ARENA_ARRAY(&op->arena, const char *, rest.len + 1);
	size_t count = 0;
	while (rest.len) {
		const char *comma = memchr(rest.ptr, ',', rest.len);
		struct slice part =
			slice_of(rest.ptr, comma ? (size_t)(comma - rest.ptr) : rest.len);
		rest = comma ? slice_from(rest, part.len + 1) : SLICE_NONE;
		while (part.len && AT(part, 0) == ' ')
			part = slice_from(part, 1);
		while (part.len && AT(part, part.len - 1) == ' ')
			part.len--;
		if (part.len)
			parts[count++] = arena_cstr(&op->arena, part);
	}
	*ret_count = count;
	return parts;
}

static struct error *read_address_map(struct op *op, struct cql_options *options)
{
	size_t count;
	const char **parts = split(op, config.address_map, &count);
	struct cql_address *map = ARENA_ARRAY(&op->arena, struct cql_address, count + 1);
	for (size_t i = 0; i < count; i++) {
		const char *equals = strchr(parts[i], '=');
		size_t len = equals ? (size_t)(equals - parts[i]) : 0;
		if (!len || len >= sizeof(map[i].host) || strlen(equals + 1) >= sizeof(map[i].via))
			return op_fail(op, ERR_INVALID,
				"cassandra.address_map: \"%s\" is not host=address:port", parts[i]);
		memcpy(map[i].host, parts[i], len);
		strcpy(map[i].via, equals + 1);
	}
	options->address_map = map;
	options->address_map_count = count;
	return NULL;
}

static bool is_keyspace_name(const char *name)
{
	size_t len = name ? strlen(name) : 0;
	if (!len || len > 48 || !(name[0] >= 'a' && name[0] <= 'z'))
		return false;
	return strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == len;
}

struct error *cassandra_read_settings(
	struct op *op, const char *datacenter, struct cassandra_options *ret_options)
{
	struct cql_options cql = cql_default_options();
	if (!is_keyspace_name(config.keyspace))
		return op_fail(op, ERR_INVALID,
			"cassandra.keyspace must start with a letter and be at most 48 lower-case "
			"letters, digits or _");
	if (config.user && !config.password_file)
		return op_fail(op, ERR_INVALID, "cassandra.user requires cassandra.password_file");
	cql.contact_points = split(op, config.contact_points, &cql.contact_point_count);
	if (!cql.contact_point_count)
		return op_fail(
			op, ERR_INVALID, "cassandra.contact_points must list at least one host");
	TRY(read_address_map(op, &cql));
	if (config.user)
		TRY(secret_file_read(op, config.password_file, &cql.password));
	cql.user = config.user;
	cql.password_file = config.password_file;
	cql.port = (uint16_t)config.port;
	cql.datacenter = datacenter;
	cql.tls = config.tls;
	cql.tls_ca_file = config.tls_ca;
	cql.tls_certificate_file = config.tls_certificate;
	cql.tls_key_file = config.tls_key;
	cql.tls_verify_host = config.tls_verify_host;
	cql.protocol_version = (uint8_t)config.protocol;
	cql.compression = config.compression;
	cql.remote_datacenters = config.remote_datacenters;
	cql.connections_per_host = (uint32_t)config.connections;
	cql.max_requests_per_host = (uint32_t)config.requests;
	cql.connect_timeout_ms = (uint32_t)config.connect_timeout_ms;
	cql.request_timeout_ms = (uint32_t)config.request_timeout_ms;
	cql.reconnect_min_ms = RECONNECT_MIN_MS;
	cql.reconnect_max_ms = RECONNECT_MAX_MS;
	cql.heartbeat_ms = (uint32_t)config.heartbeat_ms;
	/* Closing a suspect connection fails its other requests, so wait at least as long as those
	 * may take. */
	cql.suspect_ms = MAX_OF(cql.suspect_ms, cql.request_timeout_ms);
	cql.speculative_delay_ms = (uint32_t)config.speculative_delay_ms;
	*ret_options = (struct cassandra_options){.cql = cql,
		.keyspace = config.keyspace,
		.replication = config.replication ? config.replication : ""};
	return NULL;
}
