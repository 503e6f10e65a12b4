#pragma once

/* One connection to one LDAP server. One thread may use it at a time.
 * ERR_UNAVAILABLE: the connection or the server has failed, and the link must be closed.
 * ERR_DENIED: the server works, but has refused this request. */

#include "base/op.h"
#include "wire/ldap/query.h"

struct ldap_link_options {
	bool start_tls;      /* for ldap:// URLs */
	const char *ca_file; /* NULL: the system's */
	uint64_t timeout_ms; /* of each step */
};

struct ldap_link;

/* These return ERR_INVALID for bad syntax. */
MUST_CHECK struct error *ldap_link_check_url(struct op *op, const char *url);
MUST_CHECK struct error *ldap_link_check_dn(struct op *op, const char *dn);
MUST_CHECK struct error *ldap_link_check_filter(struct op *op, const char *filter);

/* With TLS, the certificate must be valid for the URL's host. */
MUST_CHECK struct error *ldap_link_open(struct op *op, const char *url,
	const struct ldap_link_options *options, struct ldap_link **ret_link);
/* Accepts NULL. */
void ldap_link_close(struct ldap_link *link);

/* A simple bind. An empty DN or password is not valid and is never sent, because servers accept it
 * as an anonymous bind (RFC 4513 section 5.1). */
MUST_CHECK struct error *ldap_link_bind(struct op *op, struct ldap_link *link, struct slice dn,
	struct slice password, bool *ret_is_valid);

/* The result is complete, or the search fails. */
MUST_CHECK struct error *ldap_link_search(struct op *op, struct ldap_link *link,
	const struct ldap_query *query, struct slice *ret_result);

/* The server's reason for the bind that it has just refused. */
const char *ldap_link_refusal(struct op *op, struct ldap_link *link);
