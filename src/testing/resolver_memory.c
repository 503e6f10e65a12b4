#include "testing/resolver_memory.h"

#include "base/clock.h"

struct memory_record {
	struct slice name;
	enum dns_type type;
	struct dns_record record;
	bool fails;
	struct memory_record *next;
};

static struct error *memory_lookup(struct resolver *base, struct op *op, struct slice name,
	enum dns_type type, struct dns_answer *ret_answer)
{
	struct memory_resolver *resolver = (struct memory_resolver *)base;
	resolver->lookups++;
	if (resolver->delay_ns) {
		uint64_t left_ns = op_time_left_ns(op);
		clock_sleep_ns(MIN_OF(resolver->delay_ns, left_ns));
		if (left_ns < resolver->delay_ns)
			return op_fail(op, ERR_TIMEOUT, "the lookup passed its deadline");
	}
	struct dns_answer answer = {.canonical_name = name};
	for (const struct memory_record *each = resolver->first; each; each = each->next) {
		if (!slice_equal_nocase(each->name, name))
			continue;
		answer.name_exists = true;
		if (each->type != type)
			continue;
		if (each->fails)
			return op_fail(op, ERR_TIMEOUT, "the lookup timed out");
		size_t size = answer.count * sizeof(struct dns_record);
		answer.records = arena_grow(
			&op->arena, answer.records, size, size + sizeof(struct dns_record));
		answer.records[answer.count++] = each->record;
	}
	*ret_answer = answer;
	return NULL;
}

struct memory_resolver memory_resolver_in(struct arena *arena)
{
	return (struct memory_resolver){.resolver = {memory_lookup}, .arena = arena};
}

void memory_resolver_add(struct memory_resolver *resolver, struct slice name, enum dns_type type,
	struct dns_record record)
{
	struct memory_record *added = ARENA_NEW(resolver->arena, struct memory_record);
	record.data = arena_dup(resolver->arena, record.data);
	*added = (struct memory_record){
		.name = arena_dup(resolver->arena, name), .type = type, .record = record};
	*(resolver->last ? &resolver->last->next : &resolver->first) = added;
	resolver->last = added;
}

void memory_resolver_fail(struct memory_resolver *resolver, struct slice name, enum dns_type type)
{
	memory_resolver_add(resolver, name, type, (struct dns_record){.data = SLICE("")});
	resolver->last->fails = true;
}
