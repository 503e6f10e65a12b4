/* Most of this file is about order. A start binds the listeners while it still has privileges,
 * drops those, opens the stores, reads the stored policies, and only then accepts mail clients. A
 * stop ends the sessions first and the background work next, and closes the stores after their
 * users. A failed start calls server_stop too, so every step of the stop must accept a component
 * that was never created. The file also gathers the components' faults into the health report. */

#include "programs/holdfastd/server.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "node/clock_guard.h"
#include "node/disk_room.h"
#include "jobs/backup/mount_call.h"
#include "jobs/backup/settings.h"
#include "mail/store/account/known_damage.h"
#include "programs/holdfastd/config_warnings.h"
#include "programs/holdfastd/blank_store.h"
#include "programs/holdfastd/cut_off.h"
#include "programs/holdfastd/dns_watch.h"
#include "programs/holdfastd/file_reload.h"
#include "programs/holdfastd/health_notice.h"
#include "programs/holdfastd/listed_domains.h"
#include "programs/holdfastd/mail_probe.h"
#include "programs/holdfastd/disabled_safeguards.h"
#include "programs/holdfastd/ring_watch.h"
#include "programs/holdfastd/sending.h"
#include "net/certificate.h"
#include "net/renewal.h"
#include "programs/holdfastd/clone_monitor.h"
#include "programs/runtime/app_settings.h"
#include "programs/runtime/data_directory.h"
#include "admin/admin_acme.h"
#include "programs/holdfastd/cluster_settings.h"
#include "programs/runtime/discovery.h"
#include "programs/runtime/event_bus.h"
#include "programs/holdfastd/ldap_watch.h"
#include "programs/runtime/listeners.h"
#include "programs/runtime/logins.h"
#include "programs/holdfastd/heartbeat.h"
#include "programs/runtime/privileges.h"
#include "programs/runtime/recovery_steps.h"
#include "programs/runtime/search_index.h"
#include "programs/runtime/start_step.h"
#include "programs/holdfastd/service_probes.h"
#include "users/directory/calendar_service.h"
#include "programs/runtime/storage_postgresql.h"
#include "programs/runtime/version.h"
#include "users/activity/recorder.h"
#include "users/auth/password.h"
#include "users/auth/settings.h"
#include "base/clock.h"
#include "node/health_share.h"
#include "storage/bucket/blob_s3.h"
#include "storage/bus/rabbitmq/rabbitmq.h"
#include "storage/commit/sweep.h"
#include "storage/consistency/levels.h"
#include "events/consumer/usage.h"
#include "events/consumer/webhook.h"
#include "storage/engine/cassandra/cassandra.h"
#include "format/mime.h"
#include "admin/admin.h"
#include "front/jmap/http/server.h"
#include "front/jmap/http/settings.h"
#include "front/jmap/push/pusher.h"
#include "search/index/opensearch/opensearch.h"
#include "mail/catalog/catalog.h"
#include "net/net.h"
#include "mta/limits/brake.h"
#include "mta/repository/manage.h"
#include "mta/rules/findings.h"
#include "net/session/lane.h"
#include "net/session/session.h"
#include "jobs/migrate/imap/import.h"
#include "net/session/session_settings.h"
#include "net/session/spool.h"
#include "jobs/task/backup_watch.h"
#include "jobs/task/runner.h"
#include "programs/holdfastd/storage_work.h"
#include "base/suspects.h"
#include "base/log.h"
#include "users/directory/quota/quota_policy.h"
#include "users/directory/tenants/tenants.h"
#include "jobs/task/gc_purged_kind.h"
#include "jobs/task/import_domain_kind.h"
#include "jobs/task/encrypt_kind.h"
#include "jobs/task/move_content_kind.h"
#include "jobs/task/restore_account_kind.h"

#define DAMAGE_REFRESH_NS (15 * NS_PER_S)

