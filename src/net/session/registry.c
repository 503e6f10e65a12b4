#include "net/session/registry.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/hash_map.h"
#include "net/session/session_private.h"
#include "net/session/session_settings.h"
#include "base/fair_share.h"
#include "net/net.h"

static struct mutex lock = MUTEX_INIT;
static struct condition *emptied; /* under lock; NULL unless sessions_stop is waiting */
static struct session *sessions;  /* under lock */
static uint64_t last_number;      /* under lock */
static bool stopping;             /* under lock */
static struct hash_map accounts;  /* under lock: account -> connection count, as a pointer */
static struct fair_share tenants; /* under lock: the connections that have logged in */
/* Under lock: account -> monotonic time before which its sessions must end, as a pointer. */
static struct hash_map ended;

void registry_add(struct session *session)
{
	bool drain;
	{
		AUTO_LOCK(&lock);
		session->number = ++last_number;
		session->next = sessions;
		session->link = &sessions;
		if (sessions)
			sessions->link = &session->next;
		sessions = session;
		drain = stopping;
	}
	if (drain)
		session_drain(session);
}

void registry_remove(struct session *session)
{
	AUTO_LOCK(&lock);
	*session->link = session->next;
	if (session->next)
		session->next->link = session->link;
	if (!sessions && emptied)
		condition_signal(emptied);
}

static struct session_info tell(struct op *op, struct session *session)
{
	AUTO_LOCK(&session->lock);
	struct session_info info = {.number = session->number,
		.protocol = session->protocol->name,
		.peer = arena_cstr(&op->arena, slice_from_cstr(session->peer.text)),
		.begun_us = session->begun_us,
		.is_tls = session->tls_version != NULL,
		.is_signed_in = session->idle_is_known};
	if (info.is_signed_in) {
		info.account = session->account;
		info.actor = session->actor;
	}
	return info;
}

void session_list(struct op *op, struct session_info **ret_sessions, size_t *ret_count)
{
	AUTO_LOCK(&lock);
	size_t count = 0;
	for (struct session *session = sessions; session; session = session->next)
		count++;
	*ret_sessions = ARENA_ARRAY(&op->arena, struct session_info, count + 1);
	*ret_count = count;
	/* The list has the newest first, so fill the array backwards. */
	for (struct session *session = sessions; session; session = session->next)
		(*ret_sessions)[--count] = tell(op, session);
}

bool session_disconnect(uint64_t number)
{
	AUTO_LOCK(&lock);
	for (struct session *session = sessions; session; session = session->next) {
		if (session->number != number)
			continue;
		session_revoke(session);
		return true;
	}
	return false;
}

/* After its logout, a session may still have responses that the client has not read. */
static bool is_sending_its_rest(struct session *session)
{
	AUTO_LOCK(&session->lock);
	return session->closing && session->idle_is_known;
}

bool account_has_sessions(struct uuid account)
{
	AUTO_LOCK(&lock);
	return hash_map_find(&accounts, uuid_as_slice(&account)) != NULL;
}

bool session_account_is_ended(struct uuid account, uint64_t begun_ns)
{
	AUTO_LOCK(&lock);
	return begun_ns < (uintptr_t)hash_map_find(&ended, uuid_as_slice(&account));
}

bool session_disconnect_account(struct uuid account, uint64_t before_ns)
{
	bool is_at_work = false;
	AUTO_LOCK(&lock);
	if (before_ns > (uintptr_t)hash_map_find(&ended, uuid_as_slice(&account)))
		hash_map_put(&ended, uuid_as_slice(&account), (void *)(uintptr_t)before_ns);
	for (struct session *session = sessions; session; session = session->next) {
		if (session->begun_ns >= before_ns ||
			(!uuid_equal(session->account, account) &&
				!uuid_equal(session->actor, account)) ||
			!(session->is_counted || is_sending_its_rest(session)))
			continue;
		session_revoke(session);
		AUTO_LOCK(&session->lock);
		is_at_work |= session->busy || session->attention_posted;
	}
	return is_at_work;
}

void session_set_actor(struct session *session, struct uuid actor, struct slice login,
	struct slice credential_name, uint64_t expires_us)
{
	{
		AUTO_LOCK(&session->lock);
		session->login_expires_us = expires_us;
	}
	free(session->login);
	free(session->credential_name);
	session->login = heap_cstr(login);
	session->credential_name = heap_cstr(credential_name);
	AUTO_LOCK(&lock);
	session->actor = actor;
}

bool registry_sign_in(struct session *session, struct uuid account)
{
	AUTO_LOCK(&lock);
	uintptr_t count = (uintptr_t)hash_map_find(&accounts, uuid_as_slice(&account));
	if (count >= session_config.connections_per_account ||
		!fair_share_allows(&tenants, net_max_connections(), session->tenant, 1))
		return false;
	fair_share_take(&tenants, session->tenant, 1);
	session->counted_tenant = session->tenant;
	hash_map_put(&accounts, uuid_as_slice(&account), (void *)(count + 1));
	session->account = account;
	session->is_counted = true;
	/* The credential may have been checked before the account's sessions were ended; see
	 * README.md. */
	if (session->begun_ns < (uintptr_t)hash_map_find(&ended, uuid_as_slice(&account)) ||
		session->begun_ns <
			(uintptr_t)hash_map_find(&ended, uuid_as_slice(&session->actor)))
		session_revoke(session);
	return true;
}

void registry_sign_out(struct session *session)
{
	AUTO_LOCK(&lock);
	struct uuid account = session->account;
	session->is_counted = false;
	fair_share_release(&tenants, session->counted_tenant, 1);
	uintptr_t count = (uintptr_t)hash_map_find(&accounts, uuid_as_slice(&account));
	if (count > 1)
		hash_map_put(&accounts, uuid_as_slice(&account), (void *)(count - 1));
	else
		hash_map_remove(&accounts, uuid_as_slice(&account));
}

void sessions_stop(void)
{
	struct condition all_gone;
	condition_init(&all_gone);
	{
		AUTO_LOCK(&lock);
		stopping = true;
		emptied = &all_gone;
		for (struct session *session = sessions; session; session = session->next)
			session_drain(session);
		uint64_t deadline_ns = session_shutdown_deadline_ns();
		while (sessions && condition_wait_until(&all_gone, &lock, deadline_ns))
			;
		emptied = NULL;
		stopping = false;
	}
	condition_done(&all_gone);
}
