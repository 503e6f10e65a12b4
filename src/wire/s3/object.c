/* The S3 client's operations on objects: put, get, remove and list. Each operation builds requests
 * for s3_perform() in transfer.c, and maps the responses to errors. A failed write that the store
 * may have executed is ERR_UNCERTAIN. A conditional PUT that finds an existing object succeeds if
 * that object has the same SHA-256. */

#include "wire/s3/s3_private.h"

#include <openssl/evp.h>
#include <stdlib.h>

#include "base/hex.h"
#include "wire/s3/settings.h"

#define LIST_PAGE 1000
#define REMOVE_MAX 1000
#define EMPTY_PAGES_MAX 10000

/* ---- The client ---- */

static char *copy(const char *text)
{
	return text ? heap_cstr(slice_from_cstr(text)) : NULL;
}

#define CONFIG_TEXTS(config)                                                                  \
	{                                                                                     \
		&(config).endpoint, &(config).region, &(config).bucket, &(config).access_key, \
			&(config).secret_key, &(config).ca_file, &(config).secret_file,       \
			&(config).credentials_file, &(config).token_file, &(config).profile,  \
			&(config).role_arn, &(config).sts_endpoint                            \
	}

const char *const s3_style_names[] = {[S3_PATH] = "path", [S3_HOST] = "host", NULL};

struct error *s3_new(struct op *op, const struct s3_config *config, struct s3 **ret_s3)
{
	const char *base_url;
	TRY(s3_base_url(op, config, &base_url));
	if (!config->region)
		return op_fail(op, ERR_INVALID, "S3 requires a region");
	struct s3 *s3 = HEAP_NEW(struct s3);
	*s3 = (struct s3){.config = *config, .base_url = copy(base_url)};
	if (config->token_file && !config->sts_endpoint)
		s3->config.sts_endpoint =
			arena_printf(&op->arena, "https://sts.%s.amazonaws.com", config->region);
	const char **texts[] = CONFIG_TEXTS(s3->config);
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		*texts[i] = copy(*texts[i]);
	mutex_init(&s3->day_lock);
	s3->hmac = s3_hmac_new();
	s3->handle_sets = handle_set_pool_new(s3);
	struct error *err = s3_credentials_init(op, s3);
	if (err)
		s3_free(s3);
	else
		*ret_s3 = s3;
	return err;
}

void s3_free(struct s3 *s3)
{
	if (!s3)
		return;
	handle_set_pool_free(s3->handle_sets);
	s3_credentials_done(s3);
	const char **texts[] = CONFIG_TEXTS(s3->config);
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		free((void *)*texts[i]);
	free(s3->base_url);
	mutex_done(&s3->day_lock);
	EVP_MAC_CTX_free(s3->hmac);
	free(s3);
}

/* ---- Responses ---- */

bool s3_is_good(const struct s3_request *request)
{
	return request->status >= 200 && request->status < 300 && !request->is_unproven;
}

const char *s3_method_name(enum s3_method method)
{
	static const char *const names[] = {[S3_GET] = "GET",
		[S3_HEAD] = "HEAD",
		[S3_PUT] = "PUT",
		[S3_POST] = "POST",
		[S3_DELETE] = "DELETE"};
	return names[method];
}

struct error *s3_fail(struct op *op, const struct s3_request *request, bool is_write)
{
	enum error_kind kind = ERR_UNAVAILABLE;
	if (is_write && request->may_be_done)
		kind = ERR_UNCERTAIN;
	else if (!request->status && request->is_late)
		kind = ERR_TIMEOUT;
	else if (request->status == 404 && slice_equal(request->code, SLICE("NoSuchKey")))
		kind = ERR_NOT_FOUND;
	if (!request->status)
		return op_fail(op, kind, "%s %s: %s", s3_method_name(request->method), request->url,
			request->problem);
	const char *remark = "";
	if (request->is_unproven)
		remark = " (the response does not confirm success)";
	else if (request->status == 307 || request->status == 308)
		remark = " (the redirect is malformed, repeats too often or leads from https to "
			 "http; check s3.endpoint)";
	return op_fail(op, kind, "%s %s: the object store responded with %d " SLICE_FMT "%s",
		s3_method_name(request->method), request->url, request->status,
		SLICE_ARG(slice_range(request->code, 0, 64)), remark);
}

static bool parse_sha256(struct arena *arena, struct slice hex, struct slice *ret_bytes)
{
	char *bytes = arena_alloc(arena, SHA256_SIZE);
	if (!hex_parse(hex, bytes, SHA256_SIZE))
		return false;
	*ret_bytes = slice_of(bytes, SHA256_SIZE);
	return true;
}

struct error *s3_check_bucket(struct op *op, struct s3 *s3)
{
	return s3_check_prefix(op, s3, SLICE(""));
}