struct server {
	void (*fail)(const char *reason);
	struct data_directory data;
	struct net *net;
	struct logins *logins;
	struct ldap_watch *ldap_watch;
	struct service_probes *probes;
	struct file_reload *files;
	struct ring_watch *ring_watch;
	struct fronts fronts;
	struct admin_context admin_context;
	struct admin *admin;
	struct jmap_service jmap;
	struct jmap_server *jmap_server;
	struct acme_server *acme;
	char *jmap_url;
	struct storage storage;
	struct clone_monitor clone_monitor;
	struct sending sending;
	struct bus *bus;
	struct heartbeat *heartbeat;
	struct task_runner *tasks;
	struct backup_watch *backup_watch;
	struct periodic damage_watch;
	struct mail_probe *mail_probe;
	struct cut_off *cut_off;
	struct dns_watch *dns_watch;
	struct health_notice *health_notice;
	struct op lifetime; /* its arena holds the documents */
	struct client_setup clients;
	const struct http_document *documents;
	atomic_bool is_serving;
	atomic_bool has_old_settings; /* the last reload has failed */
};

/* The file that the setting names must be readable. */
static struct error *check_file(struct op *op, const struct config *config, const char *setting)
{
	const char *path = config_value(config, setting);
	if (!*path || eaccess(path, R_OK) == 0)
		return NULL;
	const char *reason = strerror(errno);
	return config_fault(op, config, setting,
		geteuid() == getuid()
			? arena_printf(&op->arena, "%s cannot be read: %s", path, reason)
			: arena_printf(&op->arena, "%s cannot be read by %s: %s", path,
				  app_config.user, reason));
}

/* server.name goes into greetings, trace fields and a certificate, where a space or a line break
 * would corrupt them. */
static struct error *check_name(struct op *op, const struct config *config)
{
	for (const char *at = config_value(config, "server.name"); *at; at++)
		if ((unsigned char)*at <= ' ' || *at == 0x7f)
			return config_fault(op, config, "server.name",
				"must not contain spaces or control characters");
	return NULL;
}

static struct error *check_tls_policy(struct op *op, const struct config *config)
{
	if (*config_value(config, "tls.client_ports") && !*config_value(config, "tls.certificate"))
		return config_fault(op, config, "tls.client_ports", "requires tls.certificate");
	struct error *err = net_check_tls_policy(op);
	if (!err)
		return NULL;
	struct slice setting = slice_of(err->message, strcspn(err->message, ":"));
	return config_fault(op, config, arena_cstr(&op->arena, setting), err->message);
}

/* With tls.self_sign, a missing certificate will be created. An existing one must be valid. */
static struct error *check_tls(struct op *op, const struct config *config)
{
	const char *certificate = config_value(config, "tls.certificate");
	bool has_certificate = *certificate != '\0';
	bool has_key = *config_value(config, "tls.key") != '\0';
	if (has_certificate && !has_key)
		return config_fault(op, config, "tls.certificate", "requires tls.key");
	if (has_key && !has_certificate)
		return config_fault(op, config, "tls.key", "requires tls.certificate");
	if (!has_certificate || (strcmp(config_value(config, "tls.self_sign"), "yes") == 0 &&
					access(certificate, F_OK) != 0 && errno == ENOENT))
		return NULL;
	TRY(check_file(op, config, "tls.certificate"));
	TRY(check_file(op, config, "tls.key"));
	uint64_t end_us;
	struct error *err = net_check_certificates(op, &end_us);
	return err ? config_fault(op, config, "tls.certificate", err->message) : NULL;
}

