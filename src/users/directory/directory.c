/* Verifies the listing of names against the records, and repairs it. */

#include "users/directory/account_private.h"

#include "base/clock.h"
#include "users/directory/addresses/target_index.h"

/* A name is listed before its record is created, so a name without a record is left alone for this
 * long. */
#define MAKING_LASTS_US (3600 * US_PER_S)

static const struct table *table_of(enum directory_kind kind)
{
	switch (kind) {
	case DIRECTORY_DOMAIN:
		return &domain_table;
	case DIRECTORY_USER:
		return &user_table;
	case DIRECTORY_TENANT:
		return &tenant_table;
	case DIRECTORY_ALIAS:
	case DIRECTORY_MEMBER:
	case DIRECTORY_RELAYED:
		break;
	}
	return &alias_table;
}

struct listed {
	bool is_live;
	struct account_id account;
	struct alias alias;
};

static struct error *read_record(struct op *op, struct accounts *accounts, enum directory_kind kind,
	struct slice name, struct listed *ret_listed)
{
	union {
		struct domain domain;
		struct user user;
		struct alias alias;
		struct tenant tenant;
	} row;
	struct slice encoded;
	bool found;
	*ret_listed = (struct listed){0};
	TRY(record_read(op, accounts, table_of(kind), name, &row, &encoded, &found));
	if (!found)
		return NULL;
	switch (kind) {
	case DIRECTORY_DOMAIN:
		ret_listed->is_live = row.domain.state != RECORD_DELETED;
		break;
	case DIRECTORY_USER:
		ret_listed->is_live = row.user.state != RECORD_DELETED;
		ret_listed->account.uuid = row.user.account_id;
		break;
	case DIRECTORY_ALIAS:
		ret_listed->is_live = row.alias.state != RECORD_DELETED;
		ret_listed->alias = row.alias;
		break;
	case DIRECTORY_TENANT:
		ret_listed->is_live = row.tenant.state != RECORD_DELETED;
		break;
	case DIRECTORY_MEMBER:
	case DIRECTORY_RELAYED:
		break;
	}
	return NULL;
}

enum listing { LISTING_MISSING, LISTING_DAMAGED, LISTING_WHOLE };

static struct error *read_listing(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice name, enum listing *ret_listing,
	struct directory *ret_stored)
{
	struct engine_row row;
	bool found;
	*ret_stored = (struct directory){0};
	TRY(engine_get(accounts->engine, op, &directory_table,
		key_directory(&op->arena, kind, name), key_text_row(&op->arena, name), READ_NORMAL,
		&found, &row));
	struct error *err = found ? row_decode(op, &directory_row, row.value, ret_stored) : NULL;
	*ret_listing = !found ? LISTING_MISSING : err ? LISTING_DAMAGED : LISTING_WHOLE;
	return NULL;
}

struct error *directory_repair_name(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice name, struct repair_report *report)
{
	struct listed record;
	struct directory stored;
	enum listing listing;
	TRY(read_record(op, accounts, kind, name, &record));
	report->checked++;
	if (!record.is_live)
		return NULL;
	if (kind == DIRECTORY_ALIAS)
		TRY(target_index_add(op, accounts, name, &record.alias, SLICE_NONE));
	TRY(read_listing(op, accounts, kind, name, &listing, &stored));
	if (listing == LISTING_WHOLE && uuid_equal(stored.account_id, record.account.uuid))
		return NULL;
	report->missing += listing == LISTING_MISSING;
	report->stale += listing != LISTING_MISSING;
	TRY(directory_list_name(op, accounts, kind, name, record.account));
	report->fixed++;
	return NULL;
}

struct error *accounts_repair_missing_names(struct op *op, struct accounts *accounts, unsigned kind,
	struct slice after, struct slice *ret_last, size_t *ret_count,
	struct repair_report *inout_report)
{
	struct slice *names;
	TRY(engine_partitions(accounts->engine, op, table_of((enum directory_kind)kind), after,
		DIRECTORY_PAGE, &names, ret_count));
	for (size_t i = 0; i < *ret_count; i++) {
		struct error *err = directory_repair_name(
			op, accounts, (enum directory_kind)kind, names[i], inout_report);
		if (!engine_skip_damaged(op, table_of((enum directory_kind)kind), err))
			TRY(err);
	}
	if (*ret_count)
		*ret_last = names[*ret_count - 1];
	return NULL;
}

static struct error *remove_if_stale(struct op *op, struct accounts *accounts,
	enum directory_kind kind, struct slice partition, const struct engine_row *row,
	struct repair_report *report)
{
	struct listed record;
	TRY(read_record(op, accounts, kind, slice_from(row->key, 1), &record));
	if (record.is_live || row->version + MAKING_LASTS_US > clock_realtime_us())
		return NULL;
	report->orphaned++;
	/* Delete at the version that was read, so that a concurrent, newer listing of the name
	 * wins. */
	struct mutations gone = {.arena = &op->arena};
	mutations_delete(&gone, &directory_table, partition, row->key, row->version);
	TRY(engine_write(accounts->engine, op, gone.items, gone.count, DURABLE));
	report->fixed++;
	return NULL;
}

/* The cursors `after` and *ret_last are a shard's number followed by a name. */
struct error *accounts_remove_stale_names(struct op *op, struct accounts *accounts, unsigned kind,
	struct slice after, struct slice *ret_last, size_t *ret_count,
	struct repair_report *inout_report)
{
	struct engine_rows rows = {0};
	uint8_t shard = after.len ? (uint8_t)AT(after, 0) : 0;
	struct slice name = slice_from(after, after.len > 0);
	struct slice partition = SLICE_NONE;
	for (; !rows.count && shard < DIRECTORY_SHARDS; shard += !rows.count) {
		struct buf from = buf_in(&op->arena);
		buf_append(&from, key_text_row(&op->arena, name));
		if (name.len)
			buf_u8(&from, 0); /* the smallest key after `name` */
		partition = key_directory_shard(&op->arena, (enum directory_kind)kind, shard);
		TRY(engine_scan(accounts->engine, op, &directory_table, partition,
			buf_as_slice(&from), SLICE_NONE, DIRECTORY_PAGE, false, READ_NORMAL,
			&rows));
		name = SLICE_NONE;
	}
	for (size_t i = 0; i < rows.count; i++) {
		struct error *err = remove_if_stale(op, accounts, (enum directory_kind)kind,
			partition, &rows.rows[i], inout_report);
		if (!engine_skip_damaged(op, table_of((enum directory_kind)kind), err))
			TRY(err);
	}
	struct buf last = buf_in(&op->arena);
	buf_u8(&last, shard);
	if (rows.count)
		buf_append(&last, slice_from(rows.rows[rows.count - 1].key, 1));
	*ret_last = buf_as_slice(&last);
	*ret_count = rows.count;
	return NULL;
}
