/* Declares and checks the ldap settings. */

#include "users/directory/ldap/ldap_settings.h"

#include "users/directory/account.h"

struct ldap_config ldap_config;

static const char *const preset_names[] = {"openldap", "active-directory", NULL};

static const struct ldap_layout presets[] = {
	{
		.user_filter = "(objectClass=inetOrgPerson)",
		.disabled_filter = "(|(pwdAccountLockedTime=000001010000Z)(nsAccountLock=TRUE))",
		.group_filter = "(|(objectClass=groupOfNames)(objectClass=groupOfUniqueNames)"
				"(objectClass=posixGroup))",
		.address_attribute = "mail",
		.alias_attributes = "mailAlternateAddress mailLocalAddress",
		.login_attributes = "uid",
		.member_attributes = "member uniqueMember memberUid",
		.id_attribute = "entryUUID",
	},
	{
		.user_filter = "(&(objectCategory=person)(objectClass=user))",
		.disabled_filter = "(userAccountControl:1.2.840.113556.1.4.803:=2)",
		.group_filter = "(objectClass=group)",
		.contact_filter = "(|(objectClass=contact)(&(objectClass=user)(targetAddress=*)))",
		.address_attribute = "mail",
		.alias_attributes = "proxyAddresses",
		.login_attributes = "userPrincipalName sAMAccountName",
		.member_attributes = "member",
		.id_attribute = "objectGUID",
	},
};

/* clang-format off */
const struct setting ldap_settings[] = {
	{"ldap.urls", SETTING_WORDS, &ldap_config.client.urls, .default_value = "",
		.help = "LDAP servers with the same content, each as ldap://HOST[:PORT] or ldaps://HOST[:PORT]. Empty disables LDAP."},
	{"ldap.start_tls", SETTING_BOOL, &ldap_config.client.link.start_tls, .default_value = "yes",
		.help = "Require StartTLS on ldap:// connections. Without it, passwords are sent in the clear."},
	{"ldap.ca_file", SETTING_CERTIFICATE_FILE, &ldap_config.client.link.ca_file, .default_value = "",
		.help = "PEM file with the CA certificates of the LDAP servers. Empty uses the system's."},
	{"ldap.bind_dn", SETTING_TEXT, &ldap_config.client.bind_dn, .default_value = "",
		.help = "Account for searches. Empty searches anonymously."},
	{"ldap.password_file", SETTING_SECRET_FILE, &ldap_config.client.password_file, .default_value = "",
		.help = "File whose first line is the password of ldap.bind_dn. It is read for each new connection."},
	{"ldap.base", SETTING_TEXT, &ldap_config.base, .default_value = "",
		.help = "Search base of the domains that have none in ldap.domains."},
	{"ldap.domains", SETTING_LIST, &ldap_config.domains, .default_value = "",
		.help = "Domains whose users are in LDAP, each as DOMAIN or DOMAIN:BASE. Empty means all local domains."},
	{"ldap.group_base", SETTING_TEXT, &ldap_config.group_base, .default_value = "",
		.help = "Search base for groups. Empty uses the domain's base."},
	{"ldap.preset", SETTING_CHOICE, &ldap_config.preset, .default_value = "openldap", .choices = preset_names,
		.help = "The kind of directory, which gives the filters and attribute names that are not set."},
	{"ldap.user_filter", SETTING_TEXT, &ldap_config.layout.user_filter, .default_value = "",
		.help = "Filter that matches all mail users. Empty uses the preset's."},
	{"ldap.disabled_filter", SETTING_TEXT, &ldap_config.layout.disabled_filter, .default_value = "",
		.help = "Filter that matches users who receive mail but may not log in or send, or none. Empty uses the preset's."},
	{"ldap.group_filter", SETTING_TEXT, &ldap_config.layout.group_filter, .default_value = "",
		.help = "Filter that matches all groups, or none. Empty uses the preset's."},
	{"ldap.contact_filter", SETTING_TEXT, &ldap_config.layout.contact_filter, .default_value = "",
		.help = "Filter that matches contacts, whose local addresses lead to an outside address, or none. Empty uses the preset's."},
	{"ldap.id_attribute", SETTING_TEXT, &ldap_config.layout.id_attribute, .default_value = "",
		.help = "Attribute with the permanent id of a user's entry, or none to identify users by address alone. Empty uses the preset's."},
	{"ldap.address_attribute", SETTING_TEXT, &ldap_config.layout.address_attribute, .default_value = "",
		.help = "Attribute with the address of a user or group. Empty uses the preset's."},
	{"ldap.alias_attributes", SETTING_WORDS, &ldap_config.layout.alias_attributes, .default_value = "",
		.help = "Attributes with further addresses, or none. Empty uses the preset's."},
	{"ldap.login_attributes", SETTING_WORDS, &ldap_config.layout.login_attributes, .default_value = "",
		.help = "Attributes with login names other than the address, or none. Empty uses the preset's."},
	{"ldap.member_attributes", SETTING_WORDS, &ldap_config.layout.member_attributes, .default_value = "",
		.help = "Attributes with the DNs of a group's members; memberUid holds uids. Empty uses the preset's."},
	{"ldap.quota_attribute", SETTING_TEXT, &ldap_config.layout.quota_attribute, .default_value = "",
		.help = "Attribute with a user's storage quota, such as 2G. Empty leaves quotas to holdfastctl."},
	{"ldap.quota_unit", SETTING_BYTES, &ldap_config.quota_unit, .default_value = "1", .min = 1, .max = MIB(1024),
		.help = "Unit of quota values that have none."},
	{"ldap.timeout", SETTING_DURATION, &ldap_config.client.link.timeout_ms, .default_value = "5 s", .min = 100, .max = 60000,
		.help = "Timeout for connecting to one LDAP server, and for each request."},
	{"ldap.cache_time", SETTING_DURATION, &ldap_config.cache_ms, .default_value = "10 s", .max = 3600000,
		.help = "How long a node reuses the result of a search. 0 disables the cache."},
	{},
};
/* clang-format on */

