#pragma once

#include <openssl/evp.h>

#include "base/sync.h"
#include "wire/s3/credentials.h"
#include "wire/s3/s3.h"
#include "wire/s3/xml.h"

struct handle_set;

struct s3 {
	struct s3_config config; /* strings are owned */
	char *base_url;          /* scheme, host and bucket; keys are appended to it */
	struct handle_set_pool *handle_sets;

	EVP_MAC_CTX
	*hmac; /* unkeyed HMAC-SHA256, copied for each use to avoid a provider lookup */
	struct s3_credential_source source;
	struct mutex day_lock;
	struct s3_credentials credentials; /* on the heap; guarded by day_lock */
	char day[8];                       /* "20130524"; guarded by day_lock */
	uint8_t day_key[SHA256_SIZE];      /* the signing key for `day`; guarded by day_lock */
};

/* ---- url.c: URLs in canonical form ---- */

struct s3_parameter {
	const char *name;
	struct slice value;
};

/* Returns ERR_INVALID if the endpoint is not "http[s]://host[:port]" or the bucket name is
 * invalid. */
MUST_CHECK struct error *s3_base_url(
	struct op *op, const struct s3_config *config, const char **ret_url);

/* The parameters must be sorted by name, because the query is signed as written. */
const char *s3_url(struct arena *arena, const char *base_url, struct slice key,
	const struct s3_parameter *parameters, size_t parameter_count);

/* The URL that a redirect from `url` leads to, with the query of `url`. NULL: it must not be
 * followed, because `location` is malformed or leads from https to http. */
const char *s3_redirect_url(struct arena *arena, const char *url, struct slice location);

/* ---- answer.c: XML responses ---- */

struct s3_listing {
	struct slice *keys;
	size_t count;
	bool is_truncated;
	struct slice next_token; /* NextContinuationToken */
	uint64_t *sizes;
	size_t size_count;
	bool *is_archived; /* for each key */
};
bool s3_parse_listing(struct arena *arena, struct slice body, struct s3_listing *ret_listing);

/* Without delete markers. The versions of a key come newest first. */
struct s3_versions {
	struct s3_objects objects;
	bool is_truncated;
	struct slice next_key, next_version;
};
bool s3_parse_versions(struct arena *arena, struct slice body, struct s3_versions *ret_versions);

bool s3_parse_retention(struct arena *arena, struct slice body, uint64_t *ret_until_us);
bool s3_parse_default_retention(
	struct arena *arena, struct slice body, struct s3_retention *ret_retention);

struct s3_upload {
	struct slice key;
	struct slice upload_id;
	uint64_t begun_us;
};
struct s3_uploads {
	struct s3_upload *items;
	size_t count;
	bool is_truncated;
	struct slice next_key;
	struct slice next_upload_id;
};
bool s3_parse_uploads(struct arena *arena, struct slice body, struct s3_uploads *ret_uploads);

bool s3_parse_upload_id(struct arena *arena, struct slice body, struct slice *ret_upload_id);

/* True for a complete CompleteMultipartUploadResult that has an ETag. */
bool s3_parse_completed(struct arena *arena, struct slice body);

/* True for a complete DeleteResult that has no Error. */
bool s3_parse_deleted(struct arena *arena, struct slice body);

/* *ret_is_versioned: versioning is enabled or suspended. */
bool s3_parse_versioning(struct arena *arena, struct slice body, bool *ret_is_versioned);

/* An AssumeRoleWithWebIdentityResponse. */
bool s3_parse_assumed_role(struct arena *arena, struct slice body,
	struct s3_credentials *ret_credentials, uint64_t *ret_expires_us);

/* The first <Code> of an <Error>, at the top or inside a <DeleteResult>; false if there is none. */
bool s3_parse_error(struct arena *arena, struct slice body, struct slice *ret_code);

/* Converts a time such as "2026-11-25T03:45:11.000Z" to microseconds since 1970, dropping the
 * fraction. */
bool s3_parse_time(struct slice text, uint64_t *ret_us);

/* ---- transfer.c: requests and retries ---- */

