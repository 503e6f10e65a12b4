#include "jobs/recall/reach.h"

#include "jobs/lifecycle/removed.h"
#include "mail/store/follow.h"
#include "mail/store/store.h"
#include "users/auth/rank.h"
#include "users/directory/tenants/tenants.h"

/* Decides the reach for a removed user, whose mail stays with the tenant that had the user at the
 * removal. A domain's administrator does not reach users who were removed before that domain was
 * last created. */
static struct error *reach_removed(struct op *op, const struct search_user *user,
	const struct removed_user *removed, enum reach *ret_reach)
{
	struct domain_info domain = {0};
	if (!uuid_equal(removed->tenant, user->search.row.tenant))
		*ret_reach = REACH_FOREIGN;
	else if (!domain_set_has(user->search.row.domains, removed->domain))
		*ret_reach = REACH_OTHER_DOMAIN;
	else if (user->rank == RANK_DOMAIN)
		TRY(domain_get(op, user->accounts, removed->domain, &domain));
	if (removed->removed_us < domain.created_us)
		*ret_reach = REACH_FOREIGN;
	return NULL;
}

/* Decides the reach for an account without a record of a removal. If the account has no user
 * either, it may date from a former owner of the domain, so only the operator reaches it. */
static struct error *reach_present(struct op *op, const struct search_user *user,
	struct account_id account, struct slice address, enum reach *ret_reach)
{
	struct tenant_ref tenant;
	struct user_info info;
	TRY(tenant_ref_of(op, user->accounts, address, &tenant));
	if (!uuid_equal(tenant.id, user->search.row.tenant))
		*ret_reach = REACH_FOREIGN;
	else if (!domain_set_has(user->search.row.domains, address))
		*ret_reach = REACH_OTHER_DOMAIN;
	if (*ret_reach != REACH_INSIDE || user->rank == RANK_SERVER)
		return NULL;

	struct error *err = user_get(op, user->accounts, address, &info);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	if (err || !ID_EQUAL(info.account, account))
		*ret_reach = REACH_WITHHELD;
	return NULL;
}

/* A removal may have no record: it was made by an earlier release, or the account has been erased.
 * Such an account has no folders. If its vault is empty too, the search skips it as it skips
 * another tenant's account, and so does not report it as withheld. */
static struct error *check_unrecorded_removal(struct op *op, const struct search_user *user,
	struct account_id account, bool *ret_is_removed, enum reach *inout_reach)
{
	struct mailbox_list folders;
	struct vault_message *kept;
	size_t count;
	bool has_more;
	TRY(mailbox_list(op, user->store, account, &folders));
	*ret_is_removed = !folders.count;
	if (folders.count || *inout_reach != REACH_WITHHELD)
		return NULL;
	TRY(vault_list(op, user->store, account, &(struct vault_filter){.limit = 1}, &kept, &count,
		&has_more));
	if (!count && !has_more)
		*inout_reach = REACH_FOREIGN;
	return NULL;
}

struct error *search_reach(struct op *op, const struct search_user *user, struct account_id account,
	struct reached_account *ret_account)
{
	struct account_status status;
	struct removed_user removed;
	enum reach reach = REACH_INSIDE;
	*ret_account = (struct reached_account){REACH_FOREIGN};
	struct error *err = account_status_get(op, user->store, account, &status);
	if (err)
		return err->kind == ERR_NOT_FOUND ? NULL : err;

	bool is_removed;
	TRY(removed_user_find(op, user->store, user->accounts, account, &is_removed, &removed));
	if (user->search.row.domains.len)
		TRY(is_removed ? reach_removed(op, user, &removed, &reach)
			       : reach_present(op, user, account, status.address, &reach));
	if (!is_removed && (reach == REACH_INSIDE || reach == REACH_WITHHELD))
		TRY(check_unrecorded_removal(op, user, account, &is_removed, &reach));
	if (reach == REACH_INSIDE && user->rank != RANK_SERVER)
		err = user_must_not_outrank(op, user->accounts, status.address, user->domains,
			user->rank == RANK_TENANT);
	if (err && err->kind != ERR_DENIED)
		return err;
	*ret_account = (struct reached_account){
		err ? REACH_WITHHELD : reach, status.address, status.modseq, is_removed};
	return NULL;
}

struct slice search_user_encode(struct arena *arena, const struct search_user *user)
{
	struct buf input = buf_in(arena);
	buf_append(&input, uuid_as_slice(&user->search.id));
	buf_u8(&input, (uint8_t)user->rank);
	buf_slice(&input, user->domains);
	return buf_as_slice(&input);
}

struct error *search_user_decode(struct op *op, struct slice input, struct search_user *inout_user)
{
	struct reader reader = reader_of(input);
	struct uuid id = {0};
	uuid_from_slice(reader_bytes(&reader, sizeof(id)), &id);
	const uint8_t rank = reader_u8(&reader);
	inout_user->domains = reader_slice(&reader);
	if (!reader_is_complete(&reader) || rank > RANK_SERVER)
		return op_fail(op, ERR_CORRUPT, "the task's input cannot be decoded");
	inout_user->rank = (enum search_rank)rank;
	return search_record_get(op, mail_store_engine(inout_user->store), id, &inout_user->search);
}