static struct error *check_all(struct op *op, const struct config *config)
{
	TRY(check_name(op, config));
	TRY(check_tls_policy(op, config));
	TRY(check_tls(op, config));
	TRY(check_file(op, config, "s3.secret_file"));
	TRY(check_file(op, config, "s3.credentials_file"));
	TRY(check_file(op, config, "s3.web_identity_token_file"));
	TRY(check_file(op, config, "s3.ca_file"));
	TRY(check_file(op, config, "content.key_file"));
	TRY(check_file(op, config, "postgresql.password_file"));
	TRY(check_file(op, config, "cassandra.password_file"));
	TRY(check_file(op, config, "cassandra.tls_ca"));
	TRY(check_file(op, config, "cassandra.tls_certificate"));
	TRY(check_file(op, config, "cassandra.tls_key"));
	TRY(check_file(op, config, "bus.tls_ca"));
	TRY(check_file(op, config, "bus.tls_certificate"));
	TRY(check_file(op, config, "bus.tls_key"));
	TRY(check_file(op, config, "opensearch.password_file"));
	TRY(check_file(op, config, "opensearch.ca_file"));
	TRY(check_file(op, config, "oidc.ca_file"));
	TRY(check_file(op, config, "webhook.ca_file"));
	TRY(check_file(op, config, "rspamd.ca_file"));
	TRY(check_file(op, config, "jmap.push_ca_file"));
	TRY(listeners_check(op, config));
	const char *setting;
	struct error *err = storage_check(op, &setting);
	if (!err)
		err = backup_config_check(op, app_config.data, &setting);
	if (!err)
		err = event_bus_check(op, &setting);
	if (!err)
		err = login_check_settings(op, &setting);
	if (!err)
		err = jmap_check_settings(op, &setting);
	if (!err)
		err = sending_check(op, &setting);
	if (!err)
		err = discovery_check(op, &setting);
	if (!err)
		err = admin_check_settings(op, &setting);
	if (!err) {
		setting = "domains";
		err = listed_domains_check(op);
	}
	if (err)
		return config_fault(op, config, setting, err->message);
	return NULL;
}

struct error *server_check(struct op *op, const struct config *config, bool is_starting)
{
	struct error *err =
		is_starting || app_config.user ? privileges_check(op, app_config.user) : NULL;
	err = err ? err : privileges_lend(op, app_config.user);
	if (err)
		return config_fault(op, config, "user", err->message);
	err = check_all(op, config);
	privileges_take_back();
	/* The token file is checked with the original privileges, because the start reads it before
	 * dropping them. */
	return err ? err : check_file(op, config, "admin.token_file");
}

/* Starts a backup at once, which can still save what is readable. */
static void engine_damaged(void *context)
{
	backup_watch_report_damage();
}

static void engine_failed(void *context, const char *reason)
{
	struct server *server = context;
	server->fail(reason);
}

/* No thread dequeues signals until the server is serving, so a request to stop is still pending. */
static bool is_told_to_stop(void)
{
	sigset_t waiting;
	return sigpending(&waiting) == 0 &&
	       (sigismember(&waiting, SIGTERM) || sigismember(&waiting, SIGINT));
}

static bool is_ready(void *context)
{
	struct server *server = context;
	return server->is_serving && storage_is_in_reach(&server->storage);
}

static struct error *bind_all(struct op *op, struct server *server)
{
	TRY(net_new(op, &server->net));
	TRY(listeners_bind(op, server->net, &server->fronts));
	if (app_config.role != ROLE_WORKER) {
		net_set_for_logins(server->net, true);
		TRY(jmap_server_bind(op, server->net, server->documents, &server->jmap_server));
		net_set_for_logins(server->net, false);
		TRY(acme_server_bind(op, server->net, &server->acme));
	}
	return admin_bind(op, server->net,
		data_directory_file(&op->arena, &server->data, "control"), &server->admin_context,
		&server->admin);
}

/* Does everything that requires root, and then gives the created files to the server's user. It
 * does that after a failure too, because the next start reads those files without privileges. */
static struct error *bind_and_drop(struct op *op, struct server *server)
{
	TRY(blank_store_check_directory(op));
	TRY(data_directory_open(op, app_config.data, &server->data));
	struct error *err = bind_all(op, server);
	struct error *left = privileges_give(op, app_config.user, app_config.data);
	const char *made[2];
	for (size_t i = net_made_files(made); i > 0 && !left; i--)
		left = privileges_give(op, app_config.user, made[i - 1]);
	if (err || left)
		return err ? err : left;
	return privileges_drop(op, app_config.user);
}

