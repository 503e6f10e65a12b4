#pragma once

/* Turns an out-of-office reply into a Sieve script. Pure. */

#include "users/scripts/script_set.h"

#define OUT_OF_OFFICE_SUBJECT_MAX 1000
#define OUT_OF_OFFICE_BODY_MAX KIB(16)

/* Validates the reply. The message of ERR_INVALID names the problem. */
MUST_CHECK struct error *out_of_office_check(struct op *op, const struct out_of_office *away);

bool out_of_office_applies(const struct out_of_office *away, uint64_t now_us);

struct slice out_of_office_script(struct arena *arena, const struct out_of_office *away);
