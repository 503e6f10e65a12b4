#include "programs/holdfastctl/init/ctl_init_stores.h"

#include <stdio.h>

#include "base/buf.h"
#include "base/clock.h"
#include "base/health.h"
#include "base/text_file.h"
#include "jobs/backup/settings.h"
#include "jobs/backup/store.h"
#include "programs/holdfastctl/storage/ctl_schema.h"
#include "programs/runtime/all_settings.h"
#include "programs/runtime/event_bus.h"
#include "programs/runtime/privileges.h"
#include "programs/runtime/storage_monitor.h"
#include "storage/bucket/blob_owner.h"
#include "storage/bucket/blob_s3.h"
#include "storage/cluster/nodes.h"
#include "storage/cluster/running.h"

#define FILE_MAX MIB(1)
#define TIMEOUT_NS (30 * NS_PER_S)
#define POLL_NS (50 * NS_PER_MS)
/* The search index is probed this often, which is enough failures for any probe to raise its
 * finding. */
#define SEARCH_PROBES 5

struct path_search {
	const struct config *config;
	const char *relative; /* the name of a setting that has a relative path, or NULL */
};

static void find_relative_path(void *context, const struct setting *row)
{
	static const char *const ends[] = {
		"_file", ".tls_ca", ".tls_certificate", ".tls_key", ".directory"};
	struct path_search *search = context;
	const char *value = config_value(search->config, row->name);
	for (size_t i = 0; i < ARRAY_SIZE(ends) && *value && *value != '/'; i++)
		if (slice_ends_with(slice_from_cstr(row->name), slice_from_cstr(ends[i])))
			search->relative = row->name;
}

static struct error *load(struct op *op, struct config *config, struct init_plan *plan)
{
	struct path_search search = {config};
	TRY(config_load(op, config, plan->stores_path));
	plan->stores_set_anchor = config_is_set(config, "dns.trust_anchor");
	config_each(config, find_relative_path, &search);
	return search.relative ? config_fault(op, config, search.relative,
					 "must be an absolute path, because the server runs in "
					 "another directory")
			       : NULL;
}

/* Removes the byte order mark and YAML's document markers, because the text becomes part of another
 * document. */
static const char *without_marks(struct arena *arena, struct slice text)
{
	const struct slice byte_order_mark = SLICE("\xef\xbb\xbf");
	struct buf kept = buf_in(arena);
	struct slice line;
	text = slice_from(text, slice_starts_with(text, byte_order_mark) ? byte_order_mark.len : 0);
	while (slice_split(&text, '\n', &line))
		if (!slice_starts_with(line, SLICE("---")) &&
			!slice_starts_with(line, SLICE("...")))
			buf_printf(&kept, SLICE_FMT "\n", SLICE_ARG(line));
	return arena_cstr(arena, buf_as_slice(&kept));
}

struct error *init_read_stores(struct op *op, struct init_plan *plan)
{
	struct slice text;
	struct config *config = server_config_new();
	struct error *err = load(op, config, plan);
	config_free(config);
	TRY(err);
	if (!plan->connection && strcmp(storage_engine_name(), "rocksdb") == 0)
		return op_fail(op, ERR_INVALID, "%s: set engine.kind to cassandra or postgresql",
			plan->stores_path);
	TRY(text_file_read(op, plan->stores_path, FILE_MAX, &text));
	plan->store_settings = without_marks(&op->arena, text);
	return NULL;
}

static struct error *check_settings(struct op *op, const struct init_plan *plan)
{
	const char *setting = NULL;
	/* The checks run as the server's user, who must be able to read the password files. */
	TRY(privileges_lend(op, plan->user));
	struct error *err = storage_check(op, &setting);
	err = err ? err : event_bus_check(op, &setting);
	err = err ? err : backup_config_check(op, plan->data, &setting);
	privileges_take_back();
	if (err)
		return op_wrap(op, err, "%s: %s", plan->stores_path, setting);
	if (backup_is_configured() || !backup_config.is_required)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"%s names no backup; set backup.s3_bucket, a backup.directory that all nodes "
		"share, or backup.required: no",
		plan->stores_path);
}

/* Fails if another node of this data centre uses a different content store. Other data centres may
 * have their own buckets. */
static struct error *compare_content(struct op *op, struct storage *storage)
{
	const char *own = storage_describe_content(&op->arena);
	struct node_info *nodes;
	size_t count;
	TRY(node_list(op, storage->engine, &nodes, &count));
	for (const struct node_info *other = nodes; other < nodes + count; other++)
		if (other->settings.content.len && !uuid_equal(other->id, storage->node) &&
			slice_equal(
				other->datacenter, slice_from_cstr(storage_datacenter(storage))) &&
			!node_contents_agree(other->settings.content, slice_from_cstr(own)))
			return op_fail(op, ERR_INVALID,
				"this node would keep content in %s, but " SLICE_FMT
				" keeps it in " SLICE_FMT
				"; give all nodes the same content.store, s3.bucket and s3.prefix",
				own, SLICE_ARG(other->name), SLICE_ARG(other->settings.content));
	return NULL;
}

