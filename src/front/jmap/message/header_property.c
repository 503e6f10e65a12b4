/* Parses the names of header properties, and knows which forms each field allows. */

#include "front/jmap/message/header_property.h"

#include "base/ascii.h"

static const char *const form_names[] = {
	[FORM_RAW] = "asRaw",
	[FORM_TEXT] = "asText",
	[FORM_ADDRESSES] = "asAddresses",
	[FORM_GROUPED_ADDRESSES] = "asGroupedAddresses",
	[FORM_MESSAGE_IDS] = "asMessageIds",
	[FORM_DATE] = "asDate",
	[FORM_URLS] = "asURLs",
};

/* The fields of RFC 5322 and RFC 2369, with their parsed form and their short property name. Any
 * other field allows every form. */
static const struct {
	const char *field;
	enum header_form form;
	const char *property;
} known_fields[] = {
	{"From", FORM_ADDRESSES, "from"},
	{"Sender", FORM_ADDRESSES, "sender"},
	{"Reply-To", FORM_ADDRESSES, "replyTo"},
	{"To", FORM_ADDRESSES, "to"},
	{"Cc", FORM_ADDRESSES, "cc"},
	{"Bcc", FORM_ADDRESSES, "bcc"},
	{"Subject", FORM_TEXT, "subject"},
	{"Date", FORM_DATE, "sentAt"},
	{"Message-ID", FORM_MESSAGE_IDS, "messageId"},
	{"In-Reply-To", FORM_MESSAGE_IDS, "inReplyTo"},
	{"References", FORM_MESSAGE_IDS, "references"},
	{"Comments", FORM_TEXT},
	{"Keywords", FORM_TEXT},
	{"Resent-Date", FORM_DATE},
	{"Resent-From", FORM_ADDRESSES},
	{"Resent-Sender", FORM_ADDRESSES},
	{"Resent-Reply-To", FORM_ADDRESSES},
	{"Resent-To", FORM_ADDRESSES},
	{"Resent-Cc", FORM_ADDRESSES},
	{"Resent-Bcc", FORM_ADDRESSES},
	{"Resent-Message-ID", FORM_MESSAGE_IDS},
	{"Return-Path", FORM_RAW},
	{"Received", FORM_RAW},
	{"List-Help", FORM_URLS},
	{"List-Unsubscribe", FORM_URLS},
	{"List-Subscribe", FORM_URLS},
	{"List-Post", FORM_URLS},
	{"List-Owner", FORM_URLS},
	{"List-Archive", FORM_URLS},
};

static bool allows(struct slice field, enum header_form form)
{
	if (form == FORM_GROUPED_ADDRESSES)
		form = FORM_ADDRESSES;
	for (size_t i = 0; form != FORM_RAW && i < ARRAY_SIZE(known_fields); i++)
		if (slice_equal_nocase(field, slice_from_cstr(known_fields[i].field)))
			/* Twake Mail reads the list fields, and writes Return-Path, as text. */
			return form == known_fields[i].form ||
			       (form == FORM_TEXT &&
				       (known_fields[i].form == FORM_URLS ||
					       slice_equal_nocase(field, SLICE("Return-Path"))));
	return true;
}

static bool is_field_name(struct slice name)
{
	return name.len && ascii_all_visible(name);
}

static bool find_short_name(const char *name, struct header_property *ret_property)
{
	for (size_t i = 0; known_fields[i].property; i++) {
		if (strcmp(name, known_fields[i].property) == 0) {
			ret_property->field = slice_from_cstr(known_fields[i].field);
			ret_property->form = known_fields[i].form;
			return true;
		}
	}
	return false;
}

bool header_property_parse(const char *name, bool is_of_email, struct header_property *ret_property)
{
	struct slice rest = slice_from_cstr(name), suffix;
	*ret_property = (struct header_property){0};
	if (!slice_starts_with(rest, SLICE("header:")))
		return is_of_email && find_short_name(name, ret_property);
	rest = slice_from(rest, strlen("header:"));
	if (!slice_split(&rest, ':', &ret_property->field) || !is_field_name(ret_property->field))
		return false;
	bool has_suffix = slice_split(&rest, ':', &suffix);
	for (size_t form = 0; has_suffix && form < ARRAY_SIZE(form_names); form++) {
		if (slice_equal(suffix, slice_from_cstr(form_names[form]))) {
			ret_property->form = (enum header_form)form;
			has_suffix = slice_split(&rest, ':', &suffix);
			break;
		}
	}
	ret_property->is_all = has_suffix;
	if (has_suffix && (rest.ptr || !slice_equal(suffix, SLICE("all"))))
		return false;
	return allows(ret_property->field, ret_property->form);
}
