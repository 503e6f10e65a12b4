#pragma once

/* The names of special-use attributes (RFC 6154). These functions do no I/O. */

#include "base/buf.h"

/* These values extend enum special_use. */
enum {
	SPECIAL_IMPORTANT = 1 << 7, /* RFC 8457 */
	SPECIAL_MEMOS = 1 << 8,
	SPECIAL_SCHEDULED = 1 << 9,
	SPECIAL_SNOOZED = 1 << 10,
	/* Roles of Apache James, which IMAP does not show. */
	SPECIAL_OUTBOX = 1 << 11,
	SPECIAL_TEMPLATES = 1 << 12,
};
#define SPECIAL_USES_OF_IMAP (SPECIAL_OUTBOX - 1U)

/* Returns the enum special_use bit for a name without its backslash, or 0 if it is unknown. */
uint32_t special_use_find(struct slice name);

/* Returns the names of the attributes in `use`, separated by spaces. */
struct slice special_use_text(struct arena *arena, uint32_t use);

struct special_use_name {
	uint32_t use;
	struct slice name; /* with its backslash */
};
#define SPECIAL_USE_COUNT 11
extern const struct special_use_name special_use_names[SPECIAL_USE_COUNT];
