#pragma once

/* Health findings about what the rules name: groups and signing keys. */

#include "base/health.h"

struct rules;

void rules_find_faults(struct op *op, struct rules *rules, struct health_report *report);
