#pragma once

/* Enforces the limits on a user's concurrent requests and uploads on this node. Any thread. */

#include "front/jmap/jmap.h"

enum jmap_slot { JMAP_SLOT_NONE, JMAP_SLOT_REQUEST, JMAP_SLOT_UPLOAD };

/* Returns false if the user is at the limit. */
MUST_CHECK bool jmap_slot_take(enum jmap_slot slot, struct account_id user);
void jmap_slot_release(enum jmap_slot slot, struct account_id user);

/* The error responses for too many concurrent requests or uploads, and for one that is too
 * large. */
struct jmap_reply jmap_too_many(enum jmap_slot slot);
struct jmap_reply jmap_too_large(enum jmap_slot slot);
