/* The storage settings, and the order in which the stores open. The row store comes first, because
 * the content layers and the mail store are built on it; a shared database that does not answer yet
 * is waited for. The node then reads its feature level and checks the settings against the store's
 * record, before the consumers and the search index open. Closing accepts parts that never opened,
 * so it also cleans up after a failed start. */

#include "programs/runtime/storage.h"

#include "programs/runtime/app_settings.h"
#include "programs/runtime/content.h"
#include "jobs/backup/settings.h"
#include "mail/maildrop/maildrop.h"
#include "programs/runtime/feature_gate.h"
#include "programs/runtime/recovery_steps.h"
#include "programs/runtime/search_index.h"
#include "programs/runtime/start_step.h"
#include "programs/runtime/storage_monitor.h"
#include "users/identity/identities.h"
#include "wire/http/http.h"
#include "programs/runtime/storage_postgresql.h"
#include "programs/runtime/storage_private.h"
#include "base/clock.h"
#include "base/config/config.h"
#include "base/health.h"
#include "base/log.h"
#include "storage/blob/blob_inline.h"
#include "storage/bucket/blob_s3.h"
#include "storage/blob/blob_sealed.h"
#include "net/session/registry.h"
#include "storage/commit/cache.h"
#include "storage/consistency/levels.h"
#include "events/consumer/quota_warning.h"
#include "events/consumer/usage.h"
#include "events/consumer/webhook.h"
#include "mta/scan/learn.h"
#include "events/extension/extension.h"
#include "events/extension/listener.h"
#include "storage/engine/cassandra/cassandra.h"
#include "storage/engine/postgresql/postgresql.h"
#include "mail/store/content/equal_bodies.h"
#include "mail/merge/merge.h"
#include "mail/repair/repair.h"
#include "users/directory/rename.h"
#include "programs/runtime/store_check.h"
#include "storage/cluster/running.h"
#include "storage/schema/admin.h"
#include "jobs/backup/restore.h"

/* The reason for waiting is logged again this often. */
#define LOG_AGAIN_NS (30 * NS_PER_S)

HEALTH_SIGNAL(waiting_for_cassandra, HEALTH_STORAGE, 1, "the node is waiting for Cassandra",
	.traits = HEALTH_IS_OUTAGE);
HEALTH_SIGNAL(waiting_for_postgresql, HEALTH_STORAGE, 1,
	"the node is waiting for PostgreSQL; start the primary or, after promoting a standby by "
	"force, run `holdfastctl schema adopt --take-over`",
	.traits = HEALTH_IS_OUTAGE);

uint64_t storage_gc_interval_ms;
atomic_bool storage_gc_is_stuck;

enum engine_kind { ENGINE_ROCKSDB, ENGINE_CASSANDRA, ENGINE_POSTGRESQL };

static const char *const engine_kinds[] = {[ENGINE_ROCKSDB] = "rocksdb",
	[ENGINE_CASSANDRA] = "cassandra",
	[ENGINE_POSTGRESQL] = "postgresql",
	NULL};

static const char *const content_stores[] = {[CONTENT_ENGINE] = "rocksdb",
	[CONTENT_FILE] = "file",
	[CONTENT_S3] = "s3",
	[CONTENT_CASSANDRA] = "cassandra",
	[CONTENT_POSTGRESQL] = "postgresql",
	NULL};

static struct {
	int engine_kind;   /* enum engine_kind */
	int content_store; /* enum content_store */
	uint64_t share_recipients;
} config;

