#pragma once

/* The syntax of SPF records (RFC 7208 12). Everything borrows from the record's text. */

#include "mta/mailauth/spf.h"

#define SPF_RECORD_BYTES_MAX KIB(16)

enum spf_mechanism { SPF_ALL, SPF_INCLUDE, SPF_A, SPF_MX, SPF_PTR, SPF_IP, SPF_EXISTS };

struct spf_directive {
	enum auth_result qualifier;
	enum spf_mechanism mechanism;
	struct slice domain_spec;  /* empty: the current domain */
	struct ip_address network; /* for SPF_IP */
	unsigned prefix4, prefix6;
};

struct spf_record {
	struct spf_directive *directives;
	size_t count;
	struct slice redirect, explanation; /* domain-specs; empty if absent */
};

/* Whether a TXT record starts with the version. */
bool spf_is_record(struct slice text);

/* Returns false for a syntax error anywhere in the record. */
bool spf_record_parse(struct arena *arena, struct slice text, struct spf_record *ret_record);
