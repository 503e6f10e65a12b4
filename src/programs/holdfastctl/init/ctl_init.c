/* holdfastctl init: creates the first domain, its DKIM key and its postmaster in a stopped server,
 * and prints what is left to do. Each step is skipped if it was done before. */

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "users/auth/password.h"
#include "base/buf.h"
#include "base/log.h"
#include "jobs/backup/settings.h"
#include "storage/engine/postgresql/postgresql.h"
#include "programs/holdfastctl/init/ctl_init_host.h"
#include "programs/holdfastctl/init/ctl_init_stores.h"
#include "programs/holdfastctl/storage/ctl_offline.h"
#include "programs/holdfastctl/ctl_run.h"
#include "mta/mailauth/domain_dns.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/discovery.h"
#include "wire/dns/resolver.h"

#define PASSWORD_LENGTH 24
#define CONNECT_TIMEOUT_MS 10000

static struct error *unless_exists(struct error *err)
{
	return err && err->kind == ERR_EXISTS ? NULL : err;
}

static struct error *create_postmaster(
	struct op *op, struct accounts *accounts, const struct init_plan *plan)
{
	const char *address =
		arena_printf(&op->arena, "postmaster@" SLICE_FMT, SLICE_ARG(plan->domain));
	const char *password = init_secret(&op->arena, PASSWORD_LENGTH);
	struct password_record record;
	struct account_id account;
	TRY(password_make(op, slice_from_cstr(password), password_wants_scram(), &record));
	struct error *err = user_create(op, accounts, slice_from_cstr(address), &record, &account);
	if (!err)
		printf("Created %s with the password %s\n", address, password);
	else if (err->kind == ERR_EXISTS)
		printf("%s exists and is unchanged.\n", address);
	return unless_exists(err);
}

/* Creates the alias abuse@, which RFC 2142 requires and to which block lists send their reports. */
static struct error *create_abuse_alias(
	struct op *op, struct accounts *accounts, struct slice domain)
{
	struct slice address = slice_printf(&op->arena, "abuse@" SLICE_FMT, SLICE_ARG(domain));
	struct slice target = slice_printf(&op->arena, "postmaster@" SLICE_FMT, SLICE_ARG(domain));
	struct alias_info alias;
	struct error *err = alias_get(op, accounts, address, &alias);
	if (!err || err->kind != ERR_NOT_FOUND)
		return err;
	return unless_exists(alias_set(op, accounts, address, &target, 1));
}

static struct error *plan_records(struct op *op, struct dkim_signer *signer, struct domain_dns *dns)
{
	struct dkim_key_info key;
	TRY(domain_dns_plan(op, signer, dns));
	if (dns->has_active_key)
		return NULL;
	TRY(dkim_keys_add(op, signer, dns->domain, &(struct dkim_new_key){0}, &key));
	*dns = (struct domain_dns){
		.domain = dns->domain, .host = dns->host, .mx_hosts = dns->mx_hosts};
	return domain_dns_plan(op, signer, dns);
}

static void print_records(struct op *op, const struct init_plan *plan, const struct domain_dns *dns,
	const struct client_setup *clients)
{
	const char *host = arena_cstr(&op->arena, dns->host);
	/* A container needs no AAAA record, because its ports are published for IPv4 only. */
	printf("\nPublish these DNS records, and %s and PTR records for %s:\n\n",
		plan->is_in_container ? "A" : "A, AAAA", host);
	for (size_t i = 0; i < dns->count; i++) {
		struct slice line = domain_record_line(&op->arena, &dns->records[i]);
		printf(SLICE_FMT "\n", SLICE_ARG(line));
	}
	struct slice optional = domain_dns_optional_lines(&op->arena, dns, clients);
	printf(DOMAIN_DNS_OPTIONAL_HEADING "\n" SLICE_FMT "\n", SLICE_ARG(optional));
}

static struct error *fill(struct op *op, struct offline *offline, const struct init_plan *plan)
{
	struct storage *storage = &offline->storage;
	struct client_setup clients;
	struct domain_dns dns = {
		.domain = plan->domain, .host = plan->host, .mx_hosts = plan->mx_hosts};
	TRY(unless_exists(domain_create(op, storage->accounts, plan->domain)));
	TRY(create_postmaster(op, storage->accounts, plan));
	TRY(create_abuse_alias(op, storage->accounts, plan->domain));
	TRY(discovery_setup(op, offline->config, &clients));
	printf("Users manage their settings at https://" SLICE_FMT ":%u/.\n",
		SLICE_ARG(clients.host.len ? clients.host : plan->host),
		clients.ports[CLIENT_SELF_SERVICE_TLS]);
	printf("The administrator's token for http://127.0.0.1:8080/%s is in %s.\n",
		plan->is_in_container ? " on the container's host" : "", plan->token_path);
	struct dkim_signer *signer = dkim_signer_new(storage->engine);
	struct error *err = plan_records(op, signer, &dns);
	if (!err)
		print_records(op, plan, &dns, &clients);
	dkim_signer_free(signer);
	return err;
}

