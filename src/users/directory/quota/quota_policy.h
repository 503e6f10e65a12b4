#pragma once

/* The server's default quota, and the caps on what domain administrators may grant. */

#include "users/directory/account.h"

struct engine;

/* This limit lifts an inherited limit. It is the largest integer that every JSON reader keeps
 * exact. */
#define QUOTA_UNLIMITED ((UINT64_C(1) << 53) - 1)

/* Reads the stored default quota and uses it from now on. Each node calls this function before it
 * serves, and then regularly. */
MUST_CHECK struct error *quota_default_load(
	struct op *op, struct accounts *accounts, struct quota_limits *ret_stored);
MUST_CHECK struct error *quota_default_set(
	struct op *op, struct accounts *accounts, struct quota_limits limits);
/* Replaces a damaged default by QUOTA_UNLIMITED, so that no mail bounces until the operator has set
 * it again. */
MUST_CHECK struct error *quota_default_repair(
	struct op *op, struct engine *engine, bool *ret_was_damaged);

/* Fills each limit that is 0 from the domain's quota, the stored default or the settings. */
struct quota_limits quota_inherit(
	const struct accounts *accounts, struct quota_limits own, struct quota_limits domain);
/* Like quota_inherit(), but returns 0 in place of QUOTA_UNLIMITED. */
struct quota_limits quota_in_force(
	const struct accounts *accounts, struct quota_limits own, struct quota_limits domain);

/* `domain` is normalised. */
MUST_CHECK struct error *quota_cap_get(struct op *op, struct accounts *accounts,
	struct slice domain, struct quota_limits *ret_cap);
MUST_CHECK struct error *quota_cap_set(
	struct op *op, struct accounts *accounts, struct slice domain, struct quota_limits cap);

/* Applies the caps to limits that a domain administrator gives to a user. A limit of 0 that would
 * inherit more than the cap becomes the cap. ERR_DENIED: a limit is above the cap of the domain or
 * of its tenant. */
MUST_CHECK struct error *quota_cap_apply(struct op *op, struct accounts *accounts,
	struct slice address, struct quota_limits *inout_limits);
