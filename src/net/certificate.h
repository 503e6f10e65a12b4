#pragma once

/* Describes the certificates that the server presents for a given name. Thread-safe. */

#include "net/net.h"

enum certificate_state {
	CERTIFICATE_OK,
	CERTIFICATE_EXPIRING, /* less than a third of its lifetime is left */
	CERTIFICATE_SELF_SIGNED,
	CERTIFICATE_MISSING, /* no certificate covers the name */
};

struct certificate_info {
	enum certificate_state state;
	uint64_t end_us; /* 0 if it is missing */
};

struct certificate_info net_certificate_for(struct net *net, struct slice name);

#define NET_KEY_TYPES_MAX 4

/* The chains that a client may get for the name, one for each type of key. Each is its certificates
 * in DER, the server's first. Returns their number. */
size_t net_served_chains(struct arena *arena, struct net *net, struct slice name,
	struct slice ret_chains[static NET_KEY_TYPES_MAX]);

struct certificate_problem {
	struct slice domain; /* empty: it concerns the server's own names */
	const char *text;
};

struct certificate_problems {
	struct certificate_problem *items;
	size_t count;
};

/* The domains' certificates that cannot be used or are about to expire, and the failed renewals
 * that get-certificate has recorded. They are in the operation's arena. */
struct certificate_problems net_certificate_problems(struct op *op, struct net *net);
