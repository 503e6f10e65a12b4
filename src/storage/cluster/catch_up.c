/* Sends the rows that `unsent` names, and ends the sessions that they concern. */

#include "storage/cluster/catch_up.h"

#include "base/clock.h"
#include "storage/engine/rows.h"
#include "storage/cluster/nodes.h"
#include "storage/engine/sites.h"
#include "storage/engine/unsent.h"
#include "storage/schema/delegation.h"
#include "storage/schema/directory.h"
#include "storage/schema/user_token.h"

#define PAGE 200
#define ROUND_NS NS_PER_S

/* Finds the account whose credentials the row may have revoked, or nil if there is none. */
static struct error *find_account(
	struct op *op, struct engine *engine, const struct mutation *row, struct uuid *ret_account)
{
	struct user user = {0};
	bool found = false;
	if ((row->table == &user_token_table || row->table == &delegation_table) &&
		row->is_delete && uuid_from_slice(row->partition, ret_account))
		return NULL;
	if (row->table == &user_table || row->table == &user_override_table)
		TRY(rows_get(engine, op, &user_table, row->partition, SLICE_NONE, &user_row, &found,
			&user));
	*ret_account = user.account_id;
	return NULL;
}

/* Ends the sessions of an account whose credentials have changed, because the other data centres
 * have accepted the old credentials until now. */
static struct error *end_sessions(struct op *op, struct engine *engine, const struct mutation *row)
{
	struct ended_account ended = {.at_us = clock_realtime_us(), .includes_sender = true};
	TRY(find_account(op, engine, row, &ended.account));
	return uuid_is_nil(ended.account) ? NULL : node_announce_ended(op, engine, &ended);
}

static struct error *send_entry(struct op *op, struct engine *engine, struct slice value)
{
	struct mutations rows;
	TRY(unsent_decode(op, value, &rows));
	TRY(unsent_send(op, engine, rows.items, rows.count));
	for (size_t i = 0; i < rows.count; i++)
		TRY(end_sessions(op, engine, &rows.items[i]));
	return NULL;
}

static struct error *send_page(struct op *op, struct engine *engine, struct slice list,
	const struct engine_rows *page, size_t *ret_sent)
{
	uint64_t until_ns = clock_monotonic_ns() + ROUND_NS;
	struct mutations done = {.arena = &op->arena};
	for (size_t i = 0; i < page->count && clock_monotonic_ns() < until_ns; i++) {
		struct arena_mark mark = arena_mark(&op->arena);
		struct error *err =
			op_release(op, mark, send_entry(op, engine, page->rows[i].value));
		if (!engine_skip_damaged(op, &unsent_table, err))
			TRY(err);
		mutations_delete(
			&done, &unsent_table, list, page->rows[i].key, page->rows[i].version + 1);
	}
	*ret_sent = done.count;
	return engine_write(engine, op, done.items, done.count, DURABLE_EVERYWHERE);
}

static struct error *process_unsent_list(
	struct op *op, struct engine *engine, enum unsent_list list, bool *ret_is_pending)
{
	struct sites *sites = engine->sites;
	struct slice partition = key_kind_row(&op->arena, (uint8_t)list);
	bool can_send = !sites_are_cut(sites) && !sites_any_is_out(sites);
	struct engine_rows page;
	size_t sent = 0;
	ROUTE_VIA(op, can_send ? NULL : sites_get(sites, sites_local(sites)).name);
	TRY(engine_scan(engine, op, &unsent_table, partition, SLICE_NONE, SLICE_NONE,
		can_send ? PAGE : 1, false, can_send ? READ_EVERYWHERE : READ_NORMAL, &page));
	if (can_send && page.count)
		TRY(send_page(op, engine, partition, &page, &sent));
	*ret_is_pending = sent < page.count || page.count == PAGE;
	if (list == UNSENT_MAILDROP && can_send && !*ret_is_pending)
		sites_forget_unsent_messages(sites);
	return NULL;
}

struct error *catch_up_once(struct op *op, struct engine *engine, bool *ret_is_pending)
{
	*ret_is_pending = false;
	for (int list = 0; list < UNSENT_LISTS && !*ret_is_pending; list++)
		TRY(process_unsent_list(op, engine, (enum unsent_list)list, ret_is_pending));
	return NULL;
}
