#include "jobs/lifecycle/queued.h"

#include "mta/limits/brake.h"
#include "mta/queue/manage.h"
#include "users/directory/tenants/tenants.h"

#define LISTED_PAGE 500
#define CHANGED_PAGE 10000

static struct error *find_acting_tenant(
	struct op *op, const struct lifecycle *life, struct uuid *ret_tenant)
{
	struct tenant_ref tenant = {0};
	if (life->caller_domains.len)
		TRY(tenant_ref_of(op, life->accounts, life->user.address, &tenant));
	/* If the domain has no tenant, the id is nil, and the caller's holds count as the
	 * operator's. */
	*ret_tenant = tenant.name.len ? tenant.id : (struct uuid){0};
	return NULL;
}

static void count_item(const struct queue_filter *filter, const struct queue_item *item,
	struct queued_mail *counts)
{
	for (size_t i = 0; i < item->recipient_count; i++) {
		if (!queue_filter_selects(filter, item, &item->recipients[i]))
			continue;
		const enum queue_phase phase = queue_recipient_phase(item, &item->recipients[i]);
		counts->held += phase == PHASE_HELD;
		counts->scheduled += phase == PHASE_SCHEDULED;
		counts->due += phase != PHASE_HELD && phase != PHASE_SCHEDULED;
	}
}

struct error *queued_mail_count(
	struct op *op, const struct lifecycle *life, struct queued_mail *ret_counts)
{
	struct queue_filter filter = {.submitter = life->user.account.uuid};
	TRY(find_acting_tenant(op, life, &filter.acting_tenant));
	struct queue_page page = {.limit = LISTED_PAGE};
	*ret_counts = (struct queued_mail){0};
	for (bool has_more = life->queue; has_more; has_more = page.after.len) {
		AUTO_OP(listing, op->name);
		struct queue_item *items = NULL;
		size_t count = 0;
		listing.deadline_ns = op->deadline_ns;
		TRY(op_error_copy(
			op, queue_list(&listing, life->queue, &filter, &page, &items, &count)));
		for (size_t i = 0; i < count; i++)
			count_item(&filter, &items[i], ret_counts);
		page.after = arena_dup(&op->arena, page.next);
	}
	return NULL;
}

struct error *queued_mail_hold(struct op *op, const struct lifecycle *life, bool only_scheduled)
{
	struct queue_filter filter = {.submitter = life->user.account.uuid,
		.phase = only_scheduled ? PHASE_SCHEDULED : PHASE_ANY};
	TRY(find_acting_tenant(op, life, &filter.acting_tenant));
	struct queue_page page = {.limit = CHANGED_PAGE};
	uint64_t held;
	for (bool has_more = life->queue; has_more; has_more = page.next.len) {
		page.after = page.next;
		TRY(queue_change(op, life->queue, QUEUE_HOLD, &filter, &page, &held));
	}
	return NULL;
}

struct error *queued_mail_hold_for_login(
	struct op *op, const struct lifecycle *life, bool holds, uint64_t *ret_recipients)
{
	struct uuid tenant;
	TRY(find_acting_tenant(op, life, &tenant));
	return queue_hold_for_login(
		op, life->queue, life->user.account, tenant, holds, ret_recipients);
}

struct error *queued_mail_replace_brake(struct op *op, const struct lifecycle *life)
{
	/* The mail is held in the operator's name, because a tenant may release its own holds, and
	 * could then evade the sending brake. */
	struct lifecycle as_operator = *life;
	struct sending_brake brake;
	as_operator.caller_domains = SLICE_NONE;
	TRY(brake_get(op, life->accounts, life->user.account, &brake));
	if (brake_holds(&brake))
		TRY(queued_mail_hold(op, &as_operator, false));
	return brake.since_us ? brake_forget(op, life->accounts, life->user.account) : NULL;
}
