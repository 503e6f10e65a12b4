/* Implements mta/mailauth/policy.h. The enhanced status codes are those of RFC 7372. */

#include "mta/mailauth/policy.h"

/* A reply line has at most 512 bytes with its CRLF (RFC 5321 4.5.3.1.5). */
#define REPLY_MAX 510

struct deciding {
	struct arena *arena;
	struct policy_decision decision;
};

static PRINTF_LIKE(3, 4) void propose(
	struct deciding *d, enum policy_outcome outcome, const char *format, ...)
{
	if (outcome <= d->decision.outcome)
		return;
	va_list args;
	va_start(args, format);
	char *reply = arena_vprintf(d->arena, format, args);
	va_end(args);
	if (strlen(reply) > REPLY_MAX)
		reply[REPLY_MAX] = 0;
	d->decision = (struct policy_decision){outcome, reply};
}

static enum policy_outcome outcome_of(int action)
{
	if (action == INBOUND_REFUSE)
		return POLICY_REJECT;
	return action == INBOUND_JUNK ? POLICY_JUNK : POLICY_ACCEPT;
}

static void defer(struct deciding *d, struct slice domain)
{
	propose(d, POLICY_DEFER,
		"451 4.7.26 Cannot authenticate mail from " SLICE_FMT
		" because a DNS lookup failed; try again later",
		SLICE_ARG(domain));
}

static void judge_local_domain(struct deciding *d, struct slice domain, bool is_uncertain)
{
	if (mailauth_config.local_sender == INBOUND_ACCEPT)
		return;
	if (is_uncertain)
		defer(d, domain);
	else
		propose(d, outcome_of(mailauth_config.local_sender),
			"550 5.7.26 Mail from the local domain " SLICE_FMT
			" must be submitted with authentication or pass DMARC",
			SLICE_ARG(domain));
}

static int action_for(const struct dmarc_result *dmarc)
{
	const struct mailauth_config *config = &mailauth_config;
	if (dmarc->is_policy_unknown)
		return MAX_OF(config->dmarc_reject, config->dmarc_quarantine);
	if (dmarc->policy == DMARC_REJECT)
		return config->dmarc_reject;
	return dmarc->policy == DMARC_QUARANTINE ? config->dmarc_quarantine : INBOUND_ACCEPT;
}

static void judge_dmarc(struct deciding *d, const struct dmarc_result *dmarc, bool is_uncertain)
{
	int action = action_for(dmarc);
	if (action == INBOUND_ACCEPT)
		return;
	if (is_uncertain && mailauth_config.defer_on_dns_error)
		defer(d, dmarc->domain);
	else if (dmarc->alignment == AUTH_FAIL)
		propose(d, outcome_of(action),
			"550 5.7.26 The message fails the DMARC policy of " SLICE_FMT
			": neither SPF nor DKIM passed for that domain",
			SLICE_ARG(dmarc->domain));
}

static void judge_spf(struct deciding *d, const struct spf_result *spf)
{
	if (mailauth_config.spf_fail == INBOUND_ACCEPT)
		return;
	if (spf->result == AUTH_TEMPERROR && mailauth_config.defer_on_dns_error)
		propose(d, POLICY_DEFER,
			"451 4.7.24 Cannot check SPF for " SLICE_FMT
			" because a DNS lookup failed; try again later",
			SLICE_ARG(spf->domain));
	if (spf->result != AUTH_FAIL)
		return;
	struct slice explanation = spf->explanation.len ? spf->explanation : SLICE("");
	propose(d, outcome_of(mailauth_config.spf_fail),
		"550 5.7.23 The SPF record of " SLICE_FMT " does not allow this client%s" SLICE_FMT,
		SLICE_ARG(spf->domain), explanation.len ? "; the domain explains: " : "",
		SLICE_ARG(explanation));
}

struct policy_decision policy_decide(struct arena *arena, const struct policy_input *input)
{
	const struct auth_results *results = input->results;
	struct deciding d = {.arena = arena};
	/* Whether all authors are authenticated, and whether they could be once DNS works. */
	bool passes = input->authors->count && !input->authors->is_incomplete, may_pass = passes;
	for (size_t i = 0; i < input->authors->count; i++) {
		const struct dmarc_result *dmarc = &results->dmarc[i];
		if (dmarc->alignment == AUTH_PASS || dmarc->is_overridden)
			continue;
		bool is_uncertain =
			dmarc->alignment == AUTH_TEMPERROR || input->may_be_overridden[i];
		passes = false;
		may_pass = may_pass && is_uncertain;
		if (input->is_author_local[i])
			judge_local_domain(&d, dmarc->domain, is_uncertain);
		judge_dmarc(&d, dmarc, is_uncertain);
	}
	/* A domain that was not examined may be local, or have a reject policy. */
	if (input->authors->is_incomplete)
		propose(&d,
			outcome_of(
				MAX_OF(mailauth_config.dmarc_reject, mailauth_config.local_sender)),
			"550 5.7.26 Cannot check DMARC: the From field has an invalid domain or "
			"too "
			"many domains");
	if (passes)
		return d.decision;
	if (input->is_sender_local && input->sender_alignment != AUTH_PASS)
		judge_local_domain(&d, results->spf.domain,
			may_pass || input->sender_alignment == AUTH_TEMPERROR);
	if (may_pass && results->spf.result == AUTH_FAIL && mailauth_config.defer_on_dns_error &&
		mailauth_config.spf_fail != INBOUND_ACCEPT)
		defer(&d, results->dmarc[0].domain);
	else
		judge_spf(&d, &results->spf);
	return d.decision;
}
