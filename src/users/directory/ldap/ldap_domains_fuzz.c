/* Fuzzes the parser of ldap.domains. */

#include <stdlib.h>

#include "users/directory/ldap/ldap_settings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	AUTO_OP(op, "fuzz");
	struct ldap_domain *domains;
	size_t count;
	if (ldap_settings_parse_domains(&op, slice_of(data, size), &domains, &count))
		return 0;
	for (size_t i = 0; i < count; i++)
		if (!domains[i].name.len ||
			slice_find_char(domains[i].name, ',') < domains[i].name.len)
			abort();
	return 0;
}
