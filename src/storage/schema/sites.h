#pragma once

/* The data centres of a cluster, and the orders that change their state. */

#include "storage/schema/keys.h"

/* The names of the data centres: one static row, whose CAS all data centres decide together. */
struct site_names {
	uint64_t revision;
	struct slice names; /* varint-counted; the position of a name is its number, for ever */
	/* A bit for each data centre that was added later. Older releases use its site_order row
	 * instead. */
	uint32_t added;
};
extern const struct table site_table;
extern const struct row_type site_names_row;

enum site_order_kind {
	ORDER_FAILOVER = 1,
	ORDER_RETURNED = 2,
	ORDER_REJOINED = 3,
	ORDER_REMOVED = 4,
	ORDER_DRAIN = 5,
};

/* An order about a data centre, given by an administrator or recorded by a node. The rows are
 * insert-only, and share one partition. The key holds all that determines the data centre's
 * state. */
struct site_order {
	uint64_t stamp; /* orders about one data centre take effect by ascending stamp */
	uint8_t site;
	uint8_t kind;
	uint8_t heir; /* the data centre that takes over in a failover, removal or drain */
	uint64_t at_us;
};
extern const struct table site_order_table;
extern const struct row_type site_order_row;

/* Keys, each in the arena. Both tables have the one partition key_sites(). */
struct slice key_sites(struct arena *arena);
struct slice key_site_order(struct arena *arena, const struct site_order *order);
