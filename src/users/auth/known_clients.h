#pragma once

/* Remembers the client addresses from which a user has logged in during the last 30 days. Any
 * thread. */

#include "net/peer.h"
#include "users/directory/account.h"

/* The call is ignored unless `address` is an IP address. */
void known_client_add(struct account_id account, const char *address);
/* Looks only in this node's memory, not in the store. */
bool known_client_has(struct account_id account, const struct peer_address *peer);
/* Adds the addresses of the stored last logins, which include logins on other nodes and before a
 * restart. */
MUST_CHECK struct error *known_clients_load(
	struct op *op, struct accounts *accounts, struct account_id account);
