/* Checks the origins of web pages, and writes the CORS headers. */

#include "admin/admin_cors.h"

#include "wire/http/http.h"

const char *admin_cors_origins;

static bool next_origin(struct slice *rest, struct slice *ret_origin)
{
	if (!slice_split(rest, ',', ret_origin))
		return false;
	*ret_origin = slice_trim(*ret_origin);
	ret_origin->len -= slice_ends_with(*ret_origin, SLICE("/"));
	return true;
}

struct error *admin_check_settings(struct op *op, const char **ret_setting)
{
	struct slice rest = slice_from_cstr(admin_cors_origins), origin;
	*ret_setting = "admin.cors_origins";
	while (next_origin(&rest, &origin))
		if (!slice_equal(origin, SLICE("*")) && !http_is_origin(origin))
			return op_fail(op, ERR_INVALID,
				"\"" SLICE_FMT "\" is not an origin such as https://example.org",
				SLICE_ARG(origin));
	return NULL;
}

const char *admin_cors_origin(struct MHD_Connection *connection)
{
	struct slice page = http_header(connection, "Origin");
	struct slice rest = slice_from_cstr(admin_cors_origins), origin;
	while (page.len && next_origin(&rest, &origin)) {
		if (slice_equal(origin, SLICE("*")))
			return "*";
		if (slice_equal_nocase(origin, page))
			return page.ptr;
	}
	return NULL;
}

bool admin_is_preflight(const struct admin_request *request)
{
	return request->origin && strcmp(request->method, "OPTIONS") == 0;
}

void admin_cors_add_headers(const struct admin_request *request, struct MHD_Response *response)
{
	if (!request->origin)
		return;
	MHD_add_response_header(response, "Access-Control-Allow-Origin", request->origin);
	MHD_add_response_header(response, "Access-Control-Expose-Headers", "Location, ETag");
	MHD_add_response_header(response, "Vary", "Origin");
	if (!admin_is_preflight(request))
		return;
	MHD_add_response_header(
		response, "Access-Control-Allow-Methods", "GET, HEAD, POST, PUT, PATCH, DELETE");
	MHD_add_response_header(response, "Access-Control-Allow-Headers",
		"Authorization, Content-Type, If-Match, If-None-Match");
	MHD_add_response_header(response, "Access-Control-Max-Age", "3600");
}
