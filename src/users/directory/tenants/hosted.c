/* Looks up a name and its parents among the local domains. */

#include "users/directory/tenants/hosted.h"

#include "users/directory/account_private.h"

/* A sender chooses the name, so the number of lookups is limited: only the name itself and its
 * shortest parents are looked up. */
#define PARENT_LABELS_MAX 6

struct error *hosted_domain_of(
	struct op *op, struct accounts *accounts, struct slice name, struct slice *ret_domain)
{
	size_t labels = 1;
	bool is_ours = false;
	TRY(domain_normalise(op, name, &name));
	for (size_t i = 0; i < name.len; i++)
		labels += AT(name, i) == '.';
	for (bool is_first = true; name.len; is_first = false, labels--) {
		if (is_first || labels <= PARENT_LABELS_MAX)
			TRY(domain_is_ours(op, accounts, name, &is_ours));
		if (is_ours)
			break;
		name = slice_from(name, slice_find_char(name, '.') + 1);
	}
	*ret_domain = name;
	return NULL;
}
