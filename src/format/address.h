#pragma once

/* Parses the address lists of header fields (RFC 5322 3.4). It is lenient: any text between two
 * commas yields an address. Quoting is removed, but encoded words are not decoded. Thread-safe. */

#include "base/arena.h"

#define ADDRESSES_MAX 10000

enum address_kind {
	ADDRESS_MAILBOX,
	ADDRESS_GROUP_BEGIN, /* `name` is the group's */
	ADDRESS_GROUP_END,
};

struct header_address {
	enum address_kind kind;
	struct slice name;  /* ptr NULL when there is none */
	struct slice route; /* "@a,@b" (RFC 5322 4.4); ptr NULL when there is none */
	struct slice local;
	struct slice host; /* empty if there is none */
};

struct address_list {
	struct header_address *items;
	size_t count;
};

/* Every group gets its ADDRESS_GROUP_END. Addresses beyond ADDRESSES_MAX are dropped. */
void address_list_parse(struct arena *arena, struct slice text, struct address_list *ret_list);

/* Returns what follows the last @, or an empty slice if there is none. */
static inline struct slice address_domain(struct slice address)
{
	const char *at = address.len ? memrchr(address.ptr, '@', address.len) : NULL;
	return at ? slice_from(address, (size_t)(at - address.ptr) + 1) : SLICE("");
}
