#pragma once

/* A client for one S3 bucket, built on libcurl with AWS Signature V4. Calls block until they
 * succeed, run out of attempts or reach the operation's deadline. Any thread may call, and each
 * call has its own persistent connections while it runs.
 *
 * ERR_NOT_FOUND means that the store reported the key as missing. After ERR_UNAVAILABLE or
 * ERR_TIMEOUT, the failed request wrote nothing. After ERR_UNCERTAIN, it may have. It is always
 * safe to repeat a put with the same key and content. */

#include "base/digest.h"
#include "base/op.h"

struct s3;

enum s3_style {
	S3_PATH, /* https://host/bucket/key */
	S3_HOST, /* https://bucket.host/key */
};

struct s3_config {
	const char *endpoint; /* "https://s3.example.org:9000", without a path */
	const char *region;
	const char *bucket;
	const char *access_key;
	const char *secret_key;
	/* Instead of the secret, one of these three. They are read again while the client runs. */
	const char *secret_file;
	const char *credentials_file; /* AWS's shared credentials format */
	const char *token_file;       /* a web identity, which STS exchanges for credentials */
	const char *profile;          /* of credentials_file */
	const char *role_arn, *sts_endpoint; /* for token_file */
	const char *ca_file;                 /* NULL: the system's CAs */
	int style;                           /* enum s3_style */
	bool create_only;                    /* a put never replaces an object (If-None-Match: *) */
	bool sends_md5;                      /* with each put, as Object Lock requires */
	uint64_t connect_ms;                 /* connect timeout */
	uint64_t stall_ms;                   /* abort a transfer that stalls for this long */
	uint64_t tries;                      /* maximum attempts per request */
	uint64_t parallel;                   /* maximum concurrent requests per call */
	uint64_t part_bytes;                 /* larger content is uploaded in parts of this size */
	/* Borrowed settings, in which a reload may change access_key and secret_file; or NULL. */
	const struct s3_config *reloaded;
};

/* Copies the configuration, and sends nothing. Returns ERR_INVALID if the configuration is
 * unusable. */
MUST_CHECK struct error *s3_new(struct op *op, const struct s3_config *config, struct s3 **ret_s3);
void s3_free(struct s3 *s3);

/* Checks that the bucket can be listed, on a new connection. Returns ERR_DENIED for status 403 and
 * ERR_NOT_FOUND for 404. */
MUST_CHECK struct error *s3_check_bucket(struct op *op, struct s3 *s3);
MUST_CHECK struct error *s3_check_prefix(struct op *op, struct s3 *s3, struct slice prefix);

/* What is stored with an object. */
struct s3_metadata {
	struct slice sha256;
	const char *id; /* optional; it must be valid in a header */
	bool replaces;  /* the put overwrites an existing object, despite `create_only` */
};

/* Stores content under a key. With `create_only`, an existing object counts as success if it has
 * the same SHA-256, and gives ERR_EXISTS if it has another. */
MUST_CHECK struct error *s3_put(struct op *op, struct s3 *s3, struct slice key,
	struct slice content, struct s3_metadata metadata);

/* A read of `length` bytes from `offset`, clamped to the object's size. */
struct s3_get {
	struct slice key;
	uint64_t offset;
	uint64_t length;      /* UINT64_MAX: to the end */
	struct slice version; /* empty: the current one */

	/* The results, allocated in the operation's arena. */
	struct error *err;
	struct slice bytes;
	uint64_t size;       /* of the whole object; UINT64_MAX: not reported */
	struct slice sha256; /* from the object's metadata; empty if absent */
	struct slice id;     /* likewise */
	bool is_archived;    /* with `err`: the object must be thawed first */
};

/* Reads several objects concurrently. Each read has its own error. */
void s3_get_many(struct op *op, struct s3 *s3, struct s3_get *gets, size_t count);

/* Removing a missing key is not an error. */
MUST_CHECK struct error *s3_remove(struct op *op, struct s3 *s3, struct slice key);

/* Removes the current version itself, which leaves no delete marker in a versioned bucket. If the
 * store does not allow that, it falls back to s3_remove(). */
MUST_CHECK struct error *s3_remove_version(struct op *op, struct s3 *s3, struct slice key);

/* Removes any number of keys, 1,000 per request. */
MUST_CHECK struct error *s3_remove_many(
	struct op *op, struct s3 *s3, const struct slice *keys, size_t count);

/* Lists the keys with `prefix` that sort after `after`, which may be empty. Returns at most `limit`
 * keys; the store may cap that at 1,000. Sets *ret_more if the listing was truncated. */
MUST_CHECK struct error *s3_list(struct op *op, struct s3 *s3, struct slice prefix,
	struct slice after, size_t limit, struct slice **ret_keys, size_t *ret_count,
	bool *ret_more);

struct s3_objects {
	struct s3_object {
		struct slice key;
		uint64_t size; /* UINT64_MAX: the store does not say */
		struct slice version;
		bool is_archived; /* its class is an archive, but it may be thawed at present */
	} * items;
	size_t count;
};

MUST_CHECK struct error *s3_list_all(
	struct op *op, struct s3 *s3, struct slice prefix, struct s3_objects *ret_objects);

/* The oldest version of each key, also of one that has been deleted. */
MUST_CHECK struct error *s3_list_oldest_versions(
	struct op *op, struct s3 *s3, struct slice prefix, struct s3_objects *ret_objects);

/* An Object Lock retention period. */
struct s3_retention {
	bool is_compliance;
	uint64_t days;
};

/* Reads the bucket's default retention. ERR_NOT_FOUND: it has none, or the store has no Object
 * Lock. ERR_DENIED: the credentials may not read it. */
MUST_CHECK struct error *s3_default_retention(
	struct op *op, struct s3 *s3, struct s3_retention *ret_retention);

/* Locks the object for the retention's number of days from now. An object that is already locked
 * for longer keeps its lock. */
MUST_CHECK struct error *s3_extend_retention(
	struct op *op, struct s3 *s3, struct slice key, struct s3_retention retention);

/* Does the bucket keep old versions of deleted objects? ERR_DENIED: the store refuses to say, or
 * does not implement the request. */
MUST_CHECK struct error *s3_is_versioned(struct op *op, struct s3 *s3, bool *ret_is_versioned);

/* Aborts the unfinished multipart uploads below `prefix` that began before `before_us` (Unix time).
 * They use space, but are not listed as objects. An upload is aborted only if `is_ours` accepts its
 * key without the prefix. */
MUST_CHECK struct error *s3_abort_uploads(struct op *op, struct s3 *s3, struct slice prefix,
	bool (*is_ours)(struct slice name), uint64_t before_us, size_t *ret_aborted);
