/* A throw-away address is an ordinary alias, so the resolver and renames need no special handling
 * for it. Closing the address replaces its target with a refusal. A row in the user's own partition
 * holds the address's note, and proves who made the address. */

#include "users/directory/addresses/throwaways.h"

#include "base/ascii.h"
#include "base/clock.h"
#include "base/random.h"
#include "mail/store/account/setting_note.h"
#include "storage/engine/rows.h"
#include "storage/schema/feature_level.h"
#include "users/directory/addresses/targets.h"

/* Closed addresses count towards this limit too, because their aliases stay. */
#define THROWAWAYS_MAX 200
#define PREFIX "tmp"
#define RANDOM_LENGTH 13
#define SYMBOLS "abcdefghijkmnpqrstuvwxyz23456789"
#define REFUSAL SLICE("error:550 5.1.1 Unknown recipient")

bool looks_like_throwaway(struct slice address)
{
	const size_t at = slice_find_char(address, '@');
	if (!slice_starts_with(address, SLICE(PREFIX)) || at != strlen(PREFIX) + RANDOM_LENGTH)
		return false;
	for (size_t i = strlen(PREFIX); i < at; i++)
		if (!strchr(SYMBOLS, AT(address, i)))
			return false;
	/* The digit distinguishes a throw-away address from a name that a person has chosen. */
	return ascii_is_digit(AT(address, strlen(PREFIX)));
}

static struct slice new_address(struct arena *arena, struct slice domain)
{
	uint8_t random[RANDOM_LENGTH];
	struct buf address = buf_in(arena);
	random_bytes(random, sizeof(random));
	buf_printf(&address, PREFIX "%d", 2 + random[0] % 8);
	for (size_t i = 1; i < sizeof(random); i++)
		buf_append_char(&address, SYMBOLS[random[i] % 32]);
	buf_printf(&address, "@" SLICE_FMT, SLICE_ARG(domain));
	return buf_as_slice(&address);
}

static bool leads_to(const struct alias_info *alias, const struct user_info *user)
{
	return alias->target_count == 1 && slice_equal(alias->targets[0], user->address);
}

struct error *throwaway_list(struct op *op, struct accounts *accounts, const struct user_info *user,
	struct throwaway_info **ret_all, size_t *ret_count)
{
	struct engine_rows rows;
	TRY(engine_scan(accounts->engine, op, &throwaway_table, ID_SLICE(user->account), SLICE_NONE,
		SLICE_NONE, SIZE_MAX, false, READ_NORMAL, &rows));
	*ret_all = ARENA_ARRAY(&op->arena, struct throwaway_info, rows.count + 1);
	*ret_count = 0;
	for (size_t i = 0; i < rows.count; i++) {
		struct throwaway_info one = {.address = slice_from(rows.rows[i].key, 1)};
		struct alias_info alias = {0};
		bool found = false;
		struct error *err = row_decode(op, &throwaway_row, rows.rows[i].value, &one.row);
		if (!err)
			err = alias_read(op, accounts, one.address, &alias, &found);
		if (engine_skip_damaged(op, &throwaway_table, err))
			continue;
		TRY(err);
		one.is_open = leads_to(&alias, user);
		if (found)
			(*ret_all)[(*ret_count)++] = one;
	}
	return NULL;
}

struct error *throwaway_create(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct slice note, struct slice *ret_address)
{
	const struct slice address = new_address(&op->arena, domain_of(user->address));
	const struct throwaway row = {note, clock_realtime_us()};
	size_t count;
	if (!features_allow(FEATURE_LEVEL_9))
		return op_fail(op, ERR_INVALID, "this requires feature level 9; upgrade all nodes");
	TRY(throwaway_list(op, accounts, user, &(struct throwaway_info *){NULL}, &count));
	if (count >= THROWAWAYS_MAX)
		return op_fail(op, ERR_LIMIT,
			"a user can have %d throw-away addresses; an administrator can remove "
			"closed ones",
			THROWAWAYS_MAX);

	/* The row is written first, because the user could not close an alias that has no row. */
	TRY(rows_put(accounts->engine, op, &throwaway_table, ID_SLICE(user->account),
		key_text_row(&op->arena, address), &throwaway_row, &row, row.created_us));
	TRY(alias_set(op, accounts, address, &user->address, 1));
	account_note_setting(op, accounts->store, user->account,
		"made the throw-away address " SLICE_FMT, SLICE_ARG(address));
	*ret_address = address;
	return NULL;
}

struct error *throwaway_close(struct op *op, struct accounts *accounts,
	const struct user_info *user, struct slice address)
{
	struct address parsed;
	struct alias_info alias = {0};
	bool found;
	TRY(address_normalise(op, accounts, address, &parsed));
	TRY(rows_get(accounts->engine, op, &throwaway_table, ID_SLICE(user->account),
		key_text_row(&op->arena, parsed.text), &throwaway_row, &found,
		&(struct throwaway){0}));
	if (!found)
		return op_fail(op, ERR_NOT_FOUND, "the user has no such throw-away address");

	/* An administrator may have given the alias to another user. */
	TRY(alias_read(op, accounts, parsed.text, &alias, &found));
	if (!leads_to(&alias, user))
		return NULL;
	const struct slice refusal = REFUSAL;
	TRY(alias_set_if_unchanged(op, accounts, parsed.text, &refusal, 1, alias.revision));
	account_note_setting(op, accounts->store, user->account,
		"closed the throw-away address " SLICE_FMT, SLICE_ARG(parsed.text));
	return NULL;
}
