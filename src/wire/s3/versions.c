/* Old versions of objects, and their locks. */

#include "wire/s3/s3_private.h"

#include <time.h>

#include "base/clock.h"
#include "base/time_text.h"

/* Replaces the page with the one that follows it. */
static struct error *next_page(
	struct op *op, struct s3 *s3, struct slice prefix, struct s3_versions *page)
{
	const struct s3_versions before = *page;
	struct s3_parameter parameters[4];
	size_t count = 0;
	if (page->next_key.len)
		parameters[count++] = (struct s3_parameter){"key-marker", page->next_key};
	parameters[count++] = (struct s3_parameter){"prefix", prefix};
	if (page->next_version.len)
		parameters[count++] =
			(struct s3_parameter){"version-id-marker", page->next_version};
	parameters[count++] = (struct s3_parameter){"versions", SLICE("")};
	struct s3_request request = {.method = S3_GET,
		.url = s3_url(&op->arena, s3->base_url, SLICE(""), parameters, count),
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	if (!s3_is_good(&request))
		return s3_fail(op, &request, false);
	if (!s3_parse_versions(&op->arena, request.answer, page))
		return op_fail(op, ERR_UNAVAILABLE,
			"GET %s: the response is not a list of versions", request.url);
	if (page->is_truncated &&
		(!page->next_key.len ||
			(slice_equal(page->next_key, before.next_key) &&
				slice_equal(page->next_version, before.next_version))))
		return op_fail(
			op, ERR_UNAVAILABLE, "GET %s: the list does not advance", request.url);
	return NULL;
}

struct error *s3_list_oldest_versions(
	struct op *op, struct s3 *s3, struct slice prefix, struct s3_objects *ret_objects)
{
	struct s3_objects all = {0};
	struct s3_versions page = {0};
	do {
		TRY(next_page(op, s3, prefix, &page));
		for (size_t i = 0; i < page.objects.count; i++) {
			const struct s3_object object = page.objects.items[i];
			if (all.count && slice_equal(all.items[all.count - 1].key, object.key))
				all.items[all.count - 1] = object;
			else
				*ARENA_PUSH(&op->arena, all.items, all.count) = object;
		}
	} while (page.is_truncated);
	*ret_objects = all;
	return NULL;
}

struct error *s3_remove_version(struct op *op, struct s3 *s3, struct slice key)
{
	struct s3_request head = {
		.method = S3_HEAD, .url = s3_url(&op->arena, s3->base_url, key, NULL, 0)};
	s3_perform(op, s3, &head, 1);
	/* Another node has removed it, and a further DELETE would add a delete marker. */
	if (head.status == 404)
		return NULL;
	if (!s3_is_good(&head) || !head.version.len)
		return s3_remove(op, s3, key);

	struct s3_request request = {.method = S3_DELETE,
		.url = s3_url(&op->arena, s3->base_url, key,
			&(struct s3_parameter){"versionId", head.version}, 1),
		.answer_max = S3_ERROR_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	return request.status == 204 ? NULL : s3_remove(op, s3, key);
}

static const char *retention_url(struct op *op, const struct s3 *s3, struct slice key)
{
	return s3_url(
		&op->arena, s3->base_url, key, &(struct s3_parameter){"retention", SLICE("")}, 1);
}

/* *ret_until_us is 0 if the object has no retention of its own. */
static struct error *read_retention(
	struct op *op, struct s3 *s3, struct slice key, uint64_t *ret_until_us)
{
	struct s3_request request = {.method = S3_GET,
		.url = retention_url(op, s3, key),
		.answer_max = S3_ERROR_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	*ret_until_us = 0;
	if (slice_equal(request.code, SLICE("NoSuchObjectLockConfiguration")))
		return NULL;
	if (!s3_is_good(&request))
		return s3_fail(op, &request, false);
	return s3_parse_retention(&op->arena, request.answer, ret_until_us)
		       ? NULL
		       : op_fail(op, ERR_UNAVAILABLE, "GET %s: the response has no retention date",
				 request.url);
}

struct error *s3_default_retention(struct op *op, struct s3 *s3, struct s3_retention *ret_retention)
{
	struct s3_request request = {.method = S3_GET,
		.url = s3_url(&op->arena, s3->base_url, SLICE(""),
			&(struct s3_parameter){"object-lock", SLICE("")}, 1),
		.answer_max = S3_ERROR_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	if (request.status == 403)
		return error_reclassify(s3_fail(op, &request, false), ERR_DENIED);
	if (request.status == 400 || request.status == 404 || request.status == 405 ||
		request.status == 501)
		return error_reclassify(s3_fail(op, &request, false), ERR_NOT_FOUND);
	if (!s3_is_good(&request))
		return s3_fail(op, &request, false);
	return s3_parse_default_retention(&op->arena, request.answer, ret_retention)
		       ? NULL
		       : op_fail(op, ERR_NOT_FOUND, "the bucket has no default retention");
}

struct error *s3_extend_retention(
	struct op *op, struct s3 *s3, struct slice key, struct s3_retention retention)
{
	const time_t until = (time_t)(clock_realtime_us() / US_PER_S + retention.days * 86400);
	uint8_t digest[SHA256_SIZE];
	uint64_t present_us;
	const char *date = time_text_utc(&op->arena, "%Y-%m-%dT%H:%M:%SZ", until);
	if (!*date)
		return op_fail(op, ERR_INVALID, "the retention period is too long");
	TRY(read_retention(op, s3, key, &present_us));
	if (present_us / US_PER_S >= (uint64_t)until)
		return NULL;
	const struct slice body = slice_printf(&op->arena,
		"<Retention xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"
		"<Mode>%s</Mode><RetainUntilDate>%s</RetainUntilDate></Retention>",
		retention.is_compliance ? "COMPLIANCE" : "GOVERNANCE", date);
	const char *md5 = s3_md5_header(op, body);
	sha256_of(body, digest);
	struct s3_request request = {.method = S3_PUT,
		.url = retention_url(op, s3, key),
		.headers = &md5,
		.header_count = md5 ? 1 : 0,
		.body = body,
		.sha256 = slice_of(digest, sizeof(digest)),
		.answer_max = S3_ERROR_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	return s3_is_good(&request) ? NULL : s3_fail(op, &request, true);
}
