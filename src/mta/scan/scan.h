#pragma once

/* Asks the configured spam and virus filters, rspamd and milters, about a message. Any thread. */

#include "base/setting.h"

struct resolver;
struct scanners;

extern const struct setting scan_settings[];

/* ERR_INVALID: *ret_setting names the setting at fault. */
MUST_CHECK struct error *scan_check(struct op *op, const char **ret_setting);

/* Connects to nothing. *ret_scanners is NULL if no filter is configured. `hostname` is copied. */
MUST_CHECK struct error *scanners_open(struct op *op, const char *hostname,
	struct resolver *resolver, struct scanners **ret_scanners);

/* `scanners` may be NULL. */
void scanners_close(struct scanners *scanners);

struct scan_request {
	struct slice client_address; /* an IP address; empty on a Unix socket */
	struct slice helo;
	struct slice login; /* empty: not authenticated */
	struct slice sender;
	const struct slice *recipients;
	size_t recipient_count;
	struct slice id;             /* the id in our Received field */
	struct slice received_by_us; /* the fields that we add */
	struct slice content;
	bool is_trusted;          /* authenticated, or from outbound.networks */
	struct slice tls_version; /* empty: no TLS */
	bool defers_spam_verdict; /* the caller applies the spam verdict, by recipient */
};

/* The reason starts with this text if rspamd has quarantined the mail. */
#define SCAN_SPAM_REASON "rspamd score "

/* The actions are ordered from the mildest to the strictest. */
enum scan_action { SCAN_ACCEPT, SCAN_JUNK, SCAN_QUARANTINE, SCAN_DISCARD, SCAN_REFUSE };

struct scan_rejection {
	struct slice address;
	struct slice reply; /* 5xx */
};

struct scan_verdict {
	enum scan_action action;
	struct slice filter;   /* the filter that decided */
	struct error *failure; /* the error of a filter whose on_failure has refused the mail */
	/* SCAN_REFUSE: one SMTP reply, 4xx or 5xx. SCAN_QUARANTINE: the reason. */
	struct slice reply;
	struct slice content; /* with the filters' changes; without any, the request's slice */
	/* The recipients that a milter has rejected or removed, and those that it has added. */
	const struct slice *removed, *added;
	size_t removed_count, added_count;
	/* The removed recipients that a milter has rejected. The sender must be notified of
	 * them. */
	const struct scan_rejection *rejections;
	size_t rejection_count;
	struct slice sender; /* the request's, unless a milter has changed it */
	bool is_spam_tested;
	double spam_score;
	struct slice spam_reasons; /* the filter's rules that matched */
	/* With `defers_spam_verdict`, the spam verdict is here and not in `action` and `reply`. */
	enum scan_action spam_action;
	struct slice spam_reply;
	unsigned spam_percent; /* for Sieve's spamtest: 0 to 100 */
	unsigned virus_level;  /* for Sieve's virustest: 0 (not tested) to 5 */
};

/* If `scanners` is NULL, no filter is configured, and the message is accepted. A filter that is
 * down gives the verdict that its setting names. The operation's deadline is extended by the time
 * that the filters took. */
void scan_message(struct op *op, struct scanners *scanners, const struct scan_request *request,
	struct scan_verdict *ret_verdict);