/* Notifies this node's sessions directly, and other nodes through the bus. */
static void account_changed(void *context, struct account_id account, uint64_t modseq)
{
	struct server *server = context;
	/* With PostgreSQL, consumers with cursors are left to the bus. It gives each account to one
	 * node, so that no event is sent twice. */
	const bool needs_one_node =
		server->storage.postgresql && consumers_have_cursors(server->storage.consumers);
	const struct bus_notification hint = {.account = account,
		.modseq = modseq,
		.skips_groups =
			server->bus->reaches_others && app_config.role != ROLE_FRONT &&
			!needs_one_node &&
			commit_is_followed_locally(mail_store_commit(server->storage.mails))};
	imap_account_changed(NULL, account);
	bus_publish(server->bus, &hint);
	jmap_pusher_account_changed(server->jmap.pusher, account);

	/* This node has the head and the content in its caches, so it does the follow-up itself,
	 * unless the bus gives that to a work group. */
	const bool is_ours =
		hint.skips_groups || !server->bus->reaches_others || !bus_is_live(server->bus);
	if (is_ours || !search_is_shared(server->storage.search))
		search_committed(server->storage.search, account, modseq);
	if (is_ours)
		consumers_committed(server->storage.consumers, account, modseq);
}

/* `texts` holds an array of slices. */
static void add_texts(
	struct health_report *report, enum health_concern concern, const struct buf *texts)
{
	health_report_add_all(report, concern, (const struct slice *)(const void *)texts->ptr,
		texts->len / sizeof(struct slice));
}

static const char *find_uncovered_name(struct op *op, const struct server *server)
{
	struct slice host = server->clients.host;
	if (!host.len || net_certificate_for(server->net, host).state != CERTIFICATE_MISSING)
		return NULL;
	return arena_printf(&op->arena,
		"no certificate covers " SLICE_FMT ", the name that mail programs are given; get "
		"one that does (tls.certificate), or correct server.name or autoconfig.host",
		SLICE_ARG(host));
}

/* Reports the problems of the domains' certificates. Those of a tenant's domain are left out,
 * because they are shown with the tenant. If a domain's tenant cannot be read, its problems are
 * reported here. */
static void find_domain_certificate_faults(
	struct op *op, const struct server *server, struct health_report *report)
{
	enum { SHOWN_MAX = 5 };
	const struct certificate_problems problems = net_certificate_problems(op, server->net);
	bool can_read = !report->is_partial;
	for (size_t i = 0, shown = 0; i < problems.count && shown < SHOWN_MAX; i++) {
		struct slice tenant = SLICE_NONE;
		can_read = can_read && !tenant_of(op, server->storage.accounts,
					       problems.items[i].domain, &tenant);
		if (tenant.len)
			continue;
		health_report_add_as(
			report, HEALTH_SERVICE, HEALTH_IS_LOCAL, problems.items[i].text);
		shown++;
	}
}

static void find_certificate_faults(
	struct op *op, const struct server *server, struct health_report *report)
{
	const uint64_t end_us = net_certificate_end_us(server->net);
	const char *end = describe_expiry(&op->arena, end_us);
	if (end)
		health_report_add_as(report, HEALTH_SERVICE,
			HEALTH_IS_LOCAL | (end_us <= clock_realtime_us() ? HEALTH_IS_OUTAGE : 0),
			arena_printf(&op->arena,
				"a certificate %s (tls.certificate); renew it: if there is an "
				"acme.ini, run /usr/share/holdfast/get-certificate, and otherwise "
				"replace the files and reload",
				end));
	health_report_add_as(
		report, HEALTH_SERVICE, HEALTH_IS_LOCAL, find_uncovered_name(op, server));
	find_domain_certificate_faults(op, server, report);
}

