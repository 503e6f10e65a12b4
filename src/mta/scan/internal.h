#pragma once

/* What the files of this folder share. */

#include "mta/scan/draft.h"
#include "mta/scan/scan.h"
#include "wire/http/http.h"
#include "wire/milter/link.h"

#define MILTERS_MAX 8

enum on_failure { FAILURE_DEFER, FAILURE_ACCEPT, FAILURE_REJECT, FAILURE_QUARANTINE };
enum scan_clients { CLIENTS_ALL, CLIENTS_UNTRUSTED, CLIENTS_TRUSTED };

struct filter {
	struct slice name;
	uint64_t timeout_ms;
	int on_failure; /* enum on_failure */
	int clients;    /* enum scan_clients */
	struct milter_address address;
};

struct scan_config {
	const char *url, *learn_url, *password_file, *ca_file, *virus_symbols;
	const char *milters;
	uint64_t max_message; /* the largest mail that rspamd takes */
	bool reports_blocked_resolver;
	struct filter rspamd, milter; /* `milter` has the defaults for every milter */
};

extern struct scan_config scan_config;

/* Parses the entries of milter.servers into `arena`. Returns ERR_INVALID for a bad entry. */
MUST_CHECK struct error *milters_parse(struct op *op, struct arena *arena,
	struct filter ret_milters[static MILTERS_MAX], size_t *ret_count);

/* One message on its way through the filters. */
struct scan {
	struct op *op;
	const char *hostname;
	const struct scan_request *request;
	struct slice client_name;    /* confirmed by a forward lookup; empty: unknown */
	const struct filter *filter; /* the filter that is being asked */
	struct draft draft;
	struct scan_verdict verdict;
	/* The envelope's recipients as they are now. */
	struct slice *recipients;
	size_t recipient_count;
	struct buf rejections; /* struct scan_rejection */
};

/* A stricter action replaces a milder one. */
void scan_decide(struct scan *scan, enum scan_action action, struct slice reply);

/* Like scan_decide(), for an action that only says that the message is spam. */
void scan_decide_spam(struct scan *scan, enum scan_action action, struct slice reply);
void scan_set_score(struct scan *scan, double score, double threshold, struct slice reasons);

/* Printable ASCII on one line, short enough for an SMTP reply. */
struct slice scan_printable(struct arena *arena, struct slice text);

/* After an error, the next two functions have changed nothing. */
MUST_CHECK struct error *rspamd_scan(struct scan *scan, struct http_client *client);
MUST_CHECK struct error *milter_scan(struct scan *scan);

/* Applies the JSON of /checkv2. After an error, nothing has changed. */
MUST_CHECK struct error *rspamd_apply(struct scan *scan, struct slice response);

struct http_client *rspamd_client_new(void);
const char *rspamd_url(struct arena *arena, const char *origin, const char *path);

/* An HTTP header whose value has no control characters. */
const char *rspamd_header(struct arena *arena, const char *name, struct slice value);

/* Why a request has failed. */
const char *rspamd_problem(struct arena *arena, const struct http_request *request);

/* What a milter has answered to one message. */
struct milter_result {
	enum scan_action action;
	struct slice reply;
	struct buf rejections;    /* struct scan_rejection */
	struct buf modifications; /* struct milter_reply */
	struct buf body;          /* all pieces of a new body; `modifications` has only the first */
	bool has_body;
	bool has_leading_space; /* field values include the space after the colon */
};

/* Plays the SMTP session to the current filter. */
MUST_CHECK struct error *milter_replay(const struct scan *scan, struct milter_result *ret_result);

/* Negotiates the options and quits, so the milter sees no client and no message. */
MUST_CHECK struct error *milter_greet(struct op *op, const struct filter *milter);

/* Whether health reports a filter that has failed. */
bool scan_is_failing(struct arena *arena);
