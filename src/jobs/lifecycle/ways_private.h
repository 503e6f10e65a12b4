#pragma once

/* The functions of the table in ways.c. */

#include "jobs/lifecycle/ways.h"

PRINTF_LIKE(3, 4)
void procedure_describe(struct op *op, struct procedure *procedure, const char *format, ...);

/* Appends a way whose text is `what` followed by the name. The returned pointer is valid until the
 * next call. */
struct way *ways_add(
	struct op *op, struct ways *ways, enum way_kind kind, const char *what, struct slice name);

/* The address, unless it is in a domain that the caller may not see. */
struct slice ways_visible_name(const struct lifecycle *life, struct slice address);

typedef struct error *way_finder(
	struct op *op, const struct lifecycle *life, enum way_kind kind, struct ways *ways);
typedef struct error *way_ender(struct op *op, const struct lifecycle *life, const struct way *way);

way_finder way_find_password, way_find_totp, way_find_links, way_find_recovery_address,
	way_find_user_tokens, way_find_api_tokens, way_find_server_rights, way_find_delegates,
	way_find_owners, way_find_shares, way_find_push, way_find_forwards, way_find_script,
	way_find_script_targets, way_find_vacation, way_find_identities, way_find_send_as,
	way_find_throwaways, way_find_aliases;
way_ender way_end_password, way_end_totp, way_end_links, way_end_user_token, way_end_api_token,
	way_end_delegation, way_end_share, way_end_push, way_end_forward, way_end_script,
	way_end_vacation, way_end_identity, way_end_send_as, way_end_throwaway;
