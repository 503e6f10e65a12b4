#include "jobs/backup/unused_store.h"

#include "jobs/backup/saved_account.h"
#include "mail/image/image.h"
#include "storage/schema/account.h"
#include "storage/schema/directory.h"
#include "storage/schema/homes.h"
#include "storage/schema/table_policy.h"

#define PAGE 256

struct clearing {
	struct mail_store *mails;
	const struct run_reading *reading;
};

typedef struct error *(*partition_visitor)(
	struct op *op, const struct clearing *c, const struct table *table, struct slice partition);

static struct error *each_partition(
	struct op *op, const struct clearing *c, const struct table *table, partition_visitor visit)
{
	for (struct slice after = SLICE_NONE;;) {
		struct slice *partitions;
		size_t count;
		TRY(engine_partitions(
			mail_store_engine(c->mails), op, table, after, PAGE, &partitions, &count));
		if (!count)
			return NULL;
		struct arena_mark mark = arena_mark(&op->arena);
		for (size_t i = 0; i < count; i++)
			TRY(op_release(op, mark, visit(op, c, table, partitions[i])));
		after = partitions[count - 1];
	}
}

static struct error *in_use(struct op *op)
{
	return op_fail(op, ERR_EXISTS,
		"the store that the settings name is not empty; to restore one user into it, use "
		"holdfastctl restore-account");
}

static struct error *refuse(
	struct op *op, const struct clearing *c, const struct table *table, struct slice partition)
{
	return in_use(op);
}

static struct error *skip_row(struct op *op, void *context, const struct mutation *row)
{
	return NULL;
}

static struct error *refuse_mail(
	struct op *op, void *context, const struct image_content *contents, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (contents[i].kind != IMAGE_DOCUMENT)
			return in_use(op);
	return NULL;
}

static bool has_no_content(void *context, struct uuid id)
{
	return false;
}

/* The tombstones of an account that the run has too, or of a removed user, would hide restored
 * rows.
 */
static struct error *require_unused(
	struct op *op, const struct clearing *c, const struct table *table, struct slice partition)
{
	const struct image_sink sink = {skip_row, refuse_mail, has_no_content, NULL};
	const struct run_manifest *manifest = c->reading->manifest;
	struct backup_entry saved = {0};
	struct account_image image;
	struct account_id account;
	if (!account_of_partition(partition, &account))
		return in_use(op);
	TRY(account_image_read(op, c->mails, account, &sink, &image));
	if (uuid_made_at_us(account.uuid) <= manifest->run.ended_us)
		TRY(run_find_account(
			op, c->reading->store, manifest, account.uuid, SLICE_NONE, &saved));
	return image.problem_count || image.is_removed || saved.index_length ? in_use(op) : NULL;
}

static struct error *remove_partition(
	struct op *op, const struct clearing *c, const struct table *table, struct slice partition)
{
	struct engine *engine = mail_store_engine(c->mails);
	struct cas cas = {.table = table, .partition = partition};
	struct engine_rows found;
	struct mutations deletes;
	struct slice current;
	TRY(engine_scan(engine, op, table, partition, SLICE_NONE, SLICE_NONE, SIZE_MAX, false,
		READ_SERIAL, &found));
	mutations_init(&deletes, &op->arena);
	for (size_t i = 0; i < found.count; i++) {
		if (!found.rows[i].key.len)
			cas.expected = found.rows[i].value;
		mutations_delete(&deletes, table, partition, found.rows[i].key, 0);
	}
	cas.mutations = deletes.items;
	cas.mutation_count = deletes.count;
	return deletes.count ? engine_cas(engine, op, &cas, &current) : NULL;
}

/* A restore would skip the partitions of a CAS table that exist. Plain rows stay, because their
 * tombstones would hide the older rows of the run. */
struct error *unused_store_clear(
	struct op *op, struct mail_store *mails, const struct run_reading *reading)
{
	const struct clearing c = {mails, reading};
	size_t count;
	const struct table *const *tables = table_all(&count);
	/* A CAS would clear only one data centre. */
	if (mail_store_engine(mails)->has_remote_datacenters) {
		TRY(each_partition(op, &c, &account_table, refuse));
		TRY(each_partition(op, &c, &user_table, refuse));
		return each_partition(op, &c, &domain_table, refuse);
	}
	for (size_t i = 0; i < count; i++)
		if (table_policy_of(tables[i]).backup == BACKUP_WITH_CONTENT)
			TRY(each_partition(op, &c, tables[i], refuse));
	TRY(each_partition(op, &c, &account_table, require_unused));
	for (size_t i = 0; i < count; i++)
		if (tables[i]->kind == TABLE_CAS &&
			table_policy_of(tables[i]).backup == BACKUP_COPIED)
			TRY(each_partition(op, &c, tables[i], remove_partition));
	return each_partition(op, &c, &account_table, remove_partition);
}
