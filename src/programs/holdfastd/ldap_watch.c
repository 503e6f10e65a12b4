#include "programs/holdfastd/ldap_watch.h"

#include <stdlib.h>

#include "users/auth/settings.h"
#include "base/clock.h"
#include "base/hash_map.h"
#include "base/log.h"
#include "base/periodic.h"
#include "users/directory/ldap/ldap_users.h"
#include "net/session/session.h"
#include "users/directory/moving/residence.h"

#define CHECK_TIMEOUT_NS (10 * NS_PER_S)

struct ldap_watch {
	const struct auth_backend *backend;
	struct periodic job;
};

static struct error *check_user(
	struct op *op, const struct auth_backend *backend, struct account_id account)
{
	struct slice address;
	struct residence user;
	struct auth_identity identity;
	bool may_log_in;
	uint64_t asked_ns = clock_monotonic_ns();
	TRY(account_address(op, backend->accounts, account, &address));
	TRY(residence_get(op, backend->accounts, address, &user));
	if (!slice_equal(user.password, LDAP_PASSWORD_MARK) || lives_on_old_server(user.state))
		return NULL;
	TRY(backend->find_identity(op, backend, address, &identity, &may_log_in));
	if (may_log_in)
		return NULL;
	log_info(op, "ldap-sessions-ended", FIELD_SLICE("user", address));
	(void)session_disconnect_account(account.uuid, asked_ns);
	return NULL;
}

/* Checks one account, once per round. If LDAP is unavailable, the sessions stay open, and another
 * finding reports that outage. */
static void check_account(struct op *round, struct ldap_watch *watch, struct hash_map *seen,
	struct uuid account, struct error **inout_first)
{
	if (uuid_is_nil(account) || hash_map_put(seen, uuid_as_slice(&account), watch))
		return;
	AUTO_OP(op, "ldap sessions");
	op.deadline_ns = clock_monotonic_ns() + CHECK_TIMEOUT_NS;
	struct error *err = check_user(&op, watch->backend, (struct account_id){account});
	if (err)
		log_debug(&op, "ldap-sessions-not-checked", FIELD_ERROR(&op, err));
	if (err && !*inout_first && err->kind != ERR_NOT_FOUND && !error_is_temporary(err))
		*inout_first = op_error_copy(round, err);
}

static struct error *check_sessions(struct op *op, void *context, uint64_t *ret_pause_ns)
{
	struct ldap_watch *watch = context;
	struct error *err = NULL;
	struct session_info *sessions;
	struct hash_map seen = {0};
	size_t count;
	session_list(op, &sessions, &count);
	for (size_t i = 0; i < count && !watch->job.is_stopping; i++) {
		check_account(op, watch, &seen, sessions[i].account, &err);
		check_account(op, watch, &seen, sessions[i].actor, &err);
	}
	hash_map_done(&seen);
	*ret_pause_ns = login_config.ldap_session_check_ms * NS_PER_MS;
	return err;
}

struct ldap_watch *ldap_watch_start(const struct auth_backend *backend)
{
	if (!accounts_have_ldap(backend->accounts) || !login_config.ldap_session_check_ms)
		return NULL;
	struct ldap_watch *watch = HEAP_NEW(struct ldap_watch);
	watch->backend = backend;
	periodic_start(&watch->job, "ldap-sessions", login_config.ldap_session_check_ms * NS_PER_MS,
		check_sessions, watch);
	return watch;
}

void ldap_watch_stop(struct ldap_watch *watch)
{
	if (!watch)
		return;
	periodic_stop(&watch->job);
	free(watch);
}
