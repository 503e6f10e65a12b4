/* Builds the Session object, and finds a user's accounts and their states (RFC 8620 section 2). */

#include <xxhash.h>

#include "base/clock.h"
#include "base/sync.h"
#include "users/access/sharing.h"
#include "users/auth/delegation_index.h"
#include "users/directory/account.h"
#include "front/jmap/core/request_private.h"
#include "users/directory/tenants/tenants.h"

/* The session's state depends on every sharer's folders, and each response carries it. With more
 * sharers than this, a node reuses the state for a short time. The state is only a hint to fetch
 * the Session again: each method checks the rights itself. */
#define EXACT_SHARERS_MAX 16
#define STATE_REUSED_NS (10 * NS_PER_S)

static struct recent_state {
	uint64_t key; /* a hash of the user and the sharers, so that a new sharer shows at once */
	uint64_t state, until_ns;
} recent_states[1024];
static struct mutex recent_lock = MUTEX_INIT;

struct session_account {
	struct account_id id;
	struct slice name;
	bool is_read_only;
	bool is_delegated;
};

struct sharer_list {
	struct account_id *owners;
	size_t count;
};

/* *ret_has is set if the user may list one of the account's folders. */
static struct error *examine(struct op *op, const struct jmap_user *user, struct account_id account,
	bool *ret_has, bool *ret_is_read_only)
{
	struct mailbox_list list;
	struct access_mailbox *access;
	TRY(access_list(op, user->who, account, &list, &access));
	*ret_has = list.count > 0;
	*ret_is_read_only = true;
	for (size_t i = 0; i < list.count; i++)
		*ret_is_read_only &= !access_may_change(&access[i]);
	return NULL;
}

struct error *jmap_has_account(
	struct op *op, const struct jmap_user *user, struct account_id account)
{
	bool has = true, is_read_only;
	if (!principal_owns(user->who, account))
		TRY(examine(op, user, account, &has, &is_read_only));
	return has ? NULL : op_fail(op, ERR_NOT_FOUND, "no such account");
}

struct error *jmap_check_write_access(struct jmap_call *call)
{
	bool has, is_read_only = false;
	if (!principal_owns(call->user->who, call->account))
		TRY(examine(call->op, call->user, call->account, &has, &is_read_only));
	return is_read_only ? jmap_fail(call, "accountReadOnly", "The account is read-only") : NULL;
}

static struct error *list_accounts(struct op *op, const struct jmap_user *user,
	const struct sharer_list *sharers, struct session_account **ret_accounts, size_t *ret_count)
{
	const struct account_id *owners = sharers->owners;
	const size_t owner_count = sharers->count;
	*ret_accounts = ARENA_ARRAY(&op->arena, struct session_account, owner_count + 1);
	**ret_accounts = (struct session_account){user->who.account, user->address};
	*ret_count = 1;
	for (size_t i = 0; i < owner_count; i++) {
		struct session_account account = {owners[i]};
		bool has = false;
		if (!principal_owns(user->who, owners[i]))
			TRY(examine(op, user, owners[i], &has, &account.is_read_only));
		struct error *err =
			has ? account_address(op, user->who.accounts, owners[i], &account.name)
			    : NULL;
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		if (has && !err)
			(*ret_accounts)[(*ret_count)++] = account;
	}
	return NULL;
}

struct error *jmap_accounts(struct op *op, const struct jmap_user *user,
	struct account_id **ret_accounts, size_t *ret_count)
{
	struct sharer_list sharers;
	struct session_account *accounts;
	TRY(access_sharers(op, user->who, &sharers.owners, &sharers.count));
	TRY(list_accounts(op, user, &sharers, &accounts, ret_count));
	*ret_accounts = ARENA_ARRAY(&op->arena, struct account_id, *ret_count);
	for (size_t i = 0; i < *ret_count; i++)
		(*ret_accounts)[i] = accounts[i].id;
	return NULL;
}

static uint64_t recent_key(const struct jmap_user *user, const struct sharer_list *sharers)
{
	return XXH3_64bits_withSeed(sharers->owners, sharers->count * sizeof(*sharers->owners),
		XXH3_64bits(user->address.ptr, user->address.len));
}

static const char *format_state(struct op *op, uint64_t state)
{
	return arena_printf(&op->arena, "%016llx", (unsigned long long)state);
}

/* Computes the state, and keeps it for jmap_session_state(). */
static const char *make_state(
	struct op *op, uint64_t key, const struct session_account *accounts, size_t count)
{
	struct buf all = buf_in(&op->arena);
	buf_append(&all, SLICE(HOLDFAST_VERSION));
	buf_append(&all, slice_of(&jmap_limits, sizeof(jmap_limits)));
	for (size_t i = 0; i < count; i++) {
		buf_append(&all, ID_SLICE(accounts[i].id));
		buf_slice(&all, accounts[i].name);
		buf_u8(&all, accounts[i].is_read_only);
	}
	const uint64_t state = XXH3_64bits(all.ptr, all.len);
	AUTO_LOCK(&recent_lock);
	recent_states[key % ARRAY_SIZE(recent_states)] =
		(struct recent_state){key, state, clock_monotonic_ns() + STATE_REUSED_NS};
	return format_state(op, state);
}