/* Turns DNSSEC validation off if the resolver strips DNSSEC records. Only init does so. The running
 * server never does, because an attacker could provoke it. */
static struct error *probe_resolver(struct op *op, const struct init_plan *plan)
{
	bool strips = false;
	struct error *err = resolver_strips_dnssec(op, &strips);
	if (err)
		printf("The DNS resolver could not be tested: %s. Mail requires a working one.\n",
			error_chain(&op->arena, err));
	if (!strips)
		return NULL;
	TRY(init_turn_validation_off(op, plan));
	puts("The DNS resolver strips DNSSEC records, so dns.trust_anchor is off. The server then "
	     "cannot\ndetect forged DNS answers, and does not use DANE for outbound mail. To have "
	     "both, name a\nresolver that supports DNSSEC in dns.resolvers, and remove that line.");
	return NULL;
}

/* Creates the PostgreSQL schema. This step precedes the writing of any file, so that a wrong
 * --postgres leaves nothing behind. */
static struct error *create_schema(struct op *op, const char *connection)
{
	struct postgresql_options options = {.connect_timeout_ms = CONNECT_TIMEOUT_MS};
	struct error *err = pg_hosts_parse(op, connection, NULL, &options.hosts);
	if (err)
		return op_wrap(op, err, "--postgres");
	if (options.hosts.has_password)
		return op_fail(op, ERR_INVALID,
			"--postgres: leave the password out, and set PGPASSWORD instead");
	return postgresql_schema_run(op, &options, POSTGRESQL_CREATE);
}

static struct error *open_stores(struct op *op, struct offline *offline, struct init_plan *plan)
{
	struct error *err = config_load(op, offline->config, plan->config_path);
	if (!plan->stores_path)
		return err ? err : offline_open_storage(op, offline, NULL);
	if (err)
		err = op_wrap(op, err, "%s may set only what init does not", plan->stores_path);
	err = err ? err : init_open_stores(op, plan, offline);
	if (err)
		TRY(init_take_config_back(op, plan));
	return err;
}

/* The directory is locked first, so that a running server's configuration is left alone. */
static struct error *set_up(struct op *op, struct offline *offline, struct init_plan *plan)
{

	TRY(data_directory_open(op, plan->data, &offline->data));
	init_look_around(op, plan);
	TRY(init_write_config(op, plan));
	if (plan->encrypts)
		TRY(init_add_content_key(op, plan, false));
	TRY(open_stores(op, offline, plan));
	/* In a container, the image renames the configuration file, and prints its final name. */
	if (!plan->is_in_container)
		printf("Wrote %s.\n", plan->config_path);
	if (plan->backup_path)
		printf("A daily backup goes to %s. A backup on the same disk as the mail does not "
		       "survive that disk. Keep a copy off this machine.\n",
			plan->backup_path);
	else if (!backup_is_configured())
		puts("To get a daily backup, set backup.s3_bucket, or a backup.directory that all "
		     "nodes share.");
	if (!plan->stores_set_anchor)
		TRY(probe_resolver(op, plan));
	TRY(init_prepare_rspamd(op, plan));
	init_explain_certificate(op, plan);
	TRY(fill(op, offline, plan));
	TRY(init_record_store(op, plan));
	return init_report_ports(op, offline->config);
}

static struct error *make_absolute(struct op *op, const char **inout_path)
{
	if (**inout_path == '/')
		return NULL;
	char *here = get_current_dir_name();
	if (!here)
		return op_fail(op, ERR_INVALID, "cannot find the current directory: %m");
	*inout_path = arena_printf(&op->arena, "%s/%s", here, *inout_path);
	free(here);
	return NULL;
}

static struct error *choose_user(struct op *op, struct init_plan *plan)
{
	const char *name = plan->user ? plan->user : "holdfast";
	const bool is_named = plan->user || geteuid() == 0;
	const struct passwd *user = is_named ? getpwnam(name) : getpwuid(geteuid());
	/* A container may run under a user id that has no name. That is harmless, because the
	 * setting `user` matters only to root. */
	if (!user && !is_named) {
		plan->user = name;
		return NULL;
	}
	if (!user)
		return op_fail(op, ERR_INVALID,
			"the user %s does not exist; create it, or name another with --user", name);
	plan->user = arena_printf(&op->arena, "%s", user->pw_name);
	return NULL;
}

static struct error *normalise_mx_hosts(struct op *op, struct init_plan *plan)
{
	struct slice rest = slice_from_cstr(plan->mx_hosts), item, name;
	struct buf list = buf_in(&op->arena);
	while (slice_split(&rest, ',', &item)) {
		TRY(domain_normalise(op, slice_trim(item), &name));
		buf_printf(&list, "%s" SLICE_FMT, list.len ? ", " : "", SLICE_ARG(name));
	}
	plan->mx_hosts = arena_cstr(&op->arena, buf_as_slice(&list));
	return list.len ? NULL : op_fail(op, ERR_INVALID, "names no host");
}