/* clang-format off */
const struct setting storage_settings[] = {
	{"engine.kind", SETTING_CHOICE, &config.engine_kind, .default_value = "rocksdb", .choices = engine_kinds,
		.help = "Row store: embedded RocksDB, or PostgreSQL or Cassandra, which several nodes share."},
	{"content.store", SETTING_CHOICE, &config.content_store, .default_value = "rocksdb", .choices = content_stores,
		.help = "Where new message content is stored: in the row store (with RocksDB, in files from 256 KiB), in one file per message, or in S3. rocksdb means the row store with any engine, and so does the engine's own name."},
	{"content.fallback_store", SETTING_CHOICE, &content_fallback, .default_value = "none", .choices = content_fallbacks,
		.help = "A second store from which content is read while it moves: database (the row store and, with RocksDB, its files), or s3 (the section fallback_s3)."},
	{"content.compression", SETTING_CHOICE, &blob_sealed_config.compression, .default_value = "zstd", .choices = content_compressions,
		.help = "Compression of new content. Compressed content is read with either value."},
	{"content.key_file", SETTING_FILE, &blob_sealed_config.key_file, .default_value = "",
		.help = "File of the keys that encrypt mail and secrets at rest, one per line: a name and 64 hexadecimal digits. The first key encrypts; all keys decrypt. A reload reads it again."},
	{"content.accept_plain", SETTING_BOOL, &blob_sealed_config.accept_plain, .default_value = "no",
		.help = "With content.key_file, also serve content that was stored unencrypted, until holdfastctl store encrypt has encrypted it."},
	{"content.cache", SETTING_BYTES, &content_cache_bytes, .default_value = "64 MiB", .max = 1099511627776,
		.help = "Size of the cache for messages of up to 256 KiB from S3, PostgreSQL or Cassandra. 0 disables it."},
	{"content.summary_cache", SETTING_BYTES, &mail_settings.summary_cache_bytes, .default_value = "32 MiB", .max = 1099511627776,
		.help = "Size of the cache for message summaries (about 2 KiB each). 0 disables it."},
	{"content.inline_max", SETTING_BYTES, &content_inline_max, .default_value = "0", .max = BLOB_INLINE_MAX,
		.help = "Store new messages up to this size in the row store instead of content.store. 0 disables this."},
	{"content.share_min", SETTING_BYTES, &mail_settings.share_min_bytes, .default_value = "64 KiB", .max = 1099511627776, .reloadable = true,
		.help = "Store a message of at least this size once for all recipients of a delivery. 0 disables this."},
	{"content.share_recipients", SETTING_NUMBER, &config.share_recipients, .default_value = "10", .max = 1000000, .reloadable = true,
		.help = "From this many recipients on, a delivery also stores a message below content.share_min once, if it goes to S3. 0 disables this, and so does setting content.share_min."},
	{"content.deduplicate", SETTING_BOOL, &deduplicates_bodies, .default_value = "no", .reloadable = true,
		.help = "Store equal bodies of at least content.share_min once, if they reach one domain within seven days. No such body is erased before it is nine days old, even after a purge."},
	{"content.grace", SETTING_DURATION, &mail_settings.grace_ms, .default_value = "1 d", .min = 7200000, .max = 31536000000, .reloadable = true,
		.help = "Minimum time for which unreferenced content is kept."},
	{"content.vault_retention", SETTING_DURATION, &mail_settings.vault_ms, .default_value = "30 d", .max = 315360000000, .reloadable = true,
		.help = "How long deleted mail can be restored from the vault. 0 uses content.grace, and so does the default if content.grace is longer."},
	{"content.purge_after", SETTING_DURATION, &mail_settings.purge_after_ms, .default_value = "2 h", .max = 86400000, .reloadable = true,
		.help = "Minimum age of purged content before it is removed. With PostgreSQL or Cassandra it counts from the purge, so that downloads on other nodes can end. Content shared by several recipients is kept for at least two hours, because its delivery may still be running."},
	{"content.vault", SETTING_BOOL, &mail_settings.keeps_vault, .default_value = "yes", .reloadable = true,
		.help = "Keep deleted mail in the vault, where holdfastctl vault can restore it until its content is removed. The pop3-multi-dc preset has no vault."},
	{"content.reclaim_interval", SETTING_DURATION, &storage_gc_interval_ms, .default_value = "1 h", .min = 100, .max = 604800000, .reloadable = true,
		.help = "Interval of garbage collection for content past its grace period."},
	{"content.watch_rate", SETTING_NUMBER, &mail_settings.watch_rate, .default_value = "5000", .max = 10000000, .reloadable = true,
		.help = "Rows per second that the periodic scrub verifies; a tenth of it on each node of a cluster. 0: the scrub skips rows, and a read that finds damage queues no repair."},
	{"health.probe_interval", SETTING_DURATION, &storage_probe_interval_ms, .default_value = "10 s", .min = 100, .max = 3600000,
		.help = "How often the node checks the row store, the content store, OpenSearch and Tika for holdfastctl health. It tries a new connection to each other service at every sixth check."},
	{"health.probe_address", SETTING_TEXT, &mail_probe_address, .default_value = "",
		.help = "A local user to whom the node regularly delivers a message, which it reads back and deletes. Empty disables this check."},
	{"health.mail_interval", SETTING_DURATION, &mail_probe_interval_ms, .default_value = "1 min", .min = 100, .max = 86400000,
		.help = "Interval of the checks for health.probe_address, health.notify_after and health.ping_url."},
	{"health.notify_after", SETTING_DURATION, &health_notify_after_ms, .default_value = "30 min", .max = 604800000,
		.help = "The operator (server.operator) gets one mail when a health finding has lasted this long, and one when it has been gone this long. 0: no mail."},
	{"health.dns_interval", SETTING_DURATION, &health_dns_interval_ms, .default_value = "1 d", .max = 604800000,
		.help = "How often the node checks the DNS records of its domains. One that was right and no longer is becomes a health finding. 0: never."},
	{"health.ping_url", SETTING_TEXT, &health_ping_url, .default_value = "",
		.help = "An http or https URL that the node requests regularly while it is healthy, so that an outside monitor notices silence."},
	{"health.ping_despite_warnings", SETTING_BOOL, &health_pings_despite_warnings, .default_value = "yes",
		.help = "Stop the requests to health.ping_url only for an outage, in which mail or logins fail. With no, every finding stops them."},
	{"commit.group_changes", SETTING_NUMBER, &commit_settings.group_changes, .default_value = "128", .min = 1, .max = 1000, .reloadable = true,
		.help = "Maximum changes to one account per commit."},
	{"commit.waiting_changes", SETTING_NUMBER, &commit_settings.waiting_changes, .default_value = "1024", .min = 1, .max = 100000, .reloadable = true,
		.help = "Maximum queued changes per account. Further changes get a temporary failure."},
	{"commit.resolve_budget", SETTING_DURATION, &commit_settings.resolve_budget_ms, .default_value = "800 ms", .max = 600000, .reloadable = true,
		.help = "How long a client waits while an uncertain commit is resolved."},
	{"commit.projection_delay", SETTING_DURATION, &commit_settings.projection_delay_ms, .default_value = "50 ms", .max = 60000, .reloadable = true,
		.help = "With Cassandra, delay before writing projections, so that several commits are batched. Unless it is 0, it grows to a second for accounts with hundreds of flag changes per second."},
	{"commit.cached_accounts", SETTING_NUMBER, &commit_settings.cached_accounts, .default_value = "100000", .min = 16, .max = 10000000, .reloadable = true,
		.help = "Number of accounts whose state is cached in memory."},
	{"commit.cache_size", SETTING_BYTES, &commit_cache_bytes, .default_value = "1 GiB", .min = MIB(1), .max = 1099511627776, .reloadable = true,
		.help = "Size of the cache for the state of accounts. Accounts with sessions stay longest."},
	{},
};
/* clang-format on */

