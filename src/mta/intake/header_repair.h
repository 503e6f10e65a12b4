#pragma once

/* Repairs a submitted header that large providers would refuse, or that a mail server behind this
 * one would rewrite. It does no I/O. */

#include "base/arena.h"

/* Leaves one of each field that RFC 5322 3.6 allows only once, except From. Address lists are
 * joined, and of other fields the first stays. A From field whose name has a bare comma gets a
 * quoted name. Every line must end in CRLF. Returns the same slice if nothing changes. */
struct slice header_repair(struct arena *arena, struct slice content);
