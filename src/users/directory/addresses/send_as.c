/* The right is stored in the user's row as a list of domains, each with its `owned_since`. The
 * first entry is the user's own domain. A domain that changes hands gets another `owned_since`, so
 * the right ends for good without a search for the users who have it. */

#include "users/directory/addresses/send_as.h"

#include "users/directory/account_private.h"

struct grant {
	struct account_id account;
	struct slice encoded;
};

static struct error *store_grant(struct op *op, void *row, bool found, void *context)
{
	const struct grant *grant = context;
	struct user *user = row;
	if (!found || user->state == RECORD_DELETED ||
		!uuid_equal(user->account_id, grant->account.uuid))
		return op_fail(op, ERR_NOT_FOUND, "no such user");
	user->send_as = grant->encoded;
	return NULL;
}

static struct error *encode_domains(struct op *op, struct accounts *accounts, struct slice own_name,
	const struct slice *domains, size_t count, struct slice *ret_encoded)
{
	struct buf out = buf_in(&op->arena);
	struct domain own, domain;
	TRY(domain_must_exist(op, accounts, own_name, &own));
	buf_slice(&out, own_name);
	buf_varint(&out, own.owned_since);
	for (size_t i = 0; i < count; i++) {
		struct slice name;
		TRY(domain_normalise(op, domains[i], &name));
		TRY(domain_must_exist(op, accounts, name, &domain));
		if (!slice_equal(domain.tenant, own.tenant))
			return op_fail(op, ERR_INVALID,
				SLICE_FMT " and the user belong to different tenants",
				SLICE_ARG(name));
		buf_slice(&out, name);
		buf_varint(&out, domain.owned_since);
	}
	*ret_encoded = buf_as_slice(&out);
	return NULL;
}

struct error *send_as_set(struct op *op, struct accounts *accounts, const struct user_info *user,
	const struct slice *domains, size_t count)
{
	struct grant grant = {user->account};
	struct user row;
	if (count)
		TRY(encode_domains(
			op, accounts, domain_of(user->address), domains, count, &grant.encoded));
	return record_change(op, accounts,
		&(struct record_change){
			&user_table, user->address, &row, &row.revision, store_grant, &grant});
}

/* Lists the domains for which the user's right still holds. To check one sender, pass its domain as
 * `wanted`: the others are then not read, and a domain that is hosted elsewhere does not count. */
static struct error *find_domains(struct op *op, struct accounts *accounts, const struct user *user,
	struct slice wanted, struct slice **ret_domains, size_t *ret_count)
{
	struct reader reader = reader_of(user->send_as);
	*ret_domains = NULL;
	*ret_count = 0;
	for (bool is_own = true; user->send_as.len && !reader_is_complete(&reader);
		is_own = false) {
		const struct slice name = reader_slice(&reader);
		const uint64_t owned_since = reader_varint(&reader);
		struct domain domain;
		if (reader.failed)
			return op_fail(op, ERR_CORRUPT,
				"the domains that a user sends for cannot be read");
		if (!is_own && wanted.len && !slice_equal(name, wanted))
			continue;

		TRY(domain_read_cached(op, accounts, name, &domain));
		const bool holds = domain.state == RECORD_LIVE && domain.owned_since == owned_since;
		if (is_own && !holds)
			return NULL;
		if (!is_own && holds && !(wanted.len && domain.is_elsewhere))
			*ARENA_PUSH(&op->arena, *ret_domains, *ret_count) = name;
	}
	return NULL;
}

struct error *send_as_list(struct op *op, struct accounts *accounts, struct slice address,
	struct slice **ret_domains, size_t *ret_count)
{
	struct user user = {0};
	TRY(user_read(op, accounts, address, &user));
	return find_domains(op, accounts, &user, SLICE_NONE, ret_domains, ret_count);
}

struct error *send_as_allows(struct op *op, struct accounts *accounts, struct account_id account,
	struct slice sender, bool *ret_may)
{
	struct address parsed;
	struct slice login;
	struct user user = {0};
	struct slice *domains;
	size_t count = 0;
	*ret_may = false;
	/* A sender without a domain is refused, because the check would add the default domain, but
	 * the message would be sent without it. */
	if (slice_find_char(sender, '@') == sender.len ||
		address_normalise(op, accounts, sender, &parsed))
		return NULL;

	struct error *err = account_address(op, accounts, account, &login);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;
	TRY(user_read(op, accounts, login, &user));
	if (user.state == RECORD_LIVE && uuid_equal(user.account_id, account.uuid))
		TRY(find_domains(op, accounts, &user, parsed.domain, &domains, &count));
	*ret_may = count > 0;
	return NULL;
}
