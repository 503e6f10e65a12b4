#include "wire/s3/s3_private.h"

/* Multipart uploads. The parts are sent concurrently, and the object appears when the upload is
 * completed. After a definite failure the upload is aborted. If the abort fails or the outcome is
 * uncertain, s3_abort_uploads() cleans up later. */

struct parts {
	struct slice key;
	struct slice sha256;
	struct slice upload_id;
	struct s3_request *requests;
	size_t count;
	bool replaces;
};

struct error *s3_begin_upload(struct op *op, struct s3 *s3, struct slice key,
	struct s3_metadata metadata, struct slice *ret_upload_id)
{
	const char *headers[S3_METADATA_HEADERS];
	struct s3_request request = {.method = S3_POST,
		.url = s3_url(&op->arena, s3->base_url, key,
			(const struct s3_parameter[]){{"uploads", SLICE("")}}, 1),
		.headers = headers,
		.header_count = s3_metadata_headers(&op->arena, metadata, headers),
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	/* Starting an upload creates no object, so a lost response does not make the put
	 * uncertain. */
	if (!s3_is_good(&request))
		return s3_fail(op, &request, false);
	if (!s3_parse_upload_id(&op->arena, request.answer, ret_upload_id))
		return op_fail(
			op, ERR_UNAVAILABLE, "POST %s: the response has no upload id", request.url);
	return NULL;
}

static struct error *send_parts(
	struct op *op, struct s3 *s3, struct parts *parts, struct slice content)
{
	struct arena *arena = &op->arena;
	size_t part_bytes = (size_t)s3->config.part_bytes;
	parts->count = (content.len + part_bytes - 1) / part_bytes;
	parts->requests = ARENA_ARRAY(arena, struct s3_request, parts->count);
	for (size_t i = 0; i < parts->count; i++) {
		uint8_t *digest = arena_alloc(arena, SHA256_SIZE);
		struct slice body = slice_range(content, i * part_bytes, (i + 1) * part_bytes);
		const struct s3_parameter place[] = {
			{"partNumber", slice_printf(arena, "%zu", i + 1)},
			{"uploadId", parts->upload_id}};
		sha256_of(body, digest);
		parts->requests[i] = (struct s3_request){.method = S3_PUT,
			.proof = S3_PROOF_ETAG,
			.url = s3_url(arena, s3->base_url, parts->key, place, 2),
			.body = body,
			.sha256 = slice_of(digest, SHA256_SIZE),
			.answer_max = S3_LIST_BODY_MAX};
	}
	s3_perform(op, s3, parts->requests, parts->count);
	for (size_t i = 0; i < parts->count; i++)
		if (!s3_is_good(&parts->requests[i]))
			return s3_fail(op, &parts->requests[i], false);
	return NULL;
}

static struct slice list_of_parts(struct op *op, const struct parts *parts)
{
	struct buf body = buf_in(&op->arena);
	buf_append(&body, SLICE("<CompleteMultipartUpload>"));
	for (size_t i = 0; i < parts->count; i++) {
		buf_printf(&body, "<Part><PartNumber>%zu</PartNumber><ETag>", i + 1);
		xml_escape(&body, parts->requests[i].etag);
		buf_append(&body, SLICE("</ETag></Part>"));
	}
	buf_append(&body, SLICE("</CompleteMultipartUpload>"));
	return buf_as_slice(&body);
}

static struct error *complete(struct op *op, struct s3 *s3, const struct parts *parts)
{
	uint8_t digest[SHA256_SIZE];
	const char *header = "if-none-match: *";
	struct slice body = list_of_parts(op, parts);
	sha256_of(body, digest);
	struct s3_request request = {.method = S3_POST,
		.proof = S3_PROOF_COMPLETED,
		.url = s3_url(&op->arena, s3->base_url, parts->key,
			(const struct s3_parameter[]){{"uploadId", parts->upload_id}}, 1),
		.headers = &header,
		.header_count = s3->config.create_only && !parts->replaces ? 1 : 0,
		.body = body,
		.sha256 = slice_of(digest, sizeof(digest)),
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	if (s3_is_good(&request))
		return NULL;
	/* 412 means that the key exists. 404 may mean that an earlier attempt, whose response was
	 * lost, completed the upload. In both cases the stored checksum decides. */
	bool is_unheard = request.status == 404 && request.may_be_done;
	if (request.status == 412 || is_unheard)
		return s3_check_existing(op, s3, parts->key, parts->sha256);
	return s3_fail(op, &request, true);
}

static struct error *abort_upload(
	struct op *op, struct s3 *s3, struct slice key, struct slice upload_id)
{
	struct s3_request request = {.method = S3_DELETE,
		.url = s3_url(&op->arena, s3->base_url, key,
			(const struct s3_parameter[]){{"uploadId", upload_id}}, 1),
		.answer_max = S3_LIST_BODY_MAX};
	s3_perform(op, s3, &request, 1);
	return s3_is_good(&request) || request.status == 404 ? NULL : s3_fail(op, &request, true);
}

struct error *s3_put_parts(struct op *op, struct s3 *s3, struct slice key, struct slice content,
	struct s3_metadata metadata)
{
	struct parts parts = {.key = key, .sha256 = metadata.sha256, .replaces = metadata.replaces};
	TRY(s3_begin_upload(op, s3, key, metadata, &parts.upload_id));
	struct error *err = send_parts(op, s3, &parts, content);
	if (!err)
		err = complete(op, s3, &parts);
	if (err && error_nothing_written(err)) {
		/* Report the original error, even if the abort fails. */
		struct error *ignored = abort_upload(op, s3, key, parts.upload_id);
		(void)ignored;
	}
	return err;
}

/* ---- Unfinished uploads ---- */

static struct error *abort_page(struct op *op, struct s3 *s3, const struct s3_uploads *page,
	struct slice prefix, bool (*is_ours)(struct slice name), uint64_t before_us,
	size_t *inout_aborted)
{
	for (size_t i = 0; i < page->count; i++) {
		const struct s3_upload *upload = &page->items[i];
		if (upload->begun_us >= before_us || !slice_starts_with(upload->key, prefix) ||
			!is_ours(slice_from(upload->key, prefix.len)))
			continue;
		TRY(abort_upload(op, s3, upload->key, upload->upload_id));
		(*inout_aborted)++;
	}
	return NULL;
}

static const char *uploads_url(
	struct op *op, const struct s3 *s3, struct slice prefix, const struct s3_uploads *last)
{
	struct s3_parameter parameters[4];
	size_t count = 0;
	if (last->next_key.len)
		parameters[count++] = (struct s3_parameter){"key-marker", last->next_key};
	parameters[count++] = (struct s3_parameter){"prefix", prefix};
	if (last->next_upload_id.len)
		parameters[count++] =
			(struct s3_parameter){"upload-id-marker", last->next_upload_id};
	parameters[count++] = (struct s3_parameter){"uploads", SLICE("")};
	return s3_url(&op->arena, s3->base_url, SLICE(""), parameters, count);
}

struct error *s3_abort_uploads(struct op *op, struct s3 *s3, struct slice prefix,
	bool (*is_ours)(struct slice name), uint64_t before_us, size_t *ret_aborted)
{
	struct s3_uploads page = {0};
	*ret_aborted = 0;
	do {
		const struct s3_uploads last = page;
		struct s3_request request = {.method = S3_GET,
			.url = uploads_url(op, s3, prefix, &page),
			.answer_max = S3_LIST_BODY_MAX};
		s3_perform(op, s3, &request, 1);
		if (!s3_is_good(&request))
			return s3_fail(op, &request, false);
		if (!s3_parse_uploads(&op->arena, request.answer, &page))
			return op_fail(op, ERR_UNAVAILABLE,
				"GET %s: the response is not a list of uploads", request.url);
		TRY(abort_page(op, s3, &page, prefix, is_ours, before_us, ret_aborted));
		bool is_stuck = !page.next_key.len ||
				(slice_equal(page.next_key, last.next_key) &&
					slice_equal(page.next_upload_id, last.next_upload_id));
		if (page.is_truncated && is_stuck)
			return op_fail(op, ERR_UNAVAILABLE,
				"GET %s: the list of uploads is truncated and does not advance",
				request.url);
	} while (page.is_truncated);
	return NULL;
}
