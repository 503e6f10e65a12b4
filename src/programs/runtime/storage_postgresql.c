#include "programs/runtime/storage_postgresql.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "storage/engine/postgresql/postgresql.h"

/* This file of the data directory stores struct postgresql_memory: the last term, "synchronous" or
 * "asynchronous", the timeline, and a transaction id. An early version wrote only the first two. */
#define MEMORY_FILE "POSTGRESQL_TERM"
#define PROBE_TIMEOUT_NS (3 * NS_PER_S)

HEALTH_SIGNAL(writes_fail, HEALTH_STORAGE, 2,
	"PostgreSQL does not confirm writes, so mail is deferred; check the primary and its "
	"synchronous standby",
	.traits = HEALTH_IS_OUTAGE);

struct postgresql_storage {
	struct op lifetime; /* its arena holds the options */
	struct postgresql_options options;
	struct data_directory data;
	struct rocksdb_owner owner;
	struct postgresql_memory at_start;
	bool is_wrong_database;
};

static struct error *read_memory_file(
	struct op *op, const struct data_directory *data, struct postgresql_memory *ret_memory)
{
	struct slice line, term, mode = SLICE_NONE, timeline;
	bool found;
	*ret_memory = (struct postgresql_memory){0};
	TRY(data_directory_read_line(op, data, MEMORY_FILE, &found, &line));
	if (!found)
		return NULL;
	bool is_good = slice_split(&line, ' ', &term) && slice_parse_u64(term, &ret_memory->term) &&
		       slice_split(&line, ' ', &mode);
	if (is_good && slice_split(&line, ' ', &timeline))
		is_good = slice_parse_u64(timeline, &ret_memory->timeline) &&
			  slice_parse_u64(line, &ret_memory->xid);
	if (!is_good)
		return op_fail(op, ERR_INVALID, "%s/" MEMORY_FILE " is damaged", data->path);
	ret_memory->was_synchronous = slice_equal(mode, SLICE("synchronous"));
	return NULL;
}

static struct error *remember(struct op *op, void *context, struct postgresql_memory memory)
{
	const struct postgresql_storage *p = context;
	return data_directory_write_line(op, &p->data, MEMORY_FILE,
		arena_printf(&op->arena, "%llu %ssynchronous %llu %llu",
			(unsigned long long)memory.term, memory.was_synchronous ? "" : "a",
			(unsigned long long)memory.timeline, (unsigned long long)memory.xid));
}

static void restart(void *context, const char *reason)
{
	const struct postgresql_storage *p = context;
	if (p->owner.engine_failed)
		p->owner.engine_failed(p->owner.context, reason);
}

static struct error *open_engine(struct op *op, struct storage *storage)
{
	struct postgresql_storage *p = storage->postgresql;
	TRY(read_memory_file(op, &p->data, &p->at_start));
	return postgresql_engine_open(op, &p->options, p->at_start,
		(struct postgresql_owner){remember, restart, p}, &storage->engine);
}

struct error *storage_open_postgresql(
	struct op *op, const struct data_directory *data, struct storage *storage)
{
	struct postgresql_storage *p = storage->postgresql = HEAP_NEW(struct postgresql_storage);
	const char *setting;
	op_init(&p->lifetime, "postgresql");
	p->data = *data;
	p->owner = storage->owner;
	struct error *err = postgresql_read_settings(&p->lifetime, &p->options, &setting);
	err = err ? op_wrap(op, op_error_copy(op, err), "%s", setting) : open_engine(op, storage);
	/* Missing tables are created here, because a package upgrade restarts the node before the
	 * operator can upgrade the schema. */
	if (err && err->kind == ERR_NOT_FOUND) {
		err = postgresql_schema_run(op, &p->options, POSTGRESQL_CREATE);
		err = err ? err : open_engine(op, storage);
	}
	if (err)
		storage_close_postgresql(storage);
	return err;
}

bool storage_probe_postgresql(struct storage *storage)
{
	AUTO_OP(op, "database probe");
	op.deadline_ns = clock_monotonic_ns() + PROBE_TIMEOUT_NS;
	struct error *err = postgresql_check_durability(&op, storage->engine);
	health_record(&writes_fail, &op, err);
	return !err;
}

const char *storage_find_postgresql_outage(struct arena *arena)
{
	return health_signal_finding(&writes_fail, arena);
}

const char *storage_find_standby_fault(
	struct arena *arena, const struct storage *storage, uint64_t patience_ns)
{
	return storage->postgresql
		       ? postgresql_find_standby_fault(arena, storage->engine, patience_ns)
		       : NULL;
}

const char *storage_durability(const struct storage *storage)
{
	static const char *const risks[] = {
		[POSTGRESQL_ASYNCHRONOUS] = "asynchronous: promoting a standby can lose the newest "
					    "mail, and makes clients download their mail again",
		[POSTGRESQL_SYNCHRONOUS] =
			"synchronous: promoting the synchronous standby loses nothing, and mail is "
			"deferred while that standby is down",
		[POSTGRESQL_MANAGED] = "managed: a promotion by the manager loses nothing, and new "
				       "mail has one copy while the standby is down"};
	return storage->postgresql ? risks[storage->postgresql->options.replication] : NULL;
}

bool storage_postgresql_is_in_reach(const struct storage *storage)
{
	return postgresql_is_reachable(storage->engine);
}

void storage_disown_postgresql(struct storage *storage)
{
	if (storage->postgresql)
		storage->postgresql->is_wrong_database = true;
}

void storage_close_postgresql(struct storage *storage)
{
	struct postgresql_storage *p = storage->postgresql;
	struct error *err =
		p && p->is_wrong_database ? remember(&p->lifetime, p, p->at_start) : NULL;
	if (err)
		log_warn(&p->lifetime, "doubtful-setting", FIELD_TEXT("what", err->message));
	if (storage->postgresql)
		op_done(&storage->postgresql->lifetime);
	free(storage->postgresql);
	storage->postgresql = NULL;
}
