/* Decides which TLS a host must provide (RFC 7672, RFC 8461, RFC 8689). */

#include "mta/transport/policy.h"

#include <stdlib.h>

#include "base/buf.h"
#include "base/log.h"
#include "mta/transport/settings.h"

bool policy_follows_domain(const struct job *job)
{
	const struct route *route = job->route;
	if (route->relay_count)
		return false;
	return job->requires_tls || route->tls == ROUTE_TLS_STARTTLS ||
	       (route->tls == ROUTE_TLS_AUTO && !job->waives_tls);
}

/* RFC 7672 3.1: SMTP uses only the usages DANE-TA(2) and DANE-EE(3). */
static bool is_usable(struct slice tlsa)
{
	if (tlsa.len < 4)
		return false;
	const uint8_t *bytes = (const uint8_t *)tlsa.ptr;
	size_t length = tlsa.len - 3;
	return (bytes[0] == 2 || bytes[0] == 3) && bytes[1] <= 1 &&
	       (bytes[2] == 0 || (bytes[2] == 1 && length == 32) ||
		       (bytes[2] == 2 && length == 64));
}

static int by_data(const void *a, const void *b)
{
	return slice_compare(
		((const struct dns_record *)a)->data, ((const struct dns_record *)b)->data);
}

/* Raises the policy's level if `base` has secure TLSA records. */
static struct error *find_tlsa(struct op *op, struct resolver *resolver, struct slice base,
	uint16_t port, struct tls_policy *policy)
{
	struct dns_answer answer;
	const char *name = arena_printf(&op->arena, "_%u._tcp." SLICE_FMT, port, SLICE_ARG(base));
	struct error *err = dns_lookup(op, resolver, slice_from_cstr(name), DNS_TLSA, &answer);
	if (err)
		return err->kind == ERR_INVALID ? NULL : err; /* the name is too long to exist */
	if (!answer.is_secure || !answer.count)
		return NULL;
	policy->tlsa = answer.records;
	for (size_t i = 0; i < answer.count; i++)
		if (is_usable(answer.records[i].data))
			policy->tlsa[policy->tlsa_count++] = answer.records[i];
	qsort(policy->tlsa, policy->tlsa_count, sizeof(*policy->tlsa), by_data);
	policy->level = policy->tlsa_count ? TLS_DANE : TLS_ENCRYPTED;
	if (policy->tlsa_count)
		policy->names[0] = arena_cstr(&op->arena, base);
	return NULL;
}

/* RFC 7672 2.2.2. Unsigned zones are not asked for TLSA, since some of their servers fail. */
static struct error *apply_dane(struct op *op, struct resolver *resolver,
	const struct mail_host *host, const struct host_addresses *addresses,
	struct tls_policy *policy)
{
	bool is_alias = !slice_equal_nocase(addresses->canonical_name, host->name);
	if (is_alias && addresses->is_secure) {
		TRY(find_tlsa(op, resolver, addresses->canonical_name, host->port, policy));
		if (policy->level != TLS_OPPORTUNISTIC)
			return NULL;
	} else if (is_alias) {
		struct dns_answer alias;
		TRY(dns_lookup(op, resolver, host->name, DNS_CNAME, &alias));
		if (!alias.is_secure)
			return NULL;
	} else if (!addresses->is_secure) {
		return NULL;
	}
	return find_tlsa(op, resolver, host->name, host->port, policy);
}

static bool apply_sts(struct job *job, const struct domain_policy *domain,
	const struct mail_host *host, struct tls_policy *policy, struct host_failure *ret_setback)
{
	if (domain->sts.mode == STS_NONE || (policy->level == TLS_DANE && domain->hosts.is_secure))
		return true;
	bool is_listed = sts_allows_host(&domain->sts, host->name);
	if (!is_listed && domain->sts.mode == STS_ENFORCE) {
		*ret_setback = setback_of(job->op, "4.7.5",
			"The domain's MTA-STS policy does not list the MX host " SLICE_FMT,
			SLICE_ARG(host->name));
		return false;
	}
	if (!is_listed)
		log_info(job->op, "mta-sts-testing-failed", FIELD_SLICE("domain", job->domain),
			FIELD_SLICE("peer", host->name),
			FIELD_TEXT("error", "the policy does not list this host"));
	policy->is_from_sts = is_listed && policy->level != TLS_DANE;
	if (policy->is_from_sts && domain->sts.mode == STS_ENFORCE)
		policy->level = TLS_VERIFIED;
	return true;
}

