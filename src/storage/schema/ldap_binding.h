#pragma once

/* Which LDAP entry owns an account. */

#include "storage/schema/keys.h"

/* Partition: the account. */
struct ldap_binding {
	struct slice entry_id; /* the value of ldap.id_attribute */
	struct slice address;  /* the account's address when the row was written */
};

extern const struct table ldap_binding_table;
extern const struct row_type ldap_binding_row;

/* The reverse index. Partition: the entry id. A row counts only if the binding agrees. */
struct ldap_account {
	struct uuid account_id;
};

extern const struct table ldap_account_table;
extern const struct row_type ldap_account_row;