static void find_causes(struct op *op, struct server *server, struct health_report *report)
{
	report->is_partial = !storage_find_faults(op, &server->storage, report);
	find_certificate_faults(op, server, report);
	if (server->has_old_settings)
		health_report_add_as(report, HEALTH_SERVICE, HEALTH_IS_LOCAL,
			"the last reload failed (reload-failed in the log), so the old settings "
			"and certificates are still in use; correct them, or the next start will "
			"fail too");
	health_report_add(report, HEALTH_SERVICE, sending_find_exposure(op));
	health_report_add_as(report, HEALTH_SERVICE, HEALTH_IS_OUTAGE | HEALTH_IS_LOCAL,
		spool_find_fault(&op->arena));
	suspects_find_faults(report);
	if (report->is_partial)
		return;
	health_report_add_as(report, HEALTH_STORAGE, HEALTH_IS_OUTAGE,
		blank_store_finding(op, server->storage.engine));
	periodic_find_stuck(report);
	clone_monitor_find_faults(op, &server->clone_monitor, report);
	rules_find_faults(op, server->sending.rules, report);
	task_runner_find_faults(op, server->tasks, report);
	known_damage_find_faults(op, server->storage.mails, report);
	health_report_add(report, HEALTH_NODES, event_bus_fault(server->bus, &op->arena));
	health_report_add(report, HEALTH_LOGINS,
		sent_counter_finding(&op->arena, server->sending.delivery.sent, SLICE_NONE));
	brake_find_faults(op, server->storage.accounts, report);
	struct buf queue = buf_in(&op->arena), repositories = buf_in(&op->arena);
	sending_find_faults(op, &server->sending, &queue);
	add_texts(report, HEALTH_QUEUE, &queue);
	repositories_find_faults(op, server->storage.mails, &repositories);
	add_texts(report, HEALTH_REPOSITORIES, &repositories);
}

static void find_faults(struct op *op, void *server, struct health_report *report)
{
	find_causes(op, server, report);
	calendars_find_faults(op, report);
	health_report_add_shares(report);
}

static void find_start_faults(struct op *op, void *context, struct health_report *report)
{
	health_report_add_signals(report);
	if (!report->count)
		health_report_add_as(
			report, HEALTH_SERVICE, HEALTH_IS_OUTAGE, "the node is starting");
}

static bool is_never_ready(void *context)
{
	return false;
}

/* Serves status and health while the start waits for a database. That wait has no limit, so the
 * operator must be able to see its reason. */
static struct error *answer_while_waiting(struct op *op, struct server *server)
{
	const struct admin_context context = {.version = program_version,
		.engine = storage_engine_name(),
		.is_ready = is_never_ready,
		.find_faults = find_start_faults};
	if (strcmp(context.engine, "rocksdb") == 0)
		return NULL;
	return admin_start_early(op, server->admin, &context);
}

static void open_jmap(struct server *server)
{
	server->jmap = (struct jmap_service){
		.store = server->storage.mails,
		.accounts = server->storage.accounts,
		.delivery = &server->sending.delivery,
		.rules = server->sending.rules,
		.catalogs = catalogs_new(server->storage.mails),
		.search = server->storage.search,
	};
	server->jmap.pusher = jmap_pusher_new(&server->jmap, logins_backend(server->logins));
	const struct slice host = server->clients.host;
	imap_jmap_url = server->jmap_url = jmap_session_url(
		host.len ? arena_cstr(&server->lifetime.arena, host) : net_server_name());
}

static struct error *refuse_blank_store(struct op *op, void *context)
{
	struct server *server = context;
	return blank_store_check(op, server->storage.engine);
}

/* Loads what the node keeps in memory and refreshes in the background, and holds restored mail
 * before the queue runs. Every other policy is read by the operation that needs it. */
static struct error *load_policies(struct op *op, void *context)
{
	struct server *server = context;
	struct storage *storage = &server->storage;
	TRY(start_step_name_damage(op, "the default quota",
		quota_default_load(op, storage->accounts, &(struct quota_limits){0})));
	TRY(known_damage_refresh(op, storage->engine));
	return recovery_hold_queue(op, storage, outbound_queue(server->sending.outbound));
}

/* The listeners are bound but not accepting yet, so clients that connect now wait in the
 * backlog. */
