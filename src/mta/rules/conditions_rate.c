/* The condition rate_over. It holds if the mail would exceed a limit. Otherwise the mail is
 * counted. */

#include "base/digest.h"
#include "mta/rules/rule.h"

#define PERIOD_MAX_MS (31 * UINT64_C(86400000))
/* Redis scripts count in doubles, which must represent a limit exactly. */
#define LIMIT_MAX (UINT64_C(1) << 50)

enum rate_subject { PER_SERVER, PER_CLIENT, PER_LOGIN, PER_SENDER, PER_RECIPIENT };

struct rate {
	enum rate_subject per;
	struct rate_limit limit;
	const char *name; /* names the counters; the same after a reload and on every node */
};

/* The first keys are in the order of enum rate_measure. */
static const char *const keys[] = {"messages", "recipients", "bytes", "per", "period", NULL};
enum { KEY_PER = RATE_MEASURES, KEY_PERIOD };

static struct error *parse_measure(struct rule_parser *p, const yaml_node_t *node,
	enum rate_measure measure, uint64_t *ret_limit)
{
	static const unsigned stages[] = {[RATE_MESSAGES] = AT_STAGE(STAGE_MAIL) | AT_CONTENT,
		[RATE_RECIPIENTS] = AT_FROM(STAGE_RCPT),
		[RATE_BYTES] = AT_CONTENT};
	if (!(condition_stages(stages[measure]) & AT_STAGE(p->rule->stage)))
		return parse_fail(p, node,
			"%s cannot be counted at the %s stage; use the data stage", keys[measure],
			rule_stage_names[p->rule->stage]);
	TRY(measure == RATE_BYTES ? parse_size(p, node, ret_limit)
				  : parse_number(p, node, ret_limit));
	if (!*ret_limit || *ret_limit > LIMIT_MAX)
		return parse_fail(p, node, "a limit must be above 0 and at most 1024 TiB");
	return NULL;
}

static struct error *parse_rate(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	static const char *const subjects[] = {
		"server", "client", "login", "sender", "recipient", NULL};
	static const unsigned stages[] = {AT_ALL, AT_SESSION, AT_ALL, AT_ALL, AT_FROM(STAGE_RCPT)};
	const yaml_node_t *values[ARRAY_SIZE(keys)];
	struct rate *rate = ARENA_NEW(p->arena, struct rate);
	size_t per;
	TRY(parse_keys(p, node, keys, values));
	if (!values[KEY_PER] || !values[KEY_PERIOD] ||
		!(values[RATE_MESSAGES] || values[RATE_RECIPIENTS] || values[RATE_BYTES]))
		return parse_fail(
			p, node, "requires per, period, and one of messages, recipients and bytes");
	TRY(parse_choice(p, values[KEY_PER], subjects, &per));
	if (!(condition_stages(stages[per]) & AT_STAGE(p->rule->stage)))
		return parse_fail(p, values[KEY_PER], "the %s is not known at the %s stage",
			subjects[per], rule_stage_names[p->rule->stage]);
	TRY(parse_duration(p, values[KEY_PERIOD], PERIOD_MAX_MS, &rate->limit.period_ms));
	for (int i = 0; i < RATE_MEASURES; i++)
		if (values[i])
			TRY(parse_measure(p, values[i], (enum rate_measure)i, &rate->limit.max[i]));
	rate->per = (enum rate_subject)per;
	rate->name = arena_printf(p->arena, "%s %zu %s %llu", p->rule->name, p->rate_count++,
		subjects[per], (unsigned long long)rate->limit.period_ms);
	condition->data = rate;
	return NULL;
}

static struct slice subject_of(struct rule_run *run, enum rate_subject per)
{
	switch (per) {
	case PER_CLIENT:
		/* A gateway's own address is not counted, because it brings the mail of all
		 * strangers. */
		if (run->facts->client.is_gateway && run->stage != STAGE_DATA)
			return SLICE_NONE;
		return run->facts->client.address;
	case PER_LOGIN:
		return run->facts->client.login;
	case PER_SENDER:
		return run->facts->sender.len ? run_address(run, run->facts->sender).text
					      : SLICE("<>");
	case PER_RECIPIENT:
		return run_recipient(run).text;
	case PER_SERVER:
		break;
	}
	return SLICE("server");
}

/* The message and its bytes are charged once to each subject of the limit, such as a client or a
 * login. The count of recipients rises with every recipient that the condition is tested for. */
static struct error *test_rate(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	const struct rate *rate = condition->data;
	struct slice subject = subject_of(run, rate->per);
	*ret_holds = false;
	if (!subject.len)
		return NULL;
	struct condition_memo *memo = condition_memo(run, condition, subject);
	if (!memo->holds && (!memo->is_known || rate->limit.max[RATE_RECIPIENTS])) {
		struct rate_charge charge = {.limit = rate->limit,
			.amounts = {[RATE_MESSAGES] = !memo->is_known,
				[RATE_RECIPIENTS] = 1,
				[RATE_BYTES] = memo->is_known ? 0 : (int64_t)run->facts->size}};
		struct buf name = buf_in(&run->op->arena);
		uint8_t digest[SHA256_SIZE];
		buf_printf(&name, "%s " SLICE_FMT, rate->name, SLICE_ARG(subject));
		sha256_of(buf_as_slice(&name), digest);
		memcpy(charge.key, digest, sizeof(charge.key));
		TRY(op_wait(run->op));
		enum rate_measure exceeded =
			limiter_charge(run->rules->limiter, &charge, run->facts->is_dry_run);
		memo->is_known = true;
		memo->holds = exceeded != RATE_MEASURES;
		if (memo->holds)
			memo->match = slice_from_cstr(keys[exceeded]);
		else if (!run->facts->is_dry_run)
			buf_append(&run->charges, slice_of(&charge, sizeof(charge)));
	}
	*ret_holds = memo->holds;
	run->match = memo->match;
	return NULL;
}

void run_refund(struct rule_run *run)
{
	struct rate_charge charge;
	for (size_t at = 0; at < run->charges.len; at += sizeof(charge)) {
		LOAD(&charge, run->charges, at);
		for (int i = 0; i < RATE_MEASURES; i++)
			charge.amounts[i] = -charge.amounts[i];
		limiter_charge(run->rules->limiter, &charge, false);
	}
}

const struct condition_kind rate_conditions[] = {
	{"rate_over", AT_FROM(STAGE_MAIL), CONDITION_WAITS | CONDITION_RECIPIENT, parse_rate,
		test_rate},
	{0},
};
