#pragma once

/* Ends the sessions of users whom LDAP has disabled or removed. LDAP notifies nobody, so each node
 * asks about the users of its own sessions. */

#include "users/auth/backend.h"

struct ldap_watch;

/* NULL if LDAP is off, or auth.ldap_session_check is 0. Borrows the backend. */
struct ldap_watch *ldap_watch_start(const struct auth_backend *backend);
void ldap_watch_stop(struct ldap_watch *watch); /* may be NULL */