static struct error *try_objects(struct op *op, struct content_source *content)
{
	if (!content->s3)
		return NULL;
	TRY(blob_s3_check(op, content->s3));
	return blob_owner_claim(op, content->owner, NULL);
}

static struct error *try_search(struct op *op, struct search *search)
{
	struct health_report report = {.arena = &op->arena};
	for (int i = 0; i < SEARCH_PROBES; i++)
		if (search_probe(search))
			return NULL;
	health_report_add_signals(&report);
	for (size_t i = 0; i < report.count; i++)
		if (report.items[i].concern == HEALTH_INDEX)
			return op_fail(
				op, ERR_UNAVAILABLE, SLICE_FMT, SLICE_ARG(report.items[i].text));
	return op_fail(op, ERR_UNAVAILABLE, "it does not answer");
}

static struct error *try_bus(struct op *op, struct engine *engine)
{
	struct bus *bus;
	struct bus_status status;
	TRY(event_bus_open(op, engine, &bus));
	bus_start(bus);
	/* A failed connection does not end the wait, because the next host may work. */
	for (const uint64_t until_ns = clock_monotonic_ns() + TIMEOUT_NS / 3;
		bus->reaches_others && !bus_is_live(bus) && clock_monotonic_ns() < until_ns;)
		clock_sleep_ns(POLL_NS);
	bus_get_status(bus, &op->arena, &status);
	const bool works = status.is_live || !bus->reaches_others;
	bus_stop(bus);
	bus_close(bus);
	return works ? NULL
		     : op_fail(op, ERR_UNAVAILABLE, "%s",
			       status.trouble ? status.trouble : "it does not answer");
}

static struct error *try_backup_bucket(struct op *op)
{
	struct backup_store *store;
	struct backup_names names;
	if (!backup_config.s3.bucket)
		return NULL;
	TRY(backup_store_open(op, &store));
	struct error *err = backup_store_list(op, store, "runs/", &names);

	const char *probe =
		arena_printf(&op->arena, "probe-%s", uuid_text(&op->arena, uuid_random()));
	if (!err && backup_is_writable())
		err = backup_store_put(op, store, probe, SLICE("holdfastctl init"));
	if (!err && backup_is_writable())
		err = backup_store_remove(op, store, probe);
	backup_store_close(store);
	return err;
}

/* Prints Cassandra's health findings. They do not stop init, because some are to be expected, such
 * as that a new keyspace has never been repaired. */
static void print_cassandra_findings(struct op *op, struct storage *storage)
{
	struct slice *findings = NULL;
	size_t count = 0;
	if (storage->cluster)
		cassandra_health(op, storage->cluster, &storage->cassandra, &findings, &count);
	for (size_t i = 0; i < count; i++)
		printf("Warning: " SLICE_FMT "\n", SLICE_ARG(findings[i]));
}

static struct error *blame(
	struct op *op, struct error *err, const char *store, const char *settings)
{
	op->deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
	return err ? op_wrap(op, err, "%s cannot be used (check %s)", store, settings) : NULL;
}

static struct error *try_stores(struct op *op, struct storage *storage)
{
	/* The monitor is stopped, because its probes must not run at the same time as the ones
	 * below. */
	storage_monitor_stop(storage->monitor);
	storage->monitor = NULL;
	op->deadline_ns = clock_monotonic_ns() + TIMEOUT_NS;
	TRY(compare_content(op, storage));
	TRY(blame(op, try_objects(op, &storage->content), "the object store", "the section s3"));
	TRY(blame(
		op, try_search(op, storage->search), "the search index", "the section opensearch"));
	TRY(blame(op, try_bus(op, storage->engine), "the event bus",
		"the section bus, and the user's permissions"));
	TRY(blame(op, try_backup_bucket(op), "the backup's bucket", "the section backup"));
	print_cassandra_findings(op, storage);
	return NULL;
}

struct error *init_open_stores(struct op *op, const struct init_plan *plan, struct offline *offline)
{
	TRY(check_settings(op, plan));
	struct error *err = schema_create_or_join(op);
	if (err && err->kind == ERR_DENIED)
		return op_wrap(op, err,
			"correct the database's user or password, or run `holdfastctl schema "
			"create` with a privileged user first");
	if (err)
		return op_wrap(op, err, "the section %s", storage_engine_name());
	op->deadline_ns = 0;
	err = offline_open_storage(op, offline, NULL);
	/* The database has just answered, so a refusal must come from the object store. */
	if (err && (err->kind == ERR_DENIED || err->kind == ERR_NOT_FOUND) &&
		strcmp(config_value(offline->config, "content.store"), "s3") == 0)
		err = blame(op, err, "the object store", "the section s3");
	err = err ? err : try_stores(op, &offline->storage);
	op->deadline_ns = 0;
	return err;
}
