/* Implements jobs/lifecycle/tenant.h. Each step lists what is left, so none needs a cursor. */

#include "jobs/lifecycle/tenant.h"

#include "base/clock.h"
#include "jobs/lifecycle/queued.h"
#include "jobs/lifecycle/ways_private.h"
#include "mail/store/account/expiry_rules.h"
#include "mail/store/account/legal_hold.h"
#include "mail/store/store.h"
#include "mta/queue/manage.h"
#include "storage/engine/reserve.h"
#include "users/auth/admin_token.h"
#include "users/directory/addresses/rewriting.h"
#include "users/directory/tenants/tenants.h"

#define PAGE 200
#define BATCH_NS (2 * NS_PER_S)

struct purge {
	struct op *op;
	const struct tenant_lifecycle *life;
	struct accounts *accounts;
	struct tenant row;
	uint64_t until_ns;
	bool has_removed, has_more;
};

static struct error *revoke_tokens(struct op *op, const struct tenant_lifecycle *life)
{
	struct admin_token_info *tokens;
	size_t count;
	TRY(admin_token_list(op, life->domain.admin_tokens, &tokens, &count));
	for (size_t i = 0; i < count; i++) {
		struct error *err =
			slice_equal(tokens[i].token.tenant, life->name)
				? admin_token_revoke(op, life->domain.admin_tokens, tokens[i].id)
				: NULL;
		if (err && err->kind != ERR_NOT_FOUND)
			return err;
	}
	return NULL;
}

struct error *lifecycle_remove_tenant(struct op *op, const struct tenant_lifecycle *life)
{
	struct tenant row;
	struct error *err = tenant_get(op, life->user.accounts, life->name, &row);
	if (err && err->kind != ERR_NOT_FOUND)
		return err;
	/* A tenant that has domains cannot be removed, so its tokens must stay. */
	if (!err && !slice_trim(row.domains).len)
		TRY(revoke_tokens(op, life));
	return tenant_delete(op, life->user.accounts, life->name);
}

/* ---- What prevents a removal ---- */

/* Fails if a legal hold covers the account, whose address is `name`. For a domain, `name` is the
 * domain and `account` is nil. */
static struct error *refuse_hold(
	struct op *op, struct engine *engine, struct account_id account, struct slice name)
{
	struct slice scopes[RETENTION_SCOPES];
	bool is_held;
	retention_scopes(&op->arena, account,
		slice_printf(&op->arena, "x@" SLICE_FMT, SLICE_ARG(domain_of_name(name))), scopes);
	TRY(legal_hold_find(op, engine, scopes, RETENTION_SCOPES, &is_held));
	if (!is_held)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"a legal hold covers " SLICE_FMT
		"; the tenant cannot be removed until it is lifted",
		SLICE_ARG(name));
}

/* Refuses if a suspended tenant has queued mail, because nothing would hold that mail once the
 * tenant is gone. */
static struct error *refuse_suspended_mail(const struct purge *p)
{
	const struct queue_filter filter = {.domains = p->row.domains, .tenant = p->row.id};
	struct queue *queue = p->life->user.queue;
	struct queue_page page = {.limit = 1};
	for (bool has_more = queue && p->row.is_suspended; has_more; has_more = page.next.len) {
		struct queue_item *items;
		size_t count;
		page.after = page.next;
		TRY(queue_list(p->op, queue, &filter, &page, &items, &count));
		if (count)
			return op_fail(p->op, ERR_INVALID,
				"the tenant is suspended, and removing it would send its queued "
				"mail, such as %s; resume the tenant, or run `holdfastctl queue "
				"bounce` or `queue delete` with that id, or with "
				"--submitted-by " SLICE_FMT
				" for all that its users have submitted",
				uuid_text(&p->op->arena, items[0].id), SLICE_ARG(p->life->name));
	}
	return NULL;
}