static const char *choose(const char *given, const char *preset)
{
	if (!given)
		return preset;
	return strcmp(given, "none") == 0 ? NULL : given;
}

struct ldap_layout ldap_settings_layout(void)
{
	const struct ldap_layout *given = &ldap_config.layout;
	const struct ldap_layout *preset = &presets[ldap_config.preset];
	return (struct ldap_layout){
		.user_filter = given->user_filter ? given->user_filter : preset->user_filter,
		.disabled_filter = choose(given->disabled_filter, preset->disabled_filter),
		.group_filter = choose(given->group_filter, preset->group_filter),
		.contact_filter = choose(given->contact_filter, preset->contact_filter),
		.id_attribute = choose(given->id_attribute, preset->id_attribute),
		.address_attribute = given->address_attribute ? given->address_attribute
							      : preset->address_attribute,
		.alias_attributes = choose(given->alias_attributes, preset->alias_attributes),
		.login_attributes = choose(given->login_attributes, preset->login_attributes),
		.member_attributes = choose(given->member_attributes, preset->member_attributes),
		.quota_attribute = choose(given->quota_attribute, NULL),
	};
}

/* Commas separate the list's items, and also the parts of a DN, which begin with "TYPE=". */
static size_t find_item_end(struct slice text)
{
	for (size_t i = 0; i < text.len; i++) {
		if (AT(text, i) == '\\') {
			i++;
		} else if (AT(text, i) == ',') {
			struct slice next = slice_from(text, i + 1);
			next = slice_range(next, 0, slice_find_char(next, ','));
			if (slice_find_char(next, ':') <= slice_find_char(next, '='))
				return i;
		}
	}
	return text.len;
}

static struct error *parse_domain(struct op *op, struct slice item, struct ldap_domain *ret_domain)
{
	size_t colon = slice_find_char(item, ':');
	struct slice base = slice_trim(slice_from(item, colon + 1));
	*ret_domain = (struct ldap_domain){0};
	if (domain_normalise(op, slice_trim(slice_range(item, 0, colon)), &ret_domain->name) ||
		(colon < item.len && !base.len))
		return op_fail(op, ERR_INVALID, "\"" SLICE_FMT "\" is not DOMAIN or DOMAIN:BASE",
			SLICE_ARG(item));
	if (!base.len)
		return NULL;
	ret_domain->base = arena_cstr(&op->arena, base);
	return ldap_link_check_dn(op, ret_domain->base);
}

