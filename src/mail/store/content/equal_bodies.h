#pragma once

/* Deduplication: the messages of a domain that have the same large body share one blob. An append
 * reuses (joins) such a blob only while the blob is young, and garbage collection removes it only
 * when it is old, so the two cannot race. See docs/design/deduplication.md. Any thread. */

#include "base/clock.h"
#include "storage/blob/blob.h"
#include "mail/store/store.h"

extern bool deduplicates_bodies;

/* These two ages are part of the stored format, because all nodes must agree on them. The two days
 * between the ages cover the hour that a commit may take, and the difference between the nodes'
 * clocks. */
#define BODY_JOINED_US (US_PER_S * 86400 * 7)
#define BODY_KEPT_US (US_PER_S * 86400 * 9)
#define BODY_UUID_VERSION 9

/* A blob's references are in one partition, which must stay far below Cassandra's tombstone limit.
 * After this many messages have reused a blob, the body is stored again. */
#define BODY_JOINS_MAX 1000

static inline bool blob_is_body(struct blob_id id)
{
	return uuid_version(id.uuid) == BODY_UUID_VERSION;
}

/* Could an append still add a reference to this blob? Ask this before reading the references. */
static inline bool blob_may_gain_sharers(struct blob_id id)
{
	return blob_is_body(id) && clock_realtime_us() < blob_put_us(id) + BODY_KEPT_US;
}

/* The body of a message that is being appended. */
struct body {
	struct slice bytes;
	uint8_t sha256[SHA256_SIZE];
	uint8_t key[SHA256_SIZE]; /* its key in the equal_body table */
	/* A blob that this delivery has just read or written; may be nil. */
	struct blob_id verified;

	/* Results of bodies_store(). */
	struct blob_id blob; /* nil: the message is not deduplicated after all */
	bool is_joined;
	bool is_put; /* some of a new blob may be stored, even after an error */
};

/* Returns the request's body in the arena, or NULL if it is not to be deduplicated. */
struct body *body_of_request(struct op *op, struct mail_store *store,
	const struct append_request *request, size_t header_length);

/* Gives each body a durable blob, which is an existing one if possible. Only a failure to store a
 * new blob is an error. The commit's content age must count from before this call. */
MUST_CHECK struct error *bodies_store(
	struct op *op, struct mail_store *store, struct body *const *bodies, size_t count);

/* body_saving_add() records the bytes that a commit has saved by deduplication. body_saving_get()
 * returns the total of all nodes. */
void body_saving_add(struct op *op, struct mail_store *store, uint64_t bytes);
MUST_CHECK struct error *body_saving_get(
	struct op *op, struct mail_store *store, uint64_t *ret_bytes);
