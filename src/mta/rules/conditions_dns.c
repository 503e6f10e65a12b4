/* Conditions that ask the DNS: block lists (RFC 5782), checks of names, and SPF, DKIM and DMARC. A
 * lookup that fails is an error, never a result, except where a standard defines "temperror". */

#include "base/clock.h"
#include "format/address.h"
#include "mta/mailauth/dns_budget.h"
#include "mta/mailauth/inbound.h"
#include "mta/mailauth/reverse_name.h"
#include "net/networks.h"
#include "mta/rules/links.h"
#include "mta/rules/rule.h"
#include "mta/transport/names.h"

#define ZONES_MAX 20

/* A text that is not a valid DNS name gets the answer for a name that does not exist. */
static struct error *lookup(
	struct rule_run *run, struct slice name, enum dns_type type, struct dns_answer *ret_answer)
{
	struct error *err =
		dns_lookup(run->op, run->rules->options.resolver, name, type, ret_answer);
	if (err && err->kind != ERR_INVALID)
		return err;
	if (err)
		*ret_answer = (struct dns_answer){0};
	return NULL;
}

static struct slice below(struct arena *arena, struct slice name, struct slice zone)
{
	return slice_printf(arena, SLICE_FMT "." SLICE_FMT, SLICE_ARG(name), SLICE_ARG(zone));
}

/* ---- Block lists ---- */

struct block_list {
	struct slice zone;
	struct slice answers; /* networks; empty: every listing */
};

static struct error *parse_block_lists(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	size_t count = node_count(node);
	if (!count || count > ZONES_MAX)
		return parse_fail(p, node, "expected 1 to %d DNS zones", ZONES_MAX);
	struct block_list *lists = ARENA_ARRAY(p->arena, struct block_list, count);
	for (size_t i = 0; i < count; i++) {
		const yaml_node_t *item = node_item(p, node, i);
		struct slice text, zone;
		TRY(parse_line(p, item, &text));
		slice_split(&text, '=', &zone);
		if (!name_to_ascii(p->arena, slice_trim(zone), &lists[i].zone))
			return parse_fail(p, item,
				"expected a DNS zone, such as bl.example.net or "
				"bl.example.net=127.0.0.2");
		struct error *err = networks_check(p->op, text);
		if (err)
			return parse_fail(p, item, "%s", err->message);
		lists[i].answers = slice_trim(text);
	}
	condition->data = lists;
	condition->number = count;
	return NULL;
}

static struct error *ask_list(
	struct rule_run *run, const struct block_list *list, struct slice name, bool *ret_is_listed)
{
	struct arena *arena = &run->op->arena;
	struct dns_answer answer;
	const char *refusal = NULL;
	TRY(lookup(run, below(arena, name, list->zone), DNS_A, &answer));
	for (size_t i = 0; i < answer.count && !*ret_is_listed; i++) {
		union smtp_socket_address address = ip_from_bytes(answer.records[i].data);
		const char *code = ip_text(arena, &address);
		/* Block lists answer with 127.0.0.1 or 127.255.255.0/24 when they refuse a
		 * resolver, and expired zones answer with other networks. */
		bool is_listing = networks_contain(SLICE("127.0.0.0/8"), code) &&
				  !networks_contain(SLICE("127.0.0.1, 127.255.255.0/24"), code);
		*ret_is_listed =
			list->answers.len ? networks_contain(list->answers, code) : is_listing;
		if (!is_listing)
			refusal = code;
	}
	if (refusal && !*ret_is_listed)
		return op_fail(run->op, ERR_UNAVAILABLE,
			"the block list " SLICE_FMT
			" answered %s, which is not a listing; it may refuse "
			"this resolver or be shut down",
			SLICE_ARG(list->zone), refusal);
	return NULL;
}

/* One listing is enough for a match, even if another block list is down. */
static struct error *ask_lists(struct rule_run *run, const struct rule_condition *condition,
	const struct slice *names, size_t count, bool *ret_is_listed)
{
	const struct block_list *lists = condition->data;
	struct error *failure = NULL;
	*ret_is_listed = false;
	for (size_t i = 0; i < condition->number && !*ret_is_listed; i++) {
		struct error *err = NULL;
		for (size_t k = 0; k < count && !err && !*ret_is_listed; k++)
			err = ask_list(run, &lists[i], names[k], ret_is_listed);
		failure = failure ? failure : err;
		run->match = lists[i].zone;
	}
	return *ret_is_listed ? NULL : failure;
}

static struct error *test_dnsbl(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct ip_address client;
	bool has_address = ip_address_parse(run->facts->client.address, &client);
	struct slice name =
		has_address ? ip_address_reversed(&run->op->arena, &client) : SLICE_NONE;
	return ask_lists(run, condition, &name, has_address, ret_holds);
}

