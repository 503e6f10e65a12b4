#pragma once

/* The ldap settings, and the attribute names of the presets. */

#include "base/setting.h"
#include "wire/ldap/client.h"

/* Filters and attribute names. Lists are separated by spaces. */
struct ldap_layout {
	const char *user_filter, *disabled_filter, *group_filter, *contact_filter;
	const char *address_attribute, *alias_attributes, *login_attributes, *member_attributes;
	const char *id_attribute, *quota_attribute;
};

struct ldap_config {
	struct ldap_client_config client;
	const char *base, *domains, *group_base;
	int preset;
	struct ldap_layout layout; /* NULL members: as in the preset */
	uint64_t quota_unit;
	uint64_t cache_ms;
};

extern struct ldap_config ldap_config;
extern const struct setting ldap_settings[];

/* The preset with the operator's changes. NULL members: there is no such filter or attribute. */
struct ldap_layout ldap_settings_layout(void);

struct ldap_domain {
	struct slice name; /* normalised */
	const char *base;  /* NULL: ldap.base */
};

/* Parses the value of ldap.domains. */
MUST_CHECK struct error *ldap_settings_parse_domains(
	struct op *op, struct slice text, struct ldap_domain **ret_domains, size_t *ret_count);

/* ERR_INVALID: *ret_setting is the name of the setting that is wrong. */
MUST_CHECK struct error *ldap_settings_check(struct op *op, const char **ret_setting);
