/* Finds and ends the ways by which mail or notifications leave an account, and the aliases that
 * deliver to the account. */

#include "format/sieve/redirects.h"
#include "jobs/lifecycle/ways_private.h"
#include "mail/store/store.h"
#include "storage/engine/rows.h"
#include "storage/schema/push.h"
#include "users/directory/addresses/throwaways.h"
#include "users/directory/addresses/memberships.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/addresses/send_as.h"
#include "users/identity/identities.h"
#include "users/scripts/script_edits.h"

#define PUSH_ROWS_MAX 1000
#define SCRIPT_TARGETS_MAX 1000

struct error *way_find_push(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct engine_rows rows;
	TRY(engine_scan(mail_store_engine(life->store), op, &push_subscription_table,
		ID_SLICE(life->user.account), key_kind_row(&op->arena, PUSH_SUBSCRIPTION),
		key_kind_row(&op->arena, PUSH_SENT), PUSH_ROWS_MAX, false, READ_NORMAL, &rows));
	for (size_t i = 0; i < rows.count; i++) {
		struct push_subscription one;
		if (row_decode(op, &push_subscription_row, rows.rows[i].value, &one))
			one.device = SLICE("a damaged subscription");
		ways_add(op, ways, kind, "the push notifications to", one.device);
	}
	return NULL;
}

struct error *way_end_push(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return rows_clear(mail_store_engine(life->store), op, &push_subscription_table,
		ID_SLICE(life->user.account));
}

struct error *way_find_forwards(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct alias_info forward;
	struct error *err = forward_get(op, life->accounts, life->user.address, &forward);
	for (size_t i = 0; !err && i < forward.target_count; i++)
		ways_add(op, ways, kind, "the forward to", forward.targets[i]);
	return err && err->kind == ERR_NOT_FOUND ? NULL : err;
}

struct error *way_end_forward(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return forward_delete(op, life->accounts, life->user.address);
}

struct error *way_find_send_as(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct slice *domains;
	size_t count;
	TRY(send_as_list(op, life->accounts, life->user.address, &domains, &count));
	for (size_t i = 0; i < count; i++)
		ways_add(op, ways, kind, "the right to send for",
			ways_visible_name(life, domains[i]));
	return NULL;
}

struct error *way_end_send_as(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return send_as_set(op, life->accounts, &life->user, NULL, 0);
}

/* Lists the active script even if it sends nothing, because a thief's script may hide or discard
 * the replies to a fraud. */
struct error *way_find_script(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct script_set set;
	TRY(scripts_read(op, life->store, life->user.account, &set));
	const struct user_script *active = script_set_active(&set);
	if (active)
		ways_add(op, ways, kind, "the active Sieve script", active->name);
	return NULL;
}

static void add_script_target(
	struct op *op, struct ways *ways, size_t first, enum way_kind kind, struct slice address)
{
	for (size_t i = first; i < ways->count; i++)
		if (slice_equal(ways->items[i].name, address))
			return;
	ways_add(op, ways, kind,
		kind == WAY_REDIRECT ? "the Sieve script, which redirects mail to"
				     : "the Sieve script, which notifies",
		address);
}

/* All scripts are searched, because the active script may include the others. */
struct error *way_find_script_targets(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct script_set set;
	size_t first = ways->count;
	TRY(scripts_read(op, life->store, life->user.account, &set));
	for (size_t i = 0; i < set.count && script_set_active(&set); i++) {
		struct sieve_problem problem;
		struct slice *addresses = NULL;
		struct sieve_program *program = sieve_compile(op, set.scripts[i].source, &problem);
		size_t count = program ? (kind == WAY_REDIRECT ? sieve_list_redirects
							       : sieve_list_notified)(
						 &op->arena, program, &addresses)
				       : 0;
		sieve_program_unref(program);
		for (size_t k = 0; k < count && ways->count - first < SCRIPT_TARGETS_MAX; k++)
			add_script_target(op, ways, first, kind, addresses[k]);
	}
	return NULL;
}

struct error *way_end_script(struct op *op, const struct lifecycle *life, const struct way *way)
{
	struct script_set set;
	TRY(scripts_read(op, life->store, life->user.account, &set));
	return script_set_active(&set) ? scripts_edit(op, life->store, life->user.account,
						 &(struct script_edit){.kind = SCRIPT_ACTIVATE})
				       : NULL;
}

struct error *way_find_vacation(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct script_set set;
	TRY(scripts_read(op, life->store, life->user.account, &set));
	if (set.out_of_office.is_enabled)
		ways_add(op, ways, kind, "the vacation reply", SLICE_NONE);
	return NULL;
}

static struct error *turn_off(struct out_of_office *away, void *context)
{
	away->is_enabled = false;
	return NULL;
}

struct error *way_end_vacation(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return scripts_edit(op, life->store, life->user.account,
		&(struct script_edit){
			.kind = SCRIPT_EDIT_OUT_OF_OFFICE, .edit_out_of_office = turn_off});
}

static struct identity_owner identity_owner_of(const struct lifecycle *life)
{
	return (struct identity_owner){life->store, life->accounts, life->user.account};
}

struct error *way_find_identities(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct identities all;
	TRY(identities_read(op, identity_owner_of(life), false, &all));
	for (size_t i = 0; i < all.count; i++) {
		const struct identity *one = &all.items[i];
		for (size_t k = 0; k < one->bcc.count; k++)
			ways_add(op, ways, kind, "an identity's Bcc to", one->bcc.items[k].email)
				->id = one->id;
		for (size_t k = 0; k < one->reply_to.count; k++)
			ways_add(op, ways, kind, "an identity's Reply-To",
				one->reply_to.items[k].email)
				->id = one->id;
	}
	return NULL;
}

static struct error *clear_addresses(struct identity *identity, void *context)
{
	identity->bcc = identity->reply_to = (struct identity_addresses){0};
	return NULL;
}

struct error *way_end_identity(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return identity_update(op, identity_owner_of(life), way->id, clear_addresses, NULL);
}

struct error *way_find_aliases(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct memberships all;
	TRY(memberships_find(op, life->accounts, &life->user, &all));
	for (size_t i = 0; i < all.count; i++) {
		const struct membership *one = &all.items[i];
		if (one->is_sole != (kind == WAY_ALIAS))
			continue;
		ways_add(op, ways, kind,
			one->is_sole      ? "mail to"
			: one->is_forward ? "the copies of mail to"
					  : "the membership of",
			ways_visible_name(life, one->address));
	}
	return NULL;
}

struct error *way_find_throwaways(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways)
{
	struct throwaway_info *all;
	size_t count;
	TRY(throwaway_list(op, life->accounts, &life->user, &all, &count));
	for (size_t i = 0; i < count; i++)
		if (all[i].is_open)
			ways_add(op, ways, kind, "the throw-away address", all[i].address);
	return NULL;
}

/* Closes a throw-away address. Its alias stays, so that a catch-all does not get a removed user's
 * spam. */
struct error *way_end_throwaway(struct op *op, const struct lifecycle *life, const struct way *way)
{
	return throwaway_close(op, life->accounts, &life->user, way->name);
}
