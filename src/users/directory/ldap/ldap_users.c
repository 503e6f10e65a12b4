/* Finds users in LDAP, and creates their local accounts. */

#include "users/directory/ldap/ldap_users.h"

#include "base/clock.h"
#include "base/log.h"
#include "base/quantity.h"
#include "base/time_text.h"
#include "users/directory/ldap/ldap_search.h"
#include "users/directory/addresses/targets.h"

/* Active Directory counts units of 100 ns since 1601. */
#define AD_UNITS_PER_S UINT64_C(10000000)
#define AD_SECONDS_TO_1970 UINT64_C(11644473600)

static struct ldap_query user_query(const struct accounts *accounts, const char *base)
{
	return (struct ldap_query){.base = base,
		.filter = accounts->ldap->layout.user_filter,
		.attributes = accounts->ldap->user_attributes};
}

static struct error *ambiguous(
	struct op *op, struct slice name, struct ldap_record one, struct ldap_record other)
{
	log_warn(op, "ldap-name-ambiguous", FIELD_SLICE("name", name), FIELD_SLICE("dn", one.dn),
		FIELD_SLICE("other_dn", other.dn));
	return op_fail(op, ERR_UNAVAILABLE, "several LDAP entries have this name");
}

/* Chooses the enabled entry among those with the same address, because a directory often keeps the
 * disabled entry of an address's former user. */
static struct error *choose_enabled(struct op *op, struct accounts *accounts, struct slice name,
	const struct ldap_record *records, size_t count, struct ldap_match *match)
{
	size_t enabled = 0;
	for (size_t i = 0; i < count && ldap_binds_accounts(accounts); i++) {
		bool is_disabled;
		TRY(ldap_user_is_disabled(op, accounts, records[i], &is_disabled));
		if (is_disabled)
			continue;
		if (enabled++)
			return ambiguous(op, name, match->record, records[i]);
		match->record = records[i];
	}
	match->has_disabled_rivals = true;
	return enabled ? NULL : ambiguous(op, name, records[0], records[1]);
}

struct error *ldap_match_address(
	struct op *op, struct accounts *accounts, struct slice name, struct ldap_match *ret_match)
{
	const char *base;
	struct slice result, primary;
	struct ldap_record record, *users = NULL;
	size_t count = 0;
	*ret_match = (struct ldap_match){0};
	TRY(ldap_base_of_local(op, accounts, domain_of(name), &base));
	if (!base)
		return NULL;
	struct buf alternatives = ldap_address_alternatives(op, accounts, name);
	TRY(ldap_search_any(op, accounts, user_query(accounts, base), &alternatives, &result));
	while (ldap_record_take(&result, &record)) {
		TRY(ldap_primary_address(op, accounts, record, &primary));
		if (slice_equal(primary, name))
			*ARENA_PUSH(&op->arena, users, count) = record;
		else if (primary.len)
			name_list_add(op, &ret_match->owners, primary);
	}
	ret_match->is_user = count > 0;
	if (count == 1)
		ret_match->record = users[0];
	return count > 1 ? choose_enabled(op, accounts, name, users, count, ret_match) : NULL;
}

/* Has the time in this attribute passed? The value is a GeneralizedTime in UTC, whose digits sort
 * as the times do. */
static bool has_passed(
	struct op *op, struct ldap_record record, const char *attribute, uint64_t now_s)
{
	const char *time = arena_cstr(&op->arena, ldap_record_value(record, attribute));
	const char *now = time_text_utc(&op->arena, "%Y%m%d%H%M%S", (int64_t)now_s);
	return *time && strncmp(time, now, strspn(time, "0123456789")) <= 0;
}

/* These are the dates after which Active Directory, OpenLDAP and FreeIPA refuse a bind. */
static bool has_expired(struct op *op, struct ldap_record record)
{
	const uint64_t now_s = clock_realtime_us() / US_PER_S;
	uint64_t units;
	if (slice_parse_u64(ldap_record_value(record, "accountExpires"), &units) && units &&
		units / AD_UNITS_PER_S <= now_s + AD_SECONDS_TO_1970)
		return true;
	return has_passed(op, record, "pwdEndTime", now_s) ||
	       has_passed(op, record, "krbPrincipalExpiration", now_s);
}

