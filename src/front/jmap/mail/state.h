#pragma once

/* State strings, and the changes between them. A state is a MODSEQ and its basis. An intermediate
 * state adds the MODSEQ at which the pending changes end, and the last id that was reported. */

#include "front/jmap/core/query.h"
#include "mail/catalog/changes.h"

MUST_CHECK struct error *jmap_catalog_open(
	struct jmap_call *call, struct account_id account, struct catalog **ret_catalog);
MUST_CHECK struct error *jmap_catalog_read_state(
	struct jmap_call *call, struct account_id account, struct catalog_state *ret_state);

const char *jmap_state_text(struct arena *arena, struct catalog_state state);

/* This is the `has_only_own_changes` function of struct jmap_setter for a method that changes
 * Emails. */
bool jmap_has_only_own_commits(
	struct jmap_call *call, const char *old_state, const char *new_state);

struct jmap_delta {
	struct catalog_changes found;
	struct catalog_state now;
	uint64_t since, until;
	struct uuid after; /* nil unless the client's state is an intermediate one */
};

/* Finds the changes from a client's state towards `now`, whose MODSEQ is the catalog's. Fails with
 * cannotCalculateChanges. */
MUST_CHECK struct error *jmap_delta_find(struct jmap_call *call, const struct catalog *catalog,
	struct catalog_state now, const char *since, struct jmap_delta *ret_delta);

/* Like jmap_delta_find(), for a query state, which is never an intermediate state. */
MUST_CHECK struct error *jmap_delta_find_whole(struct jmap_call *call,
	const struct catalog *catalog, struct catalog_state now, const char *since,
	struct jmap_delta *ret_delta);

/* Adds the ids of a list to `changes`, whatever their number. */
void jmap_changes_add(struct jmap_changes *changes, char id_kind, struct change_list list);

/* Answers Foo/changes with the next page of one of the delta's lists. The catalog keeps the lists
 * for the following page. Afterwards the delta's lists are no longer valid. */
void jmap_delta_reply(struct jmap_call *call, struct catalog *catalog,
	const struct jmap_delta *delta, char id_kind, struct change_list list,
	struct jmap_changes *changes);