static struct error *check_webhooks(struct op *op, const char **ret_setting)
{
	struct webhook_options hooks[WEBHOOKS_MAX];
	size_t count;
	*ret_setting = "webhook.hooks";
	return webhooks_read(op, hooks, &count);
}

static struct error *open_consumers(struct op *op, struct storage *storage)
{
	struct consumer consumer;
	struct webhook_options hooks[WEBHOOKS_MAX];
	size_t count;
	storage->consumers = consumers_new(storage->mails);
	if (usage_is_wanted() && !storage->maildrops) {
		usage_consumer(storage->mails, &consumer);
		consumers_add(storage->consumers, &consumer);
	}
	extensions_connect(storage->mails, storage->accounts);
	storage->webhook_events = extension_listened_events();
	if (storage->webhook_events) {
		extension_consumer(storage->mails, &consumer);
		consumers_add(storage->consumers, &consumer);
	}
	if (quota_warning_is_wanted()) {
		quota_warning_consumer(storage->mails, &consumer);
		consumers_add(storage->consumers, &consumer);
	}
	learning_add_consumer(storage->consumers, storage->mails);
	TRY(webhooks_read(op, hooks, &count));
	for (size_t i = 0; i < count; i++) {
		storage->webhook_events |= hooks[i].events;
		webhook_consumer(storage->mails, &hooks[i], &consumer);
		consumers_add(storage->consumers, &consumer);
	}
	return NULL;
}

