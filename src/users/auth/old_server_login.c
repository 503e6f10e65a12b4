/* Logs in a user who lives on the old server. The password is checked by logging in to the old
 * server with it. For IMAP, POP3 and ManageSieve, that connection then becomes the session's proxy;
 * for submission it is closed. The old server knows nothing of this server's disabled users,
 * two-step login, login rules or limits on guessing, so those checks come first. A successful login
 * creates a user who is unknown here, and may store the password's hash, so that the password still
 * works after the move. */

#include "users/auth/old_server_login.h"

#include <stdatomic.h>

#include "users/activity/last_login.h"
#include "users/auth/guess_limit.h"
#include "users/auth/known_clients.h"
#include "users/auth/login_name.h"
#include "users/auth/login_policy.h"
#include "users/auth/password.h"
#include "users/auth/password_login.h"
#include "users/auth/settings.h"
#include "users/auth/token.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/log.h"
#include "base/random.h"
#include "users/directory/accounts.h"
#include "users/directory/ldap/ldap_users.h"
#include "users/directory/moving/old_server.h"
#include "users/directory/moving/residence.h"
#include "mail/store/account/mover.h"
#include "net/session/proxy.h"

#define HOLD_WAIT_NS (10 * NS_PER_S)
#define HOLD_POLL_NS (100 * NS_PER_MS)
/* At most this many logins wait for the switch of a move, because each occupies a thread of
 * LANE_LOGIN. */
#define WAITERS_MAX 4
#define CHECK_DEADLINE_NS (10 * NS_PER_S)
#define IDLE_CHECK_MS 10000
#define STORED_SLOTS 4096

/* ---- Storing passwords ---- */

/* `stored` remembers which passwords are stored already, which spares most logins a hash. The lock
 * also limits the hashing to one CPU. */
static pthread_mutex_t stored_lock = PTHREAD_MUTEX_INITIALIZER;
static uint8_t stored[STORED_SLOTS][SHA256_SIZE];
static uint64_t stored_salt;

static struct error *store_hash(struct op *op, struct accounts *accounts,
	const struct residence *user, struct slice password)
{
	const struct login login = {.address = user->address, .password = user->password};
	struct password_record record;
	uint8_t digest[SHA256_SIZE];
	bool matches = false;
	if (!stored_salt)
		stored_salt = random_u64() | 1;
	struct sha256 *hash = sha256_new();
	sha256_add(hash, slice_of(&stored_salt, sizeof(stored_salt)));
	sha256_add(hash, user->password);
	sha256_add(hash, SLICE("\n"));
	sha256_add(hash, password);
	sha256_end(hash, digest);
	uint8_t *slot = stored[(digest[0] << 8 | digest[1]) % STORED_SLOTS];
	if (memcmp(slot, digest, SHA256_SIZE) == 0)
		return NULL;
	if (user->password.len)
		TRY(password_check(op, &login, password, &matches));
	if (matches) {
		memcpy(slot, digest, SHA256_SIZE);
		return NULL;
	}
	TRY(password_adopt(op, password, password_wants_scram(), &record));
	return user_renew_password(op, accounts, &login, &record);
}

/* The master user's password is never stored, because some servers accept it under any user's
 * name. */
static struct error *store_password(struct op *op, struct accounts *accounts,
	const struct residence *user, struct slice password)
{
	struct remote_login master = {0};
	if (old_server.master_user)
		TRY(old_server_as_master(op, REMOTE_IMAP, user->address, &master));
	if (slice_equal(password, master.password) || looks_like_app_password(password) ||
		slice_equal(user->password, LDAP_PASSWORD_MARK))
		return NULL;
	pthread_mutex_lock(&stored_lock);
	struct error *err = store_hash(op, accounts, user, password);
	pthread_mutex_unlock(&stored_lock);
	return err && err->kind == ERR_CONFLICT ? NULL : err;
}

/* ---- The proxy ---- */

static bool is_still_away(void *accounts, struct slice address)
{
	AUTO_OP(op, "proxy");
	struct residence user;
	op.deadline_ns = clock_monotonic_ns() + CHECK_DEADLINE_NS;
	struct error *err = residence_get(&op, accounts, address, &user);
	if (err)
		log_warn(&op, "proxy-ended", FIELD_SLICE("user", address), FIELD_ERROR(&op, err));
	return !err && user.state == LIVES_AWAY && !user.is_disabled;
}

/* Hands the connection to the session's proxy. An idle POP3 session may lock the maildrop against
 * the last pass of a move, so such a session is checked more often. */
