/* Connects the directory to LDAP, builds filters, and caches search results. */

#include "users/directory/ldap/ldap_search.h"

#include <stdlib.h>

#include "base/digest.h"
#include "base/secret_file.h"
#include "users/directory/ldap/ldap_users.h"

static const char *or_empty(const char *text)
{
	return text ? text : "";
}

struct error *accounts_open_ldap(struct op *op, struct accounts *accounts)
{
	struct ldap_domain *domains;
	size_t count;
	const char *password;
	if (!ldap_config.client.urls)
		return NULL;
	const char *file = ldap_config.client.password_file;
	struct error *err = file ? secret_file_read(op, file, &password) : NULL;
	if (err)
		return op_wrap(op, err, "ldap.password_file");
	TRY(ldap_settings_parse_domains(
		op, slice_from_cstr(ldap_config.domains), &domains, &count));
	struct ldap_directory *ldap = HEAP_NEW(struct ldap_directory);
	ldap->client = ldap_client_new(&ldap_config.client);
	ldap->layout = ldap_settings_layout();
	ldap->address_attributes = arena_printf(&ldap->arena, "%s %s targetAddress",
		ldap->layout.address_attribute, or_empty(ldap->layout.alias_attributes));
	ldap->user_attributes = arena_printf(&ldap->arena,
		"%s %s %s uid pwdChangedTime pwdLastSet objectSid primaryGroupID accountExpires "
		"pwdEndTime krbPrincipalExpiration",
		ldap->address_attributes, or_empty(ldap->layout.id_attribute),
		or_empty(ldap->layout.quota_attribute));
	for (size_t i = 0; i < count; i++)
		hash_map_put(&ldap->bases, domains[i].name,
			arena_printf(&ldap->arena, "%s",
				domains[i].base ? domains[i].base : ldap_config.base));
	recent_init(&ldap->results, 0);
	accounts->ldap = ldap;
	return NULL;
}

void ldap_directory_free(struct ldap_directory *ldap)
{
	if (!ldap)
		return;
	ldap_client_free(ldap->client);
	recent_done(&ldap->results);
	hash_map_done(&ldap->bases);
	arena_done(&ldap->arena);
	free(ldap);
}

bool accounts_have_ldap(const struct accounts *accounts)
{
	return accounts->ldap != NULL;
}

const char *ldap_base_of(const struct accounts *accounts, struct slice domain)
{
	const struct ldap_directory *ldap = accounts->ldap;
	if (!ldap)
		return NULL;
	return ldap->bases.count ? hash_map_find(&ldap->bases, domain) : ldap_config.base;
}

struct error *ldap_base_of_local(
	struct op *op, struct accounts *accounts, struct slice domain, const char **ret_base)
{
	bool is_ours = false;
	*ret_base = ldap_base_of(accounts, domain);
	if (*ret_base)
		TRY(domain_is_ours(op, accounts, domain, &is_ours));
	if (!is_ours)
		*ret_base = NULL;
	return NULL;
}

struct error *ldap_cached_search(struct op *op, struct accounts *accounts,
	const struct ldap_query *query, struct slice *ret_result)
{
	struct ldap_directory *ldap = accounts->ldap;
	uint8_t digest[SHA256_SIZE] = {0};
	struct slice key = slice_of(digest, sizeof(digest));
	sha256_of(slice_printf(&op->arena, "%d %s\n%s\n%s", query->is_one_entry, query->attributes,
			  query->filter, query->base),
		digest);
	if (recent_find_bytes(&ldap->results, &op->arena, key, ret_result))
		return NULL;
	TRY(ldap_client_search(op, ldap->client, query, ret_result));
	if (ldap_config.cache_ms)
		recent_keep_bytes(
			&ldap->results, key, *ret_result, ldap_config.cache_ms * NS_PER_MS);
	return NULL;
}

struct error *ldap_search_any(struct op *op, struct accounts *accounts, struct ldap_query query,
	const struct buf *alternatives, struct slice *ret_result)
{
	*ret_result = SLICE_NONE;
	if (!query.base || !query.filter || !alternatives->len)
		return NULL;
	query.filter = arena_printf(&op->arena, "(&%s(|" SLICE_FMT "))", query.filter,
		SLICE_ARG(buf_as_slice(alternatives)));
	return ldap_cached_search(op, accounts, &query, ret_result);
}

struct error *ldap_read_entry(struct op *op, struct accounts *accounts, struct slice dn,
	struct ldap_query query, struct ldap_record *ret_record, bool *ret_found)
{
	struct slice result = SLICE_NONE;
	query.base = arena_cstr(&op->arena, dn);
	query.is_one_entry = true;
	if (query.filter)
		TRY(ldap_cached_search(op, accounts, &query, &result));
	*ret_found = ldap_record_take(&result, ret_record);
	return NULL;
}

void ldap_add_alternatives(struct buf *alternatives, const char *attributes, struct slice value)
{
	struct slice rest = slice_from_cstr(attributes), attribute;
	while (slice_split(&rest, ' ', &attribute))
		ldap_query_add_equal(alternatives, attribute,
			slice_equal_nocase(attribute, SLICE("proxyAddresses")) ? "smtp:" : "",
			value);
}

struct buf ldap_address_alternatives(
	struct op *op, const struct accounts *accounts, struct slice address)
{
	struct buf alternatives = buf_in(&op->arena);
	ldap_add_alternatives(&alternatives, accounts->ldap->layout.address_attribute, address);
	ldap_add_alternatives(&alternatives, accounts->ldap->layout.alias_attributes, address);
	return alternatives;
}

struct slice ldap_proxy_address(struct ldap_record record)
{
	struct slice value;
	while (ldap_record_take_value(&record, SLICE("proxyAddresses"), &value))
		if (slice_starts_with(value, SLICE("SMTP:")))
			return slice_from(value, strlen("SMTP:"));
	return SLICE_NONE;
}

/* Sets *inout_address if it is still empty and the value can be a user's address. */
static struct error *consider_address(
	struct op *op, struct accounts *accounts, struct slice value, struct slice *inout_address)
{
	struct address parsed;
	const char *base;
	/* ann+x@ must not become the user ann@, nor *@ a catch-all. */
	if (inout_address->len || address_normalise(op, accounts, slice_trim(value), &parsed) ||
		parsed.detail.ptr || slice_equal(parsed.local, SLICE("*")))
		return NULL;
	TRY(ldap_base_of_local(op, accounts, parsed.domain, &base));
	if (base)
		*inout_address = parsed.text;
	return NULL;
}

struct error *ldap_primary_address(struct op *op, struct accounts *accounts,
	struct ldap_record record, struct slice *ret_address)
{
	const char *attribute = accounts->ldap->layout.address_attribute;
	struct slice value;
	*ret_address = SLICE_NONE;
	for (struct ldap_record left = record;
		ldap_record_take_value(&left, slice_from_cstr(attribute), &value);)
		TRY(consider_address(op, accounts, value, ret_address));
	if (ldap_record_value(record, attribute).len ||
		ldap_record_value(record, "targetAddress").len)
		return NULL;
	TRY(consider_address(op, accounts, ldap_proxy_address(record), ret_address));
	while (ldap_record_take_value(&record, SLICE("proxyAddresses"), &value))
		if (slice_starts_with_nocase(value, SLICE("smtp:")))
			TRY(consider_address(
				op, accounts, slice_from(value, strlen("smtp:")), ret_address));
	return NULL;
}

void name_list_add(struct op *op, struct name_list *list, struct slice name)
{
	*ARENA_PUSH(&op->arena, list->items, list->count) = name;
}
