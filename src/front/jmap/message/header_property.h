#pragma once

/* The properties that stand for header fields (RFC 8621 section 4.1.3). This module does no I/O. */

#include "base/slice.h"

enum header_form {
	FORM_RAW,
	FORM_TEXT,
	FORM_ADDRESSES,
	FORM_GROUPED_ADDRESSES,
	FORM_MESSAGE_IDS,
	FORM_DATE,
	FORM_URLS,
};

struct header_property {
	struct slice field;
	enum header_form form;
	bool is_all;
};

/* Reads "header:NAME[:asFORM][:all]", and for an Email also a name such as "subject". Returns false
 * if the name is neither, or if the field does not allow the form. */
bool header_property_parse(
	const char *name, bool is_of_email, struct header_property *ret_property);