static struct error *open_storage(struct op *op, struct server *server, const struct config *config)
{
	const struct rocksdb_owner owner = {
		.engine_failed = engine_failed, .context = server, .found_damage = engine_damaged};
	struct error *unnoted = suspects_open(
		op, data_directory_file(&op->arena, &server->data, "WORKING"), program_version);
	if (unnoted)
		log_warn(op, "work-not-noted", FIELD_ERROR(op, unnoted));
	TRY(answer_while_waiting(op, server));
	clock_guard_init(server->data.path);
	disk_room_init(server->data.path, 4 * rocksdb_limits.min_free_bytes);
	const char *unusable = spool_find_fault(&op->arena);
	if (unusable)
		log_warn(op, "doubtful-setting", FIELD_TEXT("what", unusable));
	TRY(storage_open(op, &server->data, owner, is_told_to_stop, &server->storage));
	TRY(event_bus_open(op, server->storage.engine, &server->bus));
	struct error *blank = start_step_run(
		op, "look for users and domains", refuse_blank_store, server, is_told_to_stop);
	if (blank) {
		storage_disown_postgresql(&server->storage);
		return blank;
	}
	TRY(clone_monitor_open(op, &server->clone_monitor, &server->storage,
		arena_printf(&server->lifetime.arena, "%s", config_value(config, "server.name")),
		is_told_to_stop));
	TRY(sending_open(op, &server->storage, net_server_name(), &server->sending));
	TRY(start_step_run(op, "read the stored policies", load_policies, server, is_told_to_stop));
	struct queue *queue = outbound_queue(server->sending.outbound);
	struct mail_store *mails = server->storage.mails;
	struct accounts *accounts = server->storage.accounts;
	TRY(logins_open(op, accounts, server->sending.rules, &server->logins));
	const struct auth_backend *auth = logins_backend(server->logins);
	server->fronts.imap = (struct imap_context){.store = mails,
		.accounts = accounts,
		.auth = auth,
		.search = server->storage.search};
	server->fronts.smtp.delivery = server->sending.delivery;
	server->fronts.managesieve = (struct managesieve_service){.auth = auth, .store = mails};
	server->fronts.smtp.resolver = server->sending.resolver;
	server->fronts.smtp.auth = auth;
	server->fronts.smtp.rules = server->sending.rules;
	server->fronts.pop3 = (struct pop3_service){.store = mails,
		.drops = server->storage.maildrops,
		.accounts = accounts,
		.auth = auth};
	server->admin_context = (struct admin_context){.accounts = accounts,
		.store = mails,
		.auth = auth,
		.ledger = server->storage.ledger,
		.raw_content = server->storage.content.primary,
		.search = server->storage.search,
		.checkpoints = server->storage.checkpoints,
		.consumers = server->storage.consumers,
		.queue = queue,
		.resolver = server->sending.resolver,
		.signer = server->sending.signer,
		.rules = server->sending.rules,
		.delivery = &server->sending.delivery,
		.net = server->net,
		.clients = &server->clients,
		.documents = server->documents,
		.version = program_version,
		.engine = storage_engine_name(),
		.durability = storage_durability(&server->storage),
		.describe_disabled_safeguards = disabled_safeguards_describe,
		.describe_filtering = sending_describe_filtering,
		.has_levels = server->storage.cluster != NULL,
		.is_ready = is_ready,
		.ready_context = server,
		.bus = server->bus,
		.find_faults = find_faults,
		.faults_context = server};
	open_jmap(server);
	mail_store_listen(mails, account_changed, server);
	if (server->storage.postgresql && app_config.role != ROLE_WORKER)
		search_follow_others(server->storage.search, server->bus);
	if (app_config.role == ROLE_FRONT || !server->bus->reaches_others)
		return NULL;
	if (search_is_shared(server->storage.search))
		search_join(server->storage.search, server->bus);
	consumers_join(server->storage.consumers, server->bus);
	return NULL;
}

static struct slice name_followers(struct op *op, struct server *server)
{
	struct consumer_status *consumers;
	size_t count;
	struct buf names = buf_in(&op->arena);
	consumers_status(op, server->storage.consumers, &consumers, &count);
	buf_append(&names, SLICE("projections"));
	if (search_is_shared(server->storage.search))
		buf_append(&names, SLICE(" " SEARCH_CONSUMER));
	for (size_t i = 0; i < count; i++)
		buf_printf(&names, " %s", consumers[i].name);
	return buf_as_slice(&names);
}

