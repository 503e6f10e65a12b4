/* Disables and removes a user. */

#include "jobs/lifecycle/lifecycle.h"

#include "base/clock.h"
#include "jobs/lifecycle/queued.h"
#include "jobs/lifecycle/ways.h"
#include "jobs/lifecycle/ways_private.h"
#include "jobs/migrate/imap/import.h"
#include "mail/store/account/expiry_rules.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"
#include "mta/limits/limits.h"
#include "mta/queue/manage.h"
#include "mta/rules/lists.h"
#include "net/session/session.h"
#include "storage/cluster/nodes.h"
#include "storage/engine/reserve.h"
#include "storage/engine/rows.h"
#include "storage/schema/table_policy.h"
#include "users/directory/addresses/leavers.h"
#include "users/directory/addresses/memberships.h"
#include "users/directory/rename.h"
#include "users/directory/replacement.h"
#include "users/directory/addresses/rewriting.h"
#include "jobs/lifecycle/removed.h"
#include "users/auth/delegation.h"

#define WAIT_FOR_COMMANDS_NS (5 * NS_PER_S)

struct error *lifecycle_end_sessions(
	struct op *op, struct mail_store *store, struct account_id account)
{
	struct engine *engine = mail_store_engine(store);
	const struct ended_account ended = {account.uuid, clock_realtime_us()};
	const uint64_t now_ns = clock_monotonic_ns(), until_ns = now_ns + WAIT_FOR_COMMANDS_NS;
	struct error *err = engine->is_shared ? node_announce_ended(op, engine, &ended) : NULL;
	while (session_disconnect_account(account.uuid, now_ns) && clock_monotonic_ns() < until_ns)
		clock_sleep_ns(5 * NS_PER_MS);
	if (!err)
		return NULL;
	return op_fail(op, ERR_UNCERTAIN,
		"the change was made, but other nodes may not close the user's sessions: %s",
		error_chain(&op->arena, err));
}

struct error *lifecycle_end_shared_sessions(struct op *op, const struct lifecycle *life)
{
	struct delegate_info *delegates;
	size_t count;
	TRY(lifecycle_end_sessions(op, life->store, life->user.account));
	struct error *err =
		delegation_list(op, life->accounts, life->user.account, &delegates, &count);
	if (err)
		return op_fail(op, ERR_UNCERTAIN,
			"the change was made; repeat the request to close the delegates' sessions: "
			"%s",
			error_chain(&op->arena, err));

	for (size_t i = 0; i < count; i++)
		TRY(lifecycle_end_sessions(op, life->store, delegates[i].account));
	return NULL;
}

struct error *lifecycle_set_enabled(
	struct op *op, const struct lifecycle *life, bool enabled, uint64_t *ret_recipients)
{
	*ret_recipients = 0;
	/* The leaving is undone before the user is enabled, so that a repeated request still finds
	 * a leaver. */
	if (enabled && life->user.has_left)
		TRY(lifecycle_undo_leaving(op, life));
	TRY(user_set_enabled_by(
		op, life->accounts, life->user.address, enabled, !life->caller_domains.len));
	if (!enabled)
		TRY(lifecycle_end_sessions(op, life->store, life->user.account));
	if (!life->queue)
		return NULL;
	struct error *err = queued_mail_hold_for_login(op, life, !enabled, ret_recipients);
	if (err)
		return op_fail(op, ERR_UNCERTAIN,
			"the user is %s; repeat the request to %s the queued mail: %s",
			enabled ? "enabled" : "disabled", enabled ? "release" : "hold",
			error_chain(&op->arena, err));
	return NULL;
}

struct error *lifecycle_find_skipping(struct op *op, const struct lifecycle *life,
	struct slice **ret_addresses, size_t *ret_count)
{
	struct memberships all = {0};
	if (life->user.has_left)
		TRY(memberships_find(op, life->accounts, &life->user, &all));
	*ret_addresses = ARENA_ARRAY(&op->arena, struct slice, all.count + 1);
	*ret_count = 0;
	for (size_t i = 0; i < all.count; i++) {
		bool is_skipped;
		TRY(membership_is_skipped(
			op, life->accounts, &all.items[i], life->user.address, &is_skipped));
		if (is_skipped)
			(*ret_addresses)[(*ret_count)++] =
				ways_visible_name(life, all.items[i].address);
	}
	return NULL;
}

