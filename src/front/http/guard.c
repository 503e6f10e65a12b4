/* Counts and checks the headers of a request. */

#include "front/http/guard.h"

#include "base/slice.h"

struct header_count {
	unsigned content_length;
	unsigned transfer_encoding;
	unsigned host;
	bool has_bad_name;
	bool has_bad_value;
};

static bool is_name_character(char c)
{
	return ascii_is_alpha(c) || ascii_is_digit(c) || strchr("!#$%&'*+-.^_`|~", c);
}

static enum MHD_Result count_header(
	void *context, enum MHD_ValueKind kind, const char *name, const char *value)
{
	struct header_count *count = context;
	struct slice key = slice_from_cstr(name);
	count->content_length += slice_equal_nocase(key, SLICE("Content-Length"));
	count->transfer_encoding += slice_equal_nocase(key, SLICE("Transfer-Encoding"));
	count->host += slice_equal_nocase(key, SLICE("Host"));
	for (size_t i = 0; i < key.len; i++)
		count->has_bad_name = count->has_bad_name || !is_name_character(AT(key, i));
	for (; value && *value; value++)
		count->has_bad_value =
			count->has_bad_value || ((uint8_t)*value < ' ' && *value != '\t');
	return MHD_YES;
}

const char *http_guard(struct MHD_Connection *connection, const char *version)
{
	struct header_count count = {0};
	MHD_get_connection_values(connection, MHD_HEADER_KIND, count_header, &count);
	if (count.content_length > 1)
		return "more than one Content-Length";
	if (count.transfer_encoding > 1)
		return "more than one Transfer-Encoding";
	if (count.content_length && count.transfer_encoding)
		return "both Content-Length and Transfer-Encoding";
	/* Load balancers send their health checks in HTTP/1.0, where Host is optional. */
	bool may_lack_host = strcmp(version, MHD_HTTP_VERSION_1_0) == 0;
	if (count.host != 1 && !(may_lack_host && !count.host))
		return "exactly one Host header is required";
	if (count.has_bad_name)
		return "invalid header name";
	if (count.has_bad_value)
		return "a control character in a header";
	return NULL;
}
