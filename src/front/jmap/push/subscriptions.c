/* Reads and writes the rows of push subscriptions. */

#include "front/jmap/push/subscriptions.h"

#include "base/clock.h"

#define USERS_PAGE 1000

/* Decodes one row into `all`. Subscription rows sort before the rows of their sent states, so a
 * sent state finds its subscription in `all` already. */
static struct error *take_row(struct op *op, const struct engine_row *row, struct account_id user,
	struct subscription *all, size_t *inout_count)
{
	struct uuid id;
	if (!uuid_from_slice(slice_from(row->key, 1), &id))
		return op_fail(op, ERR_CORRUPT, "a push subscription has an invalid key");
	if (AT(row->key, 0) == PUSH_SUBSCRIPTION) {
		struct subscription *next = &all[*inout_count];
		*next = (struct subscription){.user = user, .id = id, .version = row->version};
		TRY(row_decode(op, &push_subscription_row, row->value, &next->row));
		++*inout_count;
		return NULL;
	}
	for (size_t i = 0; i < *inout_count; i++) {
		if (!uuid_equal(all[i].id, id))
			continue;
		all[i].sent_version = row->version;
		return row_decode(op, &push_sent_row, row->value, &all[i].sent);
	}
	return NULL;
}

static struct error *scan(
	struct op *op, struct engine *engine, struct account_id user, struct engine_rows *ret_rows)
{
	return engine_scan(engine, op, &push_subscription_table, ID_SLICE(user), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, ret_rows);
}

struct error *subscriptions_read(struct op *op, struct engine *engine, struct account_id user,
	struct subscription **ret_all, size_t *ret_count)
{
	struct engine_rows rows;
	TRY(scan(op, engine, user, &rows));
	*ret_all = ARENA_ARRAY(&op->arena, struct subscription, rows.count + 1);
	*ret_count = 0;
	for (size_t i = 0; i < rows.count; i++) {
		struct error *err = take_row(op, &rows.rows[i], user, *ret_all, ret_count);
		if (!engine_skip_damaged(op, &push_subscription_table, err))
			TRY(err);
	}
	return NULL;
}

/* Writes one row. Versions count up by one from the subscription's time of creation, so they stay
 * below that of a concurrent delete, which is based on the current time. */
static struct error *put(struct op *op, struct engine *engine,
	const struct subscription *subscription, enum push_row_kind kind, struct slice value,
	uint64_t *inout_version)
{
	*inout_version = MAX_OF(*inout_version, uuid_made_at_us(subscription->id)) + 1;
	const struct mutation mutation = {.table = &push_subscription_table,
		.partition = ID_SLICE(subscription->user),
		.key = key_id_row(&op->arena, (uint8_t)kind, subscription->id),
		.value = value,
		.version = *inout_version};
	return engine_write(engine, op, &mutation, 1, kind == PUSH_SENT ? RELAXED : DURABLE);
}

struct error *subscription_save(
	struct op *op, struct engine *engine, struct subscription *subscription)
{
	return put(op, engine, subscription, PUSH_SUBSCRIPTION,
		row_encode_in(&op->arena, &push_subscription_row, &subscription->row),
		&subscription->version);
}

struct error *subscription_save_sent(struct op *op, struct engine *engine,
	struct subscription *subscription, struct slice states)
{
	subscription->sent.states = states;
	return put(op, engine, subscription, PUSH_SENT,
		row_encode_in(&op->arena, &push_sent_row, &subscription->sent),
		&subscription->sent_version);
}

/* Returns the version for a delete: one second beyond both the current time and `version`, the
 * newest version that was read. The delete therefore wins over a concurrent put(). A version in the
 * future hides no later subscription, because ids are not reused. */
static uint64_t delete_version(uint64_t version)
{
	return MAX_OF(clock_realtime_us(), version) + US_PER_S;
}

struct error *subscription_delete(
	struct op *op, struct engine *engine, const struct subscription *subscription)
{
	uint64_t version =
		delete_version(MAX_OF(subscription->version, subscription->sent_version));
	struct mutations deletes = {.arena = &op->arena};
	for (int kind = PUSH_SUBSCRIPTION; kind <= PUSH_SENT; kind++)
		mutations_delete(&deletes, &push_subscription_table, ID_SLICE(subscription->user),
			key_id_row(&op->arena, (uint8_t)kind, subscription->id), version);
	return engine_write(engine, op, deletes.items, deletes.count, DURABLE);
}

struct error *subscriptions_list_users(struct op *op, struct engine *engine, struct buf *users)
{
	struct slice after = SLICE_NONE;
	for (;;) {
		struct slice *partitions;
		size_t count;
		TRY(engine_partitions(engine, op, &push_subscription_table, after, USERS_PAGE,
			&partitions, &count));
		if (!count)
			return NULL;
		for (size_t i = 0; i < count; i++)
			if (partitions[i].len == sizeof(struct account_id))
				buf_append(users, partitions[i]);
		after = partitions[count - 1];
	}
}
