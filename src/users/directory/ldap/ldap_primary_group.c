/* Finds the one membership that Active Directory leaves out of `member`. A user's primaryGroupID
 * is the last number (RID) of the group's objectSid; the rest of that SID is as in the user's. */

#include "users/directory/ldap/ldap_search.h"

#define RID_SIZE 4

/* The SID of the entry's domain; empty if the entry has no SID. */
static struct slice domain_sid(struct ldap_record record)
{
	struct slice sid = ldap_record_value(record, "objectSid");
	return sid.len > RID_SIZE ? slice_range(sid, 0, sid.len - RID_SIZE) : SLICE_NONE;
}

const char *ldap_domain_dn(struct op *op, struct ldap_record record)
{
	struct slice dn = domain_sid(record).len ? record.dn : SLICE_NONE;
	for (size_t i = 0; i < dn.len; i++)
		if (AT(dn, i) == '\\')
			i++;
		else if (slice_starts_with_nocase(slice_from(dn, i), SLICE(",DC=")))
			return arena_cstr(&op->arena, slice_from(dn, i + 1));
	return NULL;
}

struct error *ldap_primary_group(struct op *op, struct accounts *accounts, struct ldap_record user,
	struct ldap_query query, struct slice *ret_result)
{
	struct buf sid = buf_in(&op->arena), alternatives = buf_in(&op->arena);
	uint32_t rid;
	*ret_result = SLICE_NONE;
	if (!domain_sid(user).len ||
		!slice_parse_u32(ldap_record_value(user, "primaryGroupID"), &rid))
		return NULL;
	buf_append(&sid, domain_sid(user));
	for (unsigned i = 0; i < RID_SIZE; i++)
		buf_u8(&sid, (uint8_t)(rid >> 8 * i));
	ldap_add_alternatives(&alternatives, "objectSid", buf_as_slice(&sid));
	query.base = ldap_domain_dn(op, user);
	return ldap_search_any(op, accounts, query, &alternatives, ret_result);
}

struct error *ldap_primary_members(struct op *op, struct accounts *accounts,
	struct ldap_record group, struct ldap_record **ret_users, size_t *ret_count)
{
	const struct ldap_query query = {.base = ldap_domain_dn(op, group),
		.filter = accounts->ldap->layout.user_filter,
		.attributes = accounts->ldap->user_attributes,
		.is_large = true};
	struct slice sid = ldap_record_value(group, "objectSid"), result;
	struct buf alternatives = buf_in(&op->arena);
	struct ldap_record user;
	uint32_t rid = 0;
	*ret_users = NULL;
	*ret_count = 0;
	if (!domain_sid(group).len)
		return NULL;
	for (unsigned i = 1; i <= RID_SIZE; i++)
		rid = rid << 8 | (uint8_t)AT(sid, sid.len - i);
	buf_printf(&alternatives, "(primaryGroupID=%u)", rid);
	TRY(ldap_search_any(op, accounts, query, &alternatives, &result));
	while (ldap_record_take(&result, &user))
		if (slice_equal(domain_sid(user), domain_sid(group)))
			*ARENA_PUSH(&op->arena, *ret_users, *ret_count) = user;
	return NULL;
}
