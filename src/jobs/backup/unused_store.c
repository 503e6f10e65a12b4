#include "jobs/backup/unused_store.h"

#include "jobs/backup/saved_account.h"
#include "mail/image/image.h"
#include "storage/schema/account.h"
#include "storage/schema/directory.h"
#include "storage/schema/homes.h"
#include "storage/schema/table_policy.h"
#include "storage/blob/blob.h"

#define PAGE 256

struct clearing {
	struct mail_store *mails;
	const struct run_read_options *reading;
	struct discarded_notices *notices;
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

/* Is this a notice that the server itself wrote? Any other mail has a Received field after
 * Delivered-To. */
static bool is_own_notice(struct slice start)
{
	struct slice line;
	return slice_starts_with(start, SLICE("Return-Path: <>\r\nDelivered-To: ")) &&
	       slice_split(&start, '\n', &line) && slice_split(&start, '\n', &line) &&
	       slice_starts_with(start, SLICE("From: Holdfast <postmaster@"));
}

static struct error *refuse_mail(
	struct op *op, void *context, const struct image_content *contents, size_t count)
{
	const struct clearing *c = context;
	struct blob_store *blobs = mail_store_blobs(c->mails);
	for (size_t i = 0; i < count; i++) {
		struct slice start;
		if (contents[i].kind == IMAGE_DOCUMENT)
			continue;
		struct error *err = blob_read(blobs, op, contents[i].id, 0, KIB(1), &start);
		if (err || contents[i].kind == IMAGE_HELD || !is_own_notice(start))
			return err && error_is_outage(err) ? err : in_use(op);
		if (blob_is_outside_engine(blobs, contents[i].id) &&
			contents[i].kind == IMAGE_MESSAGE &&
			c->notices->count < ARRAY_SIZE(c->notices->ids))
			c->notices->ids[c->notices->count++] = contents[i].id;
	}
	return NULL;
}

static bool has_no_content(void *context, struct uuid id)
{
	return false;
}

/* A store that has an account of the run is the run's source, or has been restored already. */
static struct error *require_unused(
	struct op *op, const struct clearing *c, const struct table *table, struct slice partition)
{
	const struct image_sink sink = {skip_row, refuse_mail, has_no_content, (void *)c};
	const struct run_manifest *manifest = c->reading ? c->reading->manifest : NULL;
	struct backup_entry saved = {0};
	struct account_image image;
	struct account_id account;
	if (!account_of_partition(partition, &account))
		return in_use(op);
	TRY(account_image_read(op, c->mails, account, &sink, &image));
	if (manifest && uuid_made_at_us(account.uuid) <= manifest->run.ended_us)
		TRY(run_find_account(
			op, c->reading->store, manifest, account.uuid, SLICE_NONE, &saved));
	return image.problem_count || image.is_removed || saved.index_length ? in_use(op) : NULL;
}

struct error *unused_store_require(struct op *op, struct mail_store *mails,
	const struct run_read_options *reading, struct discarded_notices *inout_notices)
{
	const struct clearing c = {mails, reading, inout_notices};
	size_t count;
	const struct table *const *tables = table_all(&count);
	for (size_t i = 0; i < count; i++)
		if (table_policy_of(tables[i]).backup == BACKUP_WITH_CONTENT)
			TRY(each_partition(op, &c, tables[i], refuse));
	return each_partition(op, &c, &account_table, require_unused);
}