#define S3_ERROR_BODY_MAX MIB(1)
#define S3_LIST_BODY_MAX MIB(32)

enum s3_method { S3_GET, S3_HEAD, S3_PUT, S3_POST, S3_DELETE };

/* What a 2xx response must contain to count as success. The status alone proves nothing: S3 sends
 * 200 before it knows the outcome of some requests, and a proxy may send 200 for anything. */
enum s3_proof {
	S3_PROOF_DOCUMENT,  /* no error document; the caller parses the body */
	S3_PROOF_OBJECT,    /* an object's headers, or a body that is neither empty nor an error */
	S3_PROOF_ETAG,      /* an ETag header and no body */
	S3_PROOF_COMPLETED, /* s3_parse_completed */
	S3_PROOF_DELETED,   /* s3_parse_deleted */
};

struct s3_request {
	enum s3_method method;
	bool is_probe; /* it gets a connection of its own */
	enum s3_proof proof;
	const char *url;
	const char *range;          /* "0-99", or NULL */
	const char *const *headers; /* "name: value" */
	size_t header_count;
	struct slice body;   /* PUT, POST */
	struct slice sha256; /* of the body; empty if there is no body */
	uint64_t answer_max; /* size limit for a successful response's body */

	/* The response. */
	int status; /* 0: no response */
	struct slice answer;
	struct slice code;        /* the XML error code, or empty */
	struct slice meta_sha256; /* hex */
	struct slice meta_id;
	struct slice version;
	struct slice etag;
	struct slice location;
	bool is_unproven;     /* 2xx without the proof */
	uint64_t range_total; /* of Content-Range; UINT64_MAX: none */
	bool may_be_done;     /* some attempt may have been executed */
	bool is_late;         /* abandoned because of the deadline */
	const char *problem;  /* why there was no response */
};

/* Sends the requests, at most `parallel` at a time. Each is retried until it gets a final response,
 * runs out of attempts or reaches the deadline. */
void s3_perform(struct op *op, struct s3 *s3, struct s3_request *requests, size_t count);

/* ---- sign.c ---- */

#define S3_SIGN_HEADERS 5

EVP_MAC_CTX *s3_hmac_new(void);

/* Appends the signature headers to `headers` ("name: value", with lower-case names), which must
 * have room for S3_SIGN_HEADERS more. Reorders the array, and returns the new count. */
size_t s3_sign(struct arena *arena, struct s3 *s3, const struct s3_request *request,
	const char **headers, size_t count, uint64_t now_s);

struct handle_set_pool *handle_set_pool_new(const struct s3 *s3);
void handle_set_pool_free(struct handle_set_pool *pool);

/* ---- object.c ---- */

/* Converts a failed request to an error. With `is_write`, a request that may have been executed
 * gives ERR_UNCERTAIN. */
MUST_CHECK struct error *s3_fail(struct op *op, const struct s3_request *request, bool is_write);

/* 2xx, with the proof that the request asks for. */
bool s3_is_good(const struct s3_request *request);

const char *s3_method_name(enum s3_method method);

/* Returns the Content-MD5 header, or NULL if this machine forbids MD5. */
const char *s3_md5_header(struct op *op, struct slice body);

/* Checks an object that should already exist. Returns NULL if it has this SHA-256, ERR_EXISTS if it
 * has another, and ERR_UNCERTAIN if it cannot be read. */
MUST_CHECK struct error *s3_check_existing(
	struct op *op, struct s3 *s3, struct slice key, struct slice sha256);

#define S3_METADATA_HEADERS 2

/* Returns the number of headers. */
size_t s3_metadata_headers(struct arena *arena, struct s3_metadata metadata,
	const char *ret_headers[static S3_METADATA_HEADERS]);

/* ---- multipart.c ---- */

MUST_CHECK struct error *s3_begin_upload(struct op *op, struct s3 *s3, struct slice key,
	struct s3_metadata metadata, struct slice *ret_upload_id);

MUST_CHECK struct error *s3_put_parts(struct op *op, struct s3 *s3, struct slice key,
	struct slice content, struct s3_metadata metadata);
