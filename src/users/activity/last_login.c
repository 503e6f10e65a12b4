/* Passes logins to the recorder, about once an hour for each credential and protocol, and lists the
 * stored rows. */

#include "users/activity/last_login.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <xxhash.h>

#include "users/activity/recorder.h"
#include "base/clock.h"

#define RECENT_SLOTS 16384
#define LOGINS_MAX 1000

/* Each slot holds a hash of a row's key and of the hour in which the row was written. A collision
 * only costs another write. */
static _Atomic uint64_t recent[RECENT_SLOTS];

void last_login_record(struct arena *arena, struct account_id account, struct uuid credential,
	const char *protocol, const char *client)
{
	if (!activity_config.logs_logins || !recorder_is_open())
		return;
	const struct last_login login = {credential, slice_from_cstr(protocol),
		slice_from_cstr(client), clock_realtime_us()};
	struct buf key = buf_in(arena);
	buf_append(&key, key_id_row(arena, 0, credential));
	buf_append(&key, login.protocol);
	uint64_t hash = XXH3_64bits_withSeed(key.ptr, key.len,
		XXH3_64bits_withSeed(&account, sizeof(account), login.at_us / (3600 * US_PER_S)));
	if (atomic_exchange(&recent[hash % RECENT_SLOTS], hash) != hash)
		recorder_put(&last_login_table, ID_SLICE(account), buf_as_slice(&key),
			row_encode_in(arena, &last_login_row, &login));
}

static int compare_times(const void *left, const void *right)
{
	const struct last_login *a = left, *b = right;
	return (a->at_us < b->at_us) - (a->at_us > b->at_us);
}

struct error *last_login_list(struct op *op, struct engine *engine, struct account_id account,
	struct last_login **ret_logins, size_t *ret_count)
{
	struct engine_rows rows = {0};
	TRY(engine_scan(engine, op, &last_login_table, ID_SLICE(account), SLICE_NONE, SLICE_NONE,
		LOGINS_MAX, false, READ_NORMAL, &rows));
	struct last_login *logins = ARENA_ARRAY(&op->arena, struct last_login, rows.count + 1);
	size_t count = 0;
	for (size_t i = 0; i < rows.count; i++) {
		struct error *err =
			row_decode(op, &last_login_row, rows.rows[i].value, &logins[count]);
		if (engine_skip_damaged(op, &last_login_table, err))
			continue;
		TRY(err);
		count++;
	}
	qsort(logins, count, sizeof(*logins), compare_times);
	*ret_logins = logins;
	*ret_count = count;
	return NULL;
}
