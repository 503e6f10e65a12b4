#pragma once

/* The domains that a message names as its authors. Mail clients disagree about a malformed From
 * field, so this returns every domain that one of them could show. */

#include "base/op.h"
#include "mta/mailauth/canonical.h"

#define AUTHOR_DOMAINS_MAX 4

struct authors {
	struct slice domains[AUTHOR_DOMAINS_MAX]; /* distinct, in lower-case ASCII form */
	size_t count;
	bool is_incomplete; /* there are more domains, or one is invalid */
};

/* Reads all From fields. */
struct authors authors_find(struct op *op, const struct split_message *message);

/* Whether each address in a From field's value is plainly local@domain, with a dot in the domain. A
 * group, a source route and a value over 16 KiB do not pass. */
bool authors_are_qualified(struct arena *arena, struct slice value);

/* Whether `name` is `parent` or a subdomain of it. Both are in lower case. */
bool domain_is_within(struct slice name, struct slice parent);
