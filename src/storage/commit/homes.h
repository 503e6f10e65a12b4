#pragma once

/* Reads and writes `account_home`: the epochs and generations of an account. Only for an engine
 * that has had several data centres. Any thread. */

#include "storage/commit/head.h"
#include "storage/schema/homes.h"

struct generation {
	struct epoch last;      /* the last epoch that is recorded */
	unsigned previous_site; /* the data centre of the epoch before `last`, if there is one */
	bool is_open, is_reported;
	enum generation_stage stage; /* the highest stage recorded; 0: none */
	struct home_stage opening;
};

struct account_homes {
	struct generation *items; /* ascending */
	size_t count;             /* 0: no such account */
	const struct generation *live;
	struct engine_rows rows;
};

/* Reads the account's generations into the arena. `level` is READ_NORMAL or READ_EVERYWHERE. */
MUST_CHECK struct error *homes_read(struct op *op, struct engine *engine, struct account_id account,
	enum read_level level, struct account_homes *ret_homes);

const struct generation *homes_find(const struct account_homes *homes, uint32_t generation);

/* Finds the data centre that is needed to read the generation. Normally that is its home. If a
 * planned move has not created the last epoch yet, and the move's source is lost, it is that
 * source. */
MUST_CHECK struct error *generation_find_required_site(struct op *op, struct engine *engine,
	struct account_id account, const struct generation *generation, unsigned *ret_site);

/* Is there mail to merge from this generation, or are there rows of it to delete? */
bool generation_is_pending(struct sites *sites, const struct account_homes *homes,
	const struct generation *generation);
bool homes_are_settled(struct sites *sites, const struct account_homes *homes);

MUST_CHECK struct error *homes_record_epoch(struct op *op, struct engine *engine,
	struct account_id account, struct epoch epoch, enum engine_durability durability);

/* These two functions write with DURABLE_EVERYWHERE. */
MUST_CHECK struct error *homes_record_stage(struct op *op, struct engine *engine,
	struct account_id account, uint32_t generation, enum generation_stage stage,
	const struct home_stage *details);
MUST_CHECK struct error *homes_resend(struct op *op, struct engine *engine,
	struct account_id account, const struct account_homes *homes);

/* Chooses and records the home data centre of an account that is about to be created. */
MUST_CHECK struct error *homes_choose_first(
	struct op *op, struct engine *engine, struct account_id account);

/* Reads an epoch's static row, through op->via. */
MUST_CHECK struct error *epoch_read_state(struct op *op, struct engine *engine,
	struct account_id account, struct epoch epoch, bool *ret_found,
	struct account_static *ret_state);

static inline struct slice key_epoch(
	struct arena *arena, struct account_id account, struct epoch epoch)
{
	return key_account(arena, generation_id(account, epoch.generation), epoch.move);
}