static struct error *count_users(
	struct op *op, const struct purge *p, struct list_part *part, size_t *inout_count)
{
	struct user_info *users;
	size_t count;
	TRY(user_list(op, p->accounts, part, &users, &count));
	for (size_t i = 0; i < count; i++)
		TRY(refuse_hold(op, p->life->domain.engine, users[i].account, users[i].address));
	*inout_count += count;
	return NULL;
}

static struct error *count_aliases(
	struct op *op, const struct purge *p, struct list_part *part, size_t *inout_count)
{
	struct alias_info *aliases;
	size_t count;
	TRY(alias_list(op, p->accounts, part, &aliases, &count));
	*inout_count += count;
	return NULL;
}

static struct error *count_all(const struct purge *p,
	struct error *(*count_page)(
		struct op *op, const struct purge *p, struct list_part *part, size_t *inout_count),
	size_t *inout_count)
{
	struct list_part part = {.domains = p->row.domains, .limit = PAGE};
	do {
		AUTO_OP(page, p->op->name);
		TRY(op_error_copy(p->op, count_page(&page, p, &part, inout_count)));
		part.after = part.last = arena_dup(&p->op->arena, part.last);
	} while (part.has_more);
	return NULL;
}

struct error *lifecycle_plan_tenant_purge(
	struct op *op, const struct tenant_lifecycle *life, struct procedure *procedure)
{
	struct purge p = {op, life, life->user.accounts};
	size_t users = 0, aliases = 0;
	TRY(tenant_get(op, p.accounts, life->name, &p.row));
	for (struct slice rest = p.row.domains, domain; domain_set_next(&rest, &domain);)
		TRY(refuse_hold(op, life->domain.engine, (struct account_id){0}, domain));
	TRY(count_all(&p, count_users, &users));
	TRY(count_all(&p, count_aliases, &aliases));
	TRY(refuse_suspended_mail(&p));

	procedure_describe(op, procedure, "Revoke the tenant's API tokens.");
	procedure_describe(op, procedure,
		"Remove its users with their mail (users: %zu). The mail stays in the vault for "
		"its retention.",
		users);
	procedure_describe(op, procedure, "Remove its aliases (aliases: %zu).", aliases);
	for (struct slice rest = p.row.domains, domain; domain_set_next(&rest, &domain);)
		procedure_describe(op, procedure,
			"Remove the domain " SLICE_FMT " with its keys, lists and limits.",
			SLICE_ARG(domain));
	procedure_describe(op, procedure,
		"Remove the tenant. Its queued mail is delivered as usual; held mail stays held, "
		"and "
		"scheduled mail is held, until you decide on it.");
	return NULL;
}

/* ---- Removing ---- */

/* Each call removes at least one thing, however slow the store is. */
static bool may_remove_another(struct purge *p)
{
	p->has_more = p->has_removed && clock_monotonic_ns() > p->until_ns;
	p->has_removed = true;
	return !p->has_more;
}

static struct error *remove_user(const struct purge *p, const struct user_info *user)
{
	struct lifecycle life = p->life->user;
	life.user = *user;
	TRY(refuse_hold(p->op, p->life->domain.engine, user->account, user->address));
	return lifecycle_remove(
		p->op, &life, &(struct user_references){0}, &(struct queued_mail){0});
}

static struct error *remove_users(struct purge *p)
{
	struct list_part part = {.domains = p->row.domains, .limit = PAGE};
	struct user_info *users;
	size_t count;
	TRY(user_list(p->op, p->accounts, &part, &users, &count));
	for (size_t i = 0; i < count && may_remove_another(p); i++) {
		struct arena_mark mark = arena_mark(&p->op->arena);
		TRY(op_release(p->op, mark, remove_user(p, &users[i])));
	}
	p->has_more |= part.has_more;
	return NULL;
}

static struct error *remove_aliases(struct purge *p)
{
	struct list_part part = {.domains = p->row.domains, .limit = PAGE};
	struct alias_info *aliases;
	size_t count;
	TRY(alias_list(p->op, p->accounts, &part, &aliases, &count));
	for (size_t i = 0; i < count && may_remove_another(p); i++)
		TRY(alias_delete(p->op, p->accounts, aliases[i].address));
	p->has_more |= part.has_more;
	return NULL;
}