static void hand_over(struct op *op, const struct sasl_terms *terms, enum remote_protocol protocol,
	struct slice address, struct remote *remote)
{
	struct proxy_terms proxy = {
		.capabilities = arena_dup(&op->arena, remote_capabilities(remote)),
		.user = address,
		.may_go_on = is_still_away,
		.context = terms->backend->accounts,
		.lease_ms = RESIDENCE_LEASE_MS,
		.idle_ms = protocol == REMOTE_POP3 ? 0 : IDLE_CHECK_MS};
	proxy.fd = remote_detach(&op->arena, remote, &proxy.ssl, &proxy.unread);
	session_prepare_proxy(terms->session, &proxy);
}

/* Returns false for submission, which uses the old server only to check the password. */
static bool is_proxied(const struct session *session, enum remote_protocol *ret_protocol)
{
	const char *name = session_protocol(session)->name;
	*ret_protocol = strcmp(name, "pop3") == 0          ? REMOTE_POP3
			: strcmp(name, "managesieve") == 0 ? REMOTE_SIEVE
							   : REMOTE_IMAP;
	return *ret_protocol != REMOTE_IMAP || strcmp(name, "imap") == 0;
}

/* ---- Logins ---- */

/* Waits while the user's move is in its hold, because a client shows a failed login to its user,
 * but not a slow login. */
static struct error *await_switch(struct op *op, struct accounts *accounts, struct residence *user)
{
	static atomic_uint waiters;
	uint64_t until_ns = clock_monotonic_ns() + HOLD_WAIT_NS;
	struct error *err = NULL;
	bool may_wait = ++waiters <= WAITERS_MAX;
	while (may_wait && !err && user->state == LIVES_HELD && clock_monotonic_ns() < until_ns) {
		clock_sleep_ns(HOLD_POLL_NS);
		err = residence_get(op, accounts, user->address, user);
	}
	waiters--;
	TRY(err);
	return user->state == LIVES_HELD
		       ? op_fail(op, ERR_UNAVAILABLE, "the mailbox is being moved")
		       : NULL;
}

/* The move unlocks the account just after the switch. A login may arrive before the unlock, or a
 * crash may prevent it, so the login unlocks the account too. */
static struct error *unlock(struct op *op, struct mail_store *store, struct account_id account)
{
	bool is_locked;
	TRY(account_is_locked(op, store, account, &is_locked));
	return is_locked ? account_unlock(op, store, account) : NULL;
}

/* Creates a user whom the old server knows and this server does not, unless LDAP has that user. */
static struct error *create_user(struct op *op, struct accounts *accounts, struct residence *user)
{
	struct user_info info;
	struct error *err = user_get(op, accounts, user->address, &info);
	if (err && err->kind == ERR_NOT_FOUND)
		err = user_create(op, accounts, user->address, &(struct password_record){0}, NULL);
	TRY(err && err->kind != ERR_EXISTS ? err : NULL);
	return residence_get(op, accounts, user->address, user);
}

/* Applies the checks that the old server cannot make: whether the password's owner is disabled here
 * or has TOTP, and this server's login rules. */
static struct error *check_actor(struct op *op, const struct sasl_terms *terms,
	const struct residence *actor, const struct residence *user)
{
	const struct auth_backend *backend = terms->backend;
	const struct auth_identity opened = {.account = user->account, .address = user->address};
	const struct auth_identity identity = {
		.account = actor->account, .address = actor->address};
	bool suffices = !actor->is_disabled;
	if (suffices)
		TRY(password_suffices(op, backend, &identity, &suffices));
	if (suffices)
		TRY(login_policy_allows(op, backend,
			login_facts_of(terms->session, &identity, &opened), &suffices));
	return suffices ? NULL : op_fail(op, ERR_DENIED, "the login is refused");
}

/* Records the actor in the session, so that disabling the actor ends the session. A master user
 * need not exist on this server. */
static void note_login(struct op *op, struct session *session, const struct residence *actor)
{
	if (!actor->has_user)
		return;
	known_client_add(actor->account, session_peer(session));
	last_login_record(&op->arena, actor->account, (struct uuid){0},
		session_protocol(session)->name, session_peer(session));
	session_set_actor(session, actor->account.uuid, actor->address, SLICE(""), 0);
}

