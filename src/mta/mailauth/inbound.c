/* Runs the checks of mta/mailauth/inbound.h in order, and counts their results. */

#include "mta/mailauth/inbound.h"

#include "base/clock.h"
#include "base/metric.h"
#include "mta/mailauth/arc.h"
#include "mta/mailauth/dkim_verify.h"
#include "mta/mailauth/dmarc.h"
#include "mta/mailauth/dns_budget.h"
#include "mta/mailauth/policy.h"
#include "mta/mailauth/results_write.h"
#include "mta/mailauth/spf.h"

#define RESULT_COUNTER(method, result)                                       \
	METRIC_COUNTER_LABELLED(method##_##result, "mailauth_results_total", \
		"Results of sender authentication for inbound mail.",        \
		"method=\"" #method "\",result=\"" #result "\"")
#define VERDICT_COUNTER(action)                                                     \
	METRIC_COUNTER_LABELLED(verdict_##action, "mailauth_verdicts_total",        \
		"Inbound messages by the action that sender authentication chose.", \
		"action=\"" #action "\"")

RESULT_COUNTER(spf, none);
RESULT_COUNTER(spf, pass);
RESULT_COUNTER(spf, fail);
RESULT_COUNTER(spf, softfail);
RESULT_COUNTER(spf, neutral);
RESULT_COUNTER(spf, temperror);
RESULT_COUNTER(spf, permerror);
RESULT_COUNTER(dkim, none);
RESULT_COUNTER(dkim, pass);
RESULT_COUNTER(dkim, fail);
RESULT_COUNTER(dkim, temperror);
RESULT_COUNTER(dkim, permerror);
RESULT_COUNTER(dmarc, none);
RESULT_COUNTER(dmarc, pass);
RESULT_COUNTER(dmarc, fail);
RESULT_COUNTER(dmarc, temperror);
RESULT_COUNTER(dmarc, permerror);
RESULT_COUNTER(arc, none);
RESULT_COUNTER(arc, pass);
RESULT_COUNTER(arc, fail);
VERDICT_COUNTER(accept);
VERDICT_COUNTER(junk);
VERDICT_COUNTER(defer);
VERDICT_COUNTER(reject);
METRIC_HISTOGRAM(check_time, "mailauth_check_seconds",
	"Time to authenticate one inbound message, including DNS lookups.");

static void count_results(const struct auth_results *results, enum policy_outcome outcome)
{
	static struct metric *const spf[AUTH_RESULT_COUNT] = {&spf_none, &spf_pass, &spf_fail,
		&spf_softfail, &spf_neutral, &spf_temperror, &spf_permerror};
	static struct metric *const dkim[AUTH_RESULT_COUNT] = {&dkim_none, &dkim_pass,
		&dkim_fail, [AUTH_TEMPERROR] = &dkim_temperror, &dkim_permerror};
	static struct metric *const dmarc[AUTH_RESULT_COUNT] = {&dmarc_none, &dmarc_pass,
		&dmarc_fail, [AUTH_TEMPERROR] = &dmarc_temperror, &dmarc_permerror};
	static struct metric *const arc[AUTH_RESULT_COUNT] = {&arc_none, &arc_pass, &arc_fail};
	static struct metric *const verdicts[] = {
		&verdict_accept, &verdict_junk, &verdict_defer, &verdict_reject};
	metric_add(spf[results->spf.result], 1);
	metric_add(&dkim_none, !results->dkim_count);
	for (size_t i = 0; i < results->dkim_count; i++)
		metric_add(dkim[results->dkim[i].result], 1);
	for (size_t i = 0; i < results->dmarc_count; i++)
		metric_add(dmarc[results->dmarc[i].result], 1);
	metric_add(arc[results->arc.result], 1);
	metric_add(verdicts[outcome], 1);
}

/* A slow SPF domain may use only half of the time, so that DKIM can still authenticate the mail. */
static struct spf_result check_spf(struct op *op, struct dns_budget *budget,
	const struct inbound_mail *mail, const struct ip_address *client)
{
	struct spf_request request = {.resolver = &budget->resolver,
		.client = *client,
		.helo = mail->helo,
		.sender = mail->sender,
		.receiver = mail->server_name};
	uint64_t deadline_ns = budget->deadline_ns, now_ns = clock_monotonic_ns();
	if (now_ns < deadline_ns)
		budget->deadline_ns = now_ns + (deadline_ns - now_ns) / 2;
	struct spf_result spf = spf_check(op, &request);
	budget->deadline_ns = deadline_ns;
	return spf;
}

static void check_dmarc(struct op *op, struct resolver *resolver, const struct authors *authors,
	const struct dmarc_discovery *policies, struct auth_results *results)
{
	results->dmarc = ARENA_ARRAY(&op->arena, struct dmarc_result, authors->count + 1);
	for (size_t i = 0; i < authors->count; i++)
		results->dmarc[results->dmarc_count++] =
			dmarc_evaluate(op, resolver, &policies[i], results);
	if (!authors->count || authors->is_incomplete)
		results->dmarc[results->dmarc_count++] =
			(struct dmarc_result){.result = AUTH_PERMERROR,
				.alignment = AUTH_FAIL,
				.reason = authors->is_incomplete
						  ? "From has an invalid domain or too many domains"
						  : "From has no domain"};
}

static void apply_trusted_sealers(
	struct op *op, struct auth_results *results, struct policy_input *input)
{
	struct slice trusted = slice_from_cstr(mailauth_config.trusted_sealers);
	for (size_t i = 0; i < input->authors->count; i++) {
		struct dmarc_result *dmarc = &results->dmarc[i];
		if (dmarc->alignment == AUTH_PASS ||
			!arc_vouches_for(op, &results->arc, trusted, dmarc->domain))
			continue;
		dmarc->is_overridden = results->arc.result == AUTH_PASS;
		input->may_be_overridden[i] = results->arc.is_dns_failure;
	}
}

static struct error *find_local_domains(struct op *op, struct resolver *resolver,
	const struct inbound_mail *mail, struct policy_input *input)
{
	const struct spf_result *spf = &input->results->spf;
	for (size_t i = 0; i < input->authors->count; i++)
		TRY(mail->is_local_domain(
			op, mail->context, input->authors->domains[i], &input->is_author_local[i]));
	if (spf->is_helo || !spf->domain.len)
		return NULL;
	TRY(mail->is_local_domain(op, mail->context, spf->domain, &input->is_sender_local));
	if (input->is_sender_local) {
		const struct dmarc_discovery relaxed = {.domain = spf->domain};
		input->sender_alignment = dmarc_align(op, resolver, &relaxed, input->results);
	}
	return NULL;
}

struct error *inbound_check(
	struct op *op, const struct inbound_mail *mail, struct inbound_verdict *ret_verdict)
{
	static const enum inbound_action actions[] = {[POLICY_ACCEPT] = INBOUND_ACCEPT,
		[POLICY_JUNK] = INBOUND_JUNK,
		[POLICY_DEFER] = INBOUND_REFUSE,
		[POLICY_REJECT] = INBOUND_REFUSE};
	struct ip_address client;
	if (!ip_address_parse(mail->client_address, &client))
		return op_fail(op, ERR_INTERNAL, "the client has no IP address to check");
	uint64_t start_ns = clock_monotonic_ns();
	struct dns_budget budget = dns_budget_of(
		mail->resolver, start_ns + mailauth_config.dns_timeout_ms * NS_PER_MS);
	struct resolver *resolver = &budget.resolver;
	/* Signatures may cover forged Authentication-Results fields, so they are verified on the
	 * original content. */
	struct split_message message = message_split(&op->arena, mail->content);
	struct authors authors = authors_find(op, &message);

	/* The DMARC policies are fetched first, before name servers that the sender chose can use
	 * up the time. */
	struct dmarc_discovery policies[AUTHOR_DOMAINS_MAX] = {0};
	for (size_t i = 0; i < authors.count; i++)
		policies[i] = dmarc_discover(op, resolver, authors.domains[i]);
	struct auth_results results = {.spf = check_spf(op, &budget, mail, &client)};
	results.dkim_count = dkim_verify(op, resolver, &message, &authors,
		(size_t)mailauth_config.max_signatures, &results.dkim);
	check_dmarc(op, resolver, &authors, policies, &results);
	struct policy_input input = {.results = &results, .authors = &authors};
	TRY(find_local_domains(op, resolver, mail, &input));
	results.arc = arc_verify(op, resolver, &message);
	apply_trusted_sealers(op, &results, &input);
	const struct dmarc_discovery sender = {.domain = results.spf.domain};
	bool is_sender_forged = results.spf.result == AUTH_FAIL && !results.spf.is_helo &&
				dmarc_align(op, resolver, &sender, &results) == AUTH_FAIL;
	TRY(budget.cancelled);

	struct policy_decision decision = policy_decide(&op->arena, &input);
	count_results(&results, decision.outcome);
	metric_observe_ns(&check_time, clock_monotonic_ns() - start_ns);
	*ret_verdict = (struct inbound_verdict){.action = actions[decision.outcome],
		.reply = slice_from_cstr(decision.reply),
		.field = results_write(&op->arena, mail->server_name,
			ip_address_text(&op->arena, &client), &results),
		.content = auth_results_remove(op, mail->server_name, mail->content),
		.results = results,
		.is_sender_forged = is_sender_forged};
	return NULL;
}