static struct error *start_heartbeat(struct op *op, struct server *server)
{
	struct utsname system = {0};
	(void)uname(&system); /* fails only for a bad pointer */
	struct node_info node = {.name = slice_from_cstr(net_server_name()),
		.host = slice_from_cstr(system.nodename),
		.datacenter = slice_from_cstr(storage_datacenter(&server->storage)),
		.version = slice_from_cstr(program_version),
		.started_us = clock_realtime_us(),
		.followers = name_followers(op, server),
		.settings = cluster_settings_describe(&server->lifetime.arena, &server->clients,
			storage_durability(&server->storage))};
	TRY(data_directory_node_id(op, &server->data, &node.id));
	server->heartbeat = heartbeat_start(
		server->storage.mails, server->bus, logins_backend(server->logins), &node);
	heartbeat_count_queue(server->heartbeat, outbound_queue(server->sending.outbound));
	if (app_config.role == ROLE_FRONT)
		task_runner_abstain();
	task_move_content_set_stores(&(struct content_move){server->storage.content.fallback,
		server->storage.content.primary, content_fallback_name(&server->lifetime.arena),
		node.settings.content});
	task_gc_purged_set_stores(
		content_bucket(&server->storage.content), server->storage.checkpoints);
	task_encrypt_set_stores(server->storage.content.stored, server->storage.content.primary,
		server->storage.content.fallback != NULL);
	task_import_domain_set_node(node.id, server->data.path);
	task_restore_account_set_content(server->storage.content.stored);
	server->tasks = task_runner_start(
		server->storage.mails, server->storage.accounts, server->storage.search, &node);
	server->admin_context.tasks = server->tasks;
	if (backup_is_writable())
		task_runner_take_backups(server->tasks, server->storage.content.stored);
	server->backup_watch =
		backup_watch_start(server->storage.engine, server->tasks, server->data.path);
	return NULL;
}

static struct error *refresh_damage(struct op *op, void *engine, uint64_t *ret_pause_ns)
{
	*ret_pause_ns = DAMAGE_REFRESH_NS;
	return known_damage_refresh(op, engine);
}

static struct error *begin_serving(struct op *op, struct server *server)
{
	TRY(start_heartbeat(op, server));
	periodic_start(&server->damage_watch, "damage-watch", DAMAGE_REFRESH_NS, refresh_damage,
		server->storage.engine);
	listed_domains_create(server->storage.accounts);
	bus_start(server->bus);
	server->ring_watch = ring_watch_start(&server->storage, &server->data);
	storage_start(&server->storage);
	recorder_start(mail_store_engine(server->storage.mails));
	sending_start(&server->sending);
	clone_monitor_start(&server->clone_monitor, outbound_queue(server->sending.outbound));
	lanes_start(mail_store_engine(server->storage.mails)->is_shared);
	struct error *err = jmap_server_start(
		op, server->jmap_server, &server->jmap, logins_backend(server->logins));
	if (!err)
		err = acme_server_start(op, server->acme, server->storage.engine);
	server->mail_probe = mail_probe_start(&server->sending.delivery, server->storage.node);
	server->ldap_watch = ldap_watch_start(logins_backend(server->logins));
	if (app_config.role != ROLE_WORKER)
		server->dns_watch =
			dns_watch_start(&(struct dns_watch_options){.data = &server->data,
				.engine = server->storage.engine,
				.accounts = server->storage.accounts,
				.resolver = server->sending.resolver,
				.signer = server->sending.signer,
				.net = server->net,
				.host = net_server_name(),
				.mx_hosts = server->clients.mx_hosts});
	server->health_notice = health_notice_start(&server->sending.delivery, &server->data,
		server->storage.node, find_faults, server);
	server->is_serving = true;
	if (!err)
		err = admin_start(op, server->admin);

	/* The listeners accept last, because a connection is closed if its HTTP server does not run
	 * yet. Until then, clients wait in the backlog. */
	net_start(server->net);
	server->cut_off = cut_off_start(&server->storage, server->net);
	return err;
}

