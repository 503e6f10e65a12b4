/* Finds the outside addresses of LDAP contacts. */

#include "users/directory/ldap/ldap_search.h"
#include "users/directory/addresses/targets.h"

struct slice ldap_outside_target(
	struct op *op, struct accounts *accounts, struct ldap_record record)
{
	struct slice value = ldap_record_value(record, "targetAddress");
	struct address parsed;
	if (slice_starts_with_nocase(value, SLICE("smtp:")))
		value = slice_from(value, strlen("smtp:"));
	if (!value.len)
		value = ldap_record_value(record, accounts->ldap->layout.address_attribute);
	if (!value.len)
		value = ldap_proxy_address(record);
	value = slice_trim(value);
	if (address_normalise(op, accounts, value, &parsed))
		return SLICE_NONE;
	/* Only the other server knows whether case and +detail matter in the local part. */
	struct slice local = slice_range(value, 0, slice_find_char(value, '@') + 1);
	return join_texts(op, OUTSIDE_PREFIX, join_texts(op, local, parsed.domain));
}

struct error *ldap_contact_targets(
	struct op *op, struct accounts *accounts, struct slice address, struct name_list *targets)
{
	struct ldap_query query = {.filter = accounts->ldap->layout.contact_filter,
		.attributes = accounts->ldap->address_attributes};
	struct slice result;
	struct ldap_record record;
	TRY(ldap_base_of_local(op, accounts, domain_of(address), &query.base));
	struct buf alternatives = ldap_address_alternatives(op, accounts, address);
	TRY(ldap_search_any(op, accounts, query, &alternatives, &result));
	while (ldap_record_take(&result, &record)) {
		struct slice target = ldap_outside_target(op, accounts, record);
		if (target.len && !slice_equal_nocase(target_text(target), address))
			name_list_add(op, targets, target);
	}
	return NULL;
}