/* ERR_DENIED: the login is refused. */
static struct error *log_in(struct op *op, const struct sasl_terms *terms,
	const struct old_server_attempt *attempt, struct residence *user,
	struct remote_refusal *ret_refusal)
{
	struct accounts *accounts = terms->backend->accounts;
	struct slice own_name = old_server_name_of(user->address);
	struct remote_login login = {.user = attempt->other.len ? attempt->name : own_name,
		.password = attempt->password,
		.act_as = attempt->other.len ? own_name : SLICE_NONE,
		.client_address = session_peer(terms->session),
		.refusal = ret_refusal};
	enum remote_protocol protocol;
	struct remote *remote;
	struct residence other, *actor = attempt->other.len ? &other : user;
	bool wants_proxy = is_proxied(terms->session, &protocol);
	if (user->is_disabled || !attempt->password.len ||
		(attempt->other.len && looks_like_app_password(attempt->password)))
		return op_fail(op, ERR_DENIED, "the login is refused");
	if (attempt->other.len)
		TRY(residence_get(op, accounts, login_name_qualify(op, attempt->name), actor));
	TRY(check_actor(op, terms, actor, user));
	TRY(old_server_locate(op, protocol, &login));
	struct error *err = remote_open(op, &login, &remote);
	old_server_note_login(ret_refusal->reason && !ret_refusal->is_outage ? NULL : err);
	TRY(err);
	err = user->has_user ? NULL : create_user(op, accounts, user);
	if (!err && !user->has_user)
		err = op_fail(op, ERR_DENIED, "the name is an alias here");
	if (!err)
		note_login(op, terms->session, actor);
	if (!err && wants_proxy)
		hand_over(op, terms, protocol, user->address, remote);
	else
		remote_close(remote);
	return err;
}

/* The password can be changed only on the old server, so a hash that is already stored here must be
 * kept up to date. */
static void keep_password(struct op *op, struct accounts *accounts,
	const struct old_server_attempt *attempt, const struct residence *user)
{
	if (attempt->other.len || (!old_server.stores_passwords && !user->password.len))
		return;
	struct error *err = store_password(op, accounts, user, attempt->password);
	if (err)
		log_warn(op, "password-not-renewed", FIELD_ERROR(op, err));
}

static struct error *log_in_by_turns(struct op *op, const struct sasl_terms *terms,
	const struct old_server_attempt *attempt, struct residence *user,
	struct remote_refusal *ret_refusal)
{
	TRY(old_server_begin_login(op));
	struct error *err = log_in(op, terms, attempt, user, ret_refusal);
	if (!err)
		keep_password(op, terms->backend->accounts, attempt, user);
	old_server_end_login();
	return err;
}

struct error *old_server_admit(
	struct op *op, const struct sasl_terms *terms, struct old_server_attempt *attempt)
{
	struct accounts *accounts = terms->backend->accounts;
	struct residence user;
	enum remote_protocol protocol;
	if (!old_server_is_set() || !accounts || !terms->session)
		return NULL;
	session_set_refusal(terms->session, "");
	struct slice name = login_name_qualify(op, attempt->name);
	TRY(residence_get(op, accounts,
		attempt->other.len ? login_name_qualify(op, attempt->other) : name, &user));
	if (user.state == LIVES_HELD && is_proxied(terms->session, &protocol))
		TRY(await_switch(op, accounts, &user));
	if (user.state == LIVES_FOLLOWED)
		TRY(unlock(op, accounts_store(accounts), user.account));
	attempt->is_decided = lives_on_old_server(user.state);
	attempt->outcome = SASL_LIMITED;
	const struct guesser who = {session_peer(terms->session), name};
	if (!attempt->is_decided || !guess_is_allowed(op, terms->backend, who))
		return NULL;
	struct remote_refusal refusal = {0};
	struct error *err = log_in_by_turns(op, terms, attempt, &user, &refusal);
	/* The old server's usual reply to a wrong password is not passed on, because it would
	 * reveal where the user lives. */
	if (refusal.reason && (err->kind != ERR_DENIED ||
				      !slice_starts_with_nocase(slice_from_cstr(refusal.reason),
					      SLICE("Authentication failed"))))
		session_set_refusal(terms->session, refusal.reason);
	if (err && err->kind == ERR_DENIED) {
		guess_was_wrong(op, terms->backend, who, attempt->password);
		attempt->outcome = SASL_WRONG;
		return NULL;
	}
	if (err) {
		log_warn(op, "old-server-login-failed", FIELD_SLICE("user", user.address),
			FIELD_ERROR(op, err));
		/* If the old server gave a reason, the outcome stays SASL_LIMITED, a temporary
		 * failure that shows the reason to the client. */
		return refusal.reason && *refusal.reason
			       ? NULL
			       : op_fail(op, ERR_UNAVAILABLE,
					 "the old server does not answer (move.imap)");
	}
	attempt->outcome = SASL_SIGNED_IN;
	attempt->account = user.account;
	return NULL;
}
