/* Lets a delegate act in a delegated account, and answers Delegate and DelegatedAccount calls. The
 * id of either object is the other user's account id. */

#include "front/jmap/james/delegation.h"

#include "users/access/sharing.h"
#include "users/auth/delegation.h"
#include "users/auth/delegation_index.h"
#include "base/clock.h"
#include "base/log.h"
#include "storage/cluster/nodes.h"
#include "front/jmap/core/get.h"
#include "front/jmap/core/set.h"
#include "front/jmap/http/settings.h"
#include "mail/store/store.h"
#include "net/session/session.h"

struct error *jmap_act_in(
	struct op *op, struct account_id account, const struct jmap_user **inout_user)
{
	const struct jmap_user *user = *inout_user;
	const struct auth_identity actor = {.account = user->who.account, .address = user->address};
	struct auth_identity owner;
	enum acting_right right;
	struct slice address;
	bool is_listed = false;
	if (user->auth && !principal_owns(user->who, account))
		TRY(delegation_index_has(
			op, user->who.accounts, account, user->who.account, &is_listed));
	if (!is_listed)
		return NULL;
	TRY(account_address(op, user->who.accounts, account, &address));
	TRY(delegation_authorize(op, user->auth, &actor, address, &owner, &right));
	if (right == ACTS_NOT || !ID_EQUAL(owner.account, account))
		return NULL;
	log_info(op, "impersonation", FIELD_TEXT("protocol", "jmap"),
		FIELD_SLICE("peer", user->peer), FIELD_SLICE("actor", user->address),
		FIELD_SLICE("user", address), FIELD_TEXT("right", "delegate"));
	struct jmap_user *acting = ARENA_NEW(&op->arena, struct jmap_user);
	*acting = *user;
	acting->who.account = account;
	acting->address = address;
	acting->auth = NULL;
	*inout_user = acting;
	return NULL;
}

static json_t *object_of(struct account_id account, struct slice address)
{
	return json_pack("{so so}", "id", jmap_id_json(JMAP_ACCOUNT, account.uuid), "username",
		jmap_text(address));
}

struct error *james_delegate_get(struct jmap_call *call)
{
	json_t *objects = jmap_keep(call, json_array());
	struct delegate_info *delegates;
	size_t count;
	TRY(delegation_list(call->op, call->service->accounts, call->account, &delegates, &count));
	for (size_t i = 0; i < count; i++) {
		struct access_user user;
		TRY(access_find_user(call->op, call->user->who, delegates[i].address, &user));
		jmap_add(objects, object_of(user.account, user.address));
	}
	return jmap_get_from(call, "id username", NULL, objects);
}

struct error *james_delegated_account_get(struct jmap_call *call)
{
	json_t *objects = jmap_keep(call, json_array());
	struct account_id *owners;
	size_t count;
	TRY(delegation_index_list(
		call->op, call->service->accounts, call->account, &owners, &count));
	for (size_t i = 0; i < count; i++) {
		struct slice address;
		TRY(account_address(call->op, call->service->accounts, owners[i], &address));
		jmap_add(objects, object_of(owners[i], address));
	}
	return jmap_get_from(call, "id username", NULL, objects);
}

static struct error *grant(struct jmap_call *call, void *context, json_t *object, json_t *report)
{
	struct op *op = call->op;
	struct access_user delegate;
	bool is_barred = false;
	if (!jmap_config.users_delegate)
		return jmap_fail(call, "forbidden", "Only an administrator can add a delegate");
	TRY(jmap_check_writable(call, NULL, object, "username"));
	struct error *err = access_find_user(
		op, call->user->who, json_slice(json_object_get(object, "username")), &delegate);
	if (!err)
		err = access_is_barred(
			op, call->user->who, call->account, delegate.address, &is_barred);
	if (is_barred || (err && err->kind == ERR_NOT_FOUND))
		return jmap_fail_property(call, "username", "Unknown user");
	TRY(err);
	TRY(delegation_grant(op, call->service->accounts, call->account, delegate.account));
	log_info(op, "delegate-added", FIELD_SLICE("user", call->user->address),
		FIELD_SLICE("delegate", delegate.address), FIELD_SLICE("peer", call->user->peer));
	jmap_put(report, "id", jmap_id_json(JMAP_ACCOUNT, delegate.account.uuid));
	return NULL;
}

/* Revokes a delegation and ends sessions, because the delegate may be logged in as the owner over
 * IMAP or another protocol. */
static struct error *revoke_and_disconnect(
	struct jmap_call *call, struct account_id owner, struct account_id delegate)
{
	struct op *op = call->op;
	struct engine *engine = mail_store_engine(call->service->store);
	struct error *err = delegation_revoke(op, call->service->accounts, owner, delegate);
	const bool is_gone = err && err->kind == ERR_NOT_FOUND;
	if (err && err->kind != ERR_UNCERTAIN && !is_gone)
		return err;
	/* If the delegation is already gone, an earlier call may have failed to end the sessions.
	 * The other account could then also be a stranger's, so the caller's own sessions are ended
	 * instead. They include the sessions in which one user acts for the other. */
	const struct ended_account ended = {
		(is_gone ? call->account : delegate).uuid, clock_realtime_us()};
	session_disconnect_account(ended.account, clock_monotonic_ns());
	struct error *untold = engine->is_shared ? node_announce_ended(op, engine, &ended) : NULL;
	if (untold)
		return op_fail(op, ERR_UNCERTAIN,
			"other nodes may not close the delegate's sessions: %s",
			error_chain(&op->arena, untold));
	return err;
}

/* Revokes a delegation. `context` points to a bool that is true if the user is the account's owner,
 * and false if the user is the delegate. */
static struct error *destroy(struct jmap_call *call, void *context, const char *id)
{
	const bool *is_owner = context;
	struct account_id other;
	if (!jmap_id_parse(id, JMAP_ACCOUNT, &other.uuid))
		return jmap_fail(call, "notFound", "No such delegation");
	return *is_owner ? revoke_and_disconnect(call, call->account, other)
			 : revoke_and_disconnect(call, other, call->account);
}

struct error *james_delegate_set(struct jmap_call *call)
{
	static const struct jmap_setter setter = {.create = grant, .destroy = destroy};
	return jmap_set(call, &setter, &(bool){true});
}

struct error *james_delegated_account_set(struct jmap_call *call)
{
	static const struct jmap_setter setter = {.destroy = destroy};
	return jmap_set(call, &setter, &(bool){false});
}
