#include "mta/mailauth/dns_budget.h"

#include "base/clock.h"

struct remembered_lookup {
	struct slice name;
	enum dns_type type;
	struct error *err;
	struct dns_answer answer;
	struct remembered_lookup *next;
};

static struct error *ask(struct dns_budget *budget, struct op *op, struct remembered_lookup *lookup)
{
	uint64_t own_ns = op->deadline_ns;
	op->deadline_ns = own_ns ? MIN_OF(own_ns, budget->deadline_ns) : budget->deadline_ns;
	struct error *err =
		dns_lookup(op, budget->inner, lookup->name, lookup->type, &lookup->answer);
	op->deadline_ns = own_ns;
	if (err && err->kind == ERR_CANCELLED)
		budget->cancelled = err;
	return err;
}

static struct error *budget_lookup(struct resolver *resolver, struct op *op, struct slice name,
	enum dns_type type, struct dns_answer *ret_answer)
{
	struct dns_budget *budget = (struct dns_budget *)resolver;
	struct remembered_lookup *lookup = budget->lookups;
	while (lookup && !(lookup->type == type && slice_equal_nocase(lookup->name, name)))
		lookup = lookup->next;
	if (!lookup) {
		if (clock_monotonic_ns() >= budget->deadline_ns)
			return op_fail(op, ERR_TIMEOUT,
				"the DNS lookups took longer than mailauth.dns_timeout allows");
		lookup = ARENA_NEW(&op->arena, struct remembered_lookup);
		*lookup = (struct remembered_lookup){
			.name = arena_dup(&op->arena, name), .type = type, .next = budget->lookups};
		lookup->err = ask(budget, op, lookup);
		budget->lookups = lookup;
	}
	*ret_answer = lookup->answer;
	return lookup->err;
}

struct dns_budget dns_budget_of(struct resolver *inner, uint64_t deadline_ns)
{
	return (struct dns_budget){
		.resolver = {budget_lookup}, .inner = inner, .deadline_ns = deadline_ns};
}
