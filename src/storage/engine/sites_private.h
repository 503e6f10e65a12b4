#pragma once

/* The state that sites.c reads and site_orders.c keeps current. */

#include <stdatomic.h>

#include "base/sync.h"
#include "storage/engine/sites.h"
#include "storage/schema/sites.h"

#define DIGESTS_KEPT 64

struct sites {
	struct mutex lock; /* guards all fields that are not atomic */
	unsigned local;
	atomic_uint count;
	atomic_uint added; /* as in struct site_names */
	char names[SITES_MAX][SITE_NAME_MAX + 1];
	struct site items[SITES_MAX];
	unsigned silences[SITES_MAX]; /* consecutive probes without an answer */
	unsigned link_failures;       /* consecutive failed reads at EACH_QUORUM */
	struct site_order *orders;    /* ascending */
	size_t order_count;
	_Atomic uint64_t digest;
	uint64_t verified[DIGESTS_KEPT]; /* digests of other nodes that this view covers */
	size_t verified_count;
	_Atomic uint64_t local_write_ns;
	_Atomic uint64_t unsent_messages;
};

/* This many probes in a row must fail before a data centre counts as not responding. */
#define SILENCES_MAX 2

/* Applies an order. The caller holds the lock. Returns false if the order was already known. */
bool sites_take_order(struct sites *sites, const struct site_order *order);
