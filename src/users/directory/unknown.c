/* Compares this data centre's records with those of a majority: see unknown.h. */

#include "users/directory/unknown.h"

#include "base/clock.h"
#include "users/directory/account_private.h"
#include "storage/engine/sites.h"

/* A recipient that leads to more names than this, and to no user, is a broken alias. */
#define NAMES_MAX 8
#define ATTEMPT_NS (2 * NS_PER_S)

static struct error *read_within(struct op *op, struct engine *engine, struct engine_read *reads,
	size_t count, enum read_level level)
{
	uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), ATTEMPT_NS);
	struct error *err = engine_get_many(engine, op, reads, count, level);
	op->deadline_ns = deadline_ns;
	return err;
}

/* A serial read needs only a majority, but contends with other serial reads of the same row, so a
 * read from every data centre is tried first. */
static struct error *read_majority(
	struct op *op, struct engine *engine, struct engine_read *reads, size_t count)
{
	if (!sites_are_cut(engine->sites) &&
		!read_within(op, engine, reads, count, READ_EVERYWHERE))
		return NULL;
	return read_within(op, engine, reads, count, READ_SERIAL);
}

static bool is_known_here(const struct engine_read *here, const struct engine_read *there)
{
	return !there->found || (here->found && slice_equal(here->row.value, there->row.value));
}

bool directory_may_lag(const struct accounts *accounts)
{
	return accounts->engine->has_remote_datacenters &&
	       !sites_any_is_out(accounts->engine->sites);
}

struct error *directory_confirm_unknown(struct op *op, struct accounts *accounts,
	struct slice domain, const struct slice *names, size_t count)
{
	struct engine *engine = accounts->engine;
	struct engine_read here[2 * NAMES_MAX + 1] = {{&domain_table, domain}},
						there[2 * NAMES_MAX + 1];
	size_t reads = 1;
	count = MIN_OF(count, (size_t)NAMES_MAX);
	for (size_t i = 0; i < 2 * count; i++)
		here[reads++] = (struct engine_read){
			i < count ? &user_table : &alias_table, names[i % count]};
	memcpy(there, here, sizeof(there));
	TRY(engine_get_many(engine, op, here, reads, READ_NORMAL));
	struct error *err = read_majority(op, engine, there, reads);
	if (err)
		return op_wrap(op, err,
			"the address is unknown here, and no majority of the replicas answers");
	for (size_t i = 0; i < reads; i++)
		if (!is_known_here(&here[i], &there[i]))
			return op_fail(op, ERR_UNAVAILABLE,
				"the address has just been changed in another data centre");
	return NULL;
}

struct error *directory_confirm_foreign(
	struct op *op, struct accounts *accounts, struct slice recipient)
{
	struct address parsed;
	bool is_local;
	if (!directory_may_lag(accounts))
		return NULL;
	TRY(address_normalise(op, accounts, recipient, &parsed));
	TRY(directory_confirm_unknown(op, accounts, parsed.domain, NULL, 0));
	TRY(domain_is_ours(op, accounts, parsed.domain, &is_local));
	return is_local ? op_fail(op, ERR_UNAVAILABLE, "the domain has just been added") : NULL;
}
