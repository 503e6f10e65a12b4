#pragma once

/* Searches and checks passwords on the first of several LDAP servers that works. Any thread may
 * call it, and calls block. Every failure is ERR_UNAVAILABLE. */

#include "wire/ldap/link.h"

struct ldap_client_config {
	const char *urls;          /* separated by spaces */
	const char *bind_dn;       /* for searches; NULL: they are anonymous */
	const char *password_file; /* read for each new connection */
	struct ldap_link_options link;
};

struct ldap_client;

/* Borrows the configuration. It connects at the first request. */
struct ldap_client *ldap_client_new(const struct ldap_client_config *config);
void ldap_client_free(struct ldap_client *client);

MUST_CHECK struct error *ldap_client_search(struct op *op, struct ldap_client *client,
	const struct ldap_query *query, struct slice *ret_result);

MUST_CHECK struct error *ldap_client_check_password(struct op *op, struct ldap_client *client,
	struct slice dn, struct slice password, bool *ret_is_valid);

/* Binds to any server on a new connection, unless health already reports LDAP. Repeated failures
 * can lock the account, so a refused password fails without a request until ldap_forget_refusal. */
MUST_CHECK struct error *ldap_probe(struct op *op, const struct ldap_client_config *config);
void ldap_forget_refusal(void);
