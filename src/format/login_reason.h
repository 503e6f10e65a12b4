#pragma once

/* The reason that another server gives for refusing a login. Pure. */

#include "base/arena.h"

/* Printable ASCII of at most 200 bytes, for logs and clients. A server may repeat what it was sent,
 * so a text with the secret in it, in clear or as a long run of base64, is withheld. */
const char *login_reason(struct arena *arena, struct slice text, struct slice secret);
