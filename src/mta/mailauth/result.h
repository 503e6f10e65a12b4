#pragma once

/* The results of SPF, DKIM, DMARC and ARC for one message. Texts live in the operation's arena.
 * Domains are in lower-case ASCII form; other texts may hold any bytes that a sender chose. */

#include "base/slice.h"

/* The result names of RFC 8601 2.7. */
enum auth_result {
	AUTH_NONE,
	AUTH_PASS,
	AUTH_FAIL,
	AUTH_SOFTFAIL,
	AUTH_NEUTRAL,
	AUTH_TEMPERROR,
	AUTH_PERMERROR,
	AUTH_RESULT_COUNT,
};

static inline const char *auth_result_name(enum auth_result result)
{
	static const char *const names[AUTH_RESULT_COUNT] = {
		"none", "pass", "fail", "softfail", "neutral", "temperror", "permerror"};
	return names[result];
}

struct spf_result {
	enum auth_result result;
	struct slice domain;
	bool is_helo;             /* the sender is empty, so the HELO name was checked */
	const char *reason;       /* the reason for an error result; otherwise NULL */
	struct slice explanation; /* the domain's text for AUTH_FAIL, if any; printable ASCII */
};

struct dkim_result {
	enum auth_result result;
	struct slice domain, selector, algorithm;
	struct slice signature; /* the first characters of b= (RFC 6008) */
	const char *reason;     /* may be NULL */
};

enum dmarc_policy { DMARC_NONE, DMARC_QUARANTINE, DMARC_REJECT };

struct dmarc_result {
	enum auth_result result;
	struct slice domain;      /* from the From field */
	enum dmarc_policy policy; /* what the domain requests for this mail if it fails */
	/* AUTH_PASS, AUTH_FAIL or AUTH_TEMPERROR: whether SPF or DKIM passed for an aligned domain.
	 * It is also set for a domain without a DMARC record. */
	enum auth_result alignment;
	bool is_policy_unknown; /* the lookup of the policy failed */
	bool is_overridden;     /* DMARC did not pass here, but did at a trusted ARC sealer */
	const char *reason;     /* may be NULL */
};

struct arc_set {
	struct slice sealer;  /* d= of the ARC-Seal */
	struct slice results; /* the value of ARC-Authentication-Results */
};

struct arc_result {
	enum auth_result result; /* AUTH_NONE, AUTH_PASS or AUTH_FAIL */
	bool is_dns_failure;     /* AUTH_FAIL because a key lookup failed */
	struct arc_set *sets;    /* oldest first; with AUTH_PASS or is_dns_failure only */
	size_t set_count;
	const char *reason; /* may be NULL */
};

struct auth_results {
	struct spf_result spf;
	struct dkim_result *dkim; /* one for each signature that was checked */
	size_t dkim_count;
	struct dmarc_result *dmarc; /* one for each domain in From; at least one */
	size_t dmarc_count;
	struct arc_result arc;
};
