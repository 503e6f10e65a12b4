/* Decides for which recipients the allow lists lift a spam verdict. */

#include "base/log.h"
#include "format/address.h"
#include "format/header.h"
#include "mta/intake/plan.h"
#include "mta/mailauth/authors.h"
#include "mta/mailauth/result.h"
#include "mta/rules/lists.h"

static struct slice normalised(const struct plan *plan, struct slice text)
{
	struct address address;
	return address_normalise(plan->op, plan->service->accounts, text, &address) ? SLICE_NONE
										    : address.text;
}

struct slice plan_only_author(const struct plan *plan)
{
	struct arena *arena = &plan->op->arena;
	struct slice content = plan->facts.signed_content, author = SLICE_NONE;
	struct slice header = slice_range(content, 0, header_length(content));
	struct header_field field;
	struct address_list list = {0};
	for (size_t fields = 0; header_next(&header, &field);) {
		if (!slice_equal_nocase(field.name, SLICE("From")))
			continue;
		if (fields++)
			return SLICE_NONE;
		address_list_parse(arena, header_unfold(arena, field.value), &list);
	}
	for (size_t i = 0; i < list.count; i++) {
		const struct header_address *one = &list.items[i];
		/* The parser splits "Doe, Ann <ann@example.org>" into a word and an address. */
		if (one->kind != ADDRESS_MAILBOX || !one->host.len)
			continue;
		if (author.len)
			return SLICE_NONE;
		author = slice_printf(arena, SLICE_FMT "@" SLICE_FMT, SLICE_ARG(one->local),
			SLICE_ARG(one->host));
	}
	return author.len ? normalised(plan, author) : author;
}

static void note_failure(struct plan *plan, const struct error *err)
{
	log_warn(plan->op, "allow-list-failed", FIELD_ERROR(plan->op, err));
	plan->may_have_allowed_author = true;
}

static bool is_in_list(struct plan *plan, struct list_owner owner)
{
	const struct rule_list *list;
	/* After one failure the lists are not read again, or a store that hangs would delay every
	 * recipient. */
	if (plan->may_have_allowed_author)
		return false;
	struct error *err = rule_list_acquire(
		plan->op, rules_lists(plan->request->rules), LIST_ALLOW, owner, &list);
	if (err) {
		note_failure(plan, err);
		return false;
	}
	bool is_in = rule_list_find(list, plan->author) ||
		     rule_list_find(list, address_domain(plan->author));
	rule_list_release(list);
	return is_in;
}

static bool is_listed(struct plan *plan, const struct delivery_recipient *recipient)
{
	if (recipient->is_relayed)
		return false;
	if (is_in_list(plan, (struct list_owner){0}) ||
		is_in_list(plan, (struct list_owner){.domain = address_domain(normalised(
							     plan, recipient->address))}))
		return true;
	for (size_t i = 0; i < recipient->target_count; i++) {
		const struct delivery_target *target = &recipient->targets[i];
		if (is_in_list(plan, (struct list_owner){.account = target->account}) ||
			(target->kind == TARGET_ACCOUNT &&
				is_in_list(plan, (struct list_owner){.domain = address_domain(
									     target->address)})))
			return true;
	}
	return false;
}

/* Returns whether SPF or DKIM passed for a domain that is aligned with the author's. That result is
 * known even without a DMARC record. */
static enum auth_result alignment_of(const struct plan *plan)
{
	const struct auth_results *auth = plan->facts.auth;
	return auth->dmarc_count == 1 &&
			       slice_equal(auth->dmarc->domain, address_domain(plan->author))
		       ? auth->dmarc->alignment
		       : AUTH_FAIL;
}

void plan_find_allowed_author(struct plan *plan)
{
	const struct intake_request *request = plan->request;
	bool is_wanted = false;
	plan->author = plan_only_author(plan);
	for (size_t i = 0; plan->author.len && !is_wanted && i < request->recipient_count; i++)
		is_wanted = is_listed(plan, &request->recipients[i]);
	if (!is_wanted)
		return;
	struct error *err = rules_authenticate(plan->op, request->rules, &plan->facts);
	if (err) {
		note_failure(plan, err);
		return;
	}
	plan->has_allowed_author = alignment_of(plan) == AUTH_PASS;
	plan->may_have_allowed_author = alignment_of(plan) == AUTH_TEMPERROR;
}

bool plan_allows_author(struct plan *plan, const struct delivery_recipient *recipient)
{
	return plan->request->lifts_spam_verdict ||
	       (plan->has_allowed_author && is_listed(plan, recipient));
}

bool plan_author_is_unproven(const struct plan *plan)
{
	return plan->facts.auth && alignment_of(plan) == AUTH_FAIL;
}
