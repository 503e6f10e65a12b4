/* Lists a maildrop: its week rows, then the message rows of each week. */

#include "mail/maildrop/internal.h"

#include "base/log.h"
#include "base/metric.h"
#include "storage/engine/sites.h"

METRIC_COUNTER(local_listings, "maildrop_local_listings_total",
	"Maildrop listings that read only the local data centre because another did not answer");

#define PAGE 5000
/* How long one read waits for the other data centres before the listing goes on without them. */
#define REMOTE_WAIT_NS (2 * NS_PER_S)
/* No delivery adds to a week this long after its end, even if clocks differ. */
#define WEEK_CLOSED_US (US_PER_S * 2 * 86400)

struct lister {
	struct maildrops *drops;
	struct account_id account;
	enum listing_reach reach; /* falls back to LIST_HERE at the first failure, if allowed */
	struct buf items;
	struct mutations empty_weeks;
};

static struct error *read_page(struct op *op, struct lister *lister, const struct table *table,
	struct slice partition, struct slice from, struct engine_rows *ret_rows)
{
	struct engine *engine = lister->drops->engine;
	if (lister->reach != LIST_HERE) {
		enum read_level level =
			engine->has_remote_datacenters ? READ_EVERYWHERE : READ_NORMAL;
		bool may_fall_back = lister->reach == LIST_EVERYWHERE_IF_POSSIBLE;
		uint64_t deadline_ns = op->deadline_ns;
		if (may_fall_back)
			op->deadline_ns = clock_monotonic_ns() +
					  MIN_OF(REMOTE_WAIT_NS, op_time_left_ns(op) / 2);
		struct error *err = engine_scan(engine, op, table, partition, from, SLICE_NONE,
			PAGE, false, level, ret_rows);
		op->deadline_ns = deadline_ns;
		if (!err || !may_fall_back || !error_is_outage(err))
			return err;
		lister->reach = LIST_HERE;
	}
	return engine_scan_or_relaxed(
		engine, op, table, partition, from, SLICE_NONE, PAGE, ret_rows);
}

static struct error *read_rows(struct op *op, struct lister *lister, const struct table *table,
	struct slice partition, uint8_t kind, struct engine_rows *ret_rows)
{
	struct buf all = buf_in(&op->arena);
	struct buf from = buf_in(&op->arena);
	buf_u8(&from, kind);
	for (;;) {
		struct engine_rows page;
		TRY(read_page(op, lister, table, partition, buf_as_slice(&from), &page));
		buf_append(&all, slice_of(page.rows, page.count * sizeof(*page.rows)));
		if (page.count < PAGE)
			break;
		from.len = 0;
		buf_append(&from, page.rows[PAGE - 1].key);
		buf_u8(&from, 0);
	}
	*ret_rows = (struct engine_rows){
		(struct engine_row *)(void *)all.ptr, all.len / sizeof(struct engine_row)};
	return NULL;
}

/* A damaged row loses only the message's size, which can be read from the content. */
static struct error *read_item(struct op *op, struct lister *lister, const struct engine_row *row,
	struct maildrop_item *ret_item)
{
	struct maildrop_message stored = {0};
	if (!uuid_from_slice(slice_from(row->key, 1), &ret_item->id.uuid))
		return op_fail(
			op, ERR_CORRUPT, "a maildrop row has a key of %zu bytes", row->key.len);
	struct error *err = row_decode(op, &maildrop_message_row, row->value, &stored);
	ret_item->size = stored.size;
	if (!engine_skip_damaged(op, &maildrop_message_table, err))
		return err;
	const struct message message = maildrop_message_of(*ret_item);
	struct slice content;
	TRY(message_content(op, lister->drops->store, &message, 0, SIZE_MAX, &content));
	ret_item->size = content.len;
	return NULL;
}

static uint32_t week_in(const struct engine_row *row)
{
	struct reader key = reader_of(slice_from(row->key, 1));
	return reader_u32(&key);
}

/* `marks`: the week's rows, one for each process that has delivered in it. */
static struct error *read_week(
	struct op *op, struct lister *lister, const struct engine_row *marks, size_t count)
{
	uint32_t week = week_in(marks);
	struct engine_rows rows;
	TRY(read_rows(op, lister, &maildrop_message_table,
		key_maildrop_messages(&op->arena, lister->account, week), 0, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct maildrop_item item = {0};
		TRY(read_item(op, lister, &rows.rows[i], &item));
		buf_append(&lister->items, slice_of(&item, sizeof(item)));
	}
	/* A local read does not prove that the week is empty. */
	if (rows.count || lister->reach == LIST_HERE ||
		clock_realtime_us() < (week + UINT64_C(1)) * WEEK_US + WEEK_CLOSED_US)
		return NULL;
	for (size_t i = 0; i < count; i++)
		mutations_delete(&lister->empty_weeks, &maildrop_table, ID_SLICE(lister->account),
			marks[i].key, marks[i].version);
	return NULL;
}

struct error *list_messages(struct op *op, struct maildrops *drops, struct account_id account,
	enum listing_reach reach, struct maildrop_listing *ret_listing)
{
	struct lister lister = {
		.drops = drops, .account = account, .reach = reach, .items = buf_in(&op->arena)};
	struct engine_rows marks;
	lister.empty_weeks = (struct mutations){.arena = &op->arena};
	if (reach == LIST_EVERYWHERE_IF_POSSIBLE && sites_are_cut(drops->engine->sites))
		lister.reach = LIST_HERE;
	TRY(read_rows(op, &lister, &maildrop_table, ID_SLICE(account), MAILDROP_WEEK, &marks));
	for (size_t first = 0, end = 0; first < marks.count; first = end) {
		while (end < marks.count &&
			week_in(&marks.rows[end]) == week_in(&marks.rows[first]))
			end++;
		TRY(read_week(op, &lister, &marks.rows[first], end - first));
	}
	*ret_listing =
		(struct maildrop_listing){.items = (struct maildrop_item *)(void *)lister.items.ptr,
			.count = lister.items.len / sizeof(struct maildrop_item),
			.is_local = lister.reach != reach};
	metric_add(&local_listings, ret_listing->is_local);
	if (!lister.empty_weeks.count)
		return NULL;
	/* A failed delete is harmless: the row costs the next listing one read, and that listing
	 * deletes it again. */
	struct error *err = engine_write(
		drops->engine, op, lister.empty_weeks.items, lister.empty_weeks.count, DURABLE);
	if (err)
		log_info(op, "maildrop-weeks-kept", FIELD_ID("account", op, account.uuid),
			FIELD_ERROR(op, err));
	return NULL;
}

struct error *maildrop_list(struct op *op, struct maildrops *drops, struct account_id account,
	struct maildrop_listing *ret_listing)
{
	return list_messages(op, drops, account, LIST_EVERYWHERE_IF_POSSIBLE, ret_listing);
}

struct message maildrop_message_of(struct maildrop_item item)
{
	return (struct message){.id = item.id, .blob_id = {item.id.uuid}, .size = item.size};
}