static struct error *check_cluster_options(struct op *op, struct init_plan *plan)
{
	const char *mode = plan->replication;
	struct slice name;
	if (mode && !plan->connection)
		return op_fail(op, ERR_INVALID, "--replication requires --postgres");
	if (mode && strcmp(mode, "managed") != 0 && strcmp(mode, "synchronous") != 0 &&
		strcmp(mode, "asynchronous") != 0)
		return op_fail(op, ERR_INVALID,
			"--replication must be managed, synchronous or asynchronous");
	struct error *err = plan->mx_hosts ? normalise_mx_hosts(op, plan) : NULL;
	if (err)
		return op_wrap(op, err, "--mx");
	if (!plan->shared_name)
		return NULL;
	err = domain_normalise(op, slice_from_cstr(plan->shared_name), &name);
	if (err)
		return op_wrap(op, err, "--shared-name");
	plan->shared_name = arena_cstr(&op->arena, name);
	return NULL;
}

static struct error *run(struct op *op, struct init_plan *plan, char *const names[2])
{
	TRY(domain_normalise(op, slice_from_cstr(names[0]), &plan->domain));
	TRY(domain_normalise(op, slice_from_cstr(names[1]), &plan->host));
	TRY(check_cluster_options(op, plan));
	TRY(make_absolute(op, &plan->config_path));
	TRY(make_absolute(op, &plan->data));
	if (plan->backup_path)
		TRY(make_absolute(op, &plan->backup_path));
	TRY(choose_user(op, plan));
	if (plan->stores_path)
		TRY(init_read_stores(op, plan));
	if (plan->connection)
		TRY(create_schema(op, plan->connection));
	log_set_level(LOG_LEVEL_WARNING);
	struct offline offline = {.config = server_config_new(), .data.lock = -1};
	struct error *err = set_up(op, &offline, plan);
	struct error *left = offline_close(op, &offline);
	return err ? err : left;
}

static int init(struct ctl *ctl)
{
	struct init_plan plan = {
		.config_path = ctl->config_path ? ctl->config_path : config_usual_path,
		.data = ctl->data ? ctl->data : "/var/lib/holdfast",
		.user = ctl_option(ctl, "--user"),
		.connection = ctl_option(ctl, "--postgres"),
		.stores_path = ctl_option(ctl, "--stores"),
		.replication = ctl_option(ctl, "--replication"),
		.shared_name = ctl_option(ctl, "--shared-name"),
		.mx_hosts = ctl_option(ctl, "--mx"),
		.backup_path = ctl_option(ctl, "--backup"),
		.is_in_container = getenv("HOLDFAST_DEFAULT_CONFIG") != NULL,
		.encrypts = ctl_has(ctl, "--encrypt"),
		.is_forced = ctl_has(ctl, "--force"),
		.wants_acme = !ctl_has(ctl, "--no-acme")};
	struct error *err = run(&ctl->op, &plan, ctl->arguments);
	if (err)
		return ctl_complain(&ctl->op, err);
	/* In a container, the image starts the server itself. */
	if (!plan.is_in_container)
		puts("\nStart the server with: systemctl enable --now holdfast");
	return EXIT_SUCCESS;
}

/* clang-format off */
const struct ctl_command ctl_init_commands[] = {
	{"init", "", "DOMAIN HOSTNAME [--user USER] [--postgres CONNECTION] [--replication MODE] [--stores FILE] [--shared-name NAME] [--mx HOSTS] [--backup DIRECTORY] [--encrypt] [--no-acme] [--force]", {0},
		"Writes a configuration with a self-signed certificate and an admin token, creates the domain, its DKIM key and postmaster, and prints the DNS records. Unless --no-acme is given, the server later gets a certificate from Let's Encrypt, whose terms you thereby accept. The server must be stopped. --user names the system user that the server runs as. --postgres uses that database instead of the embedded store, and creates its tables; it takes the password from PGPASSWORD. --stores copies the settings of Cassandra, S3, RabbitMQ, OpenSearch and the backup from that file, tests each store, and creates the schema. With either option, run init on each node: a further one joins the installation. --replication sets postgresql.replication. --shared-name sets the name that mail programs are given. --mx sets the MX hosts, separated by commas. --backup names the directory of the daily backup, which all nodes must share. --encrypt creates a key for encryption at rest, or uses the file content.key beside the configuration. --force replaces an edited configuration.",
		"example.org mail.example.org --config /etc/holdfast/holdfast.conf",
		.run = init, .ignores_settings = true, .needs_whole_options = true, .allows_empty = true},
	{0},
};
/* clang-format on */