static bool sender_domain(struct rule_run *run, struct slice *ret_domain)
{
	return name_to_ascii(&run->op->arena, address_domain(run->facts->sender), ret_domain);
}

static struct error *test_sender_dnsbl(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct slice domain = SLICE_NONE;
	bool has_domain = sender_domain(run, &domain);
	return ask_lists(run, condition, &domain, has_domain, ret_holds);
}

static struct error *test_uribl(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct link_domains domains = {0};
	struct view_part *parts;
	size_t count;
	TRY(run_parts(run, &parts, &count));
	for (size_t i = 0; i < count; i++)
		link_domains_add(&run->view, &parts[i], &domains);
	return ask_lists(run, condition, domains.names, domains.count, ret_holds);
}

/* ---- Names ---- */

/* The client has chosen the name, so health must not blame this server for a failed lookup. A
 * broken resolver has a finding of its own. */
static struct error *blame_client(struct error *err)
{
	return err && err->kind != ERR_CANCELLED ? error_reclassify(err, ERR_NOT_FOUND) : err;
}

static struct error *has_address(struct rule_run *run, struct slice name, bool *ret_has)
{
	struct dns_answer answer;
	TRY(blame_client(lookup(run, name, DNS_A, &answer)));
	if (!answer.count && answer.name_exists)
		TRY(blame_client(lookup(run, name, DNS_AAAA, &answer)));
	*ret_has = answer.count;
	return NULL;
}

static struct error *test_helo_resolves(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct slice helo = run->facts->client.helo, name;
	*ret_holds = ip_parse_literal(helo, &name);
	if (*ret_holds || !name_to_ascii(&run->op->arena, helo, &name))
		return NULL;
	return has_address(run, name, ret_holds);
}

static struct error *test_sender_resolves(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct dns_answer answer;
	struct slice domain;
	*ret_holds = !run->facts->sender.len;
	if (!sender_domain(run, &domain))
		return NULL;
	TRY(blame_client(lookup(run, domain, DNS_MX, &answer)));
	/* An empty name is a null MX (RFC 7505). */
	for (size_t i = 0; i < answer.count; i++)
		*ret_holds |= answer.records[i].data.len != 0;
	return answer.count || !answer.name_exists ? NULL : has_address(run, domain, ret_holds);
}

/* Holds if the address has a PTR record whose name resolves back to it. */
static struct error *test_reverse_dns(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct slice name;
	TRY(blame_client(reverse_name_find(
		run->op, run->rules->options.resolver, run->facts->client.address, &name)));
	*ret_holds = name.len;
	return NULL;
}

static struct error *test_helo_is_reverse(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	struct slice name;
	TRY(blame_client(reverse_name_find(
		run->op, run->rules->options.resolver, run->facts->client.address, &name)));
	*ret_holds = name.len && slice_equal_nocase(name, run->facts->client.helo);
	return NULL;
}

/* ---- Sender authentication ---- */

static struct error *parse_results(
	struct rule_parser *p, const yaml_node_t *node, struct rule_condition *condition)
{
	const char *names[AUTH_RESULT_COUNT + 1] = {0};
	for (int i = 0; i < AUTH_RESULT_COUNT; i++)
		names[i] = auth_result_name((enum auth_result)i);
	return parse_choices(p, node, names, &condition->number);
}

static bool is_result(
	struct rule_run *run, const struct rule_condition *condition, enum auth_result result)
{
	run->match = slice_from_cstr(auth_result_name(result));
	return condition->number >> result & 1;
}

static struct error *is_no_local_domain(
	struct op *op, void *context, struct slice domain, bool *ret_is_local)
{
	*ret_is_local = false; /* local domains affect only the verdict, which rules do not use */
	return NULL;
}

/* Before the data stage, only SPF is checked, and a gateway's client is not known. Without a client
 * address every result is "none". */
static struct error *authenticate(struct rule_run *run)
{
	const struct rule_facts *facts = run->facts;
	const struct rules_options *options = &run->rules->options;
	struct ip_address client;
	if (run->auth)
		return NULL;
	struct inbound_verdict *verdict = ARENA_NEW(&run->op->arena, struct inbound_verdict);
	bool has_client = ip_address_parse(facts->client.address, &client);
	if (has_client && run->stage == STAGE_DATA) {
		const struct inbound_mail mail = {.resolver = options->resolver,
			.server_name = slice_from_cstr(options->server_name),
			.client_address = facts->client.address,
			.helo = facts->client.helo,
			.sender = facts->sender,
			.content = facts->signed_content,
			.is_local_domain = is_no_local_domain};
		TRY(inbound_check(run->op, &mail, verdict));
	} else if (has_client && !facts->client.is_gateway) {
		TRY(op_wait(run->op));
		struct dns_budget budget = dns_budget_of(options->resolver,
			clock_monotonic_ns() + mailauth_config.dns_timeout_ms * NS_PER_MS);
		const struct spf_request request = {&budget.resolver, client, facts->client.helo,
			facts->sender, slice_from_cstr(options->server_name)};
		verdict->results.spf = spf_check(run->op, &request);
		TRY(budget.cancelled);
	}
	run->auth = &verdict->results;
	return NULL;
}

