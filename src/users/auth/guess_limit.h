#pragma once

/* Limits wrong passwords per client address and login name, per address, and per user. The limits
 * are checked before the password, so reconnecting does not help an attacker. Each node keeps its
 * own counts. Any thread. */

#include "users/auth/backend.h"

struct guesser {
	const char *address; /* no limit applies unless this is an IP address */
	struct slice name;   /* as the client gave it */
};

bool guess_is_allowed(struct op *op, const struct auth_backend *backend, struct guesser who);

/* Counts a wrong password. A repetition of a recent wrong password, as from a device that still has
 * the old password, does not count. `password` is empty if the mechanism hides it. */
void guess_was_wrong(struct op *op, const struct auth_backend *backend, struct guesser who,
	struct slice password);

struct login_lock {
	const char *client; /* empty: every address that is not known for the user */
	const char *setting;
	uint64_t seconds; /* until the next attempt is allowed */
};

/* Lists the locks that currently block this user's logins, in the operation's arena. */
size_t guess_list_locks(struct op *op, const struct auth_backend *backend, struct slice name,
	struct login_lock **ret_locks);
/* Forgets the wrong passwords for this user. The failures still count against the client addresses
 * that sent them. */
void guess_forget(struct op *op, const struct auth_backend *backend, struct slice name);
