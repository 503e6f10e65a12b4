#pragma once

/* Turns authentication results into an action, by the mailauth settings. */

#include "mta/mailauth/authors.h"
#include "mta/mailauth/inbound.h"

struct policy_input {
	const struct auth_results *results; /* its DMARC results are in the order of the authors */
	const struct authors *authors;
	bool is_author_local[AUTHOR_DOMAINS_MAX];
	/* Set if a trusted ARC chain could not be validated because a lookup failed. */
	bool may_be_overridden[AUTHOR_DOMAINS_MAX];
	bool is_sender_local;
	enum auth_result sender_alignment; /* of a local envelope sender, as in dmarc_result */
};

/* The outcomes are in ascending order of precedence. */
enum policy_outcome { POLICY_ACCEPT, POLICY_JUNK, POLICY_DEFER, POLICY_REJECT };

struct policy_decision {
	enum policy_outcome outcome;
	const char *reply; /* NULL with POLICY_ACCEPT */
};

struct policy_decision policy_decide(struct arena *arena, const struct policy_input *input);
