#pragma once

/* Lists the access that the operator should review after a restore, which brings back any access
 * that was revoked after the backup. */

#include <jansson.h>

#include "storage/engine/engine.h"

#define REVIEW_FIELD "repeat_later_changes_of"

/* Fills the array `list` with a text for each kind of access that the restored store has. */
MUST_CHECK struct error *ctl_list_access(struct op *op, struct engine *engine, json_t *list);
