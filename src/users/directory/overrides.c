/* Reads and writes user_override: see overrides.h. */

#include "users/directory/overrides.h"

#include "base/clock.h"
#include "storage/engine/rows.h"
#include "storage/engine/sites.h"

static uint64_t version_in(const struct user *user, enum override_kind kind)
{
	return kind == OVERRIDE_PASSWORD ? user->password_override_us : user->disabling_override_us;
}

static void apply(struct op *op, const struct engine_row *row, struct user *user)
{
	enum override_kind kind = (enum override_kind)AT(row->key, 0);
	struct user stored;
	if (kind >= OVERRIDE_KINDS || row->version <= version_in(user, kind))
		return;
	*(kind == OVERRIDE_PASSWORD ? &user->password_override_us : &user->disabling_override_us) =
		row->version;
	/* A damaged row must not bring the old password back, so it disables the user. */
	bool is_damaged = engine_skip_damaged(
		op, &user_override_table, row_decode(op, &user_row, row->value, &stored));
	if (!is_damaged && !uuid_equal(stored.account_id, user->account_id))
		return;
	if (is_damaged || kind == OVERRIDE_DISABLING) {
		user->state = user->state == RECORD_LIVE ? USER_DISABLED : user->state;
		return;
	}
	user->password = stored.password;
	user->scram_salt = stored.scram_salt;
	user->scram_iterations = stored.scram_iterations;
	user->scram_stored_key = stored.scram_stored_key;
	user->scram_server_key = stored.scram_server_key;
}

struct error *overrides_apply(
	struct op *op, struct accounts *accounts, struct slice name, struct user *inout_user)
{
	struct engine_rows rows;
	/* If no order about a data centre exists, there has been no failover, and so no
	 * override. */
	if (!sites_digest(accounts->engine->sites))
		return NULL;
	TRY(engine_scan_or_relaxed(accounts->engine, op, &user_override_table, name, SLICE_NONE,
		SLICE_NONE, SIZE_MAX, &rows));
	for (size_t i = 0; i < rows.count; i++)
		apply(op, &rows.rows[i], inout_user);
	return NULL;
}

bool overrides_are_allowed(const struct accounts *accounts)
{
	return sites_any_is_out(accounts->engine->sites);
}

struct error *override_write(struct op *op, struct accounts *accounts, struct slice name,
	enum override_kind kind, const struct user *changed)
{
	const struct user disabling = {.account_id = changed->account_id};
	return rows_put(accounts->engine, op, &user_override_table, name,
		key_kind_row(&op->arena, (uint8_t)kind), &user_row,
		kind == OVERRIDE_PASSWORD ? changed : &disabling,
		MAX_OF(clock_realtime_us(), version_in(changed, kind) + 1));
}

struct error *overrides_delete(
	struct op *op, struct accounts *accounts, struct slice name, const struct user *user)
{
	struct mutations rows = {.arena = &op->arena};
	for (int kind = 0; kind < OVERRIDE_KINDS; kind++)
		if (version_in(user, (enum override_kind)kind))
			mutations_delete(&rows, &user_override_table, name,
				key_kind_row(&op->arena, (uint8_t)kind),
				version_in(user, (enum override_kind)kind));
	return engine_write(accounts->engine, op, rows.items, rows.count, DURABLE);
}