struct error *server_start(struct op *op, const struct config *config,
	void (*fail)(const char *reason), struct server **ret_server)
{
	struct server *server = HEAP_NEW(struct server);
	server->fail = fail;
	server->data.lock = -1;
	op_init(&server->lifetime, "server");
	struct error *err = discovery_setup(&server->lifetime, config, &server->clients);
	if (!err)
		err = discovery_documents(&server->lifetime, &server->clients, &server->documents);
	err = err ? op_error_copy(op, err) : bind_and_drop(op, server);
	if (!err)
		err = data_directory_make_room(op, &server->data);
	if (!err) {
		server->files = file_reload_new(config, server->admin, &server->storage);
		err = open_storage(op, server, config);
	}
	if (!err)
		err = begin_serving(op, server);
	if (err) {
		server_stop(server);
		return err;
	}
	server->probes = service_probes_start(config, &server->storage, server->bus);
	*ret_server = server;
	return NULL;
}

struct error *server_reload(struct op *op, struct server *server)
{
	TRY(net_reload_certificates(op, server->net));
	TRY(listed_domains_check(op));
	TRY(sending_reload(op, &server->sending));
	listed_domains_create(server->storage.accounts);
	return NULL;
}

void server_renew_certificates(struct server *server)
{
	net_renew_certificates(server->net);
}

const char *server_reloaded(struct op *op, struct server *server, const char *waiting)
{
	server->has_old_settings = !waiting;
	waiting = file_reload_run(op, server->files, waiting);
	service_probes_repeat(server->probes);
	return waiting;
}

static void stop_serving(struct server *server)
{
	net_stop_accepting(server->net);
	jmap_server_stop(server->jmap_server);
	acme_server_stop(server->acme);
	sessions_stop();
	/* The lanes stop last, because closing a connection that outlasted the grace period needs a
	 * worker. */
	net_stop(server->net);
	lanes_stop();
}

/* Records that this node has stopped. If that fails, the operator must confirm it by hand before
 * retiring the store. */
static void sign_off(const struct storage *storage)
{
	AUTO_OP(op, "announce");
	op.deadline_ns = clock_monotonic_ns() + 2 * NS_PER_S;
	struct error *err = node_sign_off(&op, storage->engine, storage->node);
	if (err)
		log_debug(&op, "announce-failed", FIELD_ERROR(&op, err));
}

void server_stop(struct server *server)
{
	bool was_serving = server->is_serving;
	server->is_serving = false;
	mount_calls_shorten_timeout();
	health_notice_stop(server->health_notice);
	mail_probe_stop(server->mail_probe);
	cut_off_stop(server->cut_off);
	dns_watch_stop(server->dns_watch);
	ldap_watch_stop(server->ldap_watch);
	admin_stop(server->admin);
	if (was_serving)
		stop_serving(server);
	service_probes_stop(server->probes);
	file_reload_free(server->files);
	net_free(server->net);
	admin_free(server->admin);
	jmap_server_free(server->jmap_server);
	acme_server_free(server->acme);
	jmap_pusher_stop(server->jmap.pusher);
	catalogs_free(server->jmap.catalogs);
	heartbeat_count_queue(server->heartbeat, NULL);
	periodic_stop(&server->damage_watch);
	clone_monitor_stop(&server->clone_monitor);
	backup_watch_stop(server->backup_watch);
	task_runner_stop(server->tasks);
	sending_close(&server->sending);
	recorder_stop();
	bus_stop(server->bus);
	heartbeat_stop(server->heartbeat);
	storage_stop_working(&server->storage);
	ring_watch_stop(server->ring_watch);
	if (server->heartbeat)
		sign_off(&server->storage);
	logins_close(server->logins);
	storage_close(&server->storage);
	jmap_pusher_free(server->jmap.pusher);
	free(server->jmap_url);
	bus_close(server->bus);
	suspects_close();
	data_directory_close(&server->data);
	op_done(&server->lifetime);
	free(server);
}
