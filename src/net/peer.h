#pragma once

/* Counts each client address's connections and recent failed logins. IPv6 addresses are counted by
 * /64. Thread-safe. */

#include <netinet/in.h>

#include "base/slice.h"

#define PEER_TEXT_SIZE 56

struct peer_address {
	uint8_t key[16]; /* the IPv4-mapped address, or the /64 */
	uint16_t port;
	bool is_loopback;
	char text[PEER_TEXT_SIZE];
};

void peer_address_from(const struct sockaddr *address, struct peer_address *ret_peer);

/* Parses an IPv4 or IPv6 address; false if it is neither. */
MUST_CHECK bool peer_address_parse(struct slice text, struct peer_address *ret_peer);

/* If the peer is in net.web_servers, replaces it by the last address of `clients`, a list as in
 * X-Forwarded-For. If net.web_server_secret_file is set, `secret` must match it. */
void peer_follow_web_server(struct peer_address *peer, struct slice clients, struct slice secret);

/* Counts a connection, unless that would exceed `limit`; then it returns false. */
MUST_CHECK bool peer_connect(const struct peer_address *address, uint64_t limit);
void peer_disconnect(const struct peer_address *address);

/* Counts a failed login, and returns the address's count. The count restarts after ten minutes
 * without a failure. */
uint64_t peer_failed(const struct peer_address *address);

/* Returns how many addresses are remembered. The number is bounded. */
size_t peer_remembered(void);