struct error *ldap_user_is_disabled(
	struct op *op, struct accounts *accounts, struct ldap_record record, bool *ret_is_disabled)
{
	*ret_is_disabled = has_expired(op, record);
	if (*ret_is_disabled)
		return NULL;

	/* The attribute name "1.1" requests no attributes (RFC 4511 section 4.5.1.8). */
	const struct ldap_query query = {
		.filter = accounts->ldap->layout.disabled_filter, .attributes = "1.1"};
	return ldap_read_entry(op, accounts, record.dn, query, &record, ret_is_disabled);
}

/* If another node creates the user at the same moment, both continue with the winner's account. */
static struct error *create(struct op *op, struct accounts *accounts, struct slice name,
	struct ldap_record record, struct user *ret_user)
{
	const struct password_record password = {.password = LDAP_PASSWORD_MARK};
	struct error *err = user_create(op, accounts, name, &password, NULL);
	if (!err)
		log_info(op, "ldap-user-created", FIELD_SLICE("user", name));
	TRY(user_read(op, accounts, name, ret_user));
	if (user_is_from_ldap(ret_user))
		return err ? NULL : ldap_binding_set(op, accounts, name, record, ret_user);
	return op_fail(op, ERR_UNAVAILABLE, "the account of an LDAP user could not be created: %s",
		err ? error_chain(&op->arena, err) : "it was changed concurrently");
}

static struct error *copy_quota(struct op *op, struct accounts *accounts, struct slice name,
	struct ldap_record record, struct user *user)
{
	struct slice value = ldap_record_value(record, accounts->ldap->layout.quota_attribute);
	struct quota_limits quota = {.count = user->quota_count};
	if (value.len)
		TRY(quantity_parse_size(
			op, slice_trim(value), ldap_config.quota_unit, &quota.bytes));
	if (quota.bytes != user->quota_bytes)
		TRY(user_set_quota(op, accounts, name, quota));
	user->quota_bytes = quota.bytes;
	return NULL;
}

struct error *ldap_user_store(struct op *op, struct accounts *accounts, struct slice name,
	const struct ldap_match *match, struct user *inout_user)
{
	if (inout_user->state == RECORD_DELETED)
		TRY(ldap_binding_follow(op, accounts, name, match->record, inout_user));
	if (!user_is_from_ldap(inout_user))
		TRY(create(op, accounts, name, match->record, inout_user));
	TRY(ldap_binding_update(op, accounts, name, match, inout_user));
	if (!accounts->ldap->layout.quota_attribute)
		return NULL;
	/* A bad value must not stop logins and mail, so the previous quota stays. */
	struct error *err = copy_quota(op, accounts, name, match->record, inout_user);
	if (err)
		log_warn(op, "ldap-quota-not-applied", FIELD_SLICE("user", name),
			FIELD_ERROR(op, err));
	return NULL;
}

struct error *ldap_read_unless_local(struct op *op, struct accounts *accounts, struct slice name,
	struct user *ret_user, bool *ret_is_local)
{
	struct slice *targets;
	size_t count;
	TRY(user_read(op, accounts, name, ret_user));
	*ret_is_local = !user_is_from_ldap(ret_user);
	if (ret_user->state != RECORD_DELETED)
		return NULL;
	return alias_find(op, accounts, name, &targets, &count, ret_is_local);
}

struct error *ldap_user_discover(
	struct op *op, struct accounts *accounts, struct slice name, struct user *inout_user)
{
	struct ldap_match match = {0};
	bool is_local;
	if (!ldap_base_of(accounts, domain_of(name)))
		return NULL;
	TRY(ldap_read_unless_local(op, accounts, name, inout_user, &is_local));
	if (!is_local)
		TRY(ldap_match_address(op, accounts, name, &match));
	return match.is_user ? ldap_user_store(op, accounts, name, &match, inout_user) : NULL;
}

