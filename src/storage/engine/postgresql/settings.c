/* Declares and reads the settings of the section postgresql. */

#include "base/secret_file.h"
#include "storage/engine/postgresql/postgresql.h"

static const char *const replications[] = {[POSTGRESQL_ASYNCHRONOUS] = "asynchronous",
	[POSTGRESQL_SYNCHRONOUS] = "synchronous",
	[POSTGRESQL_MANAGED] = "managed",
	NULL};

static struct {
	const char *connection, *password_file;
	int replication;
	uint64_t connections, connect_timeout_ms, request_timeout_ms;
} config;

_Atomic bool postgresql_mode_is_chosen;

/* clang-format off */
const struct setting postgresql_settings[] = {
	{"postgresql.connection", SETTING_TEXT, &config.connection, .default_value = "",
		.help = "A libpq connection string that names the primary and its standbys, such as postgresql://holdfast@db1,db2/holdfast?sslmode=verify-full."},
	{"postgresql.password_file", SETTING_SECRET_FILE, &config.password_file, .default_value = "",
		.help = "File whose first line is the password. It is read for each new connection."},
	{"postgresql.replication", SETTING_CHOICE, &config.replication, .default_value = "asynchronous", .choices = replications,
		.help = "managed trusts a manager such as Patroni in synchronous_mode, which goes on without a standby and then promotes none. synchronous declares that only a synchronous standby is ever promoted, and defers mail without one. With asynchronous, a failover can lose mail, and renews UIDVALIDITY. It must be the same on every node. Health reports a standby until this is set."},
	{"postgresql.connections", SETTING_NUMBER, &config.connections, .default_value = "16", .min = 1, .max = 1000,
		.help = "Maximum connections for rows. Notifications use one more, and each other host has one."},
	{"postgresql.connect_timeout", SETTING_DURATION, &config.connect_timeout_ms, .default_value = "5 s", .min = 50, .max = 60000,
		.help = "Connection timeout for each host."},
	{"postgresql.request_timeout", SETTING_DURATION, &config.request_timeout_ms, .default_value = "10 s", .min = 50, .max = 600000,
		.help = "Timeout of each statement. After it, the node cancels the statement and tries the next host."},
	{},
};
/* clang-format on */

struct error *postgresql_read_settings(
	struct op *op, struct postgresql_options *ret_options, const char **ret_setting)
{
	const char *password = NULL;
	*ret_options = (struct postgresql_options){
		.replication = (enum postgresql_replication)config.replication,
		.connections = config.connections,
		.connect_timeout_ms = config.connect_timeout_ms,
		.request_timeout_ms = config.request_timeout_ms};
	*ret_setting = "postgresql.password_file";
	if (config.password_file)
		TRY(secret_file_read(op, config.password_file, &password));
	*ret_setting = "postgresql.connection";
	if (!config.connection)
		return op_fail(op, ERR_INVALID, "is required when engine.kind is postgresql");
	return pg_hosts_parse(op, config.connection, config.password_file, &ret_options->hosts);
}
