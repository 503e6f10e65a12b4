#pragma once

/* Formats the actor of a change for display, and matches it against a search text. The functions
 * are pure. */

#include "base/actor.h"
#include "base/arena.h"

/* The names, indexed by enum actor_kind. The list ends with NULL. */
extern const char *const actor_kind_names[];

/* Is the text the actor's kind, name, credential, protocol or address? ASCII case is ignored. An
 * empty text matches every actor. */
bool actor_matches(const struct actor *actor, struct slice text);

/* Returns a text such as: alice@example.org with "phone" (imap from 192.0.2.1) */
const char *actor_text(struct arena *arena, const struct actor *actor);

/* Returns the actor as the account's owner may see it. Another person's credential and address are
 * left out. */
struct actor actor_as_seen_by(const struct actor *actor, struct slice viewer);
