#include "mail/store/account/known_damage.h"

#include "base/sync.h"
#include "mail/store/follow.h"
#include "storage/commit/gone_back.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/schema/damage.h"

#define PAGE 256
#define NAMED_MAX 5
#define BACKUP_KINDS (DAMAGE_BLOCKS_BACKUP | DAMAGE_RISK_ACCEPTED)

struct entry {
	struct account_id account;
	unsigned kinds;
	bool is_stored; /* if false, the table lacks the last change, which a refresh must keep */
};

static struct mutex lock = MUTEX_INIT;
static struct arena memory;
static struct entry *entries;
static size_t entry_count;
static uint64_t changes; /* counts the changes, so that a refresh does not overwrite a later one */

/* The caller holds the lock. */
static struct entry *find_entry(struct account_id account)
{
	for (size_t i = 0; i < entry_count; i++)
		if (ID_EQUAL(entries[i].account, account))
			return &entries[i];
	return NULL;
}

/* The caller holds the lock. */
static void put_entry(struct entry entry)
{
	struct entry *known = find_entry(entry.account);
	if (known)
		*known = entry;
	else if (entry.kinds)
		*ARENA_PUSH(&memory, entries, entry_count) = entry;
}

static size_t copy_entries(struct arena *arena, struct entry **ret_entries)
{
	AUTO_LOCK(&lock);
	*ret_entries = ARENA_ARRAY(arena, struct entry, entry_count + 1);
	for (size_t i = 0; i < entry_count; i++)
		(*ret_entries)[i] = entries[i];
	return entry_count;
}

unsigned known_damage_of(struct account_id account)
{
	AUTO_LOCK(&lock);
	const struct entry *entry = find_entry(account);
	return entry ? entry->kinds : 0;
}

/* ---- The table ---- */

struct stored {
	unsigned kinds;
	uint64_t version;
};

static struct error *take_rows(struct op *op, void *context, struct engine_rows page)
{
	struct stored *stored = context;
	for (size_t i = 0; i < page.count; i++) {
		struct reader key = reader_of(slice_from(page.rows[i].key, 1));
		stored->kinds |= reader_u32(&key);
		stored->version = MAX_OF(stored->version, page.rows[i].version);
	}
	return NULL;
}

static struct error *write_kinds(struct op *op, struct engine *engine, struct account_id account,
	unsigned checked, unsigned found)
{
	USE_DISK_RESERVE(op);
	const struct slice partition = key_id(&op->arena, account.uuid);
	struct stored stored = {0};
	TRY(rows_each_page(engine, op, &known_damage_table, partition, take_rows, &stored));

	const uint64_t version = rows_version_above(stored.version);
	const struct slice value =
		row_encode_in(&op->arena, &known_damage_row, &(struct known_damage){version});
	struct mutations rows = {.arena = &op->arena};
	for (unsigned kind = 1; kind <= DAMAGE_RISK_ACCEPTED; kind <<= 1) {
		const struct slice key = key_u32_row(&op->arena, kind);
		if (kind & found & ~stored.kinds)
			mutations_put(&rows, &known_damage_table, partition, key, value, version);
		if (kind & checked & ~found & stored.kinds)
			mutations_delete(&rows, &known_damage_table, partition, key, version);
	}
	return engine_write(engine, op, rows.items, rows.count, DURABLE);
}

/* Ignores damage in the table. The engine reports a damaged block itself, and the copy in memory
 * stands in for the table. */
static struct error *ignore_damage(struct error *err)
{
	return err && err->kind == ERR_CORRUPT ? NULL : err;
}

struct error *known_damage_record(struct op *op, struct engine *engine, struct account_id account,
	unsigned checked, unsigned found)
{
	if (!checked && !found)
		return NULL;
	struct error *err = write_kinds(op, engine, account, checked, found);
	TRY(ignore_damage(err));

	AUTO_LOCK(&lock);
	const struct entry *known = find_entry(account);
	const unsigned before = known ? known->kinds : 0, after = (before & ~checked) | found;
	put_entry((struct entry){account, after, !err});
	changes += before != after;
	return NULL;
}

struct error *known_damage_record_backup(
	struct op *op, struct engine *engine, struct account_id account, bool is_blocked)
{
	return is_blocked ? known_damage_record(op, engine, account, 0, DAMAGE_BLOCKS_BACKUP)
			  : known_damage_record(op, engine, account, BACKUP_KINDS, 0);
}

static struct error *read_all(
	struct op *op, struct engine *engine, struct entry **inout_entries, size_t *inout_count)
{
	struct slice after = SLICE_NONE, *partitions;
	for (size_t count = 1; count;) {
		TRY(engine_partitions(
			engine, op, &known_damage_table, after, PAGE, &partitions, &count));
		for (size_t i = 0; i < count; i++) {
			struct stored stored = {0};
			struct account_id account;
			after = partitions[i];
			TRY(rows_each_page(
				engine, op, &known_damage_table, after, take_rows, &stored));
			if (uuid_from_slice(after, &account.uuid))
				*ARENA_PUSH(&op->arena, *inout_entries, *inout_count) =
					(struct entry){account, stored.kinds, true};
		}
	}
	return NULL;
}

