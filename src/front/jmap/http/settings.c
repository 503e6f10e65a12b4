/* Declares and checks the jmap.* settings of the transport. */

#include "front/jmap/http/settings.h"

#include "base/ascii.h"
#include "base/buf.h"
#include "base/hex.h"
#include "front/jmap/http/fields.h"
#include "front/jmap/jmap.h"
#include "mail/catalog/catalog.h"
#include "wire/http/http.h"

struct jmap_config jmap_config;

static const char *const push_modes[] = {"auto", "yes", "no", NULL};

/* clang-format off */
const struct setting jmap_settings[] = {
	{"jmap.listen", SETTING_LIST, &jmap_config.listen, .default_value = "",
		.help = "Addresses for JMAP over plain HTTP, separated by commas, such as 127.0.0.1:8088. Only loopback clients may log in there, unless jmap.url starts with https://."},
	{"jmap.listen_tls", SETTING_LIST, &jmap_config.listen_tls, .default_value = "",
		.help = "Addresses for JMAP over HTTPS, such as 0.0.0.0:443."},
	{"jmap.url", SETTING_TEXT, &jmap_config.url, .default_value = "",
		.help = "The URL under which clients reach JMAP, such as https://mail.example.org. Set it behind a proxy. Empty uses the Host header of each request."},
	{"jmap.cors_origins", SETTING_LIST, &jmap_config.cors_origins, .default_value = "",
		.help = "Origins of web pages that may use JMAP, separated by commas, such as https://webmail.example.org. * allows all."},
	{"jmap.login_cache", SETTING_DURATION, &jmap_config.login_cache_ms, .default_value = "5 min", .max = 3600000, .reloadable = true,
		.help = "How long a verified password is accepted without another password hash. 0 hashes it for every request."},
	{"jmap.max_request", SETTING_BYTES, &jmap_limits.request_bytes, .default_value = "10 MiB", .min = 1024, .max = 1073741824,
		.help = "Maximum size of an API request (maxSizeRequest)."},
	{"jmap.max_upload", SETTING_BYTES, &jmap_limits.upload_bytes, .default_value = "50 MiB", .min = 1024, .max = 1073741824,
		.help = "Maximum size of an upload (maxSizeUpload)."},
	{"jmap.max_concurrent_requests", SETTING_NUMBER, &jmap_limits.concurrent_requests, .default_value = "8", .min = 1, .max = 1000,
		.help = "Maximum concurrent API requests of a user on one node (maxConcurrentRequests)."},
	{"jmap.max_concurrent_uploads", SETTING_NUMBER, &jmap_limits.concurrent_uploads, .default_value = "4", .min = 1, .max = 1000,
		.help = "Maximum concurrent uploads of a user on one node (maxConcurrentUpload)."},
	{"jmap.upload_wait", SETTING_DURATION, &jmap_config.upload_wait_ms, .default_value = "1 min", .max = 600000, .reloadable = true,
		.help = "How long an upload above jmap.max_concurrent_uploads waits for its turn before it is refused."},
	{"jmap.compress", SETTING_BOOL, &jmap_config.compresses, .default_value = "yes", .reloadable = true,
		.help = "Compress API and session responses with gzip for clients that accept it."},
	{"jmap.users_delegate", SETTING_BOOL, &jmap_config.users_delegate, .default_value = "yes", .reloadable = true,
		.help = "Let users choose their own delegates with Delegate/set. A delegate can log in as the user."},
	{"jmap.max_calls", SETTING_NUMBER, &jmap_limits.calls, .default_value = "64", .min = 1, .max = 1000,
		.help = "Maximum method calls in a request (maxCallsInRequest)."},
	{"jmap.max_objects_in_get", SETTING_NUMBER, &jmap_limits.objects_in_get, .default_value = "1000", .min = 1, .max = 100000,
		.help = "Maximum objects in a /get call (maxObjectsInGet)."},
	{"jmap.max_objects_in_set", SETTING_NUMBER, &jmap_limits.objects_in_set, .default_value = "1000", .min = 1, .max = 100000,
		.help = "Maximum objects in a /set call (maxObjectsInSet)."},
	{"jmap.max_query_results", SETTING_NUMBER, &jmap_limits.query_results, .default_value = "500000", .min = 1, .max = 10000000,
		.help = "Maximum ids in the response to a /query call. Some clients ask only once, so keep it above the size of the largest folder."},
	{"jmap.cache_size", SETTING_BYTES, &catalog_cache_bytes, .default_value = "512 MiB", .min = 1048576, .max = 1099511627776,
		.help = "Memory for the message catalogs of recently used accounts, which answer JMAP queries."},
	{"jmap.push", SETTING_CHOICE, &jmap_config.push, .default_value = "auto", .choices = push_modes,
		.help = "Whether this node notifies push subscriptions of the changes that it commits. auto does if it has a JMAP listener. Set yes on the other nodes of a cluster that serves JMAP."},
	{"jmap.push_delay", SETTING_DURATION, &jmap_config.push_delay_ms, .default_value = "1 s", .max = 60000, .reloadable = true,
		.help = "Time for which changes are collected before a push subscription is notified."},
	{"jmap.push_allow_private", SETTING_BOOL, &jmap_config.push_allows_private, .default_value = "no", .reloadable = true,
		.help = "Allows push subscriptions to reach loopback, private and link-local addresses. Every user can then make the server send requests into your network."},
	{"jmap.push_ca_file", SETTING_CERTIFICATE_FILE, &jmap_config.push_ca_file, .default_value = "",
		.help = "CA certificates for push services. Empty uses those of the system."},
	{},
};
/* clang-format on */

