#include "events/consumer/usage.h"

#include "base/clock.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"

static struct {
	bool is_on;
	uint64_t delay_ms;
} config = {.is_on = true, .delay_ms = 60000};

/* clang-format off */
const struct setting usage_settings[] = {
	{"usage.count", SETTING_BOOL, &config.is_on, .default_value = "yes",
		.help = "Record each account's storage use for holdfastctl usage."},
	{"usage.delay", SETTING_DURATION, &config.delay_ms, .default_value = "1 min", .max = 3600000,
		.help = "Delay before recording usage after a change, so that changes are batched."},
	{},
};
/* clang-format on */

#define PAGE 1000

bool usage_is_wanted(void)
{
	return config.is_on;
}

static struct slice partition_of(struct op *op, struct account_id account, struct slice address)
{
	return key_usage(
		&op->arena, account, slice_from(address, slice_find_char(address, '@') + 1));
}

static struct error *copy_use(struct op *op, const struct head *head, void *context)
{
	*(struct account_status *)context = (struct account_status){.modseq = head->state.modseq,
		.address = arena_dup(&op->arena, head->state.address),
		.used_bytes = head->state.used_bytes,
		.used_count = head->state.used_count};
	return NULL;
}

/* The row's version is the account's MODSEQ, or `least` if that is higher, so a delayed write
 * loses. */
static struct error *write_usage(struct op *op, struct mail_store *store, struct account_id account,
	const struct account_status *facts, uint64_t least)
{
	const struct usage row = {
		.modseq = facts->modseq, .bytes = facts->used_bytes, .messages = facts->used_count};
	struct mutations list = {.arena = &op->arena};
	mutations_put(&list, &usage_table, partition_of(op, account, facts->address),
		key_id_row(&op->arena, 0, account.uuid),
		row_encode_in(&op->arena, &usage_row, &row), MAX_OF(facts->modseq, least));
	/* If a crash loses the write, the sweep finds that the row is wrong. */
	return engine_write(mail_store_engine(store), op, list.items, list.count, RELAXED);
}

/* The cached head is enough, because each later change of size causes another turn. */
struct error *usage_note(struct op *op, struct mail_store *store, struct account_id account)
{
	struct account_status facts = {0};
	struct error *err =
		commit_read_cached(op, mail_store_commit(store), account, copy_use, &facts);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	return write_usage(op, store, account, &facts, 0);
}

struct comparison {
	struct account_status facts;
	uint64_t version; /* of the row; 0: there is none */
	bool is_wrong;
};

static struct error *compare_usage(
	struct op *op, struct mail_store *store, struct account_id account, struct comparison *c)
{
	struct usage stored = {0};
	struct engine_row row;
	bool found;
	TRY(account_status_get(op, store, account, &c->facts));
	TRY(engine_get(mail_store_engine(store), op, &usage_table,
		partition_of(op, account, c->facts.address),
		key_id_row(&op->arena, 0, account.uuid), READ_NORMAL, &found, &row));
	bool is_damaged = found && row_decode(op, &usage_row, row.value, &stored);
	c->version = found ? row.version : 0;
	c->is_wrong = is_damaged || stored.bytes != c->facts.used_bytes ||
		      stored.messages != c->facts.used_count;
	return NULL;
}

struct error *usage_renew(
	struct op *op, struct mail_store *store, struct account_id account, uint64_t *inout_fixed)
{
	/* The time, which becomes the row's version, is taken before the read, so that the row of a
	 * later commit wins. */
	const uint64_t now_us = clock_realtime_us();
	struct comparison found = {0};
	struct error *err = compare_usage(op, store, account, &found);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	TRY(write_usage(op, store, account, &found.facts, now_us));
	*inout_fixed += found.is_wrong;
	return NULL;
}

/* A wrong row whose version is at least the account's MODSEQ counts as current, because only
 * usage_renew() can replace it. */