struct error *storage_check(struct op *op, const char **ret_setting)
{
	struct cassandra_options options;
	struct levels_config levels;
	TRY(content_check(op, (enum content_store)config.content_store, ret_setting));
	TRY(search_index_check(op, ret_setting));
	TRY(check_webhooks(op, ret_setting));
	TRY(quota_warning_check(op, ret_setting));
	TRY(extensions_load(op, ret_setting));
	*ret_setting = "health.ping_url";
	if (health_ping_url && !http_is_url(slice_from_cstr(health_ping_url)))
		return op_fail(op, ERR_INVALID, "must be an http or https URL without a user name");
	*ret_setting = "node.role";
	if (config.engine_kind == ENGINE_ROCKSDB && app_config.role != ROLE_BOTH)
		return op_fail(op, ERR_INVALID,
			"front and worker require engine.kind: cassandra or postgresql");
	*ret_setting = "content.store";
	const char *store = content_stores[config.content_store];
	if (config.content_store >= CONTENT_CASSANDRA && strcmp(store, storage_engine_name()) != 0)
		return op_fail(op, ERR_INVALID, "%s requires engine.kind: %s", store, store);
	if (config.engine_kind == ENGINE_ROCKSDB)
		return NULL;
	if (config.content_store == CONTENT_FILE)
		return op_fail(op, ERR_INVALID, "file cannot be shared between nodes; use s3 or %s",
			storage_engine_name());
	if (config.engine_kind == ENGINE_POSTGRESQL)
		return postgresql_read_settings(op, &(struct postgresql_options){0}, ret_setting);
	*ret_setting = "consistency.data_centre";
	if (!levels_data_centre())
		return op_fail(op, ERR_INVALID, "the name of the local data centre is required");
	TRY(levels_config_read(op, &levels, ret_setting));
	*ret_setting = "health.probe_address";
	if (mail_probe_address && levels_are_pop3_only())
		return op_fail(op, ERR_INVALID, "the pop3-multi-dc preset has no folders for it");
	*ret_setting = "cassandra.contact_points";
	return cassandra_read_settings(op, levels_data_centre(), &options);
}

static struct error *open_rows(struct op *op, const struct data_directory *data,
	struct rocksdb_owner owner, struct storage *storage)
{
	return rocksdb_engine_open(op, data_directory_file(&op->arena, data, DATA_ROWS),
		&rocksdb_limits, owner, &storage->engine);
}

/* Engines come up in any order: a database that does not answer yet is waited for. */
static struct error *wait_for_database(struct op *op, const struct data_directory *data,
	struct storage *storage, bool (*is_told_to_stop)(void))
{
	const bool is_cassandra = config.engine_kind == ENGINE_CASSANDRA;
	struct health_signal *waiting =
		is_cassandra ? &waiting_for_cassandra : &waiting_for_postgresql;
	uint64_t log_at_ns = 0;
	health_raise(waiting, "connecting");
	for (;;) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err = is_cassandra ? storage_open_cassandra(op, data, storage)
						 : storage_open_postgresql(op, data, storage);
		op->deadline_ns = 0;
		health_record(waiting, op, err);
		if (!err)
			return NULL;
		bool may_come = err->kind == ERR_UNAVAILABLE || err->kind == ERR_TIMEOUT;
		if (!may_come || is_told_to_stop())
			return err;
		if (clock_monotonic_ns() >= log_at_ns) {
			if (is_cassandra)
				log_warn(op, "waiting-for-cassandra", FIELD_ERROR(op, err));
			else
				log_warn(op, "waiting-for-postgresql", FIELD_ERROR(op, err));
			log_at_ns = clock_monotonic_ns() + LOG_AGAIN_NS;
		}
		arena_release(&op->arena, mark);
		clock_sleep_ns(NS_PER_S);
	}
}