struct error *s3_check_prefix(struct op *op, struct s3 *s3, struct slice prefix)
{
	const struct s3_parameter parameters[] = {
		{"list-type", SLICE("2")}, {"max-keys", SLICE("1")}, {"prefix", prefix}};
	struct s3_request request = {.method = S3_GET,
		.is_probe = true,
		.url = s3_url(&op->arena, s3->base_url, SLICE(""), parameters, prefix.len ? 3 : 2),
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	struct s3_listing listing;
	if (s3_is_good(&request))
		return s3_parse_listing(&op->arena, request.answer, &listing)
			       ? NULL
			       : op_fail(op, ERR_UNAVAILABLE,
					 "GET %s: the response is not a bucket listing",
					 request.url);
	struct error *err = s3_fail(op, &request, false);
	if (request.status == 403)
		error_reclassify(err, ERR_DENIED);
	if (request.status == 404)
		error_reclassify(err, ERR_NOT_FOUND);
	return err;
}

struct error *s3_is_versioned(struct op *op, struct s3 *s3, bool *ret_is_versioned)
{
	struct s3_request request = {.method = S3_GET,
		.url = s3_url(&op->arena, s3->base_url, SLICE(""),
			(const struct s3_parameter[]){{"versioning", SLICE("")}}, 1),
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	if (s3_is_good(&request))
		return s3_parse_versioning(&op->arena, request.answer, ret_is_versioned)
			       ? NULL
			       : op_fail(op, ERR_DENIED,
					 "GET %s: the response is not a versioning configuration",
					 request.url);
	struct error *err = s3_fail(op, &request, false);
	if (request.status == 501 || (request.status >= 400 && request.status <= 405))
		error_reclassify(err, ERR_DENIED);
	return err;
}

/* ---- Putting ---- */

static struct error *hash_object(
	struct op *op, struct s3 *s3, struct slice key, struct slice *ret_sha256)
{
	struct s3_get get = {.key = key, .length = UINT64_MAX};
	uint8_t *digest = arena_alloc(&op->arena, SHA256_SIZE);
	s3_get_many(op, s3, &get, 1);
	TRY(error_reclassify(get.err, ERR_UNCERTAIN));
	sha256_of(get.bytes, digest);
	*ret_sha256 = slice_of(digest, SHA256_SIZE);
	return NULL;
}

struct error *s3_check_existing(struct op *op, struct s3 *s3, struct slice key, struct slice sha256)
{
	struct slice stored;
	struct s3_request request = {
		.method = S3_HEAD, .url = s3_url(&op->arena, s3->base_url, key, NULL, 0)};
	s3_perform(op, s3, &request, 1);
	if (!s3_is_good(&request)) {
		/* The object may exist and be ours, so we cannot claim that nothing was written. */
		struct error *err = s3_fail(op, &request, false);
		return error_reclassify(err, ERR_UNCERTAIN);
	}
	/* A tool that has copied the bucket may have dropped the metadata. */
	if (!parse_sha256(&op->arena, request.meta_sha256, &stored))
		TRY(hash_object(op, s3, key, &stored));
	if (slice_equal(stored, sha256))
		return NULL;
	return op_fail(op, ERR_EXISTS,
		"the object " SLICE_FMT " already exists with different content", SLICE_ARG(key));
}

const char *s3_md5_header(struct op *op, struct slice body)
{
	uint8_t digest[EVP_MAX_MD_SIZE];
	unsigned int length = 0;
	char text[2 * EVP_MAX_MD_SIZE];
	if (EVP_Digest(body.ptr, body.len, digest, &length, EVP_md5(), NULL) != 1)
		return NULL; /* MD5 is disabled here; newer stores do not need it */
	EVP_EncodeBlock((unsigned char *)text, digest, (int)length);
	return arena_printf(&op->arena, "content-md5: %s", text);
}

size_t s3_metadata_headers(struct arena *arena, struct s3_metadata metadata,
	const char *ret_headers[static S3_METADATA_HEADERS])
{
	size_t count = 0;
	ret_headers[count++] =
		arena_printf(arena, "x-amz-meta-sha256: %s", hex_format(arena, metadata.sha256));
	if (metadata.id)
		ret_headers[count++] = arena_printf(arena, "x-amz-meta-id: %s", metadata.id);
	return count;
}

struct error *s3_put(struct op *op, struct s3 *s3, struct slice key, struct slice content,
	struct s3_metadata metadata)
{
	if (content.len > s3->config.part_bytes)
		return s3_put_parts(op, s3, key, content, metadata);
	const char *md5 = s3->config.sends_md5 ? s3_md5_header(op, content) : NULL;
	const char *headers[S3_METADATA_HEADERS + 2];
	size_t header_count = s3_metadata_headers(&op->arena, metadata, headers);
	if (s3->config.create_only && !metadata.replaces)
		headers[header_count++] = "if-none-match: *";
	if (md5)
		headers[header_count++] = md5;
	struct s3_request request = {.method = S3_PUT,
		.proof = S3_PROOF_ETAG,
		.url = s3_url(&op->arena, s3->base_url, key, NULL, 0),
		.headers = headers,
		.header_count = header_count,
		.body = content,
		.sha256 = metadata.sha256,
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	if (s3_is_good(&request))
		return NULL;
	if (request.status == 412)
		return s3_check_existing(op, s3, key, metadata.sha256);
	if (request.status == 501 && s3->config.create_only)
		return op_wrap(op, s3_fail(op, &request, true),
			"if the store has no conditional PUT, turn off s3.create_only or, for the "
			"backup, backup.s3_create_only");
	return s3_fail(op, &request, true);
}

/* ---- Getting ---- */

/* A sanity limit, far above the size of any message. */
#define OBJECT_MAX (4 * (uint64_t)MIB(1024))

static void prepare_get(
	struct op *op, struct s3 *s3, const struct s3_get *get, struct s3_request *request)
{
	bool is_whole = get->offset == 0 && get->length == UINT64_MAX;
	/* HTTP cannot express an empty range, so request one byte and discard it. */
	uint64_t length = MAX_OF(get->length, 1);
	uint64_t last = length > UINT64_MAX - get->offset ? UINT64_MAX : get->offset + length - 1;
	*request = (struct s3_request){.method = S3_GET,
		.proof = S3_PROOF_OBJECT,
		.url = s3_url(&op->arena, s3->base_url, get->key,
			&(struct s3_parameter){"versionId", get->version}, get->version.len != 0),
		.answer_max = OBJECT_MAX};
	if (!is_whole && last >= INT64_MAX)
		request->range = arena_printf(&op->arena, "%llu-", (unsigned long long)get->offset);
	else if (!is_whole)
		request->range = arena_printf(&op->arena, "%llu-%llu",
			(unsigned long long)get->offset, (unsigned long long)last);
}

static void finish_get(struct op *op, struct s3_request *request, struct s3_get *get)
{
	get->err = NULL;
	get->bytes = get->sha256 = get->id = SLICE("");
	get->size = 0;
	get->is_archived = slice_equal(request->code, SLICE("InvalidObjectState"));
	if (request->status == 416) {
		/* The offset is at or past the end of the object. */
		get->size = UINT64_MAX;
		return;
	}
	bool is_part = request->range != NULL;
	bool is_as_asked = request->status == (is_part ? 206 : 200);
	if (request->is_unproven || (!is_as_asked && !(is_part && request->status == 200))) {
		get->err = s3_fail(op, request, false);
		return;
	}
	parse_sha256(&op->arena, request->meta_sha256, &get->sha256);
	get->id = request->meta_id;
	get->bytes = request->answer;
	get->size = request->answer.len;
	if (request->status == 206) {
		get->size = request->range_total;
		get->bytes = slice_range(get->bytes, 0, MIN_OF(get->length, get->bytes.len));
	} else if (is_part) {
		/* A store may ignore the range, as for an empty object. */
		uint64_t from = MIN_OF(get->offset, get->size);
		uint64_t length = MIN_OF(get->length, get->size - from);
		get->bytes = slice_range(get->bytes, from, from + length);
	}
}

void s3_get_many(struct op *op, struct s3 *s3, struct s3_get *gets, size_t count)
{
	struct s3_request *requests = ARENA_ARRAY(&op->arena, struct s3_request, count);
	for (size_t i = 0; i < count; i++)
		prepare_get(op, s3, &gets[i], &requests[i]);
	s3_perform(op, s3, requests, count);
	for (size_t i = 0; i < count; i++)
		finish_get(op, &requests[i], &gets[i]);
}

/* ---- Removing ---- */

static struct error *confirm_removed(struct op *op, struct s3 *s3, struct slice key)
{
	struct s3_request request = {
		.method = S3_HEAD, .url = s3_url(&op->arena, s3->base_url, key, NULL, 0)};
	s3_perform(op, s3, &request, 1);
	return request.status == 404
		       ? NULL
		       : op_fail(op, ERR_UNCERTAIN,
				 "DELETE %s: the object store did not confirm the removal",
				 request.url);
}

/* S3 confirms a removal with 204. Some stores send 200, which proves nothing. */
struct error *s3_remove(struct op *op, struct s3 *s3, struct slice key)
{
	struct s3_request request = {.method = S3_DELETE,
		.url = s3_url(&op->arena, s3->base_url, key, NULL, 0),
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	if (s3_is_good(&request) && request.status != 204)
		return confirm_removed(op, s3, key);
	bool is_gone = request.status == 404 && slice_equal(request.code, SLICE("NoSuchKey"));
	return s3_is_good(&request) || is_gone ? NULL : s3_fail(op, &request, true);
}

static struct error *remove_page(
	struct op *op, struct s3 *s3, const struct slice *keys, size_t count)
{
	struct buf body = buf_in(&op->arena);
	uint8_t digest[SHA256_SIZE];
	buf_append(&body, SLICE("<Delete><Quiet>true</Quiet>"));
	for (size_t i = 0; i < count; i++) {
		buf_append(&body, SLICE("<Object><Key>"));
		xml_escape(&body, keys[i]);
		buf_append(&body, SLICE("</Key></Object>"));
	}
	buf_append(&body, SLICE("</Delete>"));
	sha256_of(buf_as_slice(&body), digest);
	const char *md5 = s3_md5_header(op, buf_as_slice(&body));
	struct s3_request request = {.method = S3_POST,
		.proof = S3_PROOF_DELETED,
		.url = s3_url(&op->arena, s3->base_url, SLICE(""),
			(const struct s3_parameter[]){{"delete", SLICE("")}}, 1),
		.headers = &md5,
		.header_count = md5 ? 1 : 0,
		.body = buf_as_slice(&body),
		.sha256 = slice_of(digest, sizeof(digest)),
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	return s3_is_good(&request) ? NULL : s3_fail(op, &request, true);
}

struct error *s3_remove_many(struct op *op, struct s3 *s3, const struct slice *keys, size_t count)
{
	for (size_t from = 0; from < count; from += REMOVE_MAX)
		TRY(remove_page(op, s3, keys + from, MIN_OF(count - from, REMOVE_MAX)));
	return NULL;
}

/* ---- Listing ---- */

static struct error *list_page(struct op *op, struct s3 *s3, struct slice prefix,
	struct slice after, struct slice token, size_t limit, struct s3_listing *ret_listing)
{
	struct s3_parameter parameters[4];
	size_t count = 0;
	if (token.len)
		parameters[count++] = (struct s3_parameter){"continuation-token", token};
	parameters[count++] = (struct s3_parameter){"list-type", SLICE("2")};
	parameters[count++] =
		(struct s3_parameter){"max-keys", slice_printf(&op->arena, "%zu", limit)};
	parameters[count++] = (struct s3_parameter){"prefix", prefix};
	if (after.len && !token.len)
		parameters[count++] = (struct s3_parameter){"start-after", after};
	struct s3_request request = {.method = S3_GET,
		.url = s3_url(&op->arena, s3->base_url, SLICE(""), parameters, count),
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	if (!s3_is_good(&request))
		return s3_fail(op, &request, false);
	if (!s3_parse_listing(&op->arena, request.answer, ret_listing))
		return op_fail(
			op, ERR_UNAVAILABLE, "GET %s: the response is not a listing", request.url);
	return NULL;
}

/* A page may be empty although more keys follow, for example where it covers only delete markers.
 */
static struct error *list_some(struct op *op, struct s3 *s3, struct slice prefix,
	struct slice after, size_t limit, struct s3_listing *ret_listing)
{
	struct slice token = SLICE_NONE;
	for (unsigned pages = 0; pages < EMPTY_PAGES_MAX; pages++) {
		struct s3_listing listing = {0};
		TRY(list_page(op, s3, prefix, after, token, limit, &listing));
		if (listing.count || !listing.is_truncated) {
			*ret_listing = listing;
			return NULL;
		}
		if (!listing.next_token.len || slice_equal(listing.next_token, token))
			break;
		token = listing.next_token;
	}
	return op_fail(op, ERR_UNAVAILABLE,
		"the object store's listing is truncated and does not advance");
}

struct error *s3_list(struct op *op, struct s3 *s3, struct slice prefix, struct slice after,
	size_t limit, struct slice **ret_keys, size_t *ret_count, bool *ret_more)
{
	struct s3_listing listing = {0};
	TRY(list_some(op, s3, prefix, after, limit, &listing));
	*ret_keys = listing.keys;
	*ret_count = listing.count;
	*ret_more = listing.is_truncated;
	return NULL;
}

struct error *s3_list_all(
	struct op *op, struct s3 *s3, struct slice prefix, struct s3_objects *ret_objects)
{
	struct s3_objects all = {0};
	struct s3_listing page = {0};
	do {
		TRY(list_some(op, s3, prefix, all.count ? all.items[all.count - 1].key : SLICE_NONE,
			LIST_PAGE, &page));
		for (size_t i = 0; i < page.count; i++)
			*ARENA_PUSH(&op->arena, all.items, all.count) =
				(struct s3_object){page.keys[i],
					page.size_count == page.count ? page.sizes[i] : UINT64_MAX,
					.is_archived = page.is_archived[i]};
	} while (page.is_truncated);
	*ret_objects = all;
	return NULL;
}