/* Lifts the suspension, because a suspended tenant's domain cannot be removed. Without users and
 * aliases, the tenant queues no more mail. */
static struct error *end_suspension(struct purge *p)
{
	const bool is_suspended = false;
	if (!p->row.is_suspended)
		return NULL;
	TRY(refuse_suspended_mail(p));
	return tenant_set_terms(p->op, p->accounts, p->life->name,
		(struct tenant_terms){.is_suspended = &is_suspended});
}

/* A domain cannot be removed while another is its alias. */
static struct error *end_domain_aliases(struct purge *p)
{
	for (struct slice rest = p->row.domains, domain; domain_set_next(&rest, &domain);) {
		struct domain_rewriting rewriting;
		TRY(domain_get_rewriting(p->op, p->accounts, domain, &rewriting));
		if (rewriting.alias_of.len)
			TRY(domain_set_alias(p->op, p->accounts, domain, SLICE_NONE));
	}
	return NULL;
}

static struct error *remove_domains(struct purge *p)
{
	struct domain_lifecycle life = p->life->domain;
	for (struct slice rest = p->row.domains;
		domain_set_next(&rest, &life.name) && may_remove_another(p);) {
		TRY(refuse_hold(p->op, life.engine, (struct account_id){0}, life.name));
		TRY(lifecycle_remove_domain(p->op, &life));
	}
	return NULL;
}

struct error *lifecycle_purge_tenant(
	struct op *op, const struct tenant_lifecycle *life, bool *ret_has_more)
{
	static struct error *(*const steps[])(struct purge * p) = {
		remove_users, remove_aliases, end_suspension, end_domain_aliases, remove_domains};
	USE_DISK_RESERVE(op);
	struct purge p = {
		op, life, life->user.accounts, .until_ns = clock_monotonic_ns() + BATCH_NS};
	TRY(tenant_get(op, p.accounts, life->name, &p.row));

	/* The tokens are revoked first, so that the tenant cannot add anything after the other
	 * steps. */
	TRY(revoke_tokens(op, life));
	for (size_t i = 0; i < ARRAY_SIZE(steps) && !p.has_more; i++)
		TRY(steps[i](&p));
	*ret_has_more = p.has_more;
	return p.has_more ? NULL : tenant_delete(op, p.accounts, life->name);
}

/* ---- A domain that passes to another tenant ---- */

/* Shares stay, because they grant nothing outside the tenant. The queued mail is the former
 * tenant's, and is delivered as usual. */
static struct error *lock_user_down(
	struct op *op, const struct lifecycle *model, const struct user_info *user)
{
	struct lifecycle life = *model;
	life.user = *user;
	life.queue = NULL;
	/* The new tenant may then enable the user, unless the operator has locked the user. */
	life.caller_domains = user->is_locked ? SLICE_NONE : domain_of_name(user->address);
	TRY(lifecycle_lock_down(op, &life, true, &(struct procedure){0}));
	return expiry_rules_remove(op, mail_store_engine(life.store),
		slice_from_cstr(uuid_text(&op->arena, user->account.uuid)), SLICE_NONE);
}

struct error *lifecycle_lock_domain_down(
	struct op *op, const struct lifecycle *model, struct slice domain, size_t *ret_users)
{
	struct list_part part = {.domain = domain, .limit = PAGE};
	size_t total = 0;
	do {
		struct user_info *users;
		size_t count;
		part.after = part.last;
		TRY(user_list(op, model->accounts, &part, &users, &count));
		for (size_t i = 0; i < count; i++) {
			struct arena_mark mark = arena_mark(&op->arena);
			TRY(op_release(op, mark, lock_user_down(op, model, &users[i])));
		}
		total += count;
	} while (part.has_more);
	TRY(expiry_rules_remove(op, mail_store_engine(model->store), domain, SLICE_NONE));
	*ret_users = total;
	return NULL;
}
