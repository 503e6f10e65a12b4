/* Escapes filter values, and reads search results. */

#include "wire/ldap/query.h"

void ldap_query_add_equal(
	struct buf *filter, struct slice attribute, const char *prefix, struct slice value)
{
	buf_printf(filter, "(" SLICE_FMT "=%s", SLICE_ARG(attribute), prefix);
	for (size_t i = 0; i < value.len; i++) {
		char c = AT(value, i);
		if (ascii_is_alpha(c) || ascii_is_digit(c) || c == '@' || c == '.')
			buf_append_char(filter, c);
		else
			buf_printf(filter, "\\%02x", (unsigned char)c);
	}
	buf_append_char(filter, ')');
}

static bool take_pair(struct slice *rest, struct slice *ret_first, struct slice *ret_second)
{
	struct reader reader = reader_of(*rest);
	*ret_first = reader_slice(&reader);
	*ret_second = reader_slice(&reader);
	*rest = reader.rest;
	return !reader.failed;
}

bool ldap_record_take(struct slice *inout_result, struct ldap_record *ret_record)
{
	return take_pair(inout_result, &ret_record->dn, &ret_record->values);
}

bool ldap_record_take_value(
	struct ldap_record *inout_record, struct slice attribute, struct slice *ret_value)
{
	struct slice name;
	while (take_pair(&inout_record->values, &name, ret_value))
		if (slice_equal_nocase(name, attribute))
			return true;
	return false;
}

struct slice ldap_record_value(struct ldap_record record, const char *attribute)
{
	struct slice value;
	return ldap_record_take_value(&record, slice_from_cstr(attribute), &value) ? value
										   : SLICE_NONE;
}
