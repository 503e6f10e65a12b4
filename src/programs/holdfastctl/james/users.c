/* Converts James's users repository, which may be LDAP, and its list of domains. */

#include "programs/holdfastctl/james/convert.h"

/* Converts James's LDAP repository. It has only users, so the preset's filters for groups, contacts
 * and aliases are turned off, or they would route more mail than James does. */
static void convert_ldap(struct draft *d, struct element *at, bool has_domains)
{
	static const char *const absent[] = {
		"ldap.group_filter", "ldap.contact_filter", "ldap.alias_attributes"};
	const size_t unreadable = d->unreadable;
	const char *url = take(d, at, "@ldapHosts", take(d, at, "@ldapHost", "")),
		   *base = take(d, at, "@userBase", "");
	const char *id = take(d, at, "@userIdAttribute", ""), *filter = take(d, at, "@filter", "");
	const char *class = take(d, at, "@userObjectClass", "");
	const char *principal = take(d, at, "@principal", "");
	const char *password = take(d, at, "@credentials", "");
	const char *login = take(d, at, "@resolveLocalPartAttribute", "");
	bool has_clear = false, has_tls = false, has_other = !*url;
	for (const char *rest = url, *one; (one = next_word(d, &rest, ", "));) {
		const bool is_clear = strncmp(one, "ldap://", 7) == 0;
		const bool is_tls = strncmp(one, "ldaps://", 8) == 0;
		has_clear |= is_clear;
		has_tls |= is_tls;
		has_other |= !is_clear && !is_tls;
	}
	const char *problem =
		d->unreadable != unreadable || !*base || !*id || !*class ? "a value is not known"
		: has_other                                              ? "a host is no LDAP URL"
		: element_child(at, "restriction") ? "write the restriction into ldap.user_filter"
		: !has_domains ? "the users have no domain; name their addresses in "
				 "ldap.address_attribute, and their logins in ldap.login_attributes"
			       : NULL;
	if (problem) {
		draft_note(d, FINDING_UNTRANSLATED, at, "LDAP is left out: %s", problem);
		mark_used(at);
		return;
	}
	draft_set(d, at, "ldap.urls", url);
	draft_set(d, at, "ldap.base", base);
	draft_set(d, at, "ldap.address_attribute", id);
	draft_set(d, at, "ldap.user_filter",
		draft_text(d,
			*filter && *filter != '(' ? "(&(objectClass=%s)(%s))"
						  : "(&(objectClass=%s)%s)",
			class, filter));
	draft_set(d, at, "ldap.login_attributes", *login ? login : "none");
	if (*login)
		draft_note(d, FINDING_NEXT, at,
			"set auth.default_domain for logins by resolveLocalPartAttribute that have "
			"no domain");
	for (size_t i = 0; i < ARRAY_SIZE(absent); i++)
		draft_set(d, at, absent[i], "none");
	if (*principal) {
		draft_set(d, at, "ldap.bind_dn", principal);
		draft_set(d, at, "ldap.password_file",
			draft_file(d, "ldap.password", draft_text(d, "%s\n", password)));
	}
	if (has_clear) {
		draft_set(d, at, "ldap.start_tls", "no");
		draft_note(d, FINDING_NEXT, at,
			"passwords go to LDAP in the clear, as with James; set ldap.start_tls if "
			"the server has it");
	}
	if (take_flag(d, at, "@trustAllCerts", false) && has_tls)
		draft_note(d, FINDING_UNTRANSLATED, at,
			"certificates are always verified; set ldap.ca_file");
	draft_note(d, FINDING_NEXT, at,
		"LDAP groups are off, as in James; set ldap.group_filter before a rule tests one");
	draft_note(d, FINDING_NEXT, at, "for Active Directory, set ldap.preset");
	report_as_not_copied(d, at,
		"@useConnectionPool @poolSize @maxWaitTime @connectionTimeout @readTimeout "
		"@maxRetries @retryStartInterval @retryMaxInterval @retryIntervalScale");
}

static void add_administrator(struct draft *d, const struct element *at, const char *name)
{
	if (strchr(name, '@'))
		draft_append(d, "auth.administrators", name);
	else if (*name)
		draft_note(d, FINDING_UNTRANSLATED, at,
			"name the administrator's address in auth.administrators");
}

void convert_users(struct draft *d, struct element *repository, struct element *domains)
{
	const char *domain = take(d, domains, "defaultDomain", NULL);
	take_all(domains, "@class");
	report_as_not_copied(d, domains,
		"autodetect autodetectIP domainnames read.cache.enable read.cache.expiracy");
	if (domain)
		draft_note(d, FINDING_DIFFERS, domains,
			"James adds defaultDomain to a recipient without a domain; here only "
			"postmaster may come without one");
	if (domains)
		draft_note(d, FINDING_NEXT, domains,
			"copy the domains, users and mappings with `holdfastctl user "
			"import-james`");
	if (!repository)
		return;
	struct element *at = element_child(repository, "repository");
	at = at ? at : repository;
	const bool is_ldap = element_child(at, "@ldapHost") || element_child(at, "@ldapHosts");
	/* All three spellings of the option are read, so that none is reported as unknown. */
	bool has_domains = take_flag(d, at, "enableVirtualHosting", false);
	has_domains |= take_flag(d, at, "supportsVirtualHosting", false);
	has_domains |= take_flag(d, at, "@supportsVirtualHosting", false);
	take_all(at, "@name @class");
	report_as_not_copied(
		d, at, "algorithm hashingMode enableForwarding destination verifyFailureDelay");
	if (!has_domains) {
		draft_set(d, at, "auth.default_domain", domain);
		draft_note(d, FINDING_DIFFERS, at,
			"each user has one domain here; use domain aliases for the others");
	}
	add_administrator(
		d, at, take(d, at, "administratorId", take(d, at, "@administratorId", "")));
	struct element *several = element_child(at, "administratorIds");
	take_all(at, "administratorIds");
	EACH_CHILD(one, several, "administratorId")
	add_administrator(d, one, take(d, &(struct element){.children = one}, one->name, ""));
	if (is_ldap)
		convert_ldap(d, at, has_domains);
}
