#include "wire/s3/s3_private.h"

#include "base/ascii.h"
#include "base/hex.h"

/* Builds request URLs. The path and query are signed as written, so they must be in the canonical
 * form that the store uses to verify the signature. */

static bool is_host(struct slice host)
{
	return host.len && ascii_all_alnum_or(host, "-._~:[]");
}

struct error *s3_base_url(struct op *op, const struct s3_config *config, const char **ret_url)
{
	struct slice endpoint = slice_from_cstr(config->endpoint ? config->endpoint : "");
	struct slice scheme = SLICE("https://");
	if (!slice_starts_with(endpoint, scheme))
		scheme = SLICE("http://");
	struct slice host = slice_from(endpoint, scheme.len);
	if (slice_ends_with(host, SLICE("/")))
		host = slice_range(host, 0, host.len - 1);
	/* HTTP clients omit the scheme's default port from Host, and Amazon verifies the signature
	 * that way. */
	struct slice usual = scheme.len == strlen("https://") ? SLICE(":443") : SLICE(":80");
	if (slice_ends_with(host, usual))
		host = slice_range(host, 0, host.len - usual.len);
	if (!slice_starts_with(endpoint, scheme) || !is_host(host))
		return op_fail(op, ERR_INVALID,
			"the S3 endpoint must be http[s]://host[:port], not \"" SLICE_FMT "\"",
			SLICE_ARG(endpoint));
	struct slice bucket = slice_from_cstr(config->bucket ? config->bucket : "");
	if (!is_host(bucket))
		return op_fail(op, ERR_INVALID, "S3 requires a bucket name");
	*ret_url = config->style == S3_HOST
			   ? arena_printf(&op->arena, SLICE_FMT "%s." SLICE_FMT, SLICE_ARG(scheme),
				     config->bucket, SLICE_ARG(host))
			   : arena_printf(&op->arena, SLICE_FMT SLICE_FMT "/%s", SLICE_ARG(scheme),
				     SLICE_ARG(host), config->bucket);
	return NULL;
}

const char *s3_url(struct arena *arena, const char *base_url, struct slice key,
	const struct s3_parameter *parameters, size_t parameter_count)
{
	struct buf url = buf_in(arena);
	buf_append(&url, slice_from_cstr(base_url));
	buf_append_char(&url, '/');
	percent_encode(&url, key, URI_UNRESERVED "/");
	for (size_t i = 0; i < parameter_count; i++) {
		buf_append_char(&url, i ? '&' : '?');
		percent_encode(&url, slice_from_cstr(parameters[i].name), URI_UNRESERVED);
		buf_append_char(&url, '=');
		percent_encode(&url, parameters[i].value, URI_UNRESERVED);
	}
	return arena_cstr(arena, buf_as_slice(&url));
}

#define LOCATION_MAX 4096

/* "https://host/path" gives "https://host". The URL has "://". */
static struct slice origin_of(struct slice url)
{
	size_t host = slice_find(url, SLICE("://")) + 3;
	return slice_range(url, 0, host + slice_find_char(slice_from(url, host), '/'));
}

static bool is_path(struct slice path)
{
	return ascii_all_alnum_or(path, "-._~/%");
}

/* The query stays ours because it is signed as written, and a store may write it differently. */
const char *s3_redirect_url(struct arena *arena, const char *url, struct slice location)
{
	struct slice from = slice_from_cstr(url);
	struct slice query = slice_from(from, slice_find_char(from, '?'));
	struct slice origin = origin_of(from);
	struct slice path = slice_range(location, 0, slice_find_char(location, '?'));
	if (location.len > LOCATION_MAX)
		return NULL;
	if (slice_starts_with(path, SLICE("https://")) ||
		(slice_starts_with(path, SLICE("http://")) &&
			slice_starts_with(from, SLICE("http://")))) {
		origin = origin_of(path);
		path = slice_from(path, origin.len);
		if (!is_host(slice_from(origin, slice_find(origin, SLICE("://")) + 3)))
			return NULL;
	} else if (!slice_starts_with(path, SLICE("/")) || slice_starts_with(path, SLICE("//"))) {
		return NULL;
	}
	if (!is_path(path))
		return NULL;
	struct buf to = buf_in(arena);
	buf_append(&to, origin);
	buf_append(&to, path.len ? path : SLICE("/"));
	buf_append(&to, query);
	return arena_cstr(arena, buf_as_slice(&to));
}