static const char *find_recent_state(struct op *op, uint64_t key)
{
	AUTO_LOCK(&recent_lock);
	const struct recent_state *recent = &recent_states[key % ARRAY_SIZE(recent_states)];
	return recent->key == key && clock_monotonic_ns() < recent->until_ns
		       ? format_state(op, recent->state)
		       : NULL;
}

struct error *jmap_session_state(
	struct op *op, const struct jmap_user *user, const char **ret_state)
{
	struct sharer_list sharers;
	struct session_account *accounts;
	size_t count;
	TRY(access_sharers(op, user->who, &sharers.owners, &sharers.count));
	const uint64_t key = recent_key(user, &sharers);
	*ret_state = sharers.count > EXACT_SHARERS_MAX ? find_recent_state(op, key) : NULL;
	if (*ret_state)
		return NULL;
	TRY(list_accounts(op, user, &sharers, &accounts, &count));
	*ret_state = make_state(op, key, accounts, count);
	return NULL;
}

static json_t *describe_account(const struct jmap_user *user, const struct session_account *account)
{
	bool is_own = principal_owns(user->who, account->id);
	json_t *capabilities = json_object();
	for (size_t i = 0; i < jmap_capability_count; i++) {
		const struct jmap_capability *capability = jmap_capabilities[i];
		bool is_whole =
			is_own || (account->is_delegated && !capability->excludes_delegates);
		if (!capability->is_server_only && (is_whole || !capability->is_personal))
			jmap_put(capabilities, capability->uri,
				capability->describe_account
					? capability->describe_account(user, is_whole)
					: json_object());
	}
	return json_pack("{so sb sb so}", "name", jmap_text(account->name), "isPersonal", is_own,
		"isReadOnly", account->is_read_only, "accountCapabilities", capabilities);
}

/* The session's state does not cover delegated accounts, because every request would then need a
 * read for them. */
static struct error *add_delegated(struct op *op, const struct jmap_user *user, json_t *described)
{
	struct account_id *owners;
	size_t count;
	TRY(delegation_index_list(op, user->who.accounts, user->who.account, &owners, &count));
	for (size_t i = 0; i < count; i++) {
		struct session_account account = {owners[i], .is_delegated = true};
		struct error *err =
			account_address(op, user->who.accounts, owners[i], &account.name);
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
		bool is_foreign = true;
		if (!err)
			TRY(tenants_differ(
				op, user->who.accounts, user->address, account.name, &is_foreign));
		if (!is_foreign)
			jmap_put(described, jmap_id_of(JMAP_ACCOUNT, owners[i].uuid).text,
				describe_account(user, &account));
	}
	return NULL;
}

static json_t *url(const struct jmap_user *user, const char *path)
{
	return json_sprintf(SLICE_FMT "%s", SLICE_ARG(user->base_url), path);
}

struct error *jmap_session(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, json_t **ret_session)
{
	struct sharer_list sharers;
	struct session_account *accounts;
	size_t count;
	TRY(access_sharers(op, user->who, &sharers.owners, &sharers.count));
	TRY(list_accounts(op, user, &sharers, &accounts, &count));
	json_auto_t *described = json_object();
	for (size_t i = 0; i < count; i++)
		jmap_put(described, jmap_id_of(JMAP_ACCOUNT, accounts[i].id.uuid).text,
			describe_account(user, &accounts[i]));
	TRY(add_delegated(op, user, described));
	json_t *capabilities = json_object(), *primary = json_object();
	for (size_t i = 0; i < jmap_capability_count; i++) {
		const struct jmap_capability *capability = jmap_capabilities[i];
		jmap_put(capabilities, capability->uri,
			capability->describe ? capability->describe(user) : json_object());
		if (!capability->is_server_only)
			jmap_put(primary, capability->uri,
				jmap_id_json(JMAP_ACCOUNT, user->who.account.uuid));
	}
	*ret_session = json_pack("{so sO so so so so so so ss}", "capabilities", capabilities,
		"accounts", described, "primaryAccounts", primary, "username",
		jmap_text(user->address), "apiUrl", url(user, "/jmap/api"), "downloadUrl",
		url(user, "/jmap/download/{accountId}/{blobId}/{name}?type={type}"), "uploadUrl",
		url(user, "/jmap/upload/{accountId}"), "eventSourceUrl",
		url(user, "/jmap/events?types={types}&closeafter={closeafter}&ping={ping}"),
		"state", make_state(op, recent_key(user, &sharers), accounts, count));
	return *ret_session ? NULL : op_fail(op, ERR_INVALID, "the server's URL is not UTF-8");
}

struct error *jmap_states(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, struct account_id account, json_t *states)
{
	struct jmap_call call;
	struct error *err = NULL;
	TRY(jmap_has_account(op, user, account));
	jmap_call_begin(op, service, user, account, &call);
	for (size_t i = 0; i < jmap_capability_count && !err; i++) {
		const struct jmap_capability *capability = jmap_capabilities[i];
		if (capability->add_states &&
			(!capability->is_personal || principal_owns(user->who, account)))
			err = capability->add_states(&call, states);
	}
	jmap_call_end(&call);
	return err;
}