static struct error *follow_rename(struct op *op, struct accounts *accounts,
	struct account_id account, struct slice former_address)
{
	struct mail_store *store = accounts_store(accounts);
	TRY(usage_follow_rename(op, store, account, former_address));
	return identities_follow_rename(
		op, (struct identity_owner){store, accounts, account}, former_address);
}

static struct error *open_mail(
	struct op *op, const struct data_directory *data, struct storage *storage)
{
	TRY(ledger_open(op, data_directory_file(&op->arena, data, DATA_LEDGER), &storage->ledger));
	TRY(content_open(op, (enum content_store)config.content_store, data, storage->engine,
		&storage->content, &storage->blobs));
	storage->mails = mail_store_new(storage->engine, storage->ledger, storage->blobs);
	commit_prefer_accounts(mail_store_commit(storage->mails), account_has_sessions);
	mail_repair_attach(storage->mails);
	mail_merge_attach(storage->mails);
	storage->accounts = accounts_new(storage->mails);
	accounts_on_rename(storage->accounts, follow_rename);
	return NULL;
}

/* Sets up checkpoints. They leave out the search index, because it can be rebuilt. */
static struct error *open_checkpoints(
	struct op *op, const struct data_directory *data, struct storage *storage)
{
	static const char *const files[] = {DATA_LEDGER, DATA_NODE, DATA_FORMAT_FILE, NULL};
	const struct checkpoints_options options = {.engine = storage->engine,
		.data = data->path,
		.rows = DATA_ROWS,
		.files = files,
		.content = config.content_store == CONTENT_S3 && !storage->content.folder
				   ? NULL
				   : DATA_CONTENT,
		.content_store = content_stores[config.content_store]};
	return checkpoints_open(op, &options, &storage->checkpoints);
}

struct error *storage_open_rows(struct op *op, const struct data_directory *data,
	bool (*is_told_to_stop)(void), struct storage *storage)
{
	storage->folder = data->path;
	TRY(blob_sealed_load_keys(op));
	if (config.engine_kind == ENGINE_ROCKSDB)
		TRY(open_rows(op, data, storage->owner, storage));
	else
		TRY(wait_for_database(op, data, storage, is_told_to_stop));
	return data_directory_node_id(op, data, &storage->node);
}

static struct error *pass_gate(struct op *op, void *context)
{
	const struct storage *storage = context;
	return start_step_name_damage(
		op, "the feature level", feature_gate_pass(op, storage->engine, storage->node));
}

struct error *storage_open_unchecked(struct op *op, const struct data_directory *data,
	bool (*is_told_to_stop)(void), struct storage *storage)
{
	TRY(storage_open_rows(op, data, is_told_to_stop, storage));
	TRY(start_step_run(op, "read the feature level", pass_gate, storage, is_told_to_stop));
	return open_mail(op, data, storage);
}

/* The start step check_store() gets these as its context, because a step takes only one pointer. */
struct checking {
	struct storage *storage;
	bool (*is_told_to_stop)(void);
};

static struct error *check_store(struct op *op, void *context)
{
	const struct checking *checking = context;
	struct storage *storage = checking->storage;
	/* Only a server sets owner.engine_failed. A server refuses an incomplete restore first, so
	 * that it does not claim a bucket while rows are missing. */
	if (storage->owner.engine_failed)
		TRY(start_step_name_damage(op, "the mark of an incomplete restore",
			backup_refuse_incomplete_restore(op, storage->engine)));
	TRY(store_check(op, storage));
	return storage->postgresql
		       ? recovery_renew_uidvalidity(op, storage, checking->is_told_to_stop)
		       : NULL;
}

