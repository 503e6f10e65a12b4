#pragma once

/* The description of an LDAP search, its filter values and its results. Pure functions. */

#include "base/buf.h"

struct ldap_query {
	const char *base;
	const char *filter;
	const char *attributes; /* separated by spaces */
	/* Reads only the entry `base`, which need not exist. Otherwise the subtree is searched, and
	 * a missing base is an error. */
	bool is_one_entry;
	bool is_large; /* asks for the entries of the subtree in pages */
};

/* Appends "(attribute=PREFIXvalue)" with the value escaped (RFC 4515 section 3). */
void ldap_query_add_equal(
	struct buf *filter, struct slice attribute, const char *prefix, struct slice value);

/* One entry. A search result is a byte string without pointers, so it can be cached: for each
 * entry the DN and the values, and in the values pairs of an attribute and a value. All have a
 * length prefix. */
struct ldap_record {
	struct slice dn;
	struct slice values;
};

/* Takes the first entry off a result. Returns false at its end. */
bool ldap_record_take(struct slice *inout_result, struct ldap_record *ret_record);

/* Takes values off the record up to the next one of this attribute. Returns false if there is none.
 */
bool ldap_record_take_value(
	struct ldap_record *inout_record, struct slice attribute, struct slice *ret_value);

/* The attribute's first value, or an empty slice. `attribute` may be NULL. */
struct slice ldap_record_value(struct ldap_record record, const char *attribute);