struct error *rules_authenticate(struct op *op, struct rules *rules, struct rule_facts *facts)
{
	struct rule_run run = {
		.op = op, .rules = rules, .facts = facts, .stage = STAGE_DATA, .auth = facts->auth};
	TRY(authenticate(&run));
	facts->auth = run.auth;
	return NULL;
}

static struct error *test_spf(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	TRY(authenticate(run));
	*ret_holds = is_result(run, condition, run->auth->spf.result);
	return NULL;
}

/* The best result of all signatures counts, because anyone can add a bad signature. */
static struct error *test_dkim(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	static const int ranks[AUTH_RESULT_COUNT] = {[AUTH_NEUTRAL] = 1,
		[AUTH_PERMERROR] = 2,
		[AUTH_FAIL] = 3,
		[AUTH_TEMPERROR] = 4,
		[AUTH_PASS] = 5};
	enum auth_result best = AUTH_NONE;
	TRY(authenticate(run));
	for (size_t i = 0; i < run->auth->dkim_count; i++)
		if (ranks[run->auth->dkim[i].result] > ranks[best])
			best = run->auth->dkim[i].result;
	*ret_holds = is_result(run, condition, best);
	return NULL;
}

/* If the key's lookup fails, it is unknown whether the domain has signed. */
static struct error *test_dkim_domain(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	bool is_unknown = false;
	*ret_holds = false;
	TRY(authenticate(run));
	for (size_t i = 0; i < run->auth->dkim_count && !*ret_holds; i++) {
		const struct dkim_result *signature = &run->auth->dkim[i];
		bool matches;
		TRY(run_match(run, &condition->patterns, signature->domain, &matches));
		*ret_holds = matches && signature->result == AUTH_PASS;
		is_unknown |= matches && signature->result == AUTH_TEMPERROR;
		run->match = signature->domain;
	}
	return is_unknown && !*ret_holds
		       ? op_fail(run->op, ERR_NOT_FOUND, "a DKIM key cannot be looked up")
		       : NULL;
}

/* The worst result of all authors counts, because anyone can add an author in their own domain. */
static struct error *test_dmarc(
	struct rule_run *run, const struct rule_condition *condition, bool *ret_holds)
{
	static const int ranks[AUTH_RESULT_COUNT] = {
		[AUTH_NONE] = 1, [AUTH_PERMERROR] = 2, [AUTH_TEMPERROR] = 3, [AUTH_FAIL] = 4};
	TRY(authenticate(run));
	enum auth_result worst = run->auth->dmarc_count ? AUTH_PASS : AUTH_NONE;
	for (size_t i = 0; i < run->auth->dmarc_count; i++)
		if (ranks[run->auth->dmarc[i].result] > ranks[worst])
			worst = run->auth->dmarc[i].result;
	*ret_holds = is_result(run, condition, worst);
	return NULL;
}

/* clang-format off */
const struct condition_kind dns_conditions[] = {
	{"dnsbl", AT_LOGIN | AT_SESSION, CONDITION_WAITS, parse_block_lists, test_dnsbl},
	{"reverse_dns", AT_LOGIN | AT_SESSION, CONDITION_WAITS, parse_flag_condition, test_reverse_dns},
	{"helo_resolves", AT_SESSION_FROM(STAGE_HELO), CONDITION_WAITS, parse_flag_condition, test_helo_resolves},
	{"helo_is_reverse", AT_SESSION_FROM(STAGE_HELO), CONDITION_WAITS, parse_flag_condition, test_helo_is_reverse},
	{"sender_resolves", AT_FROM(STAGE_MAIL), CONDITION_WAITS, parse_flag_condition, test_sender_resolves},
	{"sender_dnsbl", AT_FROM(STAGE_MAIL), CONDITION_WAITS, parse_block_lists, test_sender_dnsbl},
	{"uribl", AT_CONTENT, CONDITION_WAITS, parse_block_lists, test_uribl},
	{"spf", AT_SESSION_FROM(STAGE_MAIL), CONDITION_WAITS, parse_results, test_spf},
	{"dkim", AT_STAGE(STAGE_DATA), CONDITION_WAITS, parse_results, test_dkim},
	{"dkim_domain", AT_STAGE(STAGE_DATA), CONDITION_WAITS, parse_pattern_condition, test_dkim_domain},
	{"dmarc", AT_STAGE(STAGE_DATA), CONDITION_WAITS, parse_results, test_dmarc},
	{0},
};
/* clang-format on */