/* RFC 8689 4.2.1: the name that the certificate is checked against must itself be authentic. */
static bool check_host_name(struct job *job, const struct domain_policy *domain,
	const struct mail_host *host, struct host_failure *ret_setback)
{
	if (domain->hosts.is_secure || domain->hosts.is_implicit ||
		(domain->sts.mode != STS_NONE && sts_allows_host(&domain->sts, host->name)))
		return true;
	if (domain->sts_failure)
		*ret_setback = setback_of(job->op, "4.7.10",
			"The mail requires TLS, and the domain's MTA-STS policy is unavailable: %s",
			error_chain(&job->op->arena, domain->sts_failure));
	else
		*ret_setback = setback_of(job->op, "5.7.10",
			"The mail requires TLS, but neither DNSSEC nor MTA-STS authenticates the "
			"MX "
			"host " SLICE_FMT,
			SLICE_ARG(host->name));
	return false;
}

static bool apply_domain(struct job *job, struct resolver *resolver,
	const struct domain_policy *domain, const struct mail_host *host,
	const struct host_addresses *addresses, struct tls_policy *policy,
	struct host_failure *ret_setback)
{
	struct op *op = job->op;
	struct error *err = transport_config.uses_dane
				    ? apply_dane(op, resolver, host, addresses, policy)
				    : NULL;
	if (err) {
		*ret_setback = setback_of(op, "4.7.5", "%s", error_chain(&op->arena, err));
		return false;
	}
	if (policy->level == TLS_DANE && domain->hosts.is_secure) { /* RFC 7672 3.2.2 */
		policy->names[policy->name_count++] = arena_cstr(&op->arena, job->domain);
		policy->names[policy->name_count++] =
			arena_cstr(&op->arena, domain->hosts.canonical_name);
	}
	return apply_sts(job, domain, host, policy, ret_setback) &&
	       (!job->requires_tls || check_host_name(job, domain, host, ret_setback));
}

bool policy_choose(struct job *job, struct resolver *resolver, const struct domain_policy *domain,
	const struct mail_host *host, const struct host_addresses *addresses,
	struct tls_policy *ret_policy, struct host_failure *ret_setback)
{
	const struct route *route = job->route;
	*ret_policy = (struct tls_policy){.level = TLS_OPPORTUNISTIC,
		.is_implicit = route->tls == ROUTE_TLS_IMPLICIT,
		.names = {arena_cstr(&job->op->arena, host->name)},
		.name_count = 1};
	if (policy_follows_domain(job) &&
		!apply_domain(job, resolver, domain, host, addresses, ret_policy, ret_setback))
		return false;
	bool route_verifies = route->tls == ROUTE_TLS_STARTTLS ||
			      route->tls == ROUTE_TLS_IMPLICIT ||
			      (route->user && !route->allows_insecure_auth);
	if (route_verifies || job->requires_tls) {
		ret_policy->is_for_mail = !route_verifies && ret_policy->level < TLS_VERIFIED;
		ret_policy->level = MAX_OF(ret_policy->level, TLS_VERIFIED);
	} else if (route->tls == ROUTE_TLS_NONE) {
		ret_policy->level = TLS_NONE;
	}
	return true;
}

void policy_append_key(const struct tls_policy *policy, struct buf *key)
{
	buf_u8(key, (uint8_t)policy->level);
	buf_u8(key, policy->is_from_sts);
	buf_varint(key, policy->name_count);
	for (size_t i = 0; i < policy->name_count; i++)
		buf_slice(key, slice_from_cstr(policy->names[i]));
	buf_varint(key, policy->tlsa_count);
	for (size_t i = 0; i < policy->tlsa_count; i++)
		buf_slice(key, policy->tlsa[i].data);
}