static struct error *is_current(
	struct op *op, void *store, struct account_id account, bool *ret_is_current)
{
	struct comparison found = {0};
	struct error *err = compare_usage(op, store, account, &found);
	*ret_is_current = !found.is_wrong || found.version >= found.facts.modseq;
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static struct error *take(struct op *op, void *context, const struct consumer_event *event,
	struct consumer_outcome *ret_outcome)
{
	*ret_outcome = (struct consumer_outcome){.delivery = DELIVERY_DONE};
	return usage_note(op, context, event->account);
}

void usage_consumer(struct mail_store *store, struct consumer *ret_consumer)
{
	*ret_consumer = (struct consumer){.name = "usage",
		.is_current = is_current,
		.delay_ms = config.delay_ms,
		.workers = 1,
		.take = take,
		.context = store};
}

/* If the row is damaged, reads the use from the account itself. */
static struct error *read_usage(struct op *op, struct mail_store *store,
	const struct engine_row *row, struct usage *ret_usage)
{
	struct account_id account;
	struct account_status facts = {0};
	struct error *err = row_decode(op, &usage_row, row->value, ret_usage);
	if (!engine_skip_damaged(op, &usage_table, err) ||
		!uuid_from_slice(slice_from(row->key, 1), &account.uuid))
		return err;
	err = account_status_get(op, store, account, &facts);
	*ret_usage = (struct usage){.bytes = facts.used_bytes, .messages = facts.used_count};
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

static struct error *visit_shard(struct op *op, struct mail_store *store, struct slice partition,
	usage_visitor visit, void *context)
{
	struct buf from = buf_in(&op->arena);
	for (size_t count = PAGE; count == PAGE;) {
		struct engine_rows rows;
		struct usage usage;
		TRY(engine_scan(mail_store_engine(store), op, &usage_table, partition,
			buf_as_slice(&from), SLICE_NONE, PAGE, false, READ_NORMAL, &rows));
		count = rows.count;
		for (size_t i = 0; i < count; i++) {
			struct error *err = read_usage(op, store, &rows.rows[i], &usage);
			if (engine_skip_damaged(op, &usage_table, err))
				continue;
			TRY(err);
			struct account_id account;
			if (uuid_from_slice(slice_from(rows.rows[i].key, 1), &account.uuid))
				visit(context, account, &usage);
		}
		from.len = 0;
		if (count)
			buf_append(&from, rows.rows[count - 1].key);
		buf_u8(&from, 0); /* the next possible key */
	}
	return NULL;
}

struct error *usage_each(struct op *op, struct mail_store *store, struct slice domain,
	usage_visitor visit, void *context)
{
	for (uint8_t shard = 0; shard < USAGE_SHARDS; shard++) {
		struct arena_mark mark = arena_mark(&op->arena);
		TRY(visit_shard(
			op, store, key_usage_shard(&op->arena, shard, domain), visit, context));
		arena_release(&op->arena, mark);
	}
	return NULL;
}

static void add_up(void *context, struct account_id account, const struct usage *usage)
{
	struct usage_total *total = context;
	total->accounts += usage->messages > 0;
	total->messages += usage->messages;
	total->bytes += usage->bytes;
}

struct error *usage_of_domain(
	struct op *op, struct mail_store *store, struct slice domain, struct usage_total *ret_total)
{
	*ret_total = (struct usage_total){0};
	return usage_each(op, store, domain, add_up, ret_total);
}

struct error *usage_forget(
	struct op *op, struct mail_store *store, struct account_id account, struct slice address)
{
	struct account_status facts = {0};
	TRY(account_status_get(op, store, account, &facts));
	struct slice former = partition_of(op, account, address);
	if (slice_equal(former, partition_of(op, account, facts.address)))
		return NULL;
	struct mutations list = {.arena = &op->arena};
	mutations_delete(
		&list, &usage_table, former, key_id_row(&op->arena, 0, account.uuid), facts.modseq);
	return engine_write(mail_store_engine(store), op, list.items, list.count, DURABLE);
}

struct error *usage_follow_rename(struct op *op, struct mail_store *store,
	struct account_id account, struct slice former_address)
{
	if (!usage_is_wanted())
		return NULL;
	TRY(usage_forget(op, store, account, former_address));
	return usage_note(op, store, account);
}