struct error *ldap_settings_parse_domains(
	struct op *op, struct slice text, struct ldap_domain **ret_domains, size_t *ret_count)
{
	struct ldap_domain *domains = ARENA_ARRAY(&op->arena, struct ldap_domain, text.len / 2 + 1);
	*ret_domains = domains;
	*ret_count = 0;
	while (text.len) {
		size_t end = find_item_end(text);
		struct slice item = slice_trim(slice_range(text, 0, end));
		text = slice_from(text, end + 1);
		if (!item.len)
			continue;
		struct ldap_domain *domain = &domains[(*ret_count)++];
		TRY(parse_domain(op, item, domain));
		for (const struct ldap_domain *other = domains; other < domain; other++)
			if (slice_equal(other->name, domain->name))
				return op_fail(op, ERR_INVALID, SLICE_FMT " is listed twice",
					SLICE_ARG(domain->name));
	}
	return NULL;
}

static struct error *check_urls(struct op *op, const char *urls)
{
	struct slice rest = slice_from_cstr(urls), url;
	while (slice_split(&rest, ' ', &url))
		TRY(ldap_link_check_url(op, arena_cstr(&op->arena, url)));
	return NULL;
}

static struct error *check_attributes(struct op *op, const char *names)
{
	for (const char *c = names; *c; c++)
		if (!ascii_is_alpha(*c) && !ascii_is_digit(*c) && *c != '-' && *c != ' ')
			return op_fail(op, ERR_INVALID, "\"%s\" is not an attribute name", names);
	return NULL;
}

static struct error *check_attribute(struct op *op, const char *name)
{
	return strchr(name, ' ') ? op_fail(op, ERR_INVALID, "only one attribute is allowed")
				 : check_attributes(op, name);
}

static struct error *check_syntax(struct op *op, const char **ret_setting)
{
	const struct ldap_layout layout = ldap_settings_layout();
	const struct {
		const char *setting, *value;
		struct error *(*check)(struct op *op, const char *value);
	} checks[] = {
		{"ldap.urls", ldap_config.client.urls, check_urls},
		{"ldap.base", ldap_config.base, ldap_link_check_dn},
		{"ldap.group_base", ldap_config.group_base, ldap_link_check_dn},
		{"ldap.user_filter", layout.user_filter, ldap_link_check_filter},
		{"ldap.disabled_filter", layout.disabled_filter, ldap_link_check_filter},
		{"ldap.group_filter", layout.group_filter, ldap_link_check_filter},
		{"ldap.contact_filter", layout.contact_filter, ldap_link_check_filter},
		{"ldap.id_attribute", layout.id_attribute, check_attribute},
		{"ldap.address_attribute", layout.address_attribute, check_attribute},
		{"ldap.alias_attributes", layout.alias_attributes, check_attributes},
		{"ldap.login_attributes", layout.login_attributes, check_attributes},
		{"ldap.member_attributes", layout.member_attributes, check_attributes},
		{"ldap.quota_attribute", layout.quota_attribute, check_attribute},
	};
	for (size_t i = 0; i < ARRAY_SIZE(checks); i++) {
		*ret_setting = checks[i].setting;
		if (checks[i].value)
			TRY(checks[i].check(op, checks[i].value));
	}
	return NULL;
}

struct error *ldap_settings_check(struct op *op, const char **ret_setting)
{
	struct ldap_domain *domains;
	size_t count;
	if (!ldap_config.client.urls)
		return NULL;
	TRY(check_syntax(op, ret_setting));
	*ret_setting = "ldap.domains";
	TRY(ldap_settings_parse_domains(
		op, slice_from_cstr(ldap_config.domains), &domains, &count));
	bool needs_base = !count;
	for (size_t i = 0; i < count; i++)
		needs_base |= !domains[i].base;
	*ret_setting = "ldap.base";
	if (needs_base && !ldap_config.base)
		return op_fail(
			op, ERR_INVALID, "a search base such as dc=example,dc=org is required");
	*ret_setting = "ldap.password_file";
	if (!ldap_config.client.bind_dn != !ldap_config.client.password_file)
		return op_fail(op, ERR_INVALID,
			"set both ldap.bind_dn and ldap.password_file, or neither");
	return NULL;
}
