#pragma once

/* DMARC policy records (RFC 9989 4.7). */

#include "mta/mailauth/result.h"

enum dmarc_psd { DMARC_PSD_UNKNOWN, DMARC_PSD_YES, DMARC_PSD_NO };

struct dmarc_record {
	bool has_policy; /* false: p, sp or np is invalid, and DMARC does not apply */
	/* The policies for the domain, its subdomains, and subdomains that do not exist. In test
	 * mode, they are already lowered by one level. */
	enum dmarc_policy own, subdomains, nonexistent;
	bool is_dkim_strict, is_spf_strict;
	enum dmarc_psd psd;
};

/* Returns false if the text is not a DMARC record. Unknown and malformed tags are ignored. */
bool dmarc_record_parse(struct slice text, struct dmarc_record *ret_record);

const char *dmarc_policy_name(enum dmarc_policy policy);
