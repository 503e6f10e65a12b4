#include "programs/runtime/storage_postgresql.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/health.h"
#include "base/log.h"
#include "storage/engine/postgresql/postgresql.h"
#include "mail/store/folders/uidvalidity.h"

/* In the data directory: the last term, "synchronous" or "asynchronous", the timeline, and a
 * transaction id. 0a08e81 wrote only the first two. */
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

static struct error *recall(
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
	TRY(recall(op, &p->data, &p->at_start));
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
	/* A package upgrade restarts the node before the operator can upgrade the schema. */
	if (err && err->kind == ERR_NOT_FOUND) {
		err = postgresql_schema_run(op, &p->options, POSTGRESQL_CREATE);
		err = err ? err : open_engine(op, storage);
	}
	if (err)
		storage_close_postgresql(storage);
	return err;
}

/* Nodes that start together each walk the accounts, until one of them has finished. */
struct error *storage_renew_after_failover(
	struct op *op, struct storage *storage, bool (*is_told_to_stop)(void))
{
	struct renewal renewal = {0};
	for (uint64_t count = 0;; count++) {
		struct arena_mark mark = arena_mark(&op->arena);
		bool is_needed, found;
		TRY(postgresql_is_due(op, storage->engine, POSTGRESQL_RENEW, &is_needed));
		if (!is_needed)
			return NULL;
		if (is_told_to_stop())
			return op_fail(op, ERR_UNAVAILABLE,
				"after a failover or restore, a node must start and renew "
				"UIDVALIDITY first");
		TRY(uidvalidity_renew_next(op, storage->mails, renewal.account, &found, &renewal));
		if (!found) {
			log_warn(op, "uidvalidity-renewed", FIELD_U64("accounts", count));
			return postgresql_end_duty(op, storage->engine, POSTGRESQL_RENEW);
		}
		arena_release(&op->arena, mark);
	}
}

struct error *storage_hold_restored_queue(struct op *op, const struct storage *storage,
	struct error *(*hold)(struct op *op, void *context), void *context)
{
	bool is_due = false;
	if (storage->postgresql)
		TRY(postgresql_is_due(op, storage->engine, POSTGRESQL_HOLD_QUEUE, &is_due));
	if (!is_due)
		return NULL;
	TRY(hold(op, context));
	return postgresql_end_duty(op, storage->engine, POSTGRESQL_HOLD_QUEUE);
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
	return postgresql_is_in_reach(storage->engine);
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
