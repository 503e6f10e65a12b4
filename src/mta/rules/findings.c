#include "mta/rules/findings.h"

#include "base/clock.h"
#include "mta/rules/rule.h"
#include "users/directory/addresses/groups.h"

#define DEADLINE_NS (2 * NS_PER_S)
/* On a server with more domains than this, a group name without a domain is not checked. */
#define DOMAINS_MAX 20

/* ERR_NOT_FOUND only if no domain has the group. */
static struct error *find_group(struct op *op, struct accounts *accounts, struct slice name)
{
	struct group group;
	const struct slice domain = slice_from(name, slice_find_char(name, '@') + 1);
	if (domain.len)
		return group_find(op, accounts, name, domain, &group);

	struct list_part part = {.limit = DOMAINS_MAX};
	struct domain_info *domains;
	struct error *err = NULL;
	size_t count;
	TRY(domain_list(op, accounts, &part, &domains, &count));
	for (size_t i = 0; i < count && !part.has_more; i++) {
		err = group_find(op, accounts, name, domains[i].name, &group);
		if (!err || err->kind != ERR_NOT_FOUND)
			break;
	}
	return err;
}

static void find_unknown_groups(struct op *op, struct rules *rules, struct health_report *report)
{
	struct rule_set *set = rules_acquire(rules);
	struct buf names = buf_in(&op->arena);
	for (size_t i = 0; i < set->tested_group_count; i++) {
		const struct slice name = set->tested_groups[i];
		const struct error *err = find_group(op, rules->options.accounts, name);
		if (err && error_is_outage(err))
			break; /* an outage has a finding of its own */
		if (err)
			buf_printf(&names, "%s" SLICE_FMT, names.len ? ", " : "", SLICE_ARG(name));
	}
	rule_set_release(set);

	if (names.len)
		health_report_add(report, HEALTH_FILTERS,
			arena_printf(report->arena,
				"the rules test groups that do not exist, so nobody is a member; "
				"correct rules.file or ldap.group_filter, or create "
				"them: " SLICE_FMT,
				SLICE_ARG(buf_as_slice(&names))));
}

void rules_find_faults(struct op *op, struct rules *rules, struct health_report *report)
{
	const uint64_t deadline_ns = op->deadline_ns;
	op->deadline_ns = clock_monotonic_ns() + MIN_OF(op_time_left_ns(op), DEADLINE_NS);
	find_unknown_groups(op, rules, report);
	op->deadline_ns = deadline_ns;

	health_report_add_as(
		report, HEALTH_FILTERS, HEALTH_IS_LOCAL, smime_key_finding(report->arena));
}