bool jmap_is_served(void)
{
	return jmap_config.listen || jmap_config.listen_tls;
}

struct slice jmap_public_url(void)
{
	return without_final_slash(slice_from_cstr(jmap_config.url));
}

static struct error *check_url(struct op *op)
{
	struct slice url = jmap_public_url();
	struct slice origin = url_origin(url);
	bool is_valid = http_is_origin(origin);
	for (size_t i = origin.len; i < url.len; i++)
		is_valid = is_valid && ascii_is_alnum_or(AT(url, i), URI_UNRESERVED "/");
	if (!jmap_config.url || is_valid)
		return NULL;
	return op_fail(op, ERR_INVALID,
		"must be a URL such as https://mail.example.org, optionally with a path");
}

struct error *jmap_check_settings(struct op *op, const char **ret_setting)
{
	*ret_setting = "jmap.url";
	TRY(check_url(op));
	*ret_setting = "jmap.cors_origins";
	struct slice rest = slice_from_cstr(jmap_config.cors_origins);
	struct slice origin;
	while (slice_split(&rest, ',', &origin)) {
		origin = slice_trim(origin);
		if (origin.len && !slice_equal(origin, SLICE("*")) && !http_is_origin(origin))
			return op_fail(op, ERR_INVALID,
				"\"" SLICE_FMT "\" is not an origin such as https://example.org",
				SLICE_ARG(origin));
	}
	return NULL;
}

char *jmap_session_url(const char *server_name)
{
	struct slice first = slice_from_cstr(
		jmap_config.listen_tls ? jmap_config.listen_tls : jmap_config.listen);
	first = slice_trim(slice_range(first, 0, slice_find_char(first, ',')));
	const char *port = first.len ? memrchr(first.ptr, ':', first.len) : NULL;
	struct buf url = buf_heap();
	if (jmap_config.url)
		buf_append(&url, jmap_public_url());
	else if (!port)
		return NULL;
	else if (jmap_config.listen_tls)
		buf_printf(&url, "https://%s" SLICE_FMT, server_name,
			SLICE_ARG(slice_from(first, (size_t)(port - first.ptr))));
	else /* without TLS, only loopback clients can log in */
		buf_printf(&url, "http://localhost" SLICE_FMT,
			SLICE_ARG(slice_from(first, (size_t)(port - first.ptr))));
	buf_append(&url, SLICE("/jmap/session\0"));
	return url.ptr;
}