struct error *storage_open(struct op *op, const struct data_directory *data,
	struct rocksdb_owner owner, bool (*is_told_to_stop)(void), struct storage *storage)
{
	storage->owner = owner;
	TRY(storage_open_unchecked(op, data, is_told_to_stop, storage));
	TRY(start_step_run(op, "check the store", check_store,
		&(struct checking){storage, is_told_to_stop}, is_told_to_stop));
	if (levels_are_pop3_only())
		storage->maildrops = maildrops_new(storage->mails, usage_is_wanted());
	TRY(open_checkpoints(op, data, storage));
	TRY(open_consumers(op, storage));
	TRY(search_index_open(op, data, storage->mails, !storage->cluster, &storage->search));
	consumers_keep_for_search(storage->consumers, storage->search);
	storage->monitor = storage_monitor_start(storage);
	return NULL;
}

struct error *storage_open_copy(struct op *op, const struct data_directory *data,
	const char *content_store, struct storage *storage)
{
	int store = 0;
	while (content_stores[store] && strcmp(content_stores[store], content_store) != 0)
		store++;
	if (!content_stores[store])
		return op_fail(op, ERR_INVALID, "unknown content store \"%s\"", content_store);
	config.engine_kind = ENGINE_ROCKSDB;
	config.content_store = store;
	TRY(blob_sealed_load_keys(op));
	TRY(open_rows(op, data, (struct rocksdb_owner){0}, storage));

	/* The feature gate is passed because the caller may write, so older releases must then
	 * refuse the store. A damaged feature level is tolerated, because reading mail does not
	 * need it. */
	struct error *err = feature_gate_pass(op, storage->engine, (struct uuid){0});
	if (!engine_skip_damaged(op, &task_table, err))
		TRY(err);
	return open_mail(op, data, storage);
}

void storage_derive_settings(const struct config *file)
{
	mail_settings.vault_is_set = config_is_set(file, "content.vault_retention");
	backup_config.is_extension_set = config_is_set(file, "backup.s3_extend_locks");
	postgresql_mode_is_chosen = config_is_set(file, "postgresql.replication");
	const bool applies =
		config.content_store == CONTENT_S3 && !config_is_set(file, "content.share_min");
	mail_settings.share_recipients = applies ? config.share_recipients : 0;
}

const char *storage_engine_name(void)
{
	return engine_kinds[config.engine_kind];
}

const char *storage_content_name(struct arena *arena)
{
	return content_name(arena, (enum content_store)config.content_store);
}

const char *storage_describe_content(struct arena *arena)
{
	const char *name = storage_content_name(arena), *fallback = content_fallback_name(arena);
	return fallback ? arena_printf(arena, "%s" CONTENT_FALLBACK_SEPARATOR "%s", name, fallback)
			: name;
}

const char *storage_datacenter(const struct storage *storage)
{
	return storage->datacenter ? storage->datacenter : "";
}

bool storage_is_in_reach(const struct storage *storage)
{
	if (storage->postgresql)
		return storage_postgresql_is_in_reach(storage);
	AUTO_OP(op, "ready");
	struct cql_host *hosts;
	size_t count = 0;
	bool is_in_reach = !storage->cluster;
	if (storage->cluster)
		cql_cluster_hosts(storage->cluster, &op.arena, &hosts, &count);
	for (size_t i = 0; i < count; i++)
		is_in_reach |= hosts[i].is_up;
	return is_in_reach;
}

void storage_close(struct storage *storage)
{
	search_stop(storage->search);
	storage_monitor_stop(storage->monitor);
	consumers_free(storage->consumers);
	checkpoints_close(storage->checkpoints);
	search_free(storage->search);
	accounts_free(storage->accounts);
	maildrops_free(storage->maildrops);
	mail_store_free(storage->mails);
	blob_store_close(storage->blobs);
	content_source_done(&storage->content);
	ledger_close(storage->ledger);
	engine_close(storage->engine);
	storage_close_postgresql(storage);
}