/* Finds the user who has `value` in a login attribute. `domain`, if given, must be the user's. */
static struct error *match_login_value(struct op *op, struct accounts *accounts, const char *base,
	struct slice value, struct slice domain, struct ldap_login *login)
{
	struct buf alternatives = buf_in(&op->arena);
	struct slice result, primary;
	struct ldap_record record;
	ldap_add_alternatives(&alternatives, accounts->ldap->layout.login_attributes, value);
	TRY(ldap_search_any(op, accounts, user_query(accounts, base), &alternatives, &result));
	while (ldap_record_take(&result, &record)) {
		TRY(ldap_primary_address(op, accounts, record, &primary));
		if (!primary.len || (domain.len && !name_is_in_domain(primary, domain)))
			continue;
		if (login->dn.len)
			return ambiguous(op, value, (struct ldap_record){.dn = login->dn}, record);
		login->dn = record.dn;
		login->address = primary;
	}
	return NULL;
}

/* The other owners of a name. A name that has another owner is not accepted as a login name,
 * because an OIDC token for that owner's address would open another user's account. */
struct claims {
	bool is_stored; /* a local user or alias, or a former LDAP user */
	struct name_list alias_owners;
};

static bool is_free_for(const struct claims *claims, struct slice user)
{
	return !claims->alias_owners.count ||
	       (claims->alias_owners.count == 1 &&
		       slice_equal(claims->alias_owners.items[0], user));
}

/* Completes a login whose address is set. If its DN is set too, the address must lead to that
 * entry: an entry in one domain's base cannot claim a user of another. */
static struct error *find_by_address(struct op *op, struct accounts *accounts,
	struct ldap_login *login, struct claims *ret_claims)
{
	struct user user;
	struct ldap_match match = {0};
	bool is_local, is_disabled;
	TRY(ldap_read_unless_local(op, accounts, login->address, &user, &is_local));
	if (!is_local)
		TRY(ldap_match_address(op, accounts, login->address, &match));
	*ret_claims = (struct claims){is_local || user.state != RECORD_DELETED, match.owners};
	if (!match.is_user || (login->dn.len && !slice_equal(login->dn, match.record.dn)))
		return NULL;
	TRY(ldap_user_is_disabled(op, accounts, match.record, &is_disabled));
	TRY(ldap_user_store(op, accounts, login->address, &match, &user));
	login->is_found = true;
	login->is_enabled =
		!is_disabled && user.state == RECORD_LIVE && !lives_on_old_server(user.move_state);
	login->account.uuid = user.account_id;
	login->dn = match.record.dn;
	login->password_time = ldap_record_value(match.record, "pwdLastSet");
	if (!login->password_time.len)
		login->password_time = ldap_record_value(match.record, "pwdChangedTime");
	return NULL;
}

struct error *ldap_login_find(
	struct op *op, struct accounts *accounts, struct slice name, struct ldap_login *ret_login)
{
	struct address parsed;
	struct claims claims;
	*ret_login = (struct ldap_login){0};
	const char *base = address_normalise(op, accounts, name, &parsed)
				   ? NULL
				   : ldap_base_of(accounts, parsed.domain);
	if (!base)
		return NULL;
	ret_login->address = parsed.text;
	TRY(find_by_address(op, accounts, ret_login, &claims));
	if (ret_login->is_found || claims.is_stored)
		return NULL;
	TRY(match_login_value(op, accounts, base, parsed.text, SLICE_NONE, ret_login));
	if (!ret_login->dn.len)
		TRY(match_login_value(op, accounts, base, parsed.local, parsed.domain, ret_login));
	if (!ret_login->dn.len || !is_free_for(&claims, ret_login->address))
		return NULL;
	return find_by_address(op, accounts, ret_login, &claims);
}

struct error *ldap_login_check_password(struct op *op, struct accounts *accounts,
	const struct ldap_login *login, struct slice password, bool *ret_is_valid)
{
	return ldap_client_check_password(
		op, accounts->ldap->client, login->dn, password, ret_is_valid);
}
