/* Stores the sending limits of users and domains. */

#include "mta/limits/limits.h"

#include <stdatomic.h>

#include "base/clock.h"
#include "storage/engine/rows.h"
#include "users/directory/accounts.h"
#include "storage/schema/sending.h"

static uint64_t default_limit;
uint64_t sending_forward_factor;
bool sending_brake_is_on;
static _Atomic uint64_t changes;

/* clang-format off */
const struct setting sending_limit_settings[] = {
	{"outbound.daily_recipients", SETTING_NUMBER, &default_limit, .default_value = "1000", .max = 1000000000, .reloadable = true,
		.help = "Recipients that one login may send to in a day (UTC), unless the user or the domain has a limit of its own. 0: no limit."},
	{"outbound.forward_factor", SETTING_NUMBER, &sending_forward_factor, .default_value = "10", .max = 1000000, .reloadable = true,
		.help = "A user's forward and Sieve redirects may send other people's mail to this many times the user's daily limit of recipients. Further mail stays in the mailbox. 0: no limit."},
	{"outbound.brake", SETTING_BOOL, &sending_brake_is_on, .default_value = "yes", .reloadable = true,
		.help = "Hold the mail of a login that suddenly sends like a thief. Turning it off releases no login."},
	{},
};
/* clang-format on */

static struct slice scope_of(struct arena *arena, struct limit_owner owner)
{
	return ID_IS_NIL(owner.account) ? owner.domain
					: slice_from_cstr(uuid_text(arena, owner.account.uuid));
}

/* *ret_version is 0 if there is no row. */
static struct error *read_limit(struct op *op, struct accounts *accounts, struct limit_owner owner,
	uint64_t *ret_limit, uint64_t *ret_version)
{
	struct stored_sending_limit stored = {0};
	struct engine_row row;
	bool found = false;
	TRY(engine_get(mail_store_engine(accounts_store(accounts)), op, &sending_limit_table,
		scope_of(&op->arena, owner), key_kind_row(&op->arena, 0), READ_NORMAL, &found,
		&row));
	*ret_version = found ? row.version : 0;
	if (found)
		TRY(row_decode(op, &stored_sending_limit_row, row.value, &stored));
	*ret_limit = stored.recipients;
	return NULL;
}

struct error *sending_limit_get(
	struct op *op, struct accounts *accounts, struct limit_owner owner, uint64_t *ret_limit)
{
	uint64_t version;
	return read_limit(op, accounts, owner, ret_limit, &version);
}

struct error *sending_limit_set(
	struct op *op, struct accounts *accounts, struct limit_owner owner, uint64_t limit)
{
	uint64_t before, version = 0;
	struct error *err = read_limit(op, accounts, owner, &before, &version);
	if (err && err->kind != ERR_CORRUPT)
		return err;
	if (!limit && !version && !err)
		return NULL;
	const struct mutation write = {.table = &sending_limit_table,
		.partition = scope_of(&op->arena, owner),
		.key = key_kind_row(&op->arena, 0),
		.value = limit ? row_encode_in(&op->arena, &stored_sending_limit_row,
					 &(struct stored_sending_limit){limit})
			       : SLICE_NONE,
		.version = rows_version_above(version),
		.is_delete = !limit};
	err = engine_write(mail_store_engine(accounts_store(accounts)), op, &write, 1, DURABLE);
	changes++;
	return err;
}

struct error *sending_limit_in_force(
	struct op *op, struct accounts *accounts, struct limit_owner owner, uint64_t *ret_limit)
{
	TRY(sending_limit_get(op, accounts, owner, ret_limit));
	if (!*ret_limit && !ID_IS_NIL(owner.account))
		TRY(sending_limit_get(
			op, accounts, (struct limit_owner){.domain = owner.domain}, ret_limit));
	if (!*ret_limit)
		*ret_limit = default_limit;
	return NULL;
}

uint64_t sending_limit_changes(void)
{
	return changes;
}
