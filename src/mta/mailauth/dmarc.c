#include "mta/mailauth/dmarc.h"

#include "mta/mailauth/authors.h"

/* After the first name, the tree walk continues with a name of at most this many labels. */
#define WALK_LABELS_MAX 7

struct published {
	struct slice domain; /* empty: there is no record */
	struct dmarc_record record;
};

struct walk {
	struct slice organization;
	struct published applicable; /* the record of the organization, or else of its suffix */
};

static size_t count_labels(struct slice domain)
{
	size_t count = domain.len > 0;
	for (size_t i = 0; i < domain.len; i++)
		count += AT(domain, i) == '.';
	return count;
}

static struct slice last_labels(struct slice domain, size_t wanted)
{
	for (size_t count = count_labels(domain); count > wanted; count--)
		domain = slice_from(domain, slice_find_char(domain, '.') + 1);
	return domain;
}

/* Several records at one name count as none. */
static struct error *fetch(
	struct op *op, struct resolver *resolver, struct slice domain, struct published *ret_found)
{
	struct dns_answer answer;
	*ret_found = (struct published){0};
	struct error *err = dns_lookup(op, resolver,
		slice_printf(&op->arena, "_dmarc." SLICE_FMT, SLICE_ARG(domain)), DNS_TXT, &answer);
	if (err)
		return err->kind == ERR_INVALID ? NULL : err;
	size_t count = 0;
	struct dmarc_record record;
	for (size_t i = 0; i < answer.count; i++)
		count += dmarc_record_parse(answer.records[i].data, &record);
	if (count == 1)
		*ret_found = (struct published){domain, record};
	return NULL;
}

/* Finds the Organizational Domain (4.10.2). */
static struct error *walk_tree(
	struct op *op, struct resolver *resolver, struct slice domain, struct walk *ret_walk)
{
	struct walk walk = {.organization = domain};
	for (size_t labels = count_labels(domain); labels;
		labels = MIN_OF(labels - 1, WALK_LABELS_MAX)) {
		struct published found;
		TRY(fetch(op, resolver, last_labels(domain, labels), &found));
		if (!found.domain.len)
			continue;
		if (found.record.psd == DMARC_PSD_YES && found.domain.len < domain.len) {
			walk.organization = last_labels(domain, labels + 1);
			if (!slice_equal(walk.applicable.domain, walk.organization))
				walk.applicable = found;
			break;
		}
		walk = (struct walk){found.domain, found};
		if (found.record.psd != DMARC_PSD_UNKNOWN)
			break;
	}
	*ret_walk = walk;
	return NULL;
}

static struct error *discover(
	struct op *op, struct resolver *resolver, struct dmarc_discovery *discovery)
{
	struct published found;
	TRY(fetch(op, resolver, discovery->domain, &found));
	enum dmarc_policy policy = found.record.own;
	if (!found.domain.len) {
		struct walk walk;
		TRY(walk_tree(op, resolver, discovery->domain, &walk));
		found = walk.applicable;
		policy = found.record.subdomains;
		if (found.record.nonexistent != policy) {
			struct dns_answer answer;
			TRY(dns_lookup(op, resolver, discovery->domain, DNS_A, &answer));
			if (!answer.name_exists)
				policy = found.record.nonexistent;
		}
	}
	discovery->is_found = found.domain.len > 0;
	discovery->found_at = found.domain;
	discovery->record = found.record;
	discovery->policy = policy;
	return NULL;
}

struct dmarc_discovery dmarc_discover(struct op *op, struct resolver *resolver, struct slice domain)
{
	struct dmarc_discovery discovery = {.domain = domain};
	discovery.failure = discover(op, resolver, &discovery);
	return discovery;
}

static struct error *share_organization(struct op *op, struct resolver *resolver,
	struct slice author, struct slice other, bool *ret_do)
{
	struct walk ours, theirs;
	*ret_do = false;
	if (!slice_equal(last_labels(author, 1), last_labels(other, 1)))
		return NULL;
	TRY(walk_tree(op, resolver, author, &ours));
	/* An unrelated domain's name servers must not be able to cause a temporary error. */
	if (!domain_is_within(other, ours.organization))
		return NULL;
	TRY(walk_tree(op, resolver, other, &theirs));
	*ret_do = slice_equal(ours.organization, theirs.organization);
	return NULL;
}

/* Adds one SPF or DKIM result to the alignment so far. */
static void consider(struct op *op, struct resolver *resolver, struct slice author,
	struct slice domain, enum auth_result result, bool is_strict, enum auth_result *alignment)
{
	if (*alignment == AUTH_PASS || (result != AUTH_PASS && result != AUTH_TEMPERROR))
		return;
	bool is_aligned = slice_equal(author, domain);
	if (!is_aligned && !is_strict &&
		share_organization(op, resolver, author, domain, &is_aligned))
		*alignment = AUTH_TEMPERROR;
	else if (is_aligned)
		*alignment = result;
}

enum auth_result dmarc_align(struct op *op, struct resolver *resolver,
	const struct dmarc_discovery *discovery, const struct auth_results *results)
{
	enum auth_result alignment = AUTH_FAIL;
	/* If the DMARC record could not be read, only an exact match is certain to align. */
	bool is_unknown = discovery->failure != NULL;
	for (size_t i = 0; i < results->dkim_count; i++)
		consider(op, resolver, discovery->domain, results->dkim[i].domain,
			results->dkim[i].result, is_unknown || discovery->record.is_dkim_strict,
			&alignment);
	consider(op, resolver, discovery->domain, results->spf.domain, results->spf.result,
		is_unknown || discovery->record.is_spf_strict, &alignment);
	return is_unknown && alignment != AUTH_PASS ? AUTH_TEMPERROR : alignment;
}

struct dmarc_result dmarc_evaluate(struct op *op, struct resolver *resolver,
	const struct dmarc_discovery *discovery, const struct auth_results *results)
{
	struct dmarc_result dmarc = {.domain = discovery->domain,
		.policy = discovery->policy,
		.is_policy_unknown = discovery->failure != NULL,
		.alignment = dmarc_align(op, resolver, discovery, results)};
	if (discovery->failure) {
		dmarc.result = AUTH_TEMPERROR;
		dmarc.reason = "the policy lookup failed";
	} else if (discovery->is_found && !discovery->record.has_policy) {
		dmarc.result = AUTH_PERMERROR;
		dmarc.reason = "the record has no valid policy";
	} else if (discovery->is_found) {
		dmarc.result = dmarc.alignment;
	}
	return dmarc;
}
