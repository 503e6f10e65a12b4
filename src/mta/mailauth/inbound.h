#pragma once

/* Sender authentication of mail that arrives from another server: SPF, DKIM, DMARC, ARC, and the
 * policy that turns their results into a verdict. Any thread. The check blocks on DNS lookups. */

#include "base/setting.h"
#include "mta/mailauth/result.h"
#include "wire/dns/dns.h"

/* The actions are in ascending order of severity. */
enum inbound_action { INBOUND_ACCEPT, INBOUND_JUNK, INBOUND_REFUSE };

struct mailauth_config {
	bool mx_checks; /* whether the SMTP front calls inbound_check() */
	/* Each is an enum inbound_action. */
	int dmarc_reject, dmarc_quarantine, spf_fail, local_sender;
	bool defer_on_dns_error;
	const char *trusted_sealers;
	uint64_t dns_timeout_ms;
	uint64_t max_signatures;
	bool signs_subdomains_and_lists;
};

extern struct mailauth_config mailauth_config;
extern const struct setting mailauth_settings[];

struct inbound_mail {
	struct resolver *resolver;
	struct slice server_name;
	struct slice client_address; /* IPv4 or IPv6, as text without brackets or port */
	struct slice helo;
	struct slice sender; /* MAIL FROM without angle brackets; empty for a bounce */
	struct slice content;
	/* `domain` is in lower-case ASCII form. */
	struct error *(*is_local_domain)(
		struct op *op, void *context, struct slice domain, bool *ret_is_local);
	void *context;
};

struct inbound_verdict {
	enum inbound_action action;
	/* INBOUND_REFUSE: one line of printable ASCII without CRLF, such as "550 5.7.26 ..." or
	 * "451 4.7.26 ...". INBOUND_JUNK: the same text, as the reason for a log or a trace. */
	struct slice reply;
	/* The Authentication-Results field, with its CRLF. It goes above our Received field. */
	struct slice field;
	/* The message as auth_results_remove() returns it. */
	struct slice content;
	struct auth_results results;
	bool is_sender_forged; /* SPF fails, and no signature of an aligned domain passes */
};

/* A DNS failure is a result, not an error. Errors come from is_local_domain, a cancelled resolver
 * or an invalid client address; answer them with a temporary failure. */
MUST_CHECK struct error *inbound_check(
	struct op *op, const struct inbound_mail *mail, struct inbound_verdict *ret_verdict);

/* The content without the Authentication-Results fields that carry `server_name` (RFC 8601 5).
 * A first line that starts with white space would continue a field that is put before it, and is
 * given a field name. Returns the same slice if there is nothing to change. */
struct slice auth_results_remove(struct op *op, struct slice server_name, struct slice content);
