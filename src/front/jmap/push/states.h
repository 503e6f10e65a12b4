#pragma once

/* The states of all data that a user sees: an object of TypeState objects by account id. The caller
 * must release the values that these functions return. */

#include "front/jmap/jmap.h"

/* An account that the user has lost since jmap_accounts() is left out. */
MUST_CHECK struct error *push_read_states(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, const struct account_id *accounts, size_t count,
	json_t **ret_states);

/* Like push_read_states(), for all accounts of the user. */
MUST_CHECK struct error *push_read_all_states(struct op *op, const struct jmap_service *service,
	const struct jmap_user *user, json_t **ret_states);

/* The states of `now` that differ from `before`, which may be NULL. `types` is an array of type
 * names, or NULL for all. */
json_t *push_changed_states(const json_t *before, json_t *now, const json_t *types);

/* A StateChange object (RFC 8620 section 7.1). */
json_t *push_state_change(json_t *changed);

/* Is `types` null, absent or a short array of short strings? */
bool push_is_type_list(const json_t *types);

/* Compact JSON with sorted keys, in the arena. */
struct slice push_json_text(struct arena *arena, const json_t *value);
