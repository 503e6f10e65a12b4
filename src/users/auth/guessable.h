#pragma once

/* Estimates how soon an attacker would guess a password. Pure, any thread. */

#include "base/op.h"

/* Returns whether the password would be among the first 100 million guesses of an attacker who
 * knows the user's address. */
bool password_is_guessable(struct op *op, struct slice password, struct slice address);
