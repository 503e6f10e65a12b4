#pragma once

/* The ceiling on the memory of one operation. Allocation never fails, so it is enforced where an
 * operation is about to read more. */

#include "base/op.h"

extern uint64_t memory_ceiling_bytes; /* 0: none */

size_t arena_size(const struct arena *arena);

/* Fails if the operation's arena exceeds the ceiling. The error is ERR_UNAVAILABLE, so that mail is
 * deferred. */
MUST_CHECK struct error *memory_check(struct op *op);

/* The sentence for the client if memory_check() caused the error; else NULL. */
const char *memory_refusal(const struct error *err);

bool memory_exempt_begin(void);
void memory_exempt_end(const bool *was_exempt);

/* Until the end of the scope, this thread's work is never interrupted by the ceiling. */
#define MEMORY_EXEMPT()                                                              \
	__attribute__((cleanup(memory_exempt_end), unused)) const bool was_exempt_ = \
		memory_exempt_begin()
