#pragma once

/* Translates James's regex mappings into address patterns. Pure. */

#include "base/op.h"

struct james_pattern {
	struct slice domain, pattern, target;
};

/* `source` is an address or *@DOMAIN, and `mapping` is LOCAL@DOMAIN:TARGET. James matches the whole
 * address, but a pattern matches only the local part, so DOMAIN must be the source's domain, or
 * match any domain. */
MUST_CHECK struct error *james_parse_regex_mapping(struct op *op, struct slice source,
	struct slice mapping, struct james_pattern *ret_pattern);