static struct error *clear_owned_tables(
	struct op *op, struct engine *engine, struct account_id account)
{
	size_t count;
	const struct table *const *tables = table_all(&count);
	for (size_t i = 0; i < count; i++)
		if (table_policy_of(tables[i]).owner == OWNER_USER)
			TRY(rows_clear(engine, op, tables[i], ID_SLICE(account)));
	return NULL;
}

/* Removes what is stored under the account's id, except for its mail. */
static struct error *clear_account(
	struct op *op, const struct lifecycle *life, struct queued_mail *ret_mail)
{
	const struct account_id account = life->user.account;
	struct engine *engine = mail_store_engine(life->store);
	/* Items that are too damaged to be listed are deleted with their partition below. */
	struct error *err = ways_end(op, life, ON_REMOVAL, 0, &(struct procedure){0});
	if (err && err->kind != ERR_CORRUPT)
		return err;
	TRY(queued_mail_count(op, life, ret_mail));
	if (ret_mail->scheduled)
		TRY(queued_mail_hold(op, life, true));
	TRY(queued_mail_replace_brake(op, life));

	TRY(clear_owned_tables(op, engine, account));
	TRY(import_forget(op, life->store, account, true));
	TRY(rule_lists_purge(op, life->rule_lists, (struct list_owner){account}));
	TRY(sending_limit_set(op, life->accounts, (struct limit_owner){account}, 0));
	return expiry_rules_remove(
		op, engine, slice_from_cstr(uuid_text(&op->arena, account.uuid)), SLICE_NONE);
}

struct error *lifecycle_finish_replacement(struct op *op, const struct lifecycle *life)
{
	struct lifecycle former = *life;
	former.user.account = life->user.former_account;
	if (ID_IS_NIL(former.user.account))
		return NULL;

	TRY(lifecycle_end_sessions(op, life->store, former.user.account));
	TRY(clear_account(op, &former, &(struct queued_mail){0}));
	return user_remove_former_account(op, life->accounts, &life->user);
}

static struct error *remove_belongings(struct op *op, const struct lifecycle *life,
	struct user_references *ret_removed, struct queued_mail *ret_mail)
{
	const struct user_info *user = &life->user;
	TRY(lifecycle_finish_replacement(op, life));
	TRY(clear_account(op, life, ret_mail));
	if (!life->keeps_references)
		TRY(user_remove_references(
			op, life->accounts, user->address, user->account, ret_removed));
	return user_delete(op, life->accounts, user->address, user->account);
}

struct error *lifecycle_remove(struct op *op, const struct lifecycle *life,
	struct user_references *ret_removed, struct queued_mail *ret_mail)
{
	USE_DISK_RESERVE(op);
	const struct user_info *user = &life->user;
	struct account_status facts;
	struct error *err = account_status_get(op, life->store, user->account, &facts);
	if (!err)
		TRY(user_must_be_sole_name(op, life->accounts, user->address, user->account));
	/* A repeated removal keeps the first record, because the domain may have changed its owner
	 * since. */
	if (!user->is_leaving)
		TRY(removed_user_record(op, life));
	/* The user is locked out first, even if the account cannot be read, because anything that a
	 * session still created would have no owner. */
	TRY(user_leave(op, life->accounts, user->address, user->account));
	TRY(lifecycle_end_sessions(op, life->store, user->account));
	if (!err || err->kind == ERR_NOT_FOUND)
		err = remove_belongings(op, life, ret_removed, ret_mail);
	if (err)
		return op_fail(op, ERR_UNCERTAIN,
			"the user can no longer log in; repeat the request to finish the removal "
			"of the account %s: %s",
			uuid_text(&op->arena, user->account.uuid), error_chain(&op->arena, err));
	/* The import records are removed once more, because a running import may have added some
	 * since remove_belongings() removed them. */
	return import_forget(op, life->store, user->account, true);
}