struct error *known_damage_refresh(struct op *op, struct engine *engine)
{
	struct entry *stored = NULL;
	size_t count = 0;

	mutex_lock(&lock);
	const uint64_t changes_before = changes;
	mutex_unlock(&lock);
	struct error *err = read_all(op, engine, &stored, &count);

	AUTO_LOCK(&lock);
	if (err || changes != changes_before)
		return ignore_damage(err);
	for (size_t i = 0; i < entry_count; i++)
		if (entries[i].is_stored)
			entries[i].kinds = 0;
	for (size_t i = 0; i < count; i++)
		put_entry(stored[i]);
	return NULL;
}

/* ---- Deferring mail ---- */

static bool defers(unsigned kinds)
{
	return (kinds & BACKUP_KINDS) == DAMAGE_BLOCKS_BACKUP;
}

struct error *known_damage_admit(struct op *op, struct account_id account)
{
	if (!defers(known_damage_of(account)) && !defers(known_damage_of(DAMAGE_ALL_ACCOUNTS)))
		return NULL;
	return op_fail(op, ERR_UNAVAILABLE,
		"damaged rows would keep this mail out of backups; see holdfastctl health");
}

bool known_damage_defers_mail(void)
{
	AUTO_LOCK(&lock);
	for (size_t i = 0; i < entry_count; i++)
		if (defers(entries[i].kinds))
			return true;
	return false;
}

struct error *known_damage_accept_risk(struct op *op, struct engine *engine)
{
	struct entry *all;
	TRY(known_damage_refresh(op, engine));
	const size_t count = copy_entries(&op->arena, &all);
	for (size_t i = 0; i < count; i++)
		if (defers(all[i].kinds))
			TRY(known_damage_record(op, engine, all[i].account, 0, BACKUP_KINDS));
	return NULL;
}

/* ---- Health ---- */

/* An account has the finding if its kinds, under `mask`, equal `kinds`. */
static const struct finding {
	unsigned mask, kinds, traits;
	const char *problem, *remedy;
} findings[] = {
	{BACKUP_KINDS, DAMAGE_BLOCKS_BACKUP, HEALTH_IS_OUTAGE,
		"damaged rows keep new mail out of backups, so it is deferred for",
		"restore the backup, or repair and run holdfastctl backup run; holdfastctl backup "
		"accept-risk lets the mail in meanwhile"},
	{BACKUP_KINDS, BACKUP_KINDS, 0, "damaged rows keep new mail out of backups for",
		"a restore will lose that mail, so copy it over IMAP first if it can be read"},
	{DAMAGE_ROWS, DAMAGE_ROWS, 0, "rows are lost or damaged for",
		"run holdfastctl repair ADDRESS (with Cassandra, after nodetool repair --full on "
		"every host); if that does not help, add --accept-loss, and "
		"then run holdfastctl restore-account ADDRESS"},
	{DAMAGE_CONTENT, DAMAGE_CONTENT, 0, "stored mail is damaged or missing for",
		"run holdfastctl restore-account ADDRESS; to give that mail up, delete it, run "
		"holdfastctl vault purge ADDRESS ID with the ids of content-lost in the log, and "
		"then holdfastctl check"},
};

static struct slice name_of(struct op *op, struct mail_store *store, struct account_id account)
{
	return ID_IS_NIL(account) ? SLICE("all accounts")
				  : commit_name_account(op, mail_store_commit(store), account);
}

void known_damage_find_faults(struct op *op, struct mail_store *store, struct health_report *report)
{
	struct entry *all;
	const size_t count = copy_entries(&op->arena, &all);
	for (const struct finding *f = findings; f < findings + ARRAY_SIZE(findings); f++) {
		struct buf names = buf_in(&op->arena);
		size_t found = 0;
		for (size_t i = 0; i < count; i++) {
			if ((all[i].kinds & f->mask) != f->kinds || found++ >= NAMED_MAX)
				continue;
			buf_append(&names, names.len ? SLICE(", ") : SLICE(" "));
			buf_append(&names, name_of(op, store, all[i].account));
		}

		if (found > NAMED_MAX)
			buf_printf(&names, " and %zu more", found - NAMED_MAX);
		if (found)
			health_report_add_as(report, HEALTH_STORAGE, f->traits,
				arena_printf(report->arena, "%s" SLICE_FMT "; %s", f->problem,
					SLICE_ARG(buf_as_slice(&names)), f->remedy));
	}
}
